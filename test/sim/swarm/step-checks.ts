import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { containersOf } from "../../../model/containers.ts";
import { stateOf } from "../../../model/task-state.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { show } from "./describe.ts";

/** Init steps that run once for a service: each has one task, and has completed before a task of its spec may start. */
export class StepChecks {
  readonly #jobs = new Set<string>();
  /** `service image` of each step that has completed. */
  readonly #completed = new Set<string>();

  check(events: readonly StoreEvent[], view: StoreView): void {
    for (const event of events) {
      if (event.kind !== "task") continue;
      const { object: task, old } = event;
      const stepOf = view.service.get(task.serviceId)?.stepOf;
      if (stepOf && stateOf(task) === TaskState.COMPLETE)
        this.#completed.add(`${stepOf} ${containersOf(task.spec)[0]?.image}`);
      if (stepOf && !old && view.task.get(task.id)) {
        demand(!this.#jobs.has(task.serviceId), "init-step", () => `${show(task)} repeats a step`);
        this.#jobs.add(task.serviceId);
      }
      if (task.desiredState === TaskState.RUNNING) this.#checkStart(task);
    }
  }

  #checkStart(task: Task): void {
    for (const { perReplica, container } of task.spec?.preStart ?? []) {
      const mayStart = perReplica || this.#completed.has(`${task.serviceId} ${container?.image}`);
      demand(mayStart, "init-step", () => `${show(task)} starts before its step has completed`);
    }
  }
}
