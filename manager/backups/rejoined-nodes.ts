/**
 * Updates `BackupStatus.keepers`, the nodes that store a replica's latest backup set (one backup of all its volumes),
 * when a removed machine rejoins as a new node with its sets.
 */
import { CLOCK_LOOK_MS, sleep } from "../../lib/clock.ts";
import { NodeState, type BackupKeepers, type StoredBackup } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import type { DataModules } from "../volumes/modules.ts";
import { listNode } from "./catalog.ts";

/**
 * Whether all nodes that stored the set were removed. An empty list means that a user deleted the set, so it is not
 * searched for.
 */
function isOrphaned(view: StoreView, { nodeIds }: BackupKeepers): boolean {
  return nodeIds.length > 0 && !nodeIds.some((id) => view.node.get(id));
}

function note(tx: Transaction, serviceId: string, file: StoredBackup): void {
  const service = tx.view.service.get(serviceId);
  if (!service?.backupStatus) return;
  const entries = Object.entries(service.backupStatus.keepers).map(([place, kept]) => {
    const nodeIds = [file.nodeId];
    return [place, kept.backupId === file.id ? { ...kept, nodeIds } : kept] as const;
  });
  const backupStatus = { ...service.backupStatus, keepers: Object.fromEntries(entries) };
  tx.update("service", { ...service, backupStatus });
}

/**
 * Asks each node once for the latest sets whose backup nodes were all removed. Volume records cannot identify the
 * machine, since it may have no volumes.
 */
export async function runRejoinedNodeSearch(
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = modules;
  /** By the ID of each missing backup: the nodes that have answered. */
  let answered = new Map<string, Set<string>>();
  for (;;) {
    await sleep(clock, CLOCK_LOOK_MS, signal);
    const missed = new Map<string, string>();
    for (const { id, backupStatus } of store.view.service.all())
      for (const kept of Object.values(backupStatus?.keepers ?? {}))
        if (isOrphaned(store.view, kept)) missed.set(kept.backupId, id);
    const before = answered;
    answered = new Map([...missed.keys()].map((id) => [id, before.get(id) ?? new Set()]));
    const lists = [...answered.values()];
    const unasked = [...store.view.node.all()].filter(
      ({ id, status }) => status?.state === NodeState.READY && lists.some((ids) => !ids.has(id)),
    );
    for (const node of unasked) {
      const { backups } = await listNode(modules, node, "", signal);
      if (!backups) continue;
      for (const file of backups) {
        const serviceId = missed.get(file.id);
        if (!serviceId || file.damage !== "") continue;
        await store.update(
          (tx) => note(tx, serviceId, file),
          decidedBy("a set on a new node", signal),
        );
        missed.delete(file.id);
      }
      for (const ids of lists) ids.add(node.id);
    }
  }
}
