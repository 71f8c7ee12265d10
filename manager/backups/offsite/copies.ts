/** Presents the snapshots of volume backups in the off-site restic repository as `StoredBackup`s, like the files on nodes. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { listEntries } from "../../../contract/offsite/entries.ts";
import type { Repository, SnapshotLabel } from "../../../contract/offsite/repository.ts";
import type { Entry } from "../../../contract/offsite/entry.ts";
import { hostOf, labelOf, type Writer } from "../../../contract/offsite/snapshots.ts";
import { treeArchive } from "../../../contract/offsite/tree-copy.ts";
import { volumeOf } from "../../../model/backup-sets.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import { decidedBy } from "../../store/asker.ts";
import type { Store } from "../../store/store.ts";
import type { DataModules } from "../../volumes/modules.ts";
import { inheritanceOf, visibleTo } from "./inheritance.ts";
import { noteStatus, UNREADABLE_MAX } from "./status.ts";

/** The `nodeId` and `hostname` of an off-site copy. No node has this ID. */
export const OFFSITE = "off-site";

/** The swarm's off-site repository, and the identity under which the swarm writes to it. */
export interface Site {
  readonly repository: Repository;
  readonly writer: Writer;
  /**
   * A swarm that is restored from a backup writes under a new identity. These are all that this swarm has had: the
   * original first, and `writer` last.
   */
  readonly line: readonly Writer[];
  readonly store: Store;
  /** The IDs of snapshots that are treated as missing. */
  readonly ignored?: ReadonlySet<string>;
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
    line: [0, ...offsite.restoredAtMs].map((sinceMs) => ({ clusterId, sinceMs })),
    store,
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

/**
 * After a restore of the swarm, stores once which snapshots it inherits from its ancestors, the swarms it was restored
 * from. Snapshots that they write later stay invisible to it.
 */
export async function settleInheritance(
  { repository, line, store }: Site,
  signal: AbortSignal,
): Promise<void> {
  const [seen] = store.view.offsite.all();
  if (!seen || seen.inherited.length >= line.length - 1) return;
  try {
    // List strictly: a snapshot that the list omits would never be inherited.
    const all = await listEntries(repository, signal, true);
    await store.update(
      (tx) => {
        const [offsite] = tx.view.offsite.all();
        const inherited = [...inheritanceOf(line, offsite?.inherited ?? [], all)];
        if (offsite && inherited.length > offsite.inherited.length)
          tx.update("offsite", { ...offsite, inherited });
      },
      decidedBy("a restore of the swarm", signal),
    );
  } catch (error) {
    // Backups must stay readable if the repository is damaged or the store refuses writes. The next listing tries again.
    if (signal.aborted || !isSwarmError(error)) throw error;
  }
}

/**
 * The snapshots that the swarm may read.
 * @param isStrict see {@link Repository.list}
 */
export async function listSnapshots(
  site: Site,
  signal: AbortSignal,
  isStrict: boolean = false,
): Promise<readonly Entry[]> {
  await settleInheritance(site, signal);
  const all = await listEntries(site.repository, signal, isStrict);
  const [offsite] = site.store.view.offsite.all();
  const inherited = inheritanceOf(site.line, offsite?.inherited ?? [], all);
  return visibleTo(site.writer, inherited, all).filter(({ id }) => !site.ignored?.has(id));
}

/**
 * The file name in the snapshot. It is flat, since some versions of restic cannot save standard input into a directory.
 * It has no `.enc`, since the archive is stored decrypted and only restic encrypts it.
 */
function fileNameOf({ id }: StoredBackup): string {
  return id.replaceAll("/", "_").replace(/\.enc$/, "");
}

/** The fields of a backup that its snapshot's label stores. */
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
  "wasAtRest",
  "imagePath",
  "requestedBy",
  "isUnasked",
];

/** @param way says that the snapshot is a directory tree, or else why it had to be an archive */
export function backupLabel(
  writer: Writer,
  file: StoredBackup,
  way?: { readonly tree: true } | { readonly fallbackReason: string },
): SnapshotLabel {
  const backup = Object.fromEntries(LABEL_FIELDS.map((field) => [field, file[field]]));
  // `detour` is the key under which repositories store the reason.
  const format = way && "fallbackReason" in way ? { detour: way.fallbackReason } : way;
  return labelOf(writer, fileNameOf(file), { backup, ...format });
}

/** The volume backups among `snapshots`. Incomplete snapshots have no description, and so are left out. */
export function backupsAmong(snapshots: readonly Entry[]): readonly StoredBackup[] {
  return snapshots.flatMap((snapshot) => {
    const backup = snapshot.about["backup"] as Fields<StoredBackup> | undefined;
    const place = {
      nodeId: OFFSITE,
      hostname: OFFSITE,
      snapshotId: snapshot.id,
      isTreeCopy: snapshot.about["tree"] === true,
    };
    return parseBackupId(backup?.id ?? "") ? [make("StoredBackup", { ...backup, ...place })] : [];
  });
}

/**
 * Lists the off-site copies of volume backups, and flags the damaged and the inherited ones.
 * @param isStrict see {@link Repository.list}
 */
export async function listCopies(
  site: Site,
  signal: AbortSignal,
  isStrict: boolean,
): Promise<readonly StoredBackup[]> {
  const entries = await listSnapshots(site, signal, isStrict);
  const [offsite] = site.store.view.offsite.all();
  const unreadable = offsite?.status?.damage?.unreadable ?? {};
  return entries.flatMap((entry) =>
    backupsAmong([entry]).map((copy) => ({
      ...copy,
      isDamaged: entry.id in unreadable,
      isInherited: entry.host !== hostOf(site.writer),
    })),
  );
}

/** The archive that a copy holds. Throws `invalid` if it is damaged. */
export function archiveOf(
  repository: Repository,
  file: StoredBackup,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const origin = { volume: volumeOf(file), dataId: file.dataId };
  return file.isTreeCopy
    ? treeArchive(repository, file.snapshotId, origin, signal)
    : repository.read({ id: file.snapshotId, file: fileNameOf(file) }, signal);
}

/**
 * Reads an off-site copy. If it is damaged, throws `invalid` and records that, so that `swarm doctor` reports it and
 * the next off-site run repairs it.
 */
export async function* readCopy(
  modules: DataModules,
  file: StoredBackup,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const { store, clock } = modules;
  try {
    yield* archiveOf(requireSite(modules).repository, file, signal);
  } catch (error) {
    if (!isSwarmError(error, "invalid")) throw error;
    const found = make("OffsiteDamage", {
      foundAtMs: clock.now(),
      cause: `backup ${file.id} cannot be read`,
    });
    await store
      .update(
        (tx) => {
          const [offsite] = tx.view.offsite.all();
          const known = offsite?.status?.damage ?? found;
          if (!offsite || Object.keys(known.unreadable).length >= UNREADABLE_MAX) return;
          const unreadable = { ...known.unreadable, [file.snapshotId]: file.id };
          noteStatus(tx, offsite, { damage: { ...known, unreadable } });
        },
        decidedBy("a damaged off-site copy", signal),
      )
      .catch(() => {}); // the reader must learn of the damage, and the daily check finds it too
    throw error;
  }
}
