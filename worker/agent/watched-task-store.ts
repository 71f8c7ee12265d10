import { sleep, type Clock } from "../../lib/clock.ts";
import { messageOf, unavailable } from "../../lib/errors.ts";
import { afterAwake } from "../../lib/stalls.ts";
import type { TaskChange, TaskStore } from "./task-store.ts";

/** Interval between attempts to write to a disk that could not be written, milliseconds. */
const TRY_AGAIN_MS = 5_000;
/** A write that takes longer counts as failed. */
const SAVE_TIMEOUT_MS = 30_000;
/** An unused task id: removing it tests the disk and changes nothing. */
const NO_TASK = "";

/** A task store that knows whether its disk can be written: a node that cannot store tasks should get none. */
export class WatchedTaskStore implements TaskStore {
  readonly #store: TaskStore;
  readonly #clock: Clock;
  readonly #onTrouble: (trouble: string) => void;
  #trouble = "";

  /** `onTrouble` receives the reason why changes cannot be stored, and an empty string on recovery. */
  constructor(store: TaskStore, clock: Clock, onTrouble: (trouble: string) => void) {
    this.#store = store;
    this.#clock = clock;
    this.#onTrouble = onTrouble;
  }

  load(): ReturnType<TaskStore["load"]> {
    return this.#store.load();
  }

  async save(changes: readonly TaskChange[]): Promise<void> {
    try {
      await this.#inTime(this.#store.save(changes));
      this.#note("");
    } catch (error) {
      this.#note(messageOf(error));
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  /**
   * Tests the disk at startup, and then periodically while it is not writable. On a node without new tasks, no other
   * write would detect the recovery.
   */
  async watch(signal: AbortSignal): Promise<void> {
    for (let isFirst = true; ; isFirst = false) {
      if (isFirst || this.#trouble !== "")
        await this.save([{ kind: "removed", taskId: NO_TASK }]).catch(() => {}); // `save` has noted the reason
      await sleep(this.#clock, TRY_AGAIN_MS, signal);
    }
  }

  /**
   * Rejects if `saving` takes too long. It uses a plain timer, because each step of each task is saved, and an abort
   * signal with its reason costs more than the write.
   */
  #inTime(saving: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = afterAwake(this.#clock, SAVE_TIMEOUT_MS, () => {
        const cause = `the disk has not answered for ${SAVE_TIMEOUT_MS / 1_000} s`;
        reject(unavailable(cause));
      });
      saving.finally(cancel).then(resolve, reject);
    });
  }

  #note(trouble: string): void {
    // Each attempt may fail at a different file: the first reason is kept until a write succeeds.
    if ((trouble === "") === (this.#trouble === "")) return;
    this.#trouble = trouble;
    this.#onTrouble(trouble);
  }
}
