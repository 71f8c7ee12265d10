import type { Delivery } from "../proto/generated.ts";

/** A receiver of notifications (a webhook) counts as failing after this many consecutive failed requests. */
export const FAILING_AFTER = 3;

/**
 * A receiver's delivery record after a request that ended with `error` (empty for success). Returns `before` itself
 * while the receiver keeps working or keeps failing the same way, so that nothing needs to be written.
 */
export function deliveryAfter(before: Delivery | null, error: string, nowMs: number): Delivery {
  const failures = error === "" ? 0 : Math.min((before?.failures ?? 0) + 1, FAILING_AFTER);
  if (before?.error === error && before.failures === failures) return before;
  const isAsBefore = before !== null && (before.error === "") === (error === "");
  return { error, failures, sinceMs: isAsBefore ? before.sinceMs : nowMs, lost: before?.lost ?? 0 };
}
