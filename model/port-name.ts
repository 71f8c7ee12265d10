import { PortProtocol } from "../proto/generated.ts";

/** Formats a port as `8080/tcp`. */
export function portName(port: { readonly protocol: PortProtocol; readonly port: number }): string {
  if (port.protocol === PortProtocol.UDP) return `${port.port}/udp`;
  return `${port.port}/${port.protocol === PortProtocol.SCTP ? "sctp" : "tcp"}`;
}
