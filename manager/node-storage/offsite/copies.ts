/** The copies of volumes' backups in the off-site repository, as files of the catalog. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { listEntries } from "../../../contract/offsite/entries.ts";
import type { Repository, SnapshotLabel } from "../../../contract/offsite/repository.ts";
import { hostOf, labelOf, type Entry, type Writer } from "../../../contract/offsite/snapshots.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import type { DataModules } from "../modules.ts";

/** In place of a node's ID and name. No node has this ID. */
export const OFFSITE = "off-site";

/** The swarm's repository. */
export interface Site {
  readonly repository: Repository;
  readonly writer: Writer;
  /** The hosts of this writer and of its ancestors. */
  readonly hosts: ReadonlySet<string>;
}

/** Undefined if the swarm makes no off-site copies. */
export function siteOf({ store, openRepository }: DataModules): Site | undefined {
  const [offsite] = store.view.offsite.all();
  const [cluster] = store.view.cluster.all();
  if (!offsite?.spec || !cluster) return undefined;
  const { id: clusterId } = cluster;
  return {
    repository: openRepository(offsite.spec),
    writer: { clusterId, sinceMs: offsite.restoredAtMs.at(-1) ?? 0 },
    hosts: new Set([0, ...offsite.restoredAtMs].map((sinceMs) => hostOf({ clusterId, sinceMs }))),
  };
}

/** Like {@link siteOf}, but throws if there is none. */
export function requireSite(modules: DataModules): Site {
  const site = siteOf(modules);
  if (site) return site;
  throw new SwarmError(
    "cancelled",
    "this swarm has no off-site repository. Next: swarm backup offsite set --help",
  );
}

/** The snapshots that the swarm may read. */
export async function listSnapshots(
  { repository, hosts }: Site,
  signal: AbortSignal,
): Promise<readonly Entry[]> {
  return (await listEntries(repository, signal)).filter(({ host }) => hosts.has(host));
}

/** Some versions of restic cannot save a file in a directory from standard input. Only restic encrypts the archive. */
function fileNameOf({ id }: StoredBackup): string {
  return id.replaceAll("/", "_").replace(/\.enc$/, "");
}

/** What a label has of a backup. */
const LABEL_FIELDS: readonly (keyof StoredBackup)[] = [
  "id",
  "sizeBytes",
  "runtime",
  "dataId",
  "sourceNodeId",
  "sourceHostname",
  "isEmpty",
  "teamId",
  "setVolumes",
  "wasStopped",
  "requestedBy",
];

export function backupLabel(writer: Writer, file: StoredBackup): SnapshotLabel {
  const backup = Object.fromEntries(LABEL_FIELDS.map((field) => [field, file[field]]));
  return labelOf(writer, fileNameOf(file), { backup });
}

/** The complete copies of backups. */
export function backupsAmong(snapshots: readonly Entry[]): readonly StoredBackup[] {
  return snapshots.flatMap((snapshot) => {
    const backup = snapshot.about["backup"] as Fields<StoredBackup> | undefined;
    const place = { nodeId: OFFSITE, hostname: OFFSITE, snapshotId: snapshot.id };
    return parseBackupId(backup?.id ?? "") ? [make("StoredBackup", { ...backup, ...place })] : [];
  });
}

export function readCopy(
  modules: DataModules,
  file: StoredBackup,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  return requireSite(modules).repository.read(
    { id: file.snapshotId, file: fileNameOf(file) },
    signal,
  );
}
