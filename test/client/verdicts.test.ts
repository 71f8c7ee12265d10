import assert from "node:assert/strict";
import { ofAllSpecs, type Snapshot } from "../../contract/views/snapshot.ts";
import { Verdicts } from "../../client/stack/verdicts.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { service, task } from "../cli/objects.ts";

/** A service at each second. */
type Life = (second: number) => {
  tasks: readonly Task[];
  update?: string;
  HasConverged?: boolean;
  spec?: object;
};

const NODES = new Map([
  ["n".padEnd(25, "0"), "one"],
  ["other", "two"],
]);
/** The seconds at which the default restart policy starts a crashing task. */
const ATTEMPTS = [0, 6, 12, 18, 29, 50, 91, 172, 333, 634, 935];

const aTask = (state: string, more = {}, n = 0) =>
  task(`t${n}x`, { service: "s", slot: 1, node: "n" }, state, {
    CreatedAt: new Date(n * 1000).toISOString(),
    ...more,
  }) as unknown as Task;

/** Each task that starts before `until` runs for one second. */
const crashing =
  (until = Infinity): Life =>
  (second) => {
    const failed = ATTEMPTS.filter((at) => at < Math.min(second, until)).length;
    const state = second >= ATTEMPTS[failed]! ? "running" : "ready";
    const last = failed > 0 ? [aTask("failed", { DesiredState: "shutdown" }, failed - 1)] : [];
    return { tasks: [...last, aTask(state, { DesiredState: state }, failed)] };
  };
const runs: Life = () => ({ tasks: [aTask("running")] });
const after =
  (update: string, life: Life): Life =>
  (second) => ({ ...life(second + 6), update });

/** The verdicts, and the second of the last one. */
function watch(lives: Record<string, Life>, Changed = true): string {
  const verdicts = new Verdicts(Object.keys(lives).map((ID) => ({ ID, Name: ID, Changed })));
  for (let second = 0; second < 1000; second++) {
    const snapshots = Object.entries(lives).map(([name, life]): [string, Snapshot] => {
      const { tasks, update, HasConverged, spec } = life(second);
      const plain = service(
        name,
        name,
        1,
        update ? { UpdateStatus: { State: update, HasConverged } } : {},
      ) as unknown as Service;
      const one = { ...plain, Spec: { ...plain.Spec, ...spec } };
      return [name, { service: one, tasks, ...ofAllSpecs(tasks), activeNodes: NODES }];
    });
    const states = verdicts.see(new Map(snapshots), second * 1000).map(({ state }) => state);
    if (!states.includes("converging")) return `${states.join()} at ${second}`;
  }
  return "no verdict";
}

describe("the verdicts of a deployment", () => {
  it("judge an unchanged service by its tasks, whatever its last update did", () => {
    for (const update of ["completed", "paused", "rollback_completed"])
      assert.equal(watch({ web: after(update, runs) }, false), "running at 0");
    assert.equal(watch({ web: after("paused", crashing()) }, false), "failed at 1");
    assert.equal(watch({ web: after("completed", crashing()) }, false), "failed at 167");
  });

  it("end with the managers' watch in Compose mode, but not with that of an earlier update", () => {
    const spec = { Labels: { "skep.compose": "true" } };
    const passes =
      (second: number, more: object = { spec }): Life =>
      (at) => ({ ...runs(at), update: "updating", HasConverged: at >= second, ...more });
    assert.equal(watch({ web: passes(2) }), "running at 2");
    assert.equal(watch({ web: passes(2, {}) }), "running at 5");
    assert.equal(watch({ web: passes(0) }), "running at 5");
    assert.equal(watch({ web: passes(0) }, false), "running at 0");
  });

  it("fail a service whose accepted update fails while another is awaited", () => {
    for (const spec of [{ Labels: { "skep.compose": "true" } }, {}]) {
      const ends =
        (update: string): Life =>
        (at) => ({ ...runs(at), spec, update: at < 7 ? "updating" : update, HasConverged: at > 1 });
      const slow: Life = (at) => ({ tasks: [aTask(at < 9 ? "starting" : "running")] });
      for (const update of ["rollback_completed", "rollback_paused", "paused"])
        assert.equal(watch({ web: ends(update), slow }), "failed,running at 14");
      assert.equal(watch({ web: ends("completed"), slow }), "running,running at 14");
    }
  });

  it("accept a service in Compose mode that has exited with 0, unless it has a port or a site", () => {
    const Labels = { "skep.compose": "true" };
    const ended = (spec: object): Record<string, Life> => ({
      keys: () => ({ tasks: [aTask("complete", { DesiredState: "shutdown" })], spec }),
    });
    const EndpointSpec = { Ports: [{ TargetPort: 80 }] };
    const site = { ...Labels, "skep.https": "shop.example:80" };
    for (const isChanged of [true, false]) {
      assert.equal(watch(ended({ Labels }), isChanged), "running at 0");
      assert.equal(watch(ended({ Labels, EndpointSpec }), isChanged), "failed at 0");
      assert.equal(watch(ended({ Labels: site }), isChanged), "failed at 0");
    }
  });

  it("fail a retry during which the earlier update is rolled back", () => {
    const states = ["rollback_started", "rollback_completed"];
    assert.equal(
      watch({ web: (at) => ({ ...runs(at), update: states[Math.min(at, 1)]! }) }, false),
      "failed at 5",
    );
  });

  it("end a crash loop, and the wait of services that depend on it", () => {
    const tasks = [aTask("ready", { DesiredState: "ready", Waiting: "dependency" })];
    const spec = { Labels: { "skep.depends-on": "db:healthy" } };
    assert.equal(watch({ db: crashing(), web: () => ({ tasks, spec }) }), "failed,failed at 174");
    assert.equal(
      watch({ a: crashing(), b: after("completed", crashing()) }),
      "failed,failed at 173",
    );
  });

  it("end the crash loop of a global service on one node, although it runs on another", () => {
    const steady = aTask("running", { ID: "steady", NodeID: "other" });
    const agent: Life = (second) => ({
      tasks: [steady, ...crashing()(second).tasks].map((one) => ({ ...one, Slot: 0 })),
      spec: { Mode: { Global: {} } },
    });
    assert.equal(watch({ agent }), "failed at 173");
  });

  it("let tasks crash until their database is up", () => {
    assert.equal(watch({ web: crashing(110) }), "running at 177");
    const lives: Record<string, Life> = {
      db: (second) => ({ tasks: [aTask(second < 700 ? "preparing" : "running")] }),
      web: crashing(720),
    };
    assert.equal(watch(lives), "running,running at 940");
  });

  it("give up on a task that is never ready", () => {
    const tasks = [aTask("running", { NotReady: "status 503" })];
    assert.equal(watch({ web: () => ({ tasks }) }), "failed at 600");
    assert.equal(watch({ db: () => ({ tasks }), web: crashing(500) }), "failed,running at 639");
  });

  it("wait for a long job, but not for a schedule or the node of a completed job", () => {
    const spec = { Mode: { ReplicatedJob: {} } };
    const job: Life = (second) => ({
      tasks: [aTask(second < 900 ? "running" : "complete", { DesiredState: "complete" })],
      spec,
    });
    assert.equal(watch({ job }), "running at 900");
    const nightly = { ...spec, Labels: { "skep.schedule": "0 3 * * *" } };
    assert.equal(watch({ job: () => ({ tasks: [], spec: nightly }) }), "running at 0");
    const tasks = [aTask("complete", { NodeID: "down" })];
    assert.equal(watch({ job: () => ({ tasks, spec }) }, false), "running at 0");
  });
});
