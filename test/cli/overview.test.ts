import assert from "node:assert/strict";
import { BURST_MS, waitMs } from "../../cli/overview/pace.ts";
import { worstLoss } from "../../cli/overview/room.ts";
import { steering } from "../../cli/overview/rollout.ts";
import { gateText, stacksOf } from "../../cli/overview/stacks.ts";
import type { Swarm } from "../../cli/overview/swarm.ts";
import { findTroubles } from "../../cli/overview/troubles.ts";
import type { Service, ServiceSpec } from "../../lib/docker-api/service-types.ts";
import type { Node, Task } from "../../lib/docker-api/types.ts";
import { progressText } from "../../model/release.ts";
import { at, MINUTE, node, NOW, SECOND, service, swarm, task } from "../fakes/lists.ts";

const told = (given: Partial<Swarm>): readonly (readonly string[])[] =>
  findTroubles(swarm(given), NOW).map(({ what, why, next }) => [what, why, next]);

describe("what is wrong in a swarm", () => {
  it("is a service whose tasks keep failing, until one has run for a minute", () => {
    const deaths = [30, 20, 10].map((s) => task("failed", s * SECOND, {}, "exit (1)"));
    assert.deepEqual(told({ tasks: [...deaths, task("running", 5 * SECOND)] }), [
      ["web keeps failing", "exit (1) (3 times, last 10 seconds ago)", "swarm logs --tail 20 web"],
    ]);
    const past = [4, 3].map((minutes) => task("failed", minutes * MINUTE));
    assert.deepEqual(told({ tasks: [...past, task("running", 2 * MINUTE)] }), []);
  });

  it("is a failed task that nothing replaces, but not one of a slot that was scaled away", () => {
    const tasks = [task("failed", MINUTE, {}, "gone")];
    assert.match(told({ tasks })[0]?.[1] ?? "", /^gone \(once/);
    assert.deepEqual(told({ tasks: [task("failed", MINUTE, { Slot: 4 })] }), []);
  });

  it("is a task that waits, with the scheduler's reason and a command that a shell understands", () => {
    const name = "it's";
    const tasks = [1, 2].map((Slot) =>
      task("pending", MINUTE, { Slot, ServiceID: name }, "no suitable node"),
    );
    assert.deepEqual(told({ services: [service(name)], tasks }), [
      [`${name}: 2 tasks wait for a node`, "no suitable node", `swarm task why 'it'\\''s'`],
    ]);
  });

  it("is a rollout that is stuck, waits for its user, or was taken back", () => {
    const update = (State: string, Message = ""): readonly (readonly string[])[] => {
      const UpdateStatus = { State, Message, CompletedAt: at(MINUTE) };
      return told({ services: [service("web", { UpdateStatus })] });
    };
    assert.deepEqual(update("paused", "task x failed"), [
      ["The update of web is stuck", "Task x failed", "swarm service update --abort web"],
    ]);
    const UpdateStatus = { State: "paused", Message: "task x failed" };
    const tasks = [20, 10].map((s) => task("failed", s * SECOND, {}, "exit (1)"));
    assert.deepEqual(told({ services: [service("web", { UpdateStatus })], tasks }), [
      [
        "The update of web is stuck",
        "Its tasks keep failing: exit (1) (2 times, last 10 seconds ago)",
        "swarm service update --abort web",
      ],
    ]);
    assert.deepEqual(update("paused", "update waits at step 2 of 3")[0]?.slice(0, 2), [
      "The update of web waits for you",
      "Update waits at step 2 of 3",
    ]);
    assert.match(update("rollback_completed")[0]?.[0] ?? "", /rolled back/);
    assert.deepEqual(update("updating", "update in progress"), []);
    assert.deepEqual(update("completed"), []);
  });

  it("is a node that only the managers reach", () => {
    const Status = { State: "ready", Message: "no packets pass between it and n2" };
    assert.deepEqual(told({ nodes: [{ ...node("n1"), Status }] }), [
      [
        "Other nodes do not reach node n1",
        "No packets pass between it and n2",
        "swarm network doctor n1",
      ],
    ]);
  });

  it("is a node that is away, and a quorum without a spare manager", () => {
    const manager = (name: string, isUp: boolean, Leader = false): Node =>
      node(name, isUp ? "ready" : "down", {
        Leader,
        Reachability: isUp ? "reachable" : "unreachable",
      });
    const [a, b, c] = [manager("a", true, true), manager("b", true), manager("c", true)];
    assert.deepEqual(told({ nodes: [a, b, c] }), []);
    const two = told({ nodes: [a, b, manager("c", false)] });
    assert.deepEqual(
      two.map(([what]) => what),
      ["Node c is down", "No more manager may fail"],
    );
    const one = told({ nodes: [manager("a", true), manager("b", false), manager("c", false)] });
    assert.equal(one[0]?.[0], "Nothing can be changed: no leader");
  });
});

describe("what can be done about a rollout", () => {
  const possible = (State: string, Message = ""): string =>
    steering(service("web", { UpdateStatus: { State, Message } })).join(" ");

  it("depends on its state, as docs/releases.md says", () => {
    assert.equal(possible("updating", "update in progress"), "pause abort");
    const inPause = progressText([{ action: "pauseNs", pauseNs: 60e9 }], 0);
    assert.equal(possible("updating", inPause), "continue pause abort");
    assert.equal(possible("paused"), "continue abort");
    assert.equal(possible("rollback_started"), "pause");
    assert.equal(possible("rollback_paused"), "continue");
    assert.equal(possible("completed"), "");
  });
});

describe("the room of a swarm", () => {
  it("tells how many tasks find no room if a node fails", () => {
    const nodes = [node("n1"), node("n2")];
    const services = [service("web", {}, 400)];
    const on = (NodeID: string, Slot: number): Task => task("running", MINUTE, { NodeID, Slot });
    const fits = { nodes, services, tasks: [on("n1", 1), on("n2", 2)] };
    assert.equal(worstLoss(fits)?.homeless, 0);
    const tight = { ...fits, tasks: [on("n1", 1), on("n1", 2), on("n2", 3)] };
    assert.equal(worstLoss(tight)?.homeless, 1);
    assert.equal(worstLoss({ ...fits, nodes: [node("n1"), node("n2", "down")] }), undefined);
  });
});

describe("the pace of readings", () => {
  it("is one for a burst of events, and a tenth of the time at most", () => {
    assert.equal(waitMs(0, undefined), 0);
    assert.equal(waitMs(100, { endedAt: 0, tookMs: 1 }), 900);
    assert.equal(waitMs(60_000, { endedAt: 0, tookMs: 1 }), BURST_MS);
    assert.equal(waitMs(0, { endedAt: 0, tookMs: 500 }), 5_000);
  });
});

describe("the stacks of a swarm", () => {
  const member = (name: string, needs = "", Mode?: ServiceSpec["Mode"]): Service => {
    const one = service(`shop_${name}`);
    const Labels = { "com.docker.stack.namespace": "shop", "skep.depends-on": needs };
    return { ...one, Spec: { ...one.Spec, Labels, Mode: Mode ?? { Replicated: { Replicas: 1 } } } };
  };
  const of = (name: string, State: string, more: Partial<Task> = {}): Task =>
    task(State, MINUTE, { ServiceID: `shop_${name}`, ...more });
  const services = [
    member("web", "shop_migrate:completed, shop_db"),
    member("migrate", "shop_db:healthy", { ReplicatedJob: { TotalCompletions: 1 } }),
    member("db"),
    service("alone"),
  ];
  const shop = (tasks: readonly Task[]) => {
    const [stack, ...others] = stacksOf(swarm({ services, tasks }));
    assert.ok(stack);
    assert.deepEqual(others, []);
    return {
      steps: stack.steps.map((members) => members.map(({ shortName }) => shortName).join()),
      waitsFor: stack.waitsFor.join(),
      reasons: stack.steps.flat().flatMap(({ waits, isHeld }) => (isHeld ? [] : waits || [])),
      gates: stack.steps.flat().flatMap(({ gates }) => gates.map((gate) => gateText(gate, "shop"))),
    };
  };
  const job = { DesiredState: "complete", Slot: 0 };

  it("have their services in the order of their gates, and wait for what holds the others", () => {
    assert.deepEqual(
      shop([of("db", "starting"), of("migrate", "ready", job), of("web", "ready")]),
      {
        steps: ["db", "migrate", "web"],
        waitsFor: "db",
        reasons: ["0 of 1 tasks run"],
        gates: [
          "closed until db is healthy",
          "closed until migrate has completed",
          "closed until db has started",
        ],
      },
    );
  });

  it("open a gate when its condition is met, and wait for nothing when all run", () => {
    const db = of("db", "running");
    const half = shop([db, of("migrate", "running", job), of("web", "ready")]);
    assert.equal(half.waitsFor, "migrate");
    assert.deepEqual(half.reasons, ["its run has not ended yet"]);
    assert.deepEqual(half.gates, [
      "open: db is healthy",
      "closed until migrate has completed",
      "open: db has started",
    ]);
    const done = shop([db, of("migrate", "complete", job), of("web", "running")]);
    assert.equal(done.waitsFor, "");
    assert.deepEqual(new Set(done.gates.map((text) => text.split(":")[0])), new Set(["open"]));
  });

  it("do not wait for a gate that closes after the tasks have started", () => {
    const tasks = [of("migrate", "complete", job), of("web", "running")];
    assert.equal(shop(tasks).waitsFor, "db");
  });

  it("wait for what a gate needs, also when it has no replicas or does not exist", () => {
    const idle = [member("web", "shop_db"), member("db", "", { Replicated: { Replicas: 0 } })];
    const waitsFor = (given: readonly Service[]) =>
      stacksOf(swarm({ services: given, tasks: [of("web", "ready")] }))[0]?.waitsFor;
    assert.deepEqual(waitsFor(idle), ["db"]);
    assert.deepEqual(waitsFor(idle.slice(0, 1)), ["db"]);
  });
});
