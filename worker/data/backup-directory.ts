/**
 * What backup archives and incremental backups (trees) have in common: their IDs, the metadata ("facts") stored beside
 * them, and the disk space that they leave free.
 */
import { join } from "node:path";
import { parseBackupId } from "../../contract/backup-id.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { invalid } from "../../lib/errors.ts";
import { onDamagedFile, readJson } from "../../lib/stored-json.ts";
import { make } from "../../proto/codec.ts";
import type { StoredBackup } from "../../proto/generated.ts";
import { readFile, readdir } from "./backup-disk.ts";

/** Space that backups leave free: a share of the disk, within limits. */
const RESERVE = { share: 0.1, bytesMin: 256 << 20, bytesMax: 5 * 2 ** 30 };

const FACTS = [
  "runtime",
  "teamId",
  "dataId",
  "sourceNodeId",
  "sourceHostname",
  "isEmpty",
  "imagePath",
  "setVolumes",
  "wasStopped",
  "wasAtRest",
  "requestedBy",
  "isUnasked",
  "sha256",
  "fullReason",
  "isSealed",
  "constraints",
  "knowsConstraints",
] as const satisfies readonly (keyof StoredBackup)[];

export type Facts = Readonly<Record<string, unknown>>;

/**
 * The bytes that must stay free on a disk.
 * @param isShared whether the Raft log or tasks use the disk too
 */
export function reserveOf(diskBytes: number, isShared: boolean): number {
  const share = diskBytes * RESERVE.share;
  return isShared
    ? Math.min(RESERVE.bytesMax, Math.max(RESERVE.bytesMin, share))
    : Math.min(RESERVE.bytesMin, share);
}

/** A handler that gives `value` for a file that is missing. */
export function orElse<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (isErrnoException(error, "ENOENT", "ENOTDIR")) return value;
    throw error;
  };
}

export function checked(id: string): string {
  if (parseBackupId(id)) return id;
  throw invalid(`"${id}" is not the ID of a backup. Next: swarm backup ls`);
}

/** The ids below `root`, of one service or of all. */
export async function* idsIn(root: string, service: string): AsyncIterable<string> {
  const namesIn = (path: string): Promise<readonly string[]> =>
    readdir(join(root, path)).catch(orElse([]));
  for (const replica of await namesIn("")) {
    if (replica.startsWith(".")) continue;
    if (service !== "" && replica.slice(0, replica.lastIndexOf(".")) !== service) continue;
    for (const volume of await namesIn(replica)) {
      const ids = (await namesIn(`${replica}/${volume}`)).map(
        (name) => `${replica}/${volume}/${name}`,
      );
      yield* ids.filter((id) => parseBackupId(id));
    }
  }
}

export function factsOf(backup: StoredBackup): Facts {
  return Object.fromEntries(FACTS.map((key) => [key, backup[key]]));
}

/** Reads a backup's metadata. Empty if the file is missing or damaged. */
export async function readFacts(path: string): Promise<Facts> {
  return (await readJson<Facts>(path, {}, readFile).catch(onDamagedFile(undefined))) ?? {};
}

/** A backup from its stored metadata. A field that is missing, or has the wrong type, gets its default. */
export function backupFrom(id: string, facts: Facts): StoredBackup {
  const empty = make("StoredBackup", { id });
  const known = FACTS.filter((key) => typeof facts[key] === typeof empty[key]);
  const { setVolumes, constraints } = facts;
  return {
    ...empty,
    ...Object.fromEntries(known.map((key) => [key, facts[key]])),
    setVolumes: Array.isArray(setVolumes) ? setVolumes.map(String) : [],
    constraints: Array.isArray(constraints) ? constraints.map(String) : [],
  };
}

const INODES_RESERVED_MAX = 100_000;

/** How many of a disk's `inodes` must stay free. Small files exhaust the inodes long before the space. */
export function inodeReserveOf(inodes: number): number {
  return Math.min(Math.floor(inodes / 10), INODES_RESERVED_MAX);
}
