import { PREDEFINED_NETWORKS } from "../../contract/api/host-access.ts";
import type { NetworkAttachmentConfig, ServiceSpec } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { forbidden } from "../request-error.ts";
import { askLocal } from "./ask-local.ts";
import { overlayOf, type LocalNetwork } from "./overlay-bridges.ts";

/** The form of a container engine's ids; the swarm's ids are shorter. */
const LOCAL_ID = /^[0-9a-f]{64}$/;

async function toSwarm(
  request: ApiRequest,
  attachment: NetworkAttachmentConfig,
): Promise<NetworkAttachmentConfig> {
  const { target } = attachment;
  const checked = request.checkedNetworks.get(target);
  if (checked) return { ...attachment, target: checked };
  if (!LOCAL_ID.test(target)) return attachment;
  const reply = await askLocal(request, { method: "GET", path: `/networks/${target}` });
  if (reply?.status !== 200) return attachment;
  const network = reply.body as LocalNetwork;
  const overlay = overlayOf(network);
  if (overlay !== undefined) return { ...attachment, target: overlay };
  const { Name: name } = network;
  if (PREDEFINED_NETWORKS.includes(name)) return { ...attachment, target: name };
  throw forbidden(
    `The network ${name} cannot be used with services. Only networks scoped to the swarm can be ` +
      "used, such as those created with the overlay driver.",
  );
}

/**
 * Replaces the local engine's network ids in `spec`, which clients may have taken from `GET /networks`, by the swarm's
 * ids or names. Throws 403 for a network that exists on this node only.
 */
export async function withSwarmNetworks(
  request: ApiRequest,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  const { task } = spec;
  if (!task || task.networks.length === 0) return spec;
  const networks = await Promise.all(task.networks.map((one) => toSwarm(request, one)));
  return { ...spec, task: { ...task, networks } };
}
