import { certifySelf } from "../ca/certify-self.ts";
import type { CaModules } from "../ca/root.ts";
import { SwarmError } from "../lib/errors.ts";
import { Store } from "../manager/store/store.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { loadIdentity } from "../raft/shell/member-file.ts";
import { replayRaft } from "../raft/shell/offline/replay.ts";

/** Work on the Raft state of a stopped manager. Loaded on demand, because it pulls in much of the manager's code. */
export { forceNewCluster } from "../raft/shell/offline/force-new-cluster.ts";
export { inspectRaft } from "../raft/shell/offline/inspect.ts";
export { undoReplacement } from "../raft/shell/offline/replaced-state.ts";

/** The node that needs a certificate, and the directory of its manager's Raft state. */
export interface OwnState {
  readonly directory: string;
  readonly nodeId: string;
  readonly clusterId: string;
}

/**
 * Issues a certificate to a manager with the CA's key from its own Raft state, which must not be open. The node
 * gets the identity and role that this state records for it, and no other.
 * @throws SwarmError `not-found` when the state belongs to another node or does not know this one, else as
 * `replayRaft`
 */
export async function certifyByState(
  { directory, nodeId, clusterId }: OwnState,
  unlockKey: Uint8Array | null,
  modules: CaModules,
): Promise<TlsMaterial> {
  const identity = loadIdentity(directory);
  if (identity?.nodeId !== nodeId || identity.clusterId !== clusterId) {
    const found = identity ? `that of node ${identity.nodeId}` : "missing";
    throw new SwarmError("not-found", `the Raft state in ${directory} is ${found}`);
  }
  const store = new Store(modules);
  await replayRaft(directory, unlockKey, store);
  const [cluster] = store.view.cluster.all();
  const node = store.view.node.get(nodeId);
  if (cluster?.id === clusterId && node) return certifySelf(cluster, node, modules);
  throw new SwarmError("not-found", `the Raft state in ${directory} does not have this node yet`);
}
