/** Starting a cluster. Loaded on demand, so that workers run without the code of managers. */
import { NS_PER_MS } from "../lib/units.ts";
import { bootstrapCluster } from "../ca/bootstrap.ts";
import { checkRoot } from "../ca/rotation.ts";
import type { InitRequest } from "../api/swarm-node.ts";
import { assert } from "../lib/assert.ts";
import type { Clock } from "../lib/clock.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { messageOf, SwarmError, unavailable } from "../lib/errors.ts";
import { newId } from "../lib/ids.ts";
import type { Logger } from "../lib/log.ts";
import type { Random } from "../lib/random.ts";
import { retry } from "../lib/retry.ts";
import { bootstrapObjects, type BootstrapObject } from "../manager/control/bootstrap.ts";
import { withoutSigningKey } from "../manager/control/clusters.ts";
import { checkCluster } from "../manager/control/validate/cluster.ts";
import type { Manager } from "../manager/manager.ts";
import { EXTERNAL_CA_REFUSAL } from "../model/external-ca.ts";
import { NodeState } from "../proto/generated.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import type { SavedMembership } from "./state-dir.ts";

/** The first node's identity in a new cluster, and the store's initial objects. */
export interface NewCluster {
  readonly saved: SavedMembership;
  readonly material: TlsMaterial;
  readonly bootstrap: readonly BootstrapObject[];
}

/** Creates the CA, the identity of the first node and the first objects of a cluster. Writes nothing. */
export async function createCluster(
  request: InitRequest,
  { clock, random }: { readonly clock: Clock; readonly random: Random },
): Promise<NewCluster> {
  const { listen, advertise, dataPathAddr, interfaces } = request;
  assert(listen && advertise, "a new cluster has addresses");
  const nodeId = newId(random);
  checkCluster(request.spec);
  if (request.spec.ca?.externalCas.length)
    throw new SwarmError("unimplemented", EXTERNAL_CA_REFUSAL);
  const clusterId = newId(random);
  const expiryMs =
    (request.spec.ca?.nodeCertExpiryNs ?? 0) / NS_PER_MS || DEFAULTS.certificateExpiryMs;
  const { signingCaCert: certificate = "", signingCaKey: key = "" } = request.spec.ca ?? {};
  const own = certificate === "" ? {} : { root: checkRoot({ certificate, key }, clock.now()) };
  const made = await bootstrapCluster({ nodeId, clusterId, expiryMs, ...own }, { clock, random });
  const bootstrap = bootstrapObjects(
    {
      clusterId,
      spec: withoutSigningKey(request.spec),
      rootCa: made.rootCa,
      defaultAddressPool: request.defaultAddressPool,
      subnetSize: request.subnetSize,
      vxlanUdpPort: request.dataPathPort,
      createdAtMs: clock.now(),
      node: {
        id: nodeId,
        certificate: made.certificate,
        availability: request.availability,
        addr: advertise.host,
      },
    },
    random,
  );
  const addresses = { listen, advertise, dataPathAddr, interfaces, raftPort: 0, managers: [] };
  const saved: SavedMembership = { version: 1, nodeId, clusterId, ...addresses };
  return { saved, material: made.material, bootstrap };
}

/** The first node is polled for about five seconds in total. */
const READY_CHECK = {
  backoff: { firstMs: 20, maxMs: 100, factor: 2 },
  attemptsMax: 100,
  when: (): boolean => true,
} as const;

/**
 * Waits until the first node leads and is READY. If that takes too long, logs it and returns; the node works all
 * the same. After a restore or a forced new cluster, the node's stored state dates from before, so leadership is
 * checked too.
 */
export async function waitForFirstNode(
  nodeId: string,
  manager: () => Manager | undefined,
  modules: { readonly clock: Clock; readonly random: Random; readonly log: Logger },
  signal: AbortSignal,
): Promise<void> {
  const check = (): Promise<void> => {
    const { isLeading = false, store, raft, controlAddr } = manager() ?? {};
    const state = store?.view.node.get(nodeId)?.status?.state;
    // After a change of address, the Raft group records the new one only once there is a leader, so wait for that too.
    const isFound = raft?.status().members.some((member) => member.controlAddr === controlAddr);
    if (isLeading && isFound && state === NodeState.READY) return Promise.resolve();
    return Promise.reject(unavailable("the node is not ready yet"));
  };
  try {
    await retry(check, READY_CHECK, modules, signal);
  } catch (error) {
    modules.log.warn({ reason: messageOf(error) }, "the first node is slow to become ready");
  }
}
