/** Converts the result of one health examination into input for notifications. */
import type { Finding, Health } from "../../../contract/api/skep-types.ts";
import { ruleOf } from "../../../contract/node-conditions.ts";
import { isUpdating } from "../../../contract/views/lifecycle.ts";
import { aboutNode, CLUSTER, SHOW_LOG } from "../check.ts";
import { diagnoseInFull } from "../diagnose.ts";
import type { Facts } from "../facts.ts";
import { isRecentRollback, STARTING_MS } from "../failures.ts";
import { uncheckedOnSilent } from "../unchecked.ts";

/** How long a finding must last before it is reported, unless a rule below gives it longer. */
const PATIENCE_MS = 30_000;

/**
 * The delay for a crash loop. Its finding begins only with the second failure and stays for a minute after a recovery,
 * so a longer wait would filter nothing out.
 */
const CRASH_LOOP_MS = 10_000;

/** The delay for a node that has announced a shutdown, or a restart of swarmd. */
const ANNOUNCED_MS = 5 * 60_000;

/** The delay for a service without a running task during its update. */
const UPDATING_MS = 10 * 60_000;

/** The delay for the differing versions of a rolling upgrade. */
const UPGRADING_MS = 60 * 60_000;

/** Each manager reports these itself, because there is no leader. */
const LEADERLESS = new Set(["quorum-lost", "no-leader"]);

/** Findings that are checked only on the node that runs the checks. For other nodes, their absence proves nothing. */
const OF_OWN_NODE = new Set(["engine-in-swarm", "listener-waits"]);

/** Findings that a rolling update causes. A stuck update is paused, which is another finding. */
const OF_UPDATES = new Set(["tasks-missing", "tasks-unscheduled", "dependency-unmet"]);

/** The doctor shows only the most informative of these for a service, so one can hide another. */
const OF_TASKS = new Set([...OF_UPDATES, "tasks-failing", "task-on-down-node", "update-paused"]);

export interface AlertInput {
  readonly findings: readonly Finding[];
  /** How long a finding in this state must last before it is reported. */
  patienceMs(finding: Finding): number;
  /** Whether the absence of an earlier finding means that it is resolved. */
  isChecked(finding: Finding): boolean;
}

/**
 * The input for a manager that has a leader: it resolves that manager's earlier findings about a lost quorum or leader.
 */
export const QUORUM_HOLDS: AlertInput = {
  findings: [],
  patienceMs: () => PATIENCE_MS,
  isChecked: () => true,
};

export function failedAlertInput(Evidence: string): AlertInput {
  const Cause = "swarmd cannot examine the swarm";
  return {
    findings: [
      { Code: "check-failed", Level: "warning", Subject: CLUSTER, Cause, Evidence, Next: SHOW_LOG },
    ],
    patienceMs: () => PATIENCE_MS,
    isChecked: () => false,
  };
}

/**
 * The input for a manager that knows no leader. It has only findings about the quorum, since the rest of its state may
 * be outdated.
 */
export function leaderlessAlertInput(facts: Facts): AlertInput {
  const { Name } = aboutNode(facts, facts.swarm.NodeID);
  const findings = diagnoseInFull(facts)
    .Findings.filter(({ Code }) => LEADERLESS.has(Code))
    .map((one) => ({
      ...one,
      Evidence: `${one.Evidence}, as seen from manager ${Name}, which may only be cut off`,
    }));
  return { findings, patienceMs: () => PATIENCE_MS, isChecked: () => false };
}

/**
 * Whether a finding is worth a notification. Notes are not, because they may describe intended states. The note about a
 * rolled-back update is an event: it is sent only while it is recent, so that the next rollback counts as new.
 */
function isReported({ Code, Level, Subject }: Finding, { services = [], nowMs }: Facts): boolean {
  if (LEADERLESS.has(Code)) return false;
  // Findings of starting tasks are tracked even as notes, so that the start counts towards their delay. That delay is
  // at least as long as a start may take.
  return (
    Level === "broken" ||
    Level === "warning" ||
    OF_UPDATES.has(Code) ||
    (Code === "update-rolled-back" &&
      services.some((one) => one.ID === Subject.ID && isRecentRollback(one, nowMs)))
  );
}

function patienceIn(facts: Facts): AlertInput["patienceMs"] {
  const { times = [], services = [], managers = [], tasks = [] } = facts;
  const announced = new Set(times.filter(({ Announced }) => Announced).map(({ ID }) => ID));
  const isManagerExpected = managers.some(({ NodeID }) => announced.has(NodeID));
  // The services with tasks on nodes that have announced their absence. Their replicas may find no room until the node
  // is back.
  const affected = new Set(
    tasks.filter(({ NodeID = "" }) => announced.has(NodeID)).map(({ ServiceID }) => ServiceID),
  );
  const updating = new Set(services.filter(isUpdating).map(({ ID }) => ID));
  const copied = new Set(services.filter(({ HeldSlots }) => HeldSlots?.length).map(({ ID }) => ID));
  const awaited = new Map(
    services
      .flatMap(({ ServiceStatus }) => ServiceStatus?.Waits ?? [])
      .map(({ TaskID, NodeID }) => [TaskID, NodeID]),
  );
  return ({ Code, Level, Subject: { ID }, TaskID = "" }) => {
    // A replica that waits for its data needs a user, unless the node with the data is only rebooting.
    const home = awaited.get(TaskID);
    if (home !== undefined) return announced.has(home) ? ANNOUNCED_MS : 0;
    // A stop for a backup is planned, and never reported. If it lasts too long, its level rises above a note.
    if (Code === "tasks-missing" && Level === "note" && copied.has(ID)) return Infinity;
    // A stop, start or removal in progress was requested by a user. It is reported only if it is stuck, which raises
    // its level to `broken`.
    if (Code === "request-unfinished" && Level === "warning") return Infinity;
    if (Code === "version-differs") return UPGRADING_MS;
    if (announced.has(ID) || (Code === "quorum-at-risk" && isManagerExpected)) return ANNOUNCED_MS;
    if (OF_UPDATES.has(Code) && updating.has(ID))
      return Level === "broken" ? UPDATING_MS : Infinity;
    if (Code === "tasks-failing" && !updating.has(ID)) return CRASH_LOOP_MS;
    if (OF_UPDATES.has(Code) && affected.has(ID)) return ANNOUNCED_MS;
    return Code === "tasks-missing" || Code === "dependency-unmet" ? STARTING_MS : PATIENCE_MS;
  };
}

/** The node and type of a condition; empty for other findings. */
function conditionOf({ Code, Subject }: Pick<Finding, "Code" | "Subject">): string {
  const type = ruleOf(Code)?.type;
  return type === undefined ? "" : `${Subject.ID} ${type}`;
}

function checkedIn(
  facts: Facts,
  { Findings: findings, Unknown = [] }: Health,
): AlertInput["isChecked"] {
  const { nodes = [], managers = [], swarm } = facts;
  const others = new Set(nodes.map(({ ID }) => ID).filter((id) => id !== swarm.NodeID));
  const silent = new Set([
    ...nodes.filter(({ Status }) => Status.State !== "ready").map(({ ID }) => ID),
    ...managers.filter(({ Report }) => !Report).map(({ NodeID }) => NodeID),
  ]);
  const troubled = new Set(
    findings.filter(({ Code }) => OF_TASKS.has(Code)).map(({ Subject }) => Subject.ID),
  );
  // A condition that has become worse, or unknown, has another code. Its earlier finding is then hidden, not resolved.
  const hiding = new Set(findings.filter(({ Level }) => Level !== "warning").map(conditionOf));
  hiding.delete("");
  // A silent node hides only its own findings.
  const ofSilent = uncheckedOnSilent(facts);
  const isInDoubt = Unknown.some((what) => !ofSilent.includes(what));
  return ({ Code, Subject }) => {
    const { Kind, ID } = Subject;
    if (isInDoubt || hiding.has(conditionOf({ Code, Subject }))) return false;
    if (Kind === "node") return !silent.has(ID) && !(OF_OWN_NODE.has(Code) && others.has(ID));
    return !(OF_TASKS.has(Code) && troubled.has(ID));
  };
}

export function leaderAlertInput(facts: Facts): AlertInput {
  const health = diagnoseInFull({ ...facts, isReadElsewhere: true });
  return {
    findings: health.Findings.filter((finding) => isReported(finding, facts)),
    patienceMs: patienceIn(facts),
    isChecked: checkedIn(facts, health),
  };
}
