import type { Delivery } from "../proto/generated.ts";

/** A receiver is failing after so many failed requests in a row. */
export const FAILING_AFTER = 3;

/**
 * The record of a receiver after a request that ended with `error`, which is empty for success. It is `before` itself
 * while a receiver keeps working or keeps failing alike, so that nothing needs to be written.
 */
export function deliveryAfter(before: Delivery | null, error: string, nowMs: number): Delivery {
  const failures = error === "" ? 0 : Math.min((before?.failures ?? 0) + 1, FAILING_AFTER);
  if (before?.error === error && before.failures === failures) return before;
  const isAsBefore = before !== null && (before.error === "") === (error === "");
  return { error, failures, sinceMs: isAsBefore ? before.sinceMs : nowMs };
}
