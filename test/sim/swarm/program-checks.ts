import { slotKey } from "../../../manager/store/schema.ts";
import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { ChangeKind, NodeState, TaskState, type Task } from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { trueMs } from "./clock-steps.ts";
import type { SimWorker } from "../cluster/worker.ts";
import { show } from "./describe.ts";
import { mayOverlap } from "./task-checks.ts";

/** Maximum age of the state that a decision was based on when it is committed, ms. */
const DECISION_AGE_MS = 3_000;

const mayStart = ({ desiredState }: Task): boolean =>
  desiredState > TaskState.READY && desiredState <= TaskState.COMPLETE;

/**
 * When a task may start, no other program of its slot runs on a reachable machine, unless both are allowed to run.
 */
export class ProgramChecks {
  readonly #workers: readonly SimWorker[];
  /** Tasks that an enforcer has ended in the store. Their nodes learn of it only afterwards. */
  readonly #rejected = new Set<string>();

  constructor(workers: readonly SimWorker[]) {
    this.#workers = workers;
  }

  check(events: readonly StoreEvent[], view: StoreView): void {
    for (const event of events) {
      if (event.kind !== "task" || event.change === ChangeKind.REMOVE) continue;
      const { object: task, old } = event;
      if (task.status?.state === TaskState.REJECTED) this.#rejected.add(task.id);
      if (mayStart(task) && !(old && mayStart(old))) this.#checkStart(task, view);
    }
  }

  #checkStart(task: Task, view: StoreView): void {
    const service = view.service.get(task.serviceId);
    if (!service || mayOverlap(service)) return;
    const updatedAtMs = trueMs(task.meta?.updatedAtMs);
    for (const { name, programs } of this.#workers) {
      const node = view.node.get(name);
      if (!node || node.status?.state === NodeState.DOWN) continue;
      // The decision may have been made while the node was lost and unreachable.
      if (updatedAtMs - trueMs(node.status?.sinceMs) < DECISION_AGE_MS) continue;
      for (const other of programs.running()) {
        // Includes tasks that have already been removed from the store.
        if (this.#rejected.has(other.id) || task.origin?.movedTaskId === other.id) continue;
        const same =
          other.id !== task.id && slotKey(other) === slotKey(task) && isRunOf(other, task);
        demand(!same, "overlap", () => `${show(task)} starts while ${show(other)} runs on ${name}`);
      }
    }
  }
}

/** Different runs of a job may overlap. */
function isRunOf(other: Task, task: Task): boolean {
  return other.jobIteration?.index === task.jobIteration?.index;
}
