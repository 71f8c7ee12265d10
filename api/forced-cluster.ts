/** The settings of `POST /swarm/init` with `ForceNewCluster`. The cluster keeps those that the request does not name. */
import { isDeepStrictEqual } from "node:util";
import { assert } from "../lib/assert.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { failedPrecondition, isSwarmError, messageOf, onCode, SwarmError } from "../lib/errors.ts";
import { EXTERNAL_CA_REFUSAL } from "../model/external-ca.ts";
import { ReadConsistency, type Cluster } from "../proto/generated.ts";
import type { ApiRequest } from "./api-request.ts";
import { JsonObject } from "./json-object.ts";
import { badRequest } from "./request-error.ts";
import type { InitRequest } from "./swarm-node.ts";
import { withGivenSettings } from "./translate/swarm-spec.ts";

/** By default this reads the manager's own copy, because the quorum may be lost. */
export async function readCluster(
  request: ApiRequest,
  consistency: ReadConsistency = ReadConsistency.LOCAL,
): Promise<Cluster> {
  const { cluster } = await request.control().getCluster({ consistency }, request.call);
  assert(cluster, "a manager has a cluster");
  return cluster;
}

/** Throws 400 for a setting that the cluster cannot adopt. Defaults are ignored: clients always send them. */
function checkSettings(cluster: Cluster, wanted: InitRequest): void {
  const pools = (cidrs: readonly string[]): string =>
    (cidrs.length > 0 ? cidrs : DEFAULTS.addressPools).join(",");
  const { subnetBits, dataPathPort } = DEFAULTS;
  const fixed = [
    [
      "default-addr-pool",
      pools(wanted.defaultAddressPool),
      pools(cluster.defaultAddressPool),
      pools([]),
    ],
    [
      "default-addr-pool-mask-length",
      wanted.subnetSize,
      cluster.subnetSize || subnetBits,
      subnetBits,
    ],
    ["data-path-port", wanted.dataPathPort, cluster.vxlanUdpPort || dataPathPort, dataPathPort],
  ] as const;
  for (const [flag, asked, current, byDefault] of fixed)
    if (asked !== current && asked !== byDefault)
      throw badRequest(
        `--${flag} is ${current} in this swarm and cannot become ${asked}, because its networks are kept: leave out the flag`,
      );
  const externalCas = wanted.spec.ca?.externalCas ?? [];
  if (externalCas.length > 0 && !isDeepStrictEqual(externalCas, cluster.spec?.ca?.externalCas))
    throw new SwarmError("unimplemented", EXTERNAL_CA_REFUSAL);
}

/** Refuses settings before the other managers are dropped, if this manager's state can be read yet. */
export async function checkForcedSettings(request: ApiRequest, wanted: InitRequest): Promise<void> {
  if (!request.modules.control()) return;
  // Nothing may block a recovery. The check is repeated afterwards.
  const cluster = await readCluster(request).catch(onCode(undefined));
  if (cluster) checkSettings(cluster, wanted);
}

async function applySpec(request: ApiRequest, wanted: InitRequest): Promise<void> {
  const cluster = await readCluster(request);
  checkSettings(cluster, wanted);
  const { spec: current, meta } = cluster;
  const given = withGivenSettings(current, request.body.object("Spec") ?? new JsonObject({}));
  const spec = wanted.spec.encryption?.autoLockManagers
    ? { ...given, encryption: { autoLockManagers: true } }
    : given;
  if (isDeepStrictEqual(spec, withGivenSettings(current, new JsonObject({})))) return;
  const update = { version: meta?.version ?? null, spec, rotation: null };
  await request.control().updateCluster(update, request.call);
}

/**
 * The node updates its own status just after the recovery. That changes its version, so an update may have to be
 * retried.
 */
const NODE_UPDATE_ATTEMPTS = 5;

async function applyAvailability(
  request: ApiRequest,
  { availability }: InitRequest,
  id: string,
): Promise<void> {
  const { consistency, call } = request;
  for (let attempt = 1; ; attempt++) {
    const { node } = await request.control().getNode({ ref: id, consistency }, call);
    if (!node?.spec || node.spec.availability === availability) return;
    const update = {
      id,
      version: node.meta?.version ?? null,
      spec: { ...node.spec, availability },
    };
    try {
      await request.control().updateNode({ ...update, force: false }, call);
      return;
    } catch (error) {
      if (!isSwarmError(error, "out-of-sequence") || attempt === NODE_UPDATE_ATTEMPTS) throw error;
    }
  }
}

/** Gives the new cluster and its manager `nodeId` the settings that the request names. */
export async function applyForcedSettings(
  request: ApiRequest,
  wanted: InitRequest,
  nodeId: string,
): Promise<void> {
  try {
    await applySpec(request, wanted);
    if (request.body.text("Availability") !== "") await applyAvailability(request, wanted, nodeId);
  } catch (cause) {
    const text = `the new cluster runs, but with its earlier settings: ${messageOf(cause)}. Change them with "swarm update" and "swarm node update"`;
    throw failedPrecondition(text, { cause });
  }
}
