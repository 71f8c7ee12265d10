/** Detects tasks that start writing to volumes during a backup, after the known writers were paused or stopped. */
import { failedPrecondition } from "../../lib/errors.ts";
import { stateOf } from "../../model/task-state.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { replicaName } from "../volumes/replicas.ts";
import { writersOf } from "./writers.ts";

export class LateWriters implements Disposable {
  readonly #modules: DataModules;
  /**
   * All writers seen that were not paused or stopped. They are collected at every commit, since a short task may be
   * gone by the end.
   */
  readonly #seen = new Map<string, Task>();
  readonly #unsubscribe: () => void;

  constructor(modules: DataModules, volumes: readonly PlacedVolume[], held: readonly Task[]) {
    const { store } = modules;
    const look = (): void => {
      const present = volumes.filter(({ nodeId }) => store.view.node.get(nodeId));
      for (const task of writersOf(modules, present))
        if (!held.some(({ id }) => id === task.id)) this.#seen.set(task.id, task);
    };
    this.#modules = modules;
    this.#unsubscribe = store.onCommit(look);
    look();
  }

  /** Throws if one of those tasks may have started since this object was created. */
  mustBeNone(): void {
    for (const task of this.#seen.values()) {
      const now = this.#modules.store.view.task.get(task.id);
      if (now && stateOf(now) < TaskState.STARTING) continue;
      throw failedPrecondition(
        `${replicaName(task)} has started while its volumes were read, so the backup was not kept. If it runs regularly, choose a time at which it does not`,
        { details: { reason: "changed-meanwhile", kind: "replica", name: replicaName(task) } },
      );
    }
  }

  [Symbol.dispose](): void {
    this.#unsubscribe();
  }
}
