/** Reads and writes the record of which snapshots are complete. See snapshots.ts for its format. */
import { Readable } from "node:stream";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Repository, Saved } from "./repository.ts";
import { entriesOf, FORMAT_TAGS, markerLabel, type Entry, type Writer } from "./snapshots.ts";

/** The snapshots of all writers. */
export async function listEntries(
  repository: Repository,
  signal: AbortSignal,
): Promise<readonly Entry[]> {
  return entriesOf(await repository.list(FORMAT_TAGS, signal));
}

/**
 * Makes snapshots count, all or none, and returns them. It only adds to the repository. Restic may end with status 0 after a
 * failure, so the result is listed. One marker holds about 4,000 names.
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
  // Restic refuses empty input.
  await repository.save(label, Readable.from([Buffer.from("See this snapshot's tags.\n")]), signal);
  const after = await listEntries(repository, signal);
  return savedAmong(after.filter(({ kind }) => kind === "whole"));
}
