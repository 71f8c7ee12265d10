import { invalid } from "../../../lib/errors.ts";
import { INT64_MAX } from "../../../lib/int64.ts";
import type { Tree } from "../../../lib/json-tree.ts";

/** Fields in which a negative number is valid, for example as "unlimited" or "none". */
const SIGNED: readonly string[] = [
  "hard",
  "memorySwappiness",
  "oomScoreAdj",
  "soft",
  "swapBytes",
  "taskHistoryRetentionLimit",
];

/** Fields that are doubles in the wire format. Each has its own check of its range. */
const FRACTIONS: readonly string[] = ["limit", "maxFailureRatio", "perTask"];

function checkNumber(value: number, key: string): void {
  if (FRACTIONS.includes(key)) return;
  if (!Number.isInteger(value) || Math.abs(value) > INT64_MAX)
    throw invalid(`${key} is out of range`);
  if (value < 0 && !SIGNED.includes(key)) throw invalid(`${key} cannot be negative`);
}

/**
 * Refuses a message with a number that would change when it is replicated. The codec reads every integer of the
 * wire format into a double (proto/codec.ts), so numbers are checked here, where they enter.
 */
export function checkNumbers(value: unknown, key = "number"): void {
  if (typeof value === "number") checkNumber(value, key);
  else if (Array.isArray(value)) for (const item of value) checkNumbers(item, key);
  else if (typeof value === "object" && value !== null && !ArrayBuffer.isView(value))
    for (const name in value)
      // An optional number is a message with the one field `value`.
      checkNumbers((value as Tree)[name], name === "value" ? key : name);
}
