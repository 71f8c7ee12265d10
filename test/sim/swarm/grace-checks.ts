import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import {
  ChangeKind,
  Departure,
  MountType,
  NodeAvailability,
  NodeState,
  TaskState,
} from "../../../proto/generated.ts";
import type { Node, Service, Task } from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { trueMs } from "./clock-steps.ts";
import { show } from "./describe.ts";
import { containersOf } from "../../../model/containers.ts";

const STATELESS_MS = 3_000;
const STATEFUL_MS = 20_000;
const RESTART_MS = 120_000;

/** A node may be unreachable for this long before the store shows it, ms. */
const UNNOTICED_MS = 3_000;

/** Maximum age of the state that a decision was based on when it is committed, ms. */
const DECISION_AGE_MS = 3_000;

/** An independent version of the default grace periods, ms. */
function graceOf(task: Task, { spec }: Service, node: Node): number {
  if (node.description?.departure === Departure.RESTART) return RESTART_MS;
  const mounts = containersOf(task.spec).flatMap((one) => one.mounts);
  const hasVolume = mounts.some(({ type }) => type === MountType.VOLUME);
  const isOneOfSeveral = spec?.mode === "replicated" && spec.replicated.replicas > 1;
  return isOneOfSeveral && !hasVolume ? STATELESS_MS : STATEFUL_MS;
}

/**
 * No running task is stopped, moved or duplicated because of an absence of its node that is shorter than its grace period.
 * A provisional replacement never starts on the node of its original.
 */
export class GraceChecks {
  /** How many tasks with a longer grace period than stateless ones were given up. */
  givenUp = 0;
  /** When each node that is not READY left that state, ms. */
  readonly #awaySince = new Map<string, number>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  check(events: readonly StoreEvent[], view: StoreView): void {
    for (const { kind, change, object, old } of events) {
      if (kind === "node") {
        if (object.status?.state === NodeState.READY) this.#awaySince.delete(object.id);
        else if (!this.#awaySince.has(object.id)) this.#awaySince.set(object.id, this.#nowMs());
      }
      if (kind !== "task" || change === ChangeKind.REMOVE) continue;
      const original = view.task.get(object.origin?.standsInFor ?? "");
      if (original && !old) this.#checkGivenUp(original, view);
      const starts =
        object.desiredState > TaskState.READY && object.desiredState <= TaskState.COMPLETE;
      if (original && starts)
        demand(
          object.nodeId !== "" && object.nodeId !== original.nodeId,
          "grace",
          () => `${show(object)} starts beside ${show(original)}`,
        );
      if (old && isEndedForAbsence(object, old, view)) this.#checkGivenUp(object, view);
    }
  }

  #checkGivenUp(task: Task, view: StoreView): void {
    const node = view.node.get(task.nodeId);
    const service = view.service.get(task.serviceId);
    const since = this.#awaySince.get(task.nodeId);
    // Without an absence, the node was evicted or has left.
    if (!service || !node?.status?.absence || since === undefined) return;
    if (this.#nowMs() - trueMs(service.meta?.updatedAtMs) < DECISION_AGE_MS) return;
    const graceMs = graceOf(task, service, node);
    const awayMs = this.#nowMs() - since + UNNOTICED_MS;
    if (graceMs > STATELESS_MS) this.givenUp++;
    demand(
      awayMs >= graceMs,
      "grace",
      () => `${show(task)} is given up after ${awayMs} of ${graceMs} ms`,
    );
  }
}

/** Whether only its node's silence explains why the task is told to stop. */
function isEndedForAbsence(task: Task, old: Task, view: StoreView): boolean {
  const isEnded =
    old.desiredState === TaskState.RUNNING && task.desiredState === TaskState.SHUTDOWN;
  const service = view.service.get(task.serviceId);
  const node = view.node.get(task.nodeId);
  if (!isEnded || task.status?.state !== TaskState.RUNNING || task.slot !== 0) return false;
  if (node?.status?.state !== NodeState.DOWN || node.description?.departure === Departure.SHUTDOWN)
    return false;
  const isCurrent = service?.specVersion?.index === task.specVersion?.index;
  const isFree = (task.spec?.placement?.constraints.length ?? 0) === 0;
  return isCurrent && isFree && node.spec?.availability !== NodeAvailability.DRAIN;
}
