import { PortProtocol } from "../proto/generated.ts";

/** Formats a port as `8080/tcp`. */
export function portName(port: { readonly protocol: PortProtocol; readonly port: number }): string {
  return `${port.port}/${protocolName(port.protocol)}`;
}

export function protocolName(protocol: PortProtocol): string {
  if (protocol === PortProtocol.UDP) return "udp";
  return protocol === PortProtocol.SCTP ? "sctp" : "tcp";
}
