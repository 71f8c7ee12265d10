import type { ManagerAnswer, RecoveryPlan } from "../api/swarm-node.ts";
import { quorumOf } from "../lib/quorum.ts";

/**
 * Chooses the manager that a swarm without a quorum is restarted from: the one with the most up-to-date log, by
 * Raft's rule (§5.4.1). On a tie, the manager that received the request wins.
 */
export function planRecovery(managers: readonly ManagerAnswer[], selfId: string): RecoveryPlan {
  const voters = managers.filter(({ isLearner }) => !isLearner);
  const needed = quorumOf(voters.length);
  const up = voters.filter(votes).length;
  // Every committed change is on a majority. Nothing is lost if the managers that answer overlap every majority.
  const plan = { managers, needed, mayLackChanges: up + needed <= voters.length };
  const refusal = refusalOf(managers, up, needed);
  if (refusal !== "") return { ...plan, refusal, best: "" };
  const [best] = managers
    .filter(({ told }) => told)
    .toSorted((a, b) => compare(b, a) || Number(b.nodeId === selfId) - Number(a.nodeId === selfId));
  return { ...plan, refusal, best: best?.nodeId ?? "" };
}

function votes({ told, isLearner }: ManagerAnswer): boolean {
  return told !== null && !told.report.hasLostEntries && !isLearner;
}

function compare(a: ManagerAnswer, b: ManagerAnswer): number {
  const left = a.told?.report;
  const right = b.told?.report;
  const terms = (left?.lastTerm ?? 0) - (right?.lastTerm ?? 0);
  return terms || (left?.lastIndex ?? 0) - (right?.lastIndex ?? 0);
}

/** Managers that this one does not know count too: they may have replaced the others while it was cut off. */
function leaderOf(managers: readonly ManagerAnswer[]): string | undefined {
  const reports = managers.map(({ told, otherReport }) => told?.report ?? otherReport);
  return reports.find((report) => report?.leaderId)?.leaderId;
}

/** Whether the leader may have just lost its quorum, since too few managers answer. It will step down soon. */
export function mayStepDown({ managers, needed }: RecoveryPlan): boolean {
  const up = managers.filter(votes).length;
  return up < needed && leaderOf(managers) !== undefined;
}

function refusalOf(managers: readonly ManagerAnswer[], up: number, needed: number): string {
  if (managers.length === 0)
    return "this node is not a manager: run the command on one that is left";
  const leader = leaderOf(managers);
  if (leader !== undefined)
    return `the swarm has a quorum, and manager ${leader} leads it: there is nothing to recover`;
  if (up < needed) return "";
  return (
    `${up} managers answer, and ${needed} are enough to elect a leader, which takes some seconds: ` +
    `"swarm doctor" shows what prevents it`
  );
}
