import { addTo, deleteFrom } from "../../lib/multimap.ts";

const NOBODY: ReadonlySet<string> = new Set();

/** Tasks that wait for the allocator, grouped by what they wait for and ordered by how long they have waited. */
export class WaitingTasks {
  readonly #reasons = new Map<string, string>();
  readonly #tasks = new Map<string, Set<string>>();

  /** Records what a task waits for; undefined means nothing. A task keeps its position if that is unchanged. */
  put(taskId: string, reason: string | undefined): void {
    const before = this.#reasons.get(taskId);
    if (before === reason) return;
    if (before !== undefined) deleteFrom(this.#tasks, before, taskId);
    if (reason === undefined) {
      this.#reasons.delete(taskId);
      return;
    }
    this.#reasons.set(taskId, reason);
    addTo(this.#tasks, reason, taskId);
  }

  of(reason: string): Iterable<string> {
    return this.#tasks.get(reason) ?? NOBODY;
  }

  /** The tasks that wait for `reason`, in batches of `size`. Skips those that stop waiting during the iteration. */
  *batches(reason: string, size: number): Iterable<readonly string[]> {
    let batch: string[] = [];
    for (const taskId of this.of(reason)) {
      batch.push(taskId);
      if (batch.length < size) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
  }
}
