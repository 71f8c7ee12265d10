import { isDeepStrictEqual } from "node:util";
import type { NetworkCreateOptions, NetworkInspectInfo } from "dockerode";
import { OVERLAY_LABEL } from "../../../model/overlay.ts";
import { overlap, parseSubnet } from "../../../lib/subnet.ts";
import { DRIVER } from "../../network/fabric/protocol.ts";
import type { TaskInterface } from "../runtime.ts";

/**
 * The part of an interface's IPv6 setup that the engine does. Skep's network driver handles ingress and additional
 * subnets.
 */
export function enginesIpv6({
  ipv6,
  ingress,
  furtherGateway,
}: TaskInterface): TaskInterface["ipv6"] {
  return ingress || furtherGateway !== undefined ? undefined : ipv6;
}

/**
 * The engine's network for an overlay. Its driver connects containers with the network namespace that has the node's
 * overlays.
 */
export function engineNetwork(joined: TaskInterface): NetworkCreateOptions {
  const { networkId, networkName, subnet, isInternal } = joined;
  const gateway = joined.furtherGateway ?? joined.gateway;
  const ipv6 = enginesIpv6(joined);
  return {
    Name: networkName,
    Driver: DRIVER,
    CheckDuplicate: true,
    Internal: isInternal,
    EnableIPv6: ipv6 !== undefined,
    Labels: { [OVERLAY_LABEL]: networkId },
    IPAM: {
      Driver: "default",
      // The managers assign the addresses: the engine's own range contains only the gateway.
      Config: [
        { Subnet: subnet, Gateway: gateway, IPRange: `${gateway}/32` },
        ...(ipv6
          ? [{ Subnet: ipv6.subnet, Gateway: ipv6.gateway, IPRange: `${ipv6.gateway}/128` }]
          : []),
      ],
    },
  };
}

/** Whether an existing network matches the desired one for the overlay. */
export function isFitting(found: NetworkInspectInfo, wanted: NetworkCreateOptions): boolean {
  const subnets = ({ IPAM: ipam }: Pick<NetworkCreateOptions, "IPAM">): readonly string[] =>
    (ipam?.Config ?? []).map(({ Subnet, Gateway }) => `${Subnet} ${Gateway}`).toSorted();
  return (
    found.Labels?.[OVERLAY_LABEL] === wanted.Labels?.[OVERLAY_LABEL] &&
    found.Driver === wanted.Driver &&
    found.Internal === wanted.Internal &&
    isDeepStrictEqual(subnets(found), subnets(wanted))
  );
}

/** The first of an engine's networks whose addresses overlap `subnet`, with its own subnet. */
export function overlapping(
  networks: readonly NetworkInspectInfo[],
  subnet: string,
): { readonly name: string; readonly subnet: string } | undefined {
  const wanted = parseSubnet(subnet);
  for (const { Name: name, IPAM: ipam } of networks)
    for (const { Subnet: text = "" } of ipam?.Config ?? []) {
      const other = parseSubnet(text);
      if (wanted && other && overlap(wanted, other)) return { name, subnet: text };
    }
  return undefined;
}
