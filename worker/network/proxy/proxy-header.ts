import ipaddr from "ipaddr.js";
import { ClientPolicyProxyProtocol } from "../../../proto/generated.ts";

export interface End {
  readonly address: string;
  readonly port: number;
}

const V1_START = Buffer.from("PROXY ");
const V2_START = Buffer.from("\r\n\r\n\0\r\nQUIT\n");
/** Version 2, with the addresses of a connection that was made for a client. */
const V2_PROXY = 0x21;
/** TCP by address family. */
const V2_TCP = { ipv4: 0x11, ipv6: 0x21 } as const;

/**
 * The PROXY header that gives a task the addresses of a connection (haproxy's proxy-protocol.txt).
 * @param server the published port that the client connected to
 */
export function proxyHeader(version: ClientPolicyProxyProtocol, client: End, server: End): Buffer {
  // IPv4 clients of a socket for both families have addresses such as ::ffff:192.0.2.1.
  const from = plainAddress(client);
  const to = plainAddress(server);
  const kind = from.kind();
  if (version === ClientPolicyProxyProtocol.V1) {
    const family = kind === "ipv4" ? "TCP4" : "TCP6";
    return Buffer.from(
      `PROXY ${family} ${from.toString()} ${to.toString()} ${client.port} ${server.port}\r\n`,
    );
  }
  const ports = Buffer.alloc(4);
  ports.writeUInt16BE(client.port, 0);
  ports.writeUInt16BE(server.port, 2);
  const body = Buffer.concat([
    Buffer.from(from.toByteArray()),
    Buffer.from(to.toByteArray()),
    ports,
  ]);
  const head = Buffer.from([V2_PROXY, V2_TCP[kind], 0, body.length]);
  return Buffer.concat([V2_START, head, body]);
}

/** Strips the zone (interface) suffix of a link-local address. */
function plainAddress({ address }: End): ipaddr.IPv4 | ipaddr.IPv6 {
  return ipaddr.process(address.replace(/%.*/, ""));
}

export function hasProxyHeader(data: Buffer): boolean {
  return [V1_START, V2_START].some((start) => data.subarray(0, start.length).equals(start));
}
