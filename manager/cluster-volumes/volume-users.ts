import { deleteFrom } from "../../lib/multimap.ts";
import { isOnNode } from "../../model/task-state.ts";
import { ChangeKind, type Task } from "../../proto/generated.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";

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
    if (task.nodeId === "" || !isOnNode(task)) return;
    for (const { id } of task.volumes) {
      const tasks = this.#users.get(id) ?? new Map<string, string>();
      this.#users.set(id, tasks.set(task.id, task.nodeId));
    }
  }

  #remove(task: Task): void {
    for (const { id } of task.volumes) deleteFrom(this.#users, id, task.id);
  }
}
