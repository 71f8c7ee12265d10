import { onAbort } from "../../../lib/abort.ts";

interface Waiter {
  readonly revision: number;
  readonly done: () => void;
}

export interface Listener {
  wake(): void;
}

/** A node's applied revision of a map. Only the {@link RevisionTracker} changes it. */
export interface Progress {
  revision: number;
  /** A late node did not keep up during an earlier wait. It is not waited for again until it has caught up. */
  state: "awaited" | "late" | "gone";
}

/**
 * Tracks which revision of an overlay's map each node has applied, and resolves waits for it. The cost of a report
 * does not grow with the number of nodes, since most of them are at one of a few revisions.
 */
export class RevisionTracker {
  readonly #nodes = new Map<string, Progress>();
  readonly #listeners = new Map<string, Listener>();
  /** Number of nodes at each revision, without the late ones. */
  readonly #counts = new Map<number, number>();
  readonly #waiters = new Set<Waiter>();
  /** The lowest revision among the nodes that are waited for. */
  #lowest = Infinity;
  #late = 0;

  /** One listener for each node that follows the map and has opened a stream for it. */
  get listeners(): Iterable<Listener> {
    return this.#listeners.values();
  }

  /** Adds a node that follows the map. A new node has applied nothing yet. */
  expect(nodeId: string, listener?: Listener): Progress {
    if (listener) this.#listeners.set(nodeId, listener);
    const known = this.#nodes.get(nodeId);
    if (known) return known;
    const progress: Progress = { revision: 0, state: "awaited" };
    this.#nodes.set(nodeId, progress);
    this.#count(0, 1);
    return progress;
  }

  /** Records that a node has applied the map up to `revision`; `newest` is the map's current revision. */
  reach(progress: Progress, revision: number, newest: number): void {
    const lowest = this.#lowest;
    const { revision: before, state } = progress;
    progress.revision = revision;
    if (state === "gone" || (state === "late" && revision !== newest)) return;
    this.#count(revision, 1);
    if (state === "awaited") this.#count(before, -1);
    else {
      progress.state = "awaited";
      this.#late--;
    }
    if (this.#lowest > lowest) this.#settle();
  }

  /** Removes a node that no longer follows the map, or is lost. */
  leave(nodeId: string): void {
    const progress = this.#nodes.get(nodeId);
    if (!progress) return;
    this.#nodes.delete(nodeId);
    this.#listeners.delete(nodeId);
    if (progress.state === "late") this.#late--;
    else this.#count(progress.revision, -1);
    progress.state = "gone";
    this.#settle();
  }

  /** Resolves when every node has applied the map up to `revision`, or when `signal` aborts. */
  reached(revision: number, signal: AbortSignal): Promise<void> {
    if (revision <= this.#lowest) return Promise.resolve();
    return new Promise((resolve) => {
      const waiter: Waiter = {
        revision,
        done: () => {
          release();
          this.#waiters.delete(waiter);
          resolve();
        },
      };
      this.#waiters.add(waiter);
      let release = (): void => {};
      release = onAbort(signal, waiter.done);
    });
  }

  /**
   * Returns the nodes that have not applied `revision` yet. They are not waited for again until they have caught
   * up.
   */
  giveUp(revision: number): readonly string[] {
    if (revision <= this.#lowest && this.#late === 0) return [];
    const behind = [...this.#nodes].filter(([, progress]) => progress.revision < revision);
    for (const [, progress] of behind) {
      if (progress.state === "late") continue;
      progress.state = "late";
      this.#late++;
      this.#count(progress.revision, -1);
    }
    this.#settle();
    return behind.map(([nodeId]) => nodeId);
  }

  #count(revision: number, by: 1 | -1): void {
    const count = (this.#counts.get(revision) ?? 0) + by;
    if (count > 0) this.#counts.set(revision, count);
    else this.#counts.delete(revision);
    if (by > 0) this.#lowest = Math.min(this.#lowest, revision);
    else if (count === 0 && revision === this.#lowest)
      this.#lowest = Math.min(Infinity, ...this.#counts.keys());
  }

  #settle(): void {
    if (this.#waiters.size === 0) return;
    for (const waiter of this.#waiters) if (waiter.revision <= this.#lowest) waiter.done();
  }
}
