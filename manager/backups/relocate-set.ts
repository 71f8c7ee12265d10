/**
 * Relocates one backup set (a backup of all volumes of a replica) from a node that may no longer read it (an "exposed"
 * set): it moves the set or encrypts it.
 */
import { parseBackupId, setIdOf } from "../../contract/backup-id.ts";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import type { Limit } from "../../lib/limit.ts";
import { groupBy } from "../../lib/group-by.ts";
import { shellWord } from "../../lib/words.ts";
import { setOf } from "../../model/backup-sets.ts";
import type { Node, StoredBackup } from "../../proto/generated.ts";
import type { Client } from "../node-work/client.ts";
import { decidedBy } from "../store/asker.ts";
import type { Transaction } from "../store/transaction.ts";
import type { DataModules } from "../volumes/modules.ts";
import { rankBackupNodes, substitutesIn } from "./backup-nodes.ts";
import { readCatalog, removeFile, type Catalog } from "./catalog.ts";
import { makeRoomInShare } from "./disk-share.ts";
import { isPlain, type Readers } from "./readers.ts";
import { SetWriter } from "./set-writer.ts";

/** The files of one set on one node. */
type Copy = readonly [StoredBackup, ...StoredBackup[]];

export interface ExposedSet {
  readonly node: Node;
  readonly files: Copy;
  readonly readers: Readers;
  /** Empty if the service was removed. */
  readonly serviceId: string;
}

export interface RelocationModules extends DataModules {
  /** The node ID of this manager. */
  readonly nodeId: string;
  /** Serializes all deletions that rely on another node's copy, so that two of them cannot delete each other's. */
  readonly releases: Limit;
}

const isReadable = (copy: Copy): boolean => copy.every(isPlain);

/** The sound copies that could take the place of the exposed one, and that are not exposed themselves. */
function otherCopies({ files, readers }: ExposedSet, catalog: Catalog): readonly Copy[] {
  const allowed = catalog.backupNodes.flatMap(({ node }) =>
    readers.includes(node) ? node.id : [],
  );
  const substitutesFor = substitutesIn(catalog);
  // With `isSealed`, the search also returns encrypted copies.
  const found = files
    .flatMap((file) => substitutesFor({ ...file, isSealed: true }))
    .filter(({ nodeId, isSealed }) => isSealed || allowed.includes(nodeId));
  return [...groupBy(found, ({ nodeId }) => nodeId).values()].filter(
    (copy) => copy.length === files.length,
  );
}

/** Updates the list of backup nodes in `BackupStatus.keepers`, if the set is a replica's latest. */
function recordBackupNodes(
  tx: Transaction,
  { node, files: [file], serviceId }: ExposedSet,
  backupNodeIds: readonly string[],
): void {
  const service = tx.view.service.get(serviceId);
  const place = parseBackupId(file.id)?.slot ?? "";
  const kept = service?.backupStatus?.keepers[place];
  const latest = kept && parseBackupId(kept.backupId);
  if (!service?.backupStatus || !latest || setIdOf(latest) !== setOf(file)) return;
  const nodeIds = [...new Set([...kept.nodeIds.filter((id) => id !== node.id), ...backupNodeIds])];
  const keepers = { ...service.backupStatus.keepers, [place]: { ...kept, nodeIds } };
  tx.update("service", { ...service, backupStatus: { ...service.backupStatus, keepers } });
}

/**
 * Removes the plain set from its node without losing redundancy. The set is copied to a node that may read it. If that
 * leaves too few copies, the original node gets an encrypted one. The plain files are deleted only while another node
 * has a plain copy, because an encrypted one is lost with the swarm's state.
 * @param beforeDeletion throws if the files have to stay for now. Once it has returned, the work should not be aborted
 */
export async function relocateSet(
  set: ExposedSet,
  modules: RelocationModules,
  client: Client,
  beforeDeletion: () => void,
): Promise<void> {
  const { node, files, readers } = set;
  const [file] = files;
  const { signal } = client;
  const look = (): Promise<Catalog> =>
    readCatalog(modules, parseBackupId(file.id)?.service ?? "", signal);
  const mustFit = async (to: Node): Promise<void> => {
    if (file.isUnasked) await makeRoomInShare(to, files, modules, signal, { mayEvict: false });
  };
  const catalog = await look();
  const others = [...otherCopies(set, catalog)];
  const countMin = Math.min(2, others.length + 1);
  const isAway = (nodeId: string): boolean => !readers.homeIds.includes(nodeId);
  const areEnough = (copies: readonly Copy[]): boolean =>
    copies.length >= countMin && copies.some(([{ nodeId }]) => isAway(nodeId));

  const ranked = rankBackupNodes(catalog.backupNodes, modules.nodeId);
  const hasDir = ranked.some((one) => one.node.id === node.id && one.hasBackupDir);
  const advice = `If another node has the set on a disk of its own, run "swarm backup rm --node ${shellWord(file.hostname)} ${shellWord(setOf(file))}"`;
  const dirIds = ranked.flatMap((one) => (hasDir && one.hasBackupDir ? one.node.id : []));
  const sharer = catalog.backups.find(
    (one) => one.nodeId !== node.id && dirIds.includes(one.nodeId) && setOf(one) === setOf(file),
  );
  if (sharer)
    throw failedPrecondition(
      `node ${sharer.hostname} has it in a --backup-dir too, and the two nodes may share it. ${advice}`,
    );
  // Skip nodes with an encrypted or damaged copy: a node cannot store two files of one name.
  const blockedIds = catalog.backups.flatMap((one) =>
    setOf(one) === setOf(file) && (one.isSealed || one.damage !== "") ? one.nodeId : [],
  );
  const targets = ranked
    .filter((one) => readers.includes(one.node) && !dirIds.includes(one.node.id))
    .map((one) => one.node)
    .filter(({ id }) => !blockedIds.includes(id) && !others.some(([one]) => one.nodeId === id))
    .toSorted((a, b) => Number(isAway(b.id)) - Number(isAway(a.id)));
  const refusals: string[] = [];
  for (const target of areEnough(others) && others.some(isReadable) ? [] : targets)
    try {
      await mustFit(target);
      await using writer = new SetWriter(target.id, modules, client);
      await writer.copy(others.find(isReadable) ?? files);
      const [first, ...rest] = writer.written;
      if (first) others.push([first, ...rest]);
      break;
    } catch (error) {
      // `invalid` means that the source is damaged, so trying another target would not help.
      if (signal.aborted || !isSwarmError(error) || error.code === "invalid") throw error;
      refusals.push(error.message);
    }
  const readable = others.find(isReadable);
  if (!readable)
    throw failedPrecondition(
      refusals[0] ??
        `no other node can take it. Nodes with a --backup-dir do not count for each other, because they may share it. ${advice}`,
    );

  await using encrypted = new SetWriter(node.id, modules, client);
  const staysEncrypted = !areEnough(others);
  if (staysEncrypted) {
    await mustFit(node);
    await encrypted.copyEncrypted(readable);
  }
  await modules.releases.run(async () => {
    const left = otherCopies(set, await look());
    if (!left.some(isReadable) || !(staysEncrypted || areEnough(left)))
      throw failedPrecondition("another copy of it has gone meanwhile");
    beforeDeletion();
    const backupNodeIds = [
      ...left.map(([one]) => one.nodeId),
      ...(staysEncrypted ? [node.id] : []),
    ];
    await modules.store.update(
      (tx) => recordBackupNodes(tx, set, backupNodeIds),
      decidedBy("a set on a node that may not read it", signal),
    );
    // The encrypted files have the names of the plain ones, so they are drafts until those are gone.
    for (const one of files) await removeFile(modules, one, signal);
    await encrypted.finish();
  }, signal);
}
