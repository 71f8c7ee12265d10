import type Docker from "dockerode";
import { nameOf } from "../../../model/owner.ts";
import type { Network } from "../../../proto/generated.ts";
import type { AddressHolder } from "./address-holders.ts";
import { engineCallIfFound } from "./engine-client.ts";

/** The container with the name or id `ref`, running or not, if it is on the native network. */
export async function nativeMember(
  docker: Docker,
  network: Network,
  ref: string,
  signal: AbortSignal,
): Promise<AddressHolder | undefined> {
  const found = await engineCallIfFound(() => docker.getContainer(ref).inspect(), signal);
  if (!found) return undefined;
  const endpoint = found.NetworkSettings.Networks[nameOf(network)];
  const state = { names: [found.Name.replace(/^\//, "")], isRunning: found.State.Running };
  return endpoint && { containerId: found.Id, networkId: endpoint.NetworkID, ...state };
}
