import { deleteFrom } from "../../lib/multimap.ts";
import { ChangeKind, TaskState, type Task } from "../../proto/generated.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";

/** Whether the task uses its volumes on its node, or may start to. */
function holdsVolumes({ nodeId, status }: Task): boolean {
  const state = status?.state ?? TaskState.NEW;
  return nodeId !== "" && state >= TaskState.ASSIGNED && state < TaskState.COMPLETE;
}

export class VolumeUsers {
  readonly #users = new Map<string, Map<string, string>>();

  constructor(view: StoreView) {
    for (const task of view.task.all()) this.#add(task);
  }

  /** Ids of the nodes with tasks that use the volume. */
  of(volumeId: string): ReadonlySet<string> {
    return new Set(this.#users.get(volumeId)?.values());
  }

  /** Applies an event. Returns the ids of the volumes that it may affect. */
  follow(event: StoreEvent): readonly string[] {
    if (event.kind !== "task") return [];
    const volumes = [...event.object.volumes, ...(event.old?.volumes ?? [])];
    if (volumes.length === 0) return [];
    if (event.old) this.#remove(event.old);
    if (event.change === ChangeKind.REMOVE) this.#remove(event.object);
    else this.#add(event.object);
    return volumes.map(({ id }) => id);
  }

  #add(task: Task): void {
    if (!holdsVolumes(task)) return;
    for (const { id } of task.volumes) {
      const tasks = this.#users.get(id) ?? new Map<string, string>();
      this.#users.set(id, tasks.set(task.id, task.nodeId));
    }
  }

  #remove(task: Task): void {
    for (const { id } of task.volumes) deleteFrom(this.#users, id, task.id);
  }
}
