/**
 * Shows each note about a project once, in the first deployment for which it holds. The stack's record has digests of
 * the notes that were shown.
 */
import { createHash } from "node:crypto";
import type { Warn } from "./facts.ts";

/** The most digests that are recorded. Notes beyond this limit are shown again by each deployment. */
const TOLD_MAX = 500;

const digestOf = (note: string): string =>
  createHash("sha256").update(note).digest("base64url").slice(0, 12);

export const isTold = (note: string, told: readonly string[]): boolean =>
  told.includes(digestOf(note));

export const withEarlier = (
  told: readonly string[],
  earlier: readonly string[],
): readonly string[] => [...new Set([...earlier, ...told])].slice(0, TOLD_MAX);

/** Shows the `notes` whose digests are not in `told`. Returns the digests to record. */
export function tellNew(
  onWarning: Warn,
  notes: readonly string[],
  told: readonly string[],
): readonly string[] {
  const known = new Set(told);
  for (const note of notes) if (!known.has(digestOf(note))) onWarning(note);
  return notes.slice(0, TOLD_MAX).map(digestOf);
}
