/** What is worth knowing about a project is said by the deployment that makes it true, and not by every later one. */
import { createHash } from "node:crypto";
import type { Warn } from "./facts.ts";

/** Further notes are repeated. */
const TOLD_MAX = 500;

const digestOf = (note: string): string =>
  createHash("sha256").update(note).digest("base64url").slice(0, 12);

export const isTold = (note: string, told: readonly string[]): boolean =>
  told.includes(digestOf(note));

export const withEarlier = (
  told: readonly string[],
  earlier: readonly string[],
): readonly string[] => [...new Set([...earlier, ...told])].slice(0, TOLD_MAX);

/** Says those of `notes` whose digests are not among `told`. Returns the digests to record. */
export function tellNew(
  onWarning: Warn,
  notes: readonly string[],
  told: readonly string[],
): readonly string[] {
  const known = new Set(told);
  for (const note of notes) if (!known.has(digestOf(note))) onWarning(note);
  return notes.slice(0, TOLD_MAX).map(digestOf);
}
