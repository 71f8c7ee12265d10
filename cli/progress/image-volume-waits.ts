import { send, type Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { VOLUME_POLICY_LABEL } from "../../contract/api/labels.ts";
import { waitNotice } from "../../contract/lost-data.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

/**
 * Says which of these new services wait for their nodes because of volumes that their images declare. The managers learn of
 * those only when a task runs, so the warnings of the creation lack them. A failure here does not fail the creation.
 */
export async function noteImageVolumeWaits(
  api: Api,
  id: readonly string[],
  { err, signal }: Context,
): Promise<void> {
  if (id.length === 0 || signal.aborted) return;
  try {
    const services = await listServices(api, { id }, true);
    const waiting = services.filter(({ ServiceStatus }) => ServiceStatus?.WaitsForImageVolumes);
    if (waiting.length === 0) return;
    const { Cluster } = (await send(api, "GET /info")).Swarm;
    const mayOptOut = Cluster?.Spec.Labels?.[VOLUME_POLICY_LABEL] !== "wait";
    err.write(`${printable(waitNotice("image-volume", waiting.map(serviceName), mayOptOut))}\n`);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
  }
}
