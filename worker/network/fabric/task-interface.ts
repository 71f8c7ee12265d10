import { isAddressIn } from "../../../lib/subnet.ts";
import type { TaskInterface } from "../../runtime/runtime.ts";
import type { OverlayPlace } from "./protocol.ts";

export interface TaskAddresses {
  readonly address: string;
  /** Empty if it has none. */
  readonly ipv6: string;
  /** See {@link TaskInterface.ingress}. */
  readonly udpPorts?: readonly number[];
}

/**
 * The interface of a task with these addresses.
 * @param fabric file that refers to the network namespace with the node's overlays
 */
export function interfaceOn(
  { network, address: gateway, ipv6: gateway6, mtu }: OverlayPlace,
  { address, ipv6, udpPorts = [] }: TaskAddresses,
  fabric: string,
): TaskInterface {
  const { id, name, vni, subnets, ipv4Subnets, internal, ingress } = network;
  const subnetOf = (ip: string): string => subnets.find((one) => isAddressIn(ip, [one])) ?? "";
  const subnet = subnetOf(address);
  // Subnets cannot be added to an engine network, so the engine has one network per subnet.
  const further = ipv4Subnets.find((one) => one.subnet === subnet && subnet !== subnetOf(gateway));
  return {
    networkId: id,
    // The suffixed name cannot be that of another overlay, because names of overlays have no dots.
    networkName: further ? `${name}.${subnets.indexOf(subnet) + 1}` : name,
    fabric,
    vni,
    subnet,
    otherSubnets: subnets.filter((one) => one !== subnet && !one.includes(":")),
    address,
    gateway,
    ...(further && { furtherGateway: further.gateway }),
    ...(ipv6 !== "" &&
      gateway6 !== "" && { ipv6: { subnet: subnetOf(ipv6), address: ipv6, gateway: gateway6 } }),
    mtu,
    isInternal: internal,
    ...(ingress && { ingress: { udpPorts } }),
  };
}
