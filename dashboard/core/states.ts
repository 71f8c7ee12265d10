/** The states that have a colour. Colour is used only for states. */
import { effectsOf } from "../../contract/views/findings.ts";
import { troublesOf } from "../../contract/views/conditions.ts";
import type { Run } from "../../contract/views/job-runs.ts";
import { quorumNow, type Quorum } from "../../client/views/quorum.ts";
import type { Verdict } from "../../client/views/status.ts";
import { hasFailed, isJob, type Count } from "../../contract/views/swarm.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Finding, NodeLoss } from "../../contract/api/skep-types.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Receiver } from "../../contract/api/notify-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { isStopped } from "../../contract/views/stopped.ts";

export type Tone = "good" | "busy" | "warn" | "bad" | "idle";

export interface State {
  readonly tone: Tone;
  readonly text: string;
}

const VERDICT_TONES: Readonly<Record<Verdict["State"], Tone>> = {
  broken: "bad",
  warning: "warn",
  unknown: "idle",
  changing: "busy",
  note: "idle",
  stopped: "idle",
  healthy: "good",
};

export function verdictState({ State: state, Text: text }: Verdict): State {
  return { tone: VERDICT_TONES[state], text };
}

const ROLLOUTS: Readonly<Record<string, State>> = {
  updating: { tone: "busy", text: "updating" },
  rollback_started: { tone: "busy", text: "rolling back" },
  paused: { tone: "warn", text: "paused" },
  rollback_paused: { tone: "warn", text: "paused" },
};

/** The worst level of the server's findings about each object, by its id. */
export function levelsOf(findings: readonly Finding[]): ReadonlyMap<string, Finding["Level"]> {
  const worstLast = ["warning", "broken"].flatMap((level) =>
    effectsOf(findings).filter(({ Level }) => Level === level),
  );
  return new Map(worstLast.map(({ Subject, Level }) => [Subject.ID, Level]));
}

/** The state of a service. A finding takes precedence over the task count, but a failed `run` does not wait for its finding. */
export function serviceState(
  service: Service,
  { running, goal }: Count,
  level: Finding["Level"] | undefined,
  run: Run | undefined,
): State {
  if (level === "broken") return { tone: "bad", text: "broken" };
  if (isStopped(service.Spec) && level !== "warning") return { tone: "idle", text: "stopped" };
  const rollout = ROLLOUTS[service.UpdateStatus?.State ?? ""];
  if (rollout) return rollout;
  if (run?.state === "failed") return { tone: "warn", text: "failed" };
  if (level === "warning") return { tone: "warn", text: "warning" };
  if (service.HeldSlots) return { tone: "busy", text: "stopped to copy data" };
  if (goal === 0) return { tone: "idle", text: isJob(service) ? (run?.state ?? "job") : "stopped" };
  const ready = running - (service.ServiceStatus?.NotReadyTasks ?? 0);
  return ready < goal ? { tone: "busy", text: "starting" } : { tone: "good", text: "running" };
}

export function nodeState(node: Node): State {
  const { Status, Spec } = node;
  if (Status.State !== "ready")
    return { tone: Status.State === "down" ? "bad" : "warn", text: Status.State };
  // Without a leader, nobody marks a node as down.
  if (node.ManagerStatus?.Reachability === "unreachable")
    return { tone: "warn", text: "unreachable" };
  if (troublesOf(node).length > 0) return { tone: "warn", text: "unhealthy" };
  if (Spec.Availability === "active") return { tone: "good", text: "ready" };
  return { tone: "idle", text: Spec.Availability === "drain" ? "drained" : "paused" };
}

export function quorumState({ total, spare, isLed }: Quorum): State {
  if (!isLed || spare < 0) return { tone: "bad", text: "no leader" };
  if (spare > 0) return { tone: "good", text: `${spare} more may fail` };
  return { tone: total === 1 ? "idle" : "warn", text: "none may fail" };
}

/** Whether a forecast for the loss of `node` can be shown beside `nodes`, which were read at another time. */
export function fitsQuorum({ KeepsQuorum }: NodeLoss, node: Node, nodes: readonly Node[]): boolean {
  const { isLed, spare } = quorumNow(nodes);
  const isNeeded = spare <= 0 && node.ManagerStatus?.Reachability === "reachable";
  return isLed && !(isNeeded && KeepsQuorum);
}

/** What would follow from the failure of a node. */
export function lossText({ KeepsQuorum, Services }: NodeLoss): string {
  if (!KeepsQuorum) return "the quorum is lost, and its tasks are not replaced";
  const lost = Services.reduce(
    (total, { Lost, Moved, NeedsEviction }) => total + Lost + (NeedsEviction ? Moved : 0),
    0,
  );
  return `${lost === 0 ? "its tasks can" : `${lost} of its tasks cannot`} run elsewhere`;
}

export function taskState(task: Task): State {
  const { State: text } = task.Status;
  if (hasFailed(task)) return { tone: "bad", text };
  if (task.NotReady) return { tone: "warn", text: "not ready" };
  if (text === "running") return { tone: "good", text };
  if (text === "unknown" || text === "orphaned") return { tone: "warn", text };
  return { tone: ["complete", "shutdown", "remove"].includes(text) ? "idle" : "busy", text };
}

/** `leader`, `manager` or `worker`. */
export function roleOf({ ManagerStatus, Spec }: Node): string {
  return ManagerStatus?.Leader ? "leader" : Spec.Role;
}

/** The state of a copy of a volume, or what is wrong with it. Undefined if it has no record. */
export function copyState({ State: state, Trouble, IsReachable }: NodeVolume): State | undefined {
  if (Trouble === "node-removed") return { tone: "bad", text: "node removed" };
  if (Trouble === "unclear") return { tone: "warn", text: "unclear which copy is current" };
  if (Trouble === "deleted")
    return { tone: "bad", text: IsReachable ? "deleted, and created again" : "deleted" };
  if (state === undefined) return undefined;
  const text = state.replace("-", " ");
  if (IsReachable === false) return { tone: "warn", text: `${text}, node not reachable` };
  if (Trouble === "left") return { tone: "warn", text };
  return { tone: state === "current" ? "good" : "idle", text };
}

export function deliveryState({ Delivery }: Receiver): State {
  if (!Delivery) return { tone: "idle", text: "nothing sent" };
  if (Delivery.Error !== undefined)
    return { tone: Delivery.Failing ? "bad" : "warn", text: "failed" };
  if (Delivery.Lost) return { tone: "warn", text: `${Delivery.Lost} lost` };
  return { tone: "good", text: "delivered" };
}
