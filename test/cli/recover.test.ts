import assert from "node:assert/strict";
import type { Manager, RecoveryPlan } from "../../contract/api/skep-types.ts";
import { systemClock } from "../../lib/clock.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm, type Run, type World } from "./harness.ts";
import { node, NOW } from "./objects.ts";

const DISK = { FreeBytes: 50e9, NeededBytes: 64e6, SyncTime: 2e6 };

function manager(id: string, LastIndex?: number): Manager {
  const at = { NodeID: id.padEnd(25, "0"), Addr: `${id}:2377`, RaftReachable: false };
  if (LastIndex === undefined) return { ...at, Error: "no answer within 3 s" };
  const log = { Term: 3, LastTerm: 2, LastIndex, Commit: LastIndex - 1 };
  const clock = { ClockAhead: 0, ClockError: 0 };
  const ChangedAt = new Date(NOW - 120_000).toISOString();
  return { ...at, Report: { ...log, ...clock, Version: "1", ChangedAt, Disk: DISK } };
}

describe("swarm recover", () => {
  let api: FakeDockerApi;
  let plan: RecoveryPlan;
  const world: World = { clock: { ...systemClock, now: () => NOW } };
  const recover = (args: readonly string[] = [], more: World = {}): Promise<Run> =>
    runSwarm(["recover", ...args], api, { ...world, ...more });
  const begun = (): readonly unknown[] =>
    api.received("POST", "/skep/v1/recovery").map(({ body }) => body);

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    const silent = ["m3", "m4", "m5"].map((id) => manager(id));
    const Managers = [manager("m1", 40), manager("m2", 42), ...silent];
    plan = { Managers, Needed: 3, Best: "m2".padEnd(25, "0"), MayLackChanges: true };
    api.objects.nodes.push(...["1", "2", "3", "4", "5"].map((i) => node(`m${i}`, `host${i}`)));
    api.info = { Swarm: { LocalNodeState: "active", ControlAvailable: true } };
    api.replacedStates = ["/state/raft.replaced-1"];
    api.script(({ method, path }) => {
      if (path === "/skep/v1/managers") {
        const up = plan.Managers.filter(({ Report }) => Report);
        return { json: up.map((one) => ({ ...one, Report: { ...one.Report, LeaderID: "m2" } })) };
      }
      if (path !== "/skep/v1/recovery") return undefined;
      return method === "GET" ? { json: plan } : { status: 200 };
    });
  });
  afterEach(() => api.close());

  it("shows each manager's state and what may be lost, and stops there with --plan", async () => {
    const run = await recover(["--plan"]);
    assert.deepEqual([run.status, run.err], [0, ""]);
    assert.match(run.out, /^host2 +3 +2\/42 +41 +2 minutes ago +from m2:2377$/m);
    assert.match(run.out, /^host3 +none from m3:2377: no answer within 3 s$/m);
    assert.match(run.out, /2 of 5 managers answer, 3 are needed\..* of host3, host4 and host5 can/);
    assert.match(run.out, /^- Changes made after that, 2 minutes ago or later, may be lost/m);
    plan = { ...plan, MayLackChanges: false };
    assert.match((await recover(["--plan"])).out, /^- Nothing is lost/m);
    assert.deepEqual(begun(), []);
  });

  it("starts after confirmation, and explains what to do with the other managers", async () => {
    const unasked = await recover();
    assert.equal(unasked.status, 1);
    assertMentions(unasked.err, "--yes");
    const terminal = { isInputTTY: true };
    assert.equal((await recover([], { terminal, answer: "n" })).status, 0);
    assert.deepEqual(begun(), []);
    const run = await recover([], { terminal, answer: "y" });
    assert.deepEqual([run.status, run.err], [0, ""]);
    assert.deepEqual(begun(), [{ Best: plan.Best }]);
    assertMentions(run.out, "leader", "host1, host2");
    assert.match(run.out, /^ {4}swarmd raft undo --state-dir \/state$/m);
    assert.match(run.out, /^ {4}swarm node demote host3 && swarm node rm --force host3$/m);
  });

  it("refuses where there is a quorum", async () => {
    const { Best: _, ...rest } = plan;
    plan = { ...rest, Refusal: "the swarm has a quorum" };
    const run = await recover(["--yes"]);
    assert.deepEqual([run.status, run.err], [1, "swarm: the swarm has a quorum\n"]);
    assert.deepEqual(begun(), []);
  });
});
