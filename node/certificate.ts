import {
  certificateTrouble,
  dateReasonOf,
  unusableCertificate,
  type KeyStore,
} from "../ca/key-store.ts";
import type { CaModules } from "../ca/root.ts";
import { isSwarmError, messageOf } from "../lib/errors.ts";
import type { Logger } from "../lib/log.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import type { SavedMembership, StateDir } from "./state-dir.ts";

export interface CertificateModules extends CaModules {
  readonly keys: KeyStore;
  readonly state: StateDir;
  readonly log: Logger;
}

/**
 * Returns the certificate that this node uses after a start. If that of a manager is expired, not valid yet, lost
 * or damaged, the manager issues itself a new one with the CA's key from its Raft state. A worker keeps one that
 * is not valid now: its key authenticates the request for a new one.
 * @throws SwarmError as `KeyStore.load`, and as `replayRaft` if a manager needs that
 */
export async function certificateOf(
  saved: SavedMembership,
  unlockKey: Uint8Array | null,
  modules: CertificateModules,
): Promise<TlsMaterial> {
  const { nodeId, raftPort } = saved;
  const { keys, state, log } = modules;
  const isManager = raftPort !== 0;
  try {
    const material = await keys.load(isManager ? "refuse" : "accept");
    if (material) return material;
    throw unusableCertificate(
      `${state.join("certificates")} has no certificate of node ${nodeId}`,
      "file-missing",
    );
  } catch (error) {
    const reason = certificateTrouble(error);
    if (!isManager || reason === undefined) throw error;
    const material = await reissueCertificate(saved, error, unlockKey, modules);
    await keys.save(material);
    log.warn({ nodeId, reason }, "this manager has made itself a new certificate");
    return material;
  }
}

async function reissueCertificate(
  { nodeId, clusterId }: SavedMembership,
  trouble: unknown,
  unlockKey: Uint8Array | null,
  modules: CertificateModules,
): Promise<TlsMaterial> {
  // Loaded on demand, because it pulls in much of the manager's code.
  const { certifyByState } = await import("./raft-state.ts");
  const own = { directory: modules.state.join("raft"), nodeId, clusterId };
  try {
    return await certifyByState(own, unlockKey, modules);
  } catch (error) {
    if (!isSwarmError(error, "not-found")) throw error;
    const what = `${certificateTrouble(trouble)}, and ${messageOf(error)}`;
    throw unusableCertificate(what, dateReasonOf(trouble) ?? "no-raft-state", { cause: error });
  }
}
