/** Deletes the sets that a node should no longer have, but never the last copy of one. */
import { isSwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { setOf } from "../../model/backup-sets.ts";
import type { StoredBackup } from "../../proto/generated.ts";
import { warn, type Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { readCatalog, removeFile, type Catalog } from "./catalog.ts";
import { substitutesIn } from "./backup-nodes.ts";
import { SetWriter } from "./set-writer.ts";

/**
 * For a node that leaves: deletes its sets of other nodes' volumes, as far as another node has them too.
 * Two calls must not overlap, or each could rely on the copy that the other deletes.
 */
export async function releaseBackups(
  nodeId: string,
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  const catalog = await readCatalog(modules, "", signal);
  const substitutesFor = substitutesIn(catalog);
  for (const file of catalog.backups)
    if (file.nodeId === nodeId && file.sourceNodeId !== nodeId && substitutesFor(file).length > 0)
      await removeFile(modules, file, signal);
}

export interface Withdrawal {
  /** Files in plain text on nodes that must not read them: the service's constraints or a node's role or labels have changed. */
  readonly exposed: readonly StoredBackup[];
  /** Has those files, and their other copies. */
  readonly catalog: Catalog;
  /** A node that may read them. */
  readonly toNodeId: string;
}

/** Takes the `exposed` sets from their nodes. One that no other node has is copied first. A failure is only a warning. */
export async function withdrawSets(
  { exposed, catalog, toNodeId }: Withdrawal,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const all = new Set(exposed);
  const backups = catalog.backups.filter((file) => !all.has(file));
  for (const files of groupBy(exposed, (file) => `${file.nodeId} ${setOf(file)}`).values())
    try {
      const lacking = files.filter(
        (file) => !backups.some(({ id, isSealed }) => id === file.id && !isSealed),
      );
      if (lacking.length > 0) {
        await using writer = new SetWriter(toNodeId, modules, client);
        await writer.copy(lacking);
        backups.push(...writer.written);
      }
      const substitutesFor = substitutesIn({ ...catalog, backups });
      for (const file of files)
        if (substitutesFor(file).length > 0) await removeFile(modules, file, client.signal);
    } catch (error) {
      if (client.signal.aborted || !isSwarmError(error)) throw error;
      const [{ id, hostname }] = files;
      const text = `node ${hostname} may not run the service, but can still read backup ${id}, which could not be moved: ${error.message}`;
      // Further sets would most likely fail in the same way. The next backup tries again.
      return warn(client, text);
    }
}
