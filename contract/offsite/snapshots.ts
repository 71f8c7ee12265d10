/**
 * Format 1 of Skep's snapshots in a repository (docs/decisions/0035-off-site-copies.md). Each has one file: the swarm's state,
 * or the archive of a volume. Its host names the writer, and a tag describes the file.
 */
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import type { Snapshot, SnapshotLabel } from "./repository.ts";

/** On all snapshots of this format. */
export const FORMAT_TAG = "skep-1";

/** Added when the file is known to be complete. Others are never read. */
export const WHOLE_TAG = "whole";

const ABOUT = "about:";
const STATE_FILE = "swarm.backup";
const HOST = /^skep-(\w+)-(\d+)$/;

/** How many copies of the state are kept: the latest, and the last one of each day. */
const STATES_KEPT = { latest: 3, days: 30 };

const DAY_MS = 24 * 3_600_000;

/**
 * A swarm between two restores of its state. A restored swarm may be a test beside the original, so it is a writer of its own:
 * it reads what its ancestors have written, and only its own snapshots expire.
 */
export interface Writer {
  readonly clusterId: string;
  /** When its state was restored; 0 = never. */
  readonly sinceMs: number;
}

export interface StateSnapshot extends Snapshot, Writer {
  readonly takenAtMs: number;
  /** Above that of every state that the repository had before, whoever wrote it. Clocks may be wrong, so this gives the order. */
  readonly serial: number;
}

export function hostOf({ clusterId, sinceMs }: Writer): string {
  return `skep-${clusterId}-${sinceMs}`;
}

/** The label of a file that `about` describes. A tag cannot contain a comma, so that is encoded. */
export function labelOf(writer: Writer, file: string, about: object): SnapshotLabel {
  const encoded = Buffer.from(JSON.stringify(about)).toString("base64url");
  return { host: hostOf(writer), file, tags: [FORMAT_TAG, ABOUT + encoded] };
}

/** What {@link labelOf} was given. It is empty unless the file is complete. */
export function aboutOf({ tags }: Snapshot): Readonly<Record<string, unknown>> {
  const tag = tags.find((one) => one.startsWith(ABOUT));
  if (!tag || !tags.includes(WHOLE_TAG)) return {};
  return JSON.parse(Buffer.from(tag.slice(ABOUT.length), "base64url").toString()) as Record<
    string,
    unknown
  >;
}

/** @param earlier the repository's snapshots, of all writers */
export function stateLabel(
  writer: Writer,
  takenAtMs: number,
  earlier: readonly Snapshot[],
): SnapshotLabel {
  const [latest] = statesAmong(earlier);
  return labelOf(writer, STATE_FILE, { takenAtMs, serial: (latest?.serial ?? 0) + 1 });
}

/** The complete copies of a swarm's state, the newest first. */
export function statesAmong(snapshots: readonly Snapshot[]): readonly StateSnapshot[] {
  const states = snapshots.flatMap((snapshot) => {
    const [, clusterId, since] = HOST.exec(snapshot.host) ?? [];
    const { takenAtMs, serial = 0 } = aboutOf(snapshot);
    return snapshot.file === STATE_FILE && clusterId && typeof takenAtMs === "number"
      ? [{ ...snapshot, clusterId, sinceMs: Number(since), takenAtMs, serial: Number(serial) }]
      : [];
  });
  return states.sort((a, b) => b.serial - a.serial || b.takenAtMs - a.takenAtMs);
}

/**
 * The copies of one writer's state that are no longer kept. The present time plays no part, so a copy with a wrong date
 * displaces at most one day, like any other.
 * @param states the newest first
 */
export function expiredStates(states: readonly StateSnapshot[]): readonly StateSnapshot[] {
  const days = groupBy(states, ({ takenAtMs }) => Math.floor(takenAtMs / DAY_MS));
  const lastOfDays = [...days.values()].map(([last]) => last);
  const kept = new Set([
    ...states.slice(0, STATES_KEPT.latest),
    ...lastOfDays.slice(0, STATES_KEPT.days),
  ]);
  return states.filter((one) => !kept.has(one));
}

/**
 * The state from which a lost swarm is brought back.
 * @param states the newest first
 * @param id the user's choice, or its beginning; empty = the latest, if there is no doubt whose that should be
 */
export function chooseState(states: readonly StateSnapshot[], id: string): StateSnapshot {
  const chosen = states.find((one) => one.id.startsWith(id));
  if (!chosen)
    throw new SwarmError(
      "not-found",
      id === ""
        ? "the repository has no copy of a swarm's state. To see what it has: restic snapshots"
        : `the repository has no copy of a swarm's state with the ID ${id}. To list them: restic snapshots --path /${STATE_FILE}`,
    );
  // If an earlier writer went on after this one began, this one may be a test.
  const isRival = (other: StateSnapshot): boolean =>
    other.clusterId !== chosen.clusterId ||
    (other.sinceMs < chosen.sinceMs && other.takenAtMs > chosen.sinceMs);
  if (id !== "" || !states.some(isRival)) return chosen;
  const latest = states.filter((one) => states.find(({ host }) => host === one.host) === one);
  const lines = latest.map(({ id: own, clusterId, sinceMs, takenAtMs }) => {
    const origin =
      sinceMs === 0 ? "the original" : `restored at ${new Date(sinceMs).toISOString()}`;
    return `  ${own.slice(0, 8)}  ${new Date(takenAtMs).toISOString()}  swarm ${clusterId}, ${origin}\n`;
  });
  throw failedPrecondition(
    `several swarms have written to the repository. Their latest copies are:\n${lines.join("")}Choose one with --snapshot ID`,
  );
}
