import { setMaxListeners } from "node:events";
import { SwarmError } from "./errors.ts";

/** A signal that can be aborted by itself and also follows a parent. Disposing it detaches it from the parent. */
export interface Linked extends Disposable {
  readonly signal: AbortSignal;
  /** Aborts only this signal, not the parent. */
  abort(reason?: unknown): void;
}

const parents = new WeakMap<AbortSignal, AbortSignal>();

/**
 * Makes a child signal of `parent`. Unlike one of `AbortSignal.any`, it knows its parent ({@link ancestorsOf}), and is
 * detached at once instead of by the garbage collector. Dispose it (`using`) when its work is done.
 */
export function linked(parent: AbortSignal): Linked {
  const controller = new AbortController();
  // A signal has as many listeners as there is work under it, so Node's leak warning does not apply.
  setMaxListeners(0, controller.signal);
  parents.set(controller.signal, parent);
  const release = onAbort(parent, () => controller.abort(parent.reason));
  return {
    signal: controller.signal,
    abort: (reason = cancelled("stopped")) => controller.abort(reason),
    [Symbol.dispose]: release,
  };
}

/** `signal`, and then the signals that it follows through {@link linked}. */
export function* ancestorsOf(signal: AbortSignal): Iterable<AbortSignal> {
  for (let one: AbortSignal | undefined = signal; one; one = parents.get(one)) yield one;
}

/** Calls `listener` when `signal` aborts, immediately if it already has. Returns a function that unsubscribes. */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) {
    listener();
    return () => {};
  }
  signal.addEventListener("abort", listener, { once: true });
  return () => signal.removeEventListener("abort", listener);
}

/**
 * Settles like `promise`, or rejects with the signal's reason if the signal aborts first or is already aborted. The
 * later result of `promise` is then ignored.
 */
export async function abortable<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  if (signal.aborted) promise.catch(() => {});
  signal.throwIfAborted();
  let release: () => void = () => {};
  const aborted = new Promise<never>((_, reject) => {
    release = onAbort(signal, () => reject(signal.reason));
  });
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    release();
  }
}

/** The abort reason for work that is stopped on purpose. */
export function cancelled(message: string): SwarmError {
  return new SwarmError("cancelled", message);
}
