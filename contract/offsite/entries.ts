/**
 * Reads and writes the markers of a restic repository: small snapshots that record which other snapshots are complete.
 * See snapshots.ts for their format.
 */
import { Readable } from "node:stream";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import type { Repository, Saved, SnapshotLabel } from "./repository.ts";
import type { Entry } from "./entry.ts";
import {
  chooseState,
  entriesOf,
  FORMAT_TAGS,
  markerLabel,
  statesAmong,
  type StateSnapshot,
  type Writer,
} from "./snapshots.ts";

/** All of Skep's snapshots in the repository, whichever swarm has written them. */
export async function listEntries(
  repository: Repository,
  signal: AbortSignal,
  isStrict: boolean = false,
): Promise<readonly Entry[]> {
  return entriesOf(await repository.list(FORMAT_TAGS, signal, isStrict));
}

/** Saves a snapshot whose tags say everything. Restic refuses empty input, and snapshots with the same `text` would share damage. */
export function saveNote(
  repository: Repository,
  label: SnapshotLabel,
  text: string,
  signal: AbortSignal,
): Promise<Saved> {
  return repository.save(label, Readable.from([Buffer.from(`${text}\n`)]), signal);
}

/**
 * Marks snapshots as complete, all or none, and returns them. It only adds to the repository. Restic may end with
 * status 0 after a failure, so the repository is listed again to check. One marker holds about 4,000 names.
 */
export async function markWhole(
  { repository, writer }: { readonly repository: Repository; readonly writer: Writer },
  saved: readonly Pick<Saved, "id">[],
  signal: AbortSignal,
): Promise<readonly Entry[]> {
  const savedAmong = (entries: readonly Entry[]): readonly Entry[] =>
    saved.map(({ id }) => {
      const found = entries.filter((one) => one.id.startsWith(id));
      if (found[0] && found.length === 1) return found[0];
      throw failedPrecondition(
        `restic has reported success, but the repository has no complete snapshot ${id}. Next: swarm backup offsite copy`,
      );
    });
  const before = await listEntries(repository, signal);
  const label = markerLabel(writer, savedAmong(before), before);
  await saveNote(repository, label, label.tags.join("\n"), signal);
  const after = await listEntries(repository, signal);
  return savedAmong(after.filter(({ kind }) => kind === "whole"));
}

/**
 * Lists the snapshots for a restore. Restic leaves out those that it cannot load, and the newest backup of the swarm's
 * state may be among them. A transient failure ends the restore, unless the user has named a snapshot. Damage would
 * outlast a retry, so it is only a warning.
 */
async function listForRestore(
  repository: Repository,
  isNamed: boolean,
  warn: (message: string) => void,
  signal: AbortSignal,
): Promise<readonly Entry[]> {
  try {
    return await listEntries(repository, signal, true);
  } catch (cause) {
    if (signal.aborted || !isSwarmError(cause)) throw cause;
    if (cause.code !== "invalid" && !isNamed)
      throw failedPrecondition(
        `not all snapshots can be listed: ${cause.message}. Next: run the command again, or choose a state with --snapshot`,
        { cause },
      );
    const entries = await listEntries(repository, signal);
    warn(`There may be newer copies, but not all snapshots can be listed: ${cause.message}`);
    return entries;
  }
}

/** Like {@link chooseState}. If the latest state is damaged, it is the same writer's latest intact one, unless the user has named it. */
export async function chooseIntactState(
  repository: Repository,
  id: string,
  warn: (message: string) => void,
  signal: AbortSignal,
): Promise<StateSnapshot> {
  const states = statesAmong(await listForRestore(repository, id !== "", warn, signal));
  const chosen = chooseState(states, id);
  for (const state of id === "" ? states.filter(({ host }) => host === chosen.host) : [chosen]) {
    if (await repository.isIntact(state, signal)) return state;
    const time = new Date(state.takenAtMs).toISOString();
    warn(`The state of ${time} (snapshot ${state.id.slice(0, 8)}) is damaged, and cannot be used.`);
  }
  throw failedPrecondition(
    `${id === "" ? "no copy of this swarm's state can" : "that state cannot"} be read. Next: restic check, which says what to repair, or choose another copy with --snapshot`,
  );
}
