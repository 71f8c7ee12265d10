/** Which snapshots of its ancestors a restored swarm may read. An ancestor may still run, and write more. Changes nothing. */
import type { Entry } from "../../../contract/offsite/entry.ts";
import { hostOf, statesAmong, type Writer } from "../../../contract/offsite/snapshots.ts";
import type { OffsiteInheritance } from "../../../proto/generated.ts";

/**
 * What `ancestor` wrote before it was restored. At the first listing after a restore, that is all it has: also the sets that
 * are newer than the restored state.
 *
 * If that listing was not stored, the ancestor may have written more since. That shows in the order of the states. Only then
 * do clocks decide, because not every snapshot has a serial. They cannot hide the last sets of a swarm that was really lost.
 */
function writtenBefore(
  ancestor: Writer,
  successors: readonly Writer[],
  all: readonly Entry[],
): readonly Entry[] {
  const host = hostOf(ancestor);
  const own = all.filter((one) => one.host === host && one.kind === "whole");
  const states = statesAmong(all).toReversed();
  const began = states.findIndex((one) =>
    successors.some((successor) => hostOf(successor) === one.host),
  );
  const wentOn = states.find((one, at) => began >= 0 && at > began && one.host === host);
  if (!wentOn) return own;
  const untilMs = Math.min(wentOn.timeMs, successors[0]?.sinceMs ?? 0);
  return own.filter(({ timeMs }) => timeMs < untilMs);
}

/**
 * Adds to `settled` the ancestors that it lacks. One without snapshots stays open, since this may be the wrong repository.
 * @param line the original swarm first, and this one last
 */
export function inheritanceOf(
  line: readonly Writer[],
  settled: readonly OffsiteInheritance[],
  all: readonly Entry[],
): readonly OffsiteInheritance[] {
  const added = line.slice(0, -1).flatMap((ancestor, at) => {
    const host = hostOf(ancestor);
    const isMeant = (one: { readonly host: string }): boolean => one.host === host;
    if (settled.some(isMeant) || !all.some(isMeant)) return [];
    const entries = writtenBefore(ancestor, line.slice(at + 1), all);
    const serial = entries.reduce((most, one) => Math.max(most, one.isOrdered ? one.serial : 0), 0);
    return {
      host,
      serial,
      names: entries.filter(({ isOrdered }) => !isOrdered).map(({ name }) => name),
    };
  });
  return [...settled, ...added];
}

/** The snapshots of `writer`, and those that it has inherited. */
export function visibleTo(
  writer: Writer,
  inherited: readonly OffsiteInheritance[],
  all: readonly Entry[],
): readonly Entry[] {
  const serials = new Map(inherited.map(({ host, serial }) => [host, serial]));
  const names = new Set(inherited.flatMap((one) => one.names));
  return all.filter(
    ({ host, isOrdered, name, serial }) =>
      host === hostOf(writer) ||
      (isOrdered ? serial <= (serials.get(host) ?? -1) : names.has(name)),
  );
}
