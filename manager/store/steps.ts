/** Work on a transaction that may take too long for one round of the event loop. */
import type { Clock } from "../../lib/clock.ts";

/** A generator that yields wherever it may be interrupted. */
export type Steps<T> = Generator<void, T, void>;

const SLICE_MS = 20;

/** Runs `steps` until they end or have used up one slice of time. */
export function runSlice<T>(
  steps: Steps<T>,
  clock: Pick<Clock, "monotonic">,
): IteratorResult<void, T> {
  const endMs = clock.monotonic() + SLICE_MS;
  for (;;) {
    const step = steps.next();
    if (step.done || clock.monotonic() >= endMs) return step;
  }
}

/** Like `flatMap`, with a step for each item. */
export function* flatMapSteps<T, R>(
  items: readonly T[],
  map: (item: T) => readonly R[],
): Steps<readonly R[]> {
  const results: R[] = [];
  for (const item of items) {
    results.push(...map(item));
    yield;
  }
  return results;
}
