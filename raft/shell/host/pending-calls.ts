import { onAbort } from "../../../lib/abort.ts";

interface Waiter<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: unknown) => void;
}

/** Matches answers to requests by id. */
export class PendingCalls<T> {
  #nextId = 1;
  readonly #pending = new Map<number, Waiter<T>>();

  /**
   * Sends a request with a new id, and settles with its answer. If `signal` aborts, the caller stops waiting; the
   * request itself is not cancelled.
   */
  start(send: (id: number) => void, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) {
        reject(signal.reason);
        return;
      }
      const id = this.#nextId++;
      let release: () => void = () => {};
      this.#pending.set(id, {
        resolve: (value) => {
          release();
          resolve(value);
        },
        reject: (error) => {
          release();
          reject(error);
        },
      });
      if (signal) release = onAbort(signal, () => this.reject(id, signal.reason));
      try {
        send(id);
      } catch (error) {
        this.reject(id, error);
      }
    });
  }

  resolve(id: number, value: T): void {
    this.#take(id)?.resolve(value);
  }

  reject(id: number, error: unknown): void {
    this.#take(id)?.reject(error);
  }

  abort(error: unknown): void {
    for (const id of this.#pending.keys()) this.reject(id, error);
  }

  #take(id: number): Waiter<T> | undefined {
    const found = this.#pending.get(id);
    this.#pending.delete(id);
    return found;
  }
}
