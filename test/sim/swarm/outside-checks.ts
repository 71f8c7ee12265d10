import type { StoreEvent } from "../../../manager/store/tables.ts";
import { stateOf } from "../../../model/task-state.ts";
import { TaskState, type Task, type TaskPlacement } from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { show } from "./describe.ts";

const keyOf = (taskId: string, nodeId: string): string => `${taskId} ${nodeId}`;

/** Whether an external scheduler places the task. */
export function isOutside({ spec }: Task): boolean {
  return (spec?.placement?.scheduler ?? "") !== "";
}

/**
 * Tasks of an external scheduler are placed only where it requested, and placements that were confirmed to it are
 * in the store.
 */
export class PlacedOutside {
  readonly #asked = new Set<string>();
  readonly #placed = new Set<string>();

  /** Records the requests of the external scheduler. */
  ask(placements: readonly TaskPlacement[]): void {
    for (const { taskId, nodeId } of placements) this.#asked.add(keyOf(taskId, nodeId));
  }

  /** The external scheduler was told that its placement was accepted. */
  demandPlaced(taskId: string, nodeId: string): void {
    const stored = this.#placed.has(keyOf(taskId, nodeId));
    demand(
      stored,
      "outside",
      () => `${taskId} is said to be on ${nodeId}, and was never put there`,
    );
  }

  check(events: readonly StoreEvent[]): void {
    for (const event of events) {
      if (event.kind !== "task" || !event.old || !isOutside(event.object)) continue;
      const { object: task, old } = event;
      if (stateOf(old) >= TaskState.ASSIGNED || stateOf(task) !== TaskState.ASSIGNED) continue;
      const key = keyOf(task.id, task.nodeId);
      this.#placed.add(key);
      const asked = this.#asked.has(key);
      demand(asked, "outside", () => `${show(task)} is placed, and its scheduler did not ask`);
    }
  }
}
