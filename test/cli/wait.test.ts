import assert from "node:assert/strict";
import { systemClock, type Clock } from "../../lib/clock.ts";
import type { Task } from "../../contract/api/types.ts";
import { NO_NAMES } from "../../client/calls/names.ts";
import { drainLines } from "../../cli/progress/drain.ts";
import { FakeDockerApi, type Json } from "../fakes/docker-api.ts";
import { runSwarm, words, type Run, assertEnding } from "./harness.ts";
import { fillSwarm, service, task } from "./objects.ts";

/** A clock on which ten seconds pass between two polls. */
function hastyClock(): Clock {
  let now = 0;
  return {
    ...systemClock,
    monotonic: () => (now += 10_000),
    after: (_ms, fire) => systemClock.after(0, fire),
  };
}

describe("commands that wait", () => {
  let api: FakeDockerApi;
  const swarm = (line: string): Promise<Run> => runSwarm(words(line), api, { clock: hastyClock() });
  const web = (): Json => api.find("services", "web") ?? {};

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
    api.objects.services.push(service("s1", "web", 1), service("s2", "db", 1));
    api.objects.tasks.push(
      task("t1", { service: "s1", slot: 1, node: "aa" }, "running"),
      task("t2", { service: "s2", slot: 1, node: "" }, "pending", {
        Status: { State: "pending", Err: "no suitable node (no disk=ssd)" },
      }),
    );
    const Reason = "db.1 waits: no suitable node (no disk=ssd)";
    api.rollouts["s2".padEnd(25, "0")] = { State: "unplaceable", Reason, IsRetried: true, Done: 0 };
  });
  afterEach(() => api.close());

  it("exit with 0 when a service has converged, and with 2 when one fits on no node", async () => {
    const good = await swarm("service wait web");
    assert.deepEqual([good.status, good.err], [0, ""]);
    const both = await swarm("service wait web db");
    assert.equal(both.status, 2);
    assert.match(both.out, /^web: verify: Service web converged$/m);
    assert.match(both.err, /db does not fit: db\.1 waits: no suitable node \(no disk=ssd\)/);
    const missing = await swarm("service wait -q nope db");
    assert.deepEqual([missing.status, missing.out], [1, ""]);
  });

  for (const route of ["/tasks/t1", "/tasks", "/nodes"])
    it(`outlast a change of leader while they read ${route} for their advice`, async () => {
      const id = "s1".padEnd(25, "0");
      const Trouble = { Kind: "waits", TaskID: "t1", Text: "web.1 waits: for a node" };
      api.rollouts[id] = { Trouble };
      const refusals = [{ status: 503, json: { message: "the swarm has no leader" } }];
      api.script(({ path }) => (path === route ? refusals.pop() : undefined));
      const { status, out } = await swarm("service wait web");
      assert.deepEqual([status, refusals], [0, []]);
      assert.match(out, /^web\.1 waits: for a node$/m);
    });

  it("refuse a manager that reports no rollouts before they change anything, unless they detach", async () => {
    api.script(({ path }) =>
      path.endsWith("/rollouts") ? { status: 404, json: { message: "page not found" } } : undefined,
    );
    for (const line of [
      "create --no-resolve-image web:1",
      "update --force web",
      "update --abort web",
      "scale web=2",
      "restart web",
      "rollback web",
      "wait web",
    ])
      assertEnding(
        await swarm(`service ${line}`),
        { code: "failed-precondition", mentions: ["swarm upgrade"] },
        line,
      );
    assert.deepEqual(api.received("POST", "/"), []);
    assertEnding(await swarm("service scale -d web=2"), 0);
  });

  it("stop when the time is up", async () => {
    api.rollouts["s2".padEnd(25, "0")] = { State: "converging" };
    assertEnding(await runSwarm(words("service wait --timeout 1ms db"), api), {
      code: "deadline",
      mentions: ["swarm ps"],
    });
  });

  it("restart by an update that changes nothing else", async () => {
    const before = structuredClone(web()["Spec"]) as { TaskTemplate: object };
    const { status, out, err } = await swarm("service restart -d web");
    assert.deepEqual([status, out, err], [0, "web\n", ""]);
    const [sent] = api.received("POST", "/services/");
    assert.deepEqual(sent?.body, {
      ...before,
      TaskTemplate: { ...before.TaskTemplate, ForceUpdate: 1 },
    });
    assert.equal(sent?.query["registryAuthFrom"], "spec");
  });

  it("roll back past restarts", async () => {
    const spec = web()["Spec"] as { readonly TaskTemplate: object };
    const restarted = (ForceUpdate: number) => ({
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, ForceUpdate },
    });
    Object.assign(web(), { Spec: restarted(2), PreviousSpec: restarted(1) });
    const Revisions = [
      { Revision: 4, Current: false, Spec: { ...spec, Labels: { old: "1" } } },
      { Revision: 5, Current: true, Spec: restarted(2) },
    ];
    api.script(({ path }) => (path.endsWith("/history") ? { json: { Revisions } } : undefined));
    await swarm("service rollback -d web");
    Object.assign(web(), { PreviousSpec: { ...spec, Labels: { old: "1" } } });
    await swarm("service rollback -d web");
    const sent = api.received("POST", "/services/").map(({ query }) => query["rollback"]);
    assert.deepEqual(sent, ["4", "previous"]);
  });

  it("drain and reactivate nodes", async () => {
    api.script(({ path }) => (path === "/tasks" ? { json: [] } : undefined));
    const drained = await swarm("node drain --wait alpha beta");
    assert.deepEqual([drained.status, drained.err], [0, ""]);
    assert.equal(drained.out, "alpha\nbeta\nalpha, beta: no tasks left\n");
    const availability = (name: string) =>
      (api.find("nodes", name)?.["Spec"] as { Availability: string } | undefined)?.Availability;
    assert.deepEqual(["alpha", "beta", "gamma"].map(availability), ["drain", "drain", "active"]);
    await swarm("node activate alpha");
    assert.equal(availability("alpha"), "active");
  });

  it("name what each task on a drained node waits for", () => {
    const at = (id: string, slot: number, node: string, state: string, more: Json = {}): Task =>
      task(id, { service: "s", slot, node }, state, more) as unknown as Task;
    const later = { CreatedAt: "2026-11-20T09:30:00Z" };
    const left = [1, 2, 3, 4].map((slot) => at(`old${slot}`, slot, "aa", "running"));
    left.push(at("old5", 5, "aa", "running", { DesiredState: "shutdown" }));
    const all = [
      ...left,
      at("new1", 1, "bb", "preparing", later),
      at("new2", 2, "", "pending", {
        ...later,
        Status: { State: "pending", Err: "no suitable node" },
      }),
      at("gone3", 3, "bb", "failed", later),
    ];
    const names = { ...NO_NAMES, serviceName: () => "web", nodeName: () => "beta" };
    assert.deepEqual(
      drainLines(left, all, names).map(({ id, text }) => `${id} ${text}`),
      [
        "web.1 runs until its successor does, which is preparing on beta",
        "web.2 runs until its successor does, which has no node yet: no suitable node",
        "web.3 runs until another task can take its place",
        "web.4 runs until another task can take its place",
        "web.5 stops",
      ],
    );
  });
});
