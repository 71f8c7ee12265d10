import { certifySelf } from "../ca/certify-self.ts";
import { createCsr } from "../ca/csr.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { invalid } from "../lib/errors.ts";
import { newId } from "../lib/ids.ts";
import type { BackupSummary } from "../contract/backup-summary.ts";
import { decodeBackup, summaryOf, type Backup } from "../manager/state-backup/backup-file.ts";
import { originNode, restoreTables } from "../manager/state-backup/restored-state.ts";
import { encodeSnapshot } from "../manager/store/snapshot.ts";
import { make } from "../proto/codec.ts";
import { IssuanceState, NodeRole, type OffsiteSpec } from "../proto/generated.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { seedState } from "../raft/shell/offline/seed-state.ts";

export interface Restored {
  readonly summary: BackupSummary;
  readonly material: TlsMaterial;
  /** The key that locks the Raft directory; null if the cluster has no autolock. */
  readonly unlockKey: Uint8Array | null;
}

export type RestoreModules = Pick<BaseModules, "clock" | "random">;

/** Reads and verifies an unencrypted backup. Writes nothing. */
export async function readBackup(
  chunks: AsyncIterable<Uint8Array>,
  { clock }: RestoreModules,
): Promise<Backup> {
  const backup = await decodeBackup(chunks, clock);
  originNode(backup);
  return backup;
}

/**
 * Writes the Raft state of a cluster that continues from `backup` with this node alone. `directory` must have none.
 * @param offsite the off-site repository that the backup is from, if all nodes are lost; this machine then becomes a
 * new node. See {@link Successor}
 */
export async function writeRestored(
  backup: Backup,
  directory: string,
  modules: RestoreModules,
  offsite?: OffsiteSpec,
): Promise<Restored> {
  const { clusterId } = backup.origin;
  const nodeId = offsite ? newId(modules.random) : backup.origin.nodeId;
  const cluster = backup.tables.view.cluster.get(clusterId);
  if (!cluster) throw invalid("the backup has no cluster: use another one");
  const role = NodeRole.MANAGER;
  const material = await certifySelf(cluster, { ...originNode(backup), id: nodeId, role }, modules);
  const certificate = make("Certificate", {
    role,
    csr: (await createCsr(material.key)).csr,
    certificate: material.certificate,
    state: IssuanceState.ISSUED,
    cn: nodeId,
  });
  const summary = { ...summaryOf(backup), nodeId };
  const index = restoreTables(backup, { certificate, timeMs: modules.clock.now(), offsite });
  const unlockKey = cluster.unlockKey.length > 0 ? Uint8Array.from(cluster.unlockKey) : null;
  const { changeHash } = backup.tables;
  const snapshot = encodeSnapshot(backup.tables.view, { index, changeHash }, modules.clock);
  const seed = { clusterId, nodeId, index, kek: unlockKey };
  await seedState(directory, seed, snapshot, modules.random);
  return { summary, material, unlockKey };
}
