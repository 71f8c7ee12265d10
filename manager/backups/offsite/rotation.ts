/** Which part of the repository's data a daily check reads. Changes nothing. */
import type { Part } from "../../../contract/offsite/repository.ts";

/**
 * Checks are 24 to 25 hours apart, so all parts are read within 30 days. The number is fixed, so that a pack always
 * belongs to the same part.
 */
const PARTS = 28;

/** A repository with this few packs has at most about 1 GiB, and each check reads all of it. */
const SMALL_PACKS_MAX = 64;

export const EVERYTHING: Part = { number: 1, count: 1 };

/** When each part was last read. A time in the future comes from a wrong clock, and counts as never. */
function timesOf(readAtMs: readonly number[], nowMs: number): readonly number[] {
  return Array.from({ length: PARTS }, (_, at) => readAtMs[at] ?? 0).map((ms) =>
    ms > nowMs ? 0 : ms,
  );
}

/** The part that has waited longest, so none is left out when checks fail or are missed. */
export function nextPart(readAtMs: readonly number[], packCount: number, nowMs: number): Part {
  if (packCount <= SMALL_PACKS_MAX) return EVERYTHING;
  const times = timesOf(readAtMs, nowMs);
  return { number: times.indexOf(Math.min(...times)) + 1, count: PARTS };
}

export function afterReading(
  readAtMs: readonly number[],
  { number, count }: Part,
  nowMs: number,
): readonly number[] {
  return timesOf(readAtMs, nowMs).map((ms, at) => (count === 1 || at === number - 1 ? nowMs : ms));
}
