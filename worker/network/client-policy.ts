import {
  ClientPolicyExternalPolicy,
  ClientPolicyProxyProtocol,
  ClientPolicySessionAffinity,
  PortProtocol,
  type OverlayService,
  type PortConfig,
} from "../../proto/generated.ts";

type WithPolicy = Pick<OverlayService, "clientPolicy">;

/** Whether a node answers the service's published ports only for its own tasks. */
export function leadsToOwnOnly({ clientPolicy }: WithPolicy): boolean {
  return clientPolicy?.externalPolicy === ClientPolicyExternalPolicy.LOCAL;
}

export function isSticky({ clientPolicy }: WithPolicy): boolean {
  return clientPolicy?.sessionAffinity === ClientPolicySessionAffinity.CLIENT_ADDRESS;
}

/**
 * Whether swarmd itself answers the published port: the kernel can neither write a PROXY protocol header nor keep
 * clients waiting until a task serves. Without a header, the kernel still routes to serving tasks.
 */
export function isRelayed(
  service: WithPolicy & Pick<OverlayService, "holdsClients">,
  port: Pick<PortConfig, "protocol">,
): boolean {
  const isHeld = service.holdsClients && port.protocol === PortProtocol.TCP;
  return isHeld || headerOf(service, port) !== ClientPolicyProxyProtocol.NONE;
}

/** The PROXY protocol header that connections to a published port begin with. */
export function headerOf(
  { clientPolicy }: WithPolicy,
  { protocol }: Pick<PortConfig, "protocol">,
): ClientPolicyProxyProtocol {
  const isTcp = protocol === PortProtocol.TCP;
  return (isTcp && clientPolicy?.proxyProtocol) || ClientPolicyProxyProtocol.NONE;
}
