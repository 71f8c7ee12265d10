import type { Network, TaskSpec } from "../proto/generated.ts";
import { isOverlay } from "./overlay.ts";

/**
 * Label on the engine's network for a native network, in addition to `OVERLAY_LABEL`. It distinguishes a swarm-scoped
 * bridge from an overlay.
 */
export const NATIVE_LABEL = "skep.network.native";

/**
 * The native networks of a task: swarm-scoped networks other than overlays, such as macvlan, ipvlan and bridge. Each
 * node's engine implements them with its own driver, and assigns their addresses.
 */
export function nativeNetworksOf(
  spec: TaskSpec | null,
  find: (networkId: string) => Network | undefined,
): readonly Network[] {
  return (spec?.networks ?? []).flatMap(({ target, nodeNetwork }) => {
    const network = nodeNetwork === "" ? find(target) : undefined;
    return network && !isOverlay(network) ? [network] : [];
  });
}

/** Whether containers on the network are directly on the LAN of one of their node's interfaces. */
export function isOnLan({ spec }: Network): boolean {
  return ["macvlan", "ipvlan"].includes(spec?.driver?.name ?? "");
}

export function refusalOfProcess({ spec }: Network): string {
  const name = spec?.annotations?.name ?? "";
  return (
    `a process cannot be on network ${name}: its driver ${spec?.driver?.name ?? ""} is a container engine's. ` +
    `Run the service as a container, or use an overlay instead ("swarm network create NAME")`
  );
}
