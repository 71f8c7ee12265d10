/**
 * The one place that knows format 1 of an off-site repository, which Skep 0.5.0 wrote. Its snapshots are converted when
 * they are listed, because a repository may be append-only. It has no markers (snapshots that list the complete ones):
 * a snapshot got a tag when it was complete, and only backups of the swarm's state ("states") have a serial number.
 */
import type { About, Entry } from "./entry.ts";

export const FORMAT_1_TAG = "skep-1";
const WHOLE_TAG = "whole";

/** The entry of a snapshot of format 1, from what it says about itself. An incomplete one loses that description for good. */
export function convertedEntry(claim: Entry): Entry {
  const entry = { ...claim, isOrdered: false };
  if (claim.tags.includes(WHOLE_TAG)) return { ...entry, kind: "whole" };
  return { ...entry, kind: "incomplete", tags: [FORMAT_1_TAG], about: {}, serial: 0 };
}

/**
 * What the marker of a new state adds, so that the state counts as newer than those of format 1.
 * @param states all states in the repository
 */
export function successionOf(states: readonly Entry[]): { readonly follows: readonly string[] } {
  return { follows: states.filter(({ isOrdered }) => !isOrdered).map(({ name }) => name) };
}

/**
 * Moves the states of format 1 to their place among the others. Skep 0.5.0 may have led again after a newer release, and
 * its serials ignore markers. So a state that the latest marker has not seen came after that marker.
 * @param states by their serials, the highest first
 * @param markerOf the description of the marker that names a state
 */
export function inWrittenOrder<State extends Entry>(
  states: readonly State[],
  markerOf: (state: State) => About | undefined,
): readonly State[] {
  const latest = states.find(({ isOrdered }) => isOrdered);
  const follows = latest && markerOf(latest)?.["follows"];
  const seen = new Set<unknown>(Array.isArray(follows) ? follows : []);
  const rank = ({ isOrdered, name }: State): number => (isOrdered ? 1 : seen.has(name) ? 2 : 0);
  return states.toSorted((a, b) => rank(a) - rank(b));
}
