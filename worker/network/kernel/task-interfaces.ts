import { isIPv4, isIPv6 } from "node:net";
import { unavailable } from "../../../lib/errors.ts";
import { PortProtocol, PublishMode, type Task } from "../../../proto/generated.ts";
import type { TaskInterface } from "../../runtime/runtime.ts";
import { interfaceOn } from "../fabric/task-interface.ts";
import type { OverlayMaps } from "../overlays.ts";
import { hostOf, localOverlay, type LocalOverlay } from "./local-overlay.ts";

export interface TaskNode {
  readonly nodeId: string;
  /** File that refers to the network namespace with the node's overlays. */
  readonly fabric: string;
  readonly mtuOf: (overlay: LocalOverlay) => number;
}

/**
 * The interfaces of a task, in the order of its networks, with the ingress interface last. Host-local networks are not
 * overlays and are omitted. Throws `unavailable` if the task or this node has no address on an overlay.
 */
export function taskInterfaces(
  { networks, endpoint }: Task,
  maps: OverlayMaps,
  { nodeId, fabric, mtuOf }: TaskNode,
): readonly TaskInterface[] {
  const udpPorts = (endpoint?.ports ?? [])
    .filter(
      ({ protocol, publishMode }) =>
        protocol === PortProtocol.UDP && publishMode === PublishMode.INGRESS,
    )
    .map(({ targetPort }) => targetPort);
  const interfaces = networks.flatMap(({ networkId, addresses }) => {
    const map = maps.get(networkId);
    if (!map) return [];
    const overlay = localOverlay(map, nodeId);
    const given = addresses.map(hostOf);
    const address = given.find((ip) => isIPv4(ip));
    if (!overlay || !address)
      throw unavailable(
        `network ${map.network.name} is not ready: ${overlay ? "the task" : "this node"} has no address on it yet`,
      );
    const place = {
      network: map.network,
      address: overlay.address,
      ipv6: overlay.ipv6,
      mtu: mtuOf(overlay),
    };
    const ipv6 = given.find((ip) => isIPv6(ip)) ?? "";
    return interfaceOn(place, { address, ipv6, udpPorts }, fabric);
  });
  return interfaces.toSorted((a, b) => Number(Boolean(a.ingress)) - Number(Boolean(b.ingress)));
}
