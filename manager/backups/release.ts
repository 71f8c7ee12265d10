import { isCurrent } from "../../model/data/copy-state.ts";
import type { DataModules } from "../volumes/modules.ts";
import { readCatalog, removeFile } from "./catalog.ts";
import { substitutesIn } from "./backup-nodes.ts";
import { noteDeletion } from "./deleted-sets.ts";
import { copiesBehind } from "./readers.ts";

/**
 * For a node that leaves: deletes its sets of other nodes' volumes, as far as another node has them too.
 * The node that has the volume does not count, because its copy would be lost with the volume.
 * Two calls must not overlap, or each could rely on the copy that the other deletes.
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
    const current = copiesBehind(modules.store.view, file).filter(isCurrent);
    const homeIds = current.length > 0 ? current.map((copy) => copy.nodeId) : [file.sourceNodeId];
    if (substitutesFor(file).every((other) => homeIds.includes(other.nodeId))) continue;
    await noteDeletion(file, modules, signal, "a node that leaves");
    await removeFile(modules, file, signal);
  }
}
