/**
 * The only writer of `Cluster.backup_key`, which encrypts backup sets (the backups of a replica's volumes) for nodes
 * that must not read them.
 */
import { createHmac } from "node:crypto";
import { unsealed } from "../../contract/sealed-stream.ts";
import { failedPrecondition, invalid, isSwarmError } from "../../lib/errors.ts";
import type { Cluster } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";

const KEY_BYTES = 32;

/**
 * The stored key, or else one derived from the CA's key. Deriving lets a state backup from before the first use open
 * the sets too; storing survives a rotation of the CA. Empty with an external CA until a key is stored.
 */
function keyOf({ backupKey, rootCa }: Cluster): string {
  if (backupKey !== "" || !rootCa?.caKey) return backupKey;
  return createHmac("sha256", rootCa.caKey).update("skep volume backups").digest("hex");
}

function clusterIn(view: StoreView): Cluster | undefined {
  const [cluster] = view.cluster.all();
  return cluster;
}

/**
 * The key for a new copy. It is stored before anything is encrypted with it.
 * @throws SwarmError `failed-precondition` while some manager cannot store it
 */
export async function storedKey(
  { store, random }: DataModules,
  signal: AbortSignal,
): Promise<string> {
  if (!clusterIn(store.view)?.backupKey)
    await store.update(
      (tx) => {
        const cluster = clusterIn(tx.view);
        if (!cluster || cluster.backupKey !== "") return;
        const backupKey = keyOf(cluster) || Buffer.from(random.bytes(KEY_BYTES)).toString("hex");
        tx.update("cluster", { ...cluster, backupKey });
      },
      decidedBy("an encrypted backup", signal),
    );
  const key = clusterIn(store.view)?.backupKey;
  if (key) return key;
  throw failedPrecondition("a set cannot be encrypted until all managers are upgraded");
}

/**
 * Decrypts a file with the swarm's key. A file that is not encrypted passes through unchanged.
 * @throws SwarmError `invalid` if the key does not open it, so that readers go on to another copy
 */
export async function* openedBySwarm(
  chunks: AsyncGenerator<Uint8Array>,
  { store }: DataModules,
): AsyncIterable<Uint8Array> {
  const key = (): Promise<string> => {
    const cluster = clusterIn(store.view);
    return Promise.resolve(cluster ? keyOf(cluster) : "");
  };
  try {
    yield* unsealed(chunks, key);
  } catch (cause) {
    if (!isSwarmError(cause, "unauthenticated")) throw cause;
    throw invalid(
      "this swarm's key does not open it: the file is damaged, or is from another swarm. To read another swarm's sets, restore that swarm's state",
      { cause },
    );
  } finally {
    await chunks.return(undefined);
  }
}
