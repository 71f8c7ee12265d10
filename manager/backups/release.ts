import type { DataModules } from "../volumes/modules.ts";
import { readCatalog, removeFile } from "./catalog.ts";
import { substitutesIn } from "./backup-nodes.ts";
import { noteDeletion } from "./deleted-sets.ts";

/**
 * Deletes from a leaving node its backups of other nodes' volumes, where another node has a copy. If the remaining copy
 * is on the volume's own node, `swarm doctor` reports that until the next backup. Calls must not overlap, or each could
 * rely on the copy that the other deletes.
 */
export async function releaseBackups(
  nodeId: string,
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  const catalog = await readCatalog(modules, "", signal);
  const substitutesFor = substitutesIn(catalog);
  for (const file of catalog.backups) {
    if (file.nodeId !== nodeId || file.sourceNodeId === nodeId) continue;
    if (substitutesFor(file).length === 0) continue;
    await noteDeletion(file, modules, signal, "a node that leaves");
    await removeFile(modules, file, signal);
  }
}
