/**
 * Decides which off-site snapshots a restored swarm inherits from its ancestors: the swarms that it was restored from.
 * An ancestor may still run, and its later snapshots must stay invisible. Pure.
 */
import type { Entry } from "../../../contract/offsite/entry.ts";
import { hostOf, statesAmong, type Writer } from "../../../contract/offsite/snapshots.ts";
import type { OffsiteInheritance } from "../../../proto/generated.ts";

/**
 * The snapshots that `ancestor` wrote before a successor was restored from it. Normally these are all its snapshots,
 * including volume backups that are newer than the restored state. The exception is an ancestor that has saved a state
 * after its successor's first, and so still runs. Only then is the list cut by time, since not every snapshot has a
 * serial number. So a wrong clock cannot hide the last sets of a swarm that was really lost.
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
 * Adds an inheritance for each ancestor that `settled` lacks. Ancestors without snapshots are skipped for now, since
 * this may be the wrong repository.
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
