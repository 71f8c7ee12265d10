import { NATIVE_LABEL } from "../../model/native-network.ts";
import { make } from "../../proto/codec.ts";
import type { Network, OverlayNetwork } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import {
  joinedParts,
  overlayBridges,
  overlayBridgesInTime,
  type LocalNetwork,
} from "./overlay-bridges.ts";

/**
 * An overlay built from the node's network map (what the managers have told it about its overlays) and the local
 * engine's network; either may be missing.
 */
function overlayFrom(
  id: string,
  mapped: OverlayNetwork | undefined,
  bridge: LocalNetwork | undefined,
): Network {
  const { name = bridge?.Name ?? "", internal = bridge?.Internal ?? false } = mapped ?? {};
  const { attachable = false, ingress = false, labels = {}, options = {} } = mapped ?? {};
  const subnets = mapped?.subnets ?? (bridge?.IPAM?.Config ?? []).map(({ Subnet = "" }) => Subnet);
  return make("Network", {
    id,
    meta: make("Meta", { createdAtMs: Date.parse(bridge?.Created ?? "") || 0 }),
    spec: make("NetworkSpec", { annotations: { name, labels }, internal, attachable, ingress }),
    driverState: {
      name: bridge?.Labels?.[NATIVE_LABEL] ? (bridge.Driver ?? "") : "overlay",
      options,
    },
    ipam: make("IpamOptions", { configs: subnets.map((subnet) => make("IpamConfig", { subnet })) }),
    ipv6: subnets.some((subnet) => subnet.includes(":")),
  });
}

/**
 * The networks of the cluster that a worker knows: those on its network maps, and those for which its engine has a
 * network. Empty outside a cluster.
 */
export async function overlaysHere(request: ApiRequest): Promise<readonly Network[]> {
  const bridges = await overlayBridgesInTime(request);
  const mapped = new Map(request.modules.node.overlays().map((one) => [one.id, one]));
  return [...new Set([...mapped.keys(), ...bridges.keys()])].map((id) =>
    overlayFrom(id, mapped.get(id), joinedParts(bridges.get(id) ?? [])),
  );
}

/** Finds one of {@link overlaysHere} by name, or otherwise by id or id prefix. */
export async function overlayHere(request: ApiRequest, ref: string): Promise<Network | undefined> {
  const all = await overlaysHere(request);
  return (
    all.find(({ spec }) => spec?.annotations?.name === ref) ??
    all.find(({ id }) => id.startsWith(ref))
  );
}

/** A network of the local engine that implements an overlay, and that overlay as clients know it. */
export interface OverlayPart {
  readonly localId: string;
  readonly localName: string;
  readonly id: string;
  readonly name: string;
}

/** All networks of the local engine that implement overlays. */
export async function overlayParts(request: ApiRequest): Promise<readonly OverlayPart[]> {
  const bridges = await overlayBridges(request);
  const mapped = request.modules.node.overlays();
  return [...bridges].flatMap(([id, parts]) => {
    const name = mapped.find((one) => one.id === id)?.name ?? parts[0].Name;
    return parts.map(({ Id: localId, Name: localName }) => ({ localId, localName, id, name }));
  });
}

/** The parts of the overlays that match `ref` by name, or otherwise by id or id prefix. */
export function partsOf(parts: readonly OverlayPart[], ref: string): readonly OverlayPart[] {
  const named = parts.filter(({ name }) => name === ref);
  return named.length > 0 || ref === "" ? named : parts.filter(({ id }) => id.startsWith(ref));
}
