import assert from "node:assert/strict";
import type { ManagerAnswer } from "../../api/swarm-node.ts";
import { mayStepDown, planRecovery } from "../../node/recovery-plan.ts";
import { make } from "../../proto/codec.ts";

/** A manager whose log ends with entry `lastIndex` of `lastTerm`. Without a log it does not answer. */
function manager(
  nodeId: string,
  log?: readonly [lastTerm: number, lastIndex: number],
  { isLearner = false, leaderId = "", hasLostEntries = false } = {},
): ManagerAnswer {
  const [lastTerm = 0, lastIndex = 0] = log ?? [];
  const report = make("ReportResponse", { nodeId, lastTerm, lastIndex, leaderId, hasLostEntries });
  const told = log ? { report, clockAheadMs: 0, clockErrorMs: 0 } : null;
  const at = { addr: `${nodeId}:1`, raftAddr: `${nodeId}:2`, isRaftOpen: log !== undefined };
  return { ...at, nodeId, isLearner, failure: log ? "" : "no answer", told };
}

describe("the plan of a recovery", () => {
  it("chooses the manager with the most up-to-date log: the later term, then the longer log", () => {
    const [b, c] = [manager("b", [3, 90]), manager("c", [4, 70])];
    const silent = [manager("x"), manager("y"), manager("z"), manager("u")];
    assert.equal(planRecovery([manager("a", [4, 60]), b, c, ...silent], "a").best, "c");
    assert.equal(planRecovery([manager("a", [4, 70]), c, ...silent], "c").best, "c");
    assert.equal(planRecovery([manager("a", [4, 70]), c, ...silent], "a").best, "a");
  });

  it("reports no possible data loss if the unreachable managers are fewer than a quorum", () => {
    const a = manager("a", [2, 9]);
    const lacks = (...managers: ManagerAnswer[]): boolean =>
      planRecovery(managers, "a").mayLackChanges;
    assert.equal(lacks(a, manager("b")), false);
    assert.equal(lacks(a, manager("b"), manager("c")), true);
    assert.equal(lacks(a, manager("b", [2, 8]), manager("c"), manager("d")), false);
    assert.equal(lacks(a, manager("b", [2, 8]), manager("c"), manager("d"), manager("e")), true);
  });

  it("does not count on the vote of a manager that has lost entries", () => {
    const managers = [manager("a", [2, 9]), manager("b", [2, 5], { hasLostEntries: true })];
    const { refusal, best, mayLackChanges } = planRecovery(managers, "b");
    assert.deepEqual([refusal, best, mayLackChanges], ["", "a", false]);
  });

  it("starts no second cluster beside the managers that have replaced the others", () => {
    const otherReport = make("ReportResponse", { nodeId: "new", leaderId: "new" });
    const managers = [manager("a", [2, 9]), { ...manager("b"), otherReport }, manager("c")];
    assert.match(planRecovery(managers, "a").refusal, /manager new leads it/);
  });

  it("recognises a leader that has lost its quorum and will step down", () => {
    const led = manager("a", [2, 9], { leaderId: "a" });
    const isDoubtful = (...others: ManagerAnswer[]): boolean =>
      mayStepDown(planRecovery([led, ...others], "a"));
    assert.equal(isDoubtful(manager("b"), manager("c")), true);
    assert.equal(isDoubtful(manager("b", [2, 9]), manager("c")), false);
  });

  it("refuses on a worker, and when a quorum exists or is possible", () => {
    const refusal = (...managers: ManagerAnswer[]): string => {
      const plan = planRecovery(managers, "a");
      assert.equal(plan.best, "");
      return plan.refusal;
    };
    const led = manager("a", [2, 9], { leaderId: "b" });
    assert.match(refusal(led, manager("b"), manager("c")), /manager b leads it/);
    const [a, b] = [manager("a", [2, 9]), manager("b", [2, 9])];
    assert.match(refusal(a, b, manager("c")), /2 managers answer, and 2 are enough/);
    assert.match(refusal(), /not a manager/);
    const learner = manager("b", [2, 9], { isLearner: true });
    assert.equal(planRecovery([a, learner, manager("c"), manager("d")], "a").refusal, "");
  });
});
