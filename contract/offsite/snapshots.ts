/**
 * The format of Skep's snapshots in a repository (docs/decisions/0035-off-site-copies.md). The host of a snapshot names
 * its writer, and a tag describes its content. A snapshot counts as complete only once a marker, which is a small
 * snapshot itself, names it.
 */
import { createHash } from "node:crypto";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { DAY_MS, protectedSince } from "../../lib/keep-by-age.ts";
import type { Snapshot, SnapshotLabel } from "./repository.ts";
import { convertedEntry, FORMAT_1_TAG, inWrittenOrder, successionOf } from "./format-1.ts";
import type { About, Entry } from "./entry.ts";

const FORMAT_TAG = "skep-2";
/** Each snapshot of Skep has one of them. */
export const FORMAT_TAGS: readonly string[] = [FORMAT_1_TAG, FORMAT_TAG];

const ABOUT = "about:";
const STATE_FILE = "swarm.backup";
const NAME_CHARS = 16;
const HOST = /^skep-(\w+)-(\d+)$/;

/** How many copies of the state are kept: the latest, and the last one of each day. */
const STATES_KEPT = { latest: 3, days: 30 };

/**
 * A swarm between two restores of its state. A restored swarm may be a test beside the original, so it is a writer of its own:
 * it reads what its ancestors have written, and only its own snapshots expire.
 */
export interface Writer {
  readonly clusterId: string;
  /** When its state was restored; 0 = never. */
  readonly sinceMs: number;
}

export interface StateSnapshot extends Entry, Writer {
  readonly takenAtMs: number;
}

export function hostOf({ clusterId, sinceMs }: Writer): string {
  return `skep-${clusterId}-${sinceMs}`;
}

/** The label of content that `about` describes. A tag cannot contain a comma, so that is encoded. */
export function labelOf(writer: Writer, file: string, about: object): SnapshotLabel {
  const encoded = Buffer.from(JSON.stringify(about)).toString("base64url");
  return { host: hostOf(writer), file, tags: [FORMAT_TAG, ABOUT + encoded] };
}

export function stateLabel(writer: Writer, takenAtMs: number, more: object = {}): SnapshotLabel {
  return labelOf(writer, STATE_FILE, { takenAtMs, ...more });
}

/** The label of the marker that makes `complete` count. `all` is the whole repository, with every writer's snapshots. */
export function markerLabel(
  writer: Writer,
  complete: readonly Entry[],
  all: readonly Entry[],
): SnapshotLabel {
  const serial = all.reduce((most, one) => Math.max(most, one.serial), 0) + 1;
  const hasState = complete.some(({ file }) => file === STATE_FILE);
  // `restic forget --keep-last` thins out the snapshots of one path, so each marker has its own.
  return labelOf(writer, `marker-${serial}`, {
    serial,
    whole: complete.map(({ name }) => name),
    ...successionOf(hasState ? statesAmong(all) : []),
  });
}

function decoded(tag: string): About {
  try {
    const text = Buffer.from(tag.slice(ABOUT.length), "base64url").toString();
    return { ...(JSON.parse(text) as About) };
  } catch {
    return {}; // Skep has not written it, and it must not keep the others from being read
  }
}

function namesIn(list: unknown): readonly unknown[] {
  return Array.isArray(list) ? list : [];
}

/** What a snapshot says about itself. */
export function claimOf(snapshot: Snapshot): Entry {
  const { host, tree, tags } = snapshot;
  const tag = tags.find((one) => one.startsWith(ABOUT)) ?? "";
  const about = decoded(tag);
  const digest = createHash("sha256").update(`${host} ${tag} ${tree}`).digest("hex");
  const serial = Number.isSafeInteger(about["serial"]) ? Number(about["serial"]) : 0;
  const kind = "whole" in about ? "marker" : "whole";
  const name = digest.slice(0, NAME_CHARS);
  const claim: Entry = { ...snapshot, name, kind, about, serial, isOrdered: true };
  return tags.includes(FORMAT_TAG) ? claim : convertedEntry(claim);
}

/** Tells the complete snapshots from the others. It needs all snapshots of a writer. */
export function entriesOf(snapshots: readonly Snapshot[]): readonly Entry[] {
  const claims = snapshots.map(claimOf);
  const markers = claims.filter(({ kind }) => kind === "marker");
  markers.sort((a, b) => a.serial - b.serial);
  const markerOf = new Map(
    markers.flatMap((one) => namesIn(one.about["whole"]).map((name) => [name, one] as const)),
  );
  // A writer's latest marker stays, or its serial could be used again.
  const latest = new Map(markers.map((one) => [one.host, one]));
  const needed = new Set([...latest.values(), ...claims.map(({ name }) => markerOf.get(name))]);
  return claims.map((claim) => {
    if (!claim.isOrdered) return claim;
    const incomplete: Entry = { ...claim, kind: "incomplete", about: {}, serial: 0 };
    if (claim.kind === "marker") return needed.has(claim) ? claim : incomplete;
    const marker = markerOf.get(claim.name);
    return marker ? { ...claim, serial: marker.serial } : incomplete;
  });
}

/** The complete copies of a swarm's state, the newest first. */
export function statesAmong(entries: readonly Entry[]): readonly StateSnapshot[] {
  const states = entries.flatMap((entry) => {
    const [, clusterId, since] = HOST.exec(entry.host) ?? [];
    const { takenAtMs } = entry.about;
    return entry.file === STATE_FILE && clusterId && typeof takenAtMs === "number"
      ? [{ ...entry, clusterId, sinceMs: Number(since), takenAtMs }]
      : [];
  });
  states.sort((a, b) => b.serial - a.serial || b.takenAtMs - a.takenAtMs);
  return inWrittenOrder(
    states,
    ({ name }) => entries.find(({ about }) => namesIn(about["whole"]).includes(name))?.about,
  );
}

/**
 * The copies of one writer's state that are no longer kept. The present time can only protect copies, so one with a wrong
 * date displaces at most one day, like any other.
 * @param states the newest first
 * @param youngSinceMs later copies have not reached the minimum age
 */
export function expiredStates(
  states: readonly StateSnapshot[],
  youngSinceMs: number = Infinity,
): readonly StateSnapshot[] {
  const days = groupBy(states, ({ takenAtMs }) => Math.floor(takenAtMs / DAY_MS));
  const lastOfDays = [...days.values()].map(([last]) => last);
  const kept = new Set([
    ...states.slice(0, STATES_KEPT.latest),
    ...lastOfDays.slice(0, STATES_KEPT.days),
    ...protectedSince(states, ({ takenAtMs }) => takenAtMs, youngSinceMs),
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
  // The choice is in doubt if another swarm has written here, or if an earlier writer went on after the chosen one
  // began: the chosen one may then be a test restore.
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
