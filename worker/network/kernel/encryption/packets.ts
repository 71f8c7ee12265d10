/**
 * The format on a connection between relays: IP packets with UDP and VXLAN, back to back, without delimiters. A
 * receiver knows the sender by its certificate, and ignores the addresses and checksums of these outer headers.
 */
import { invalid } from "../../../../lib/errors.ts";

/** Lengths of headers, without options or extensions. */
export const IPV4_HEADER = 20;
export const IPV6_HEADER = 40;
const UDP_HEADER = 8;
const VXLAN_HEADER = 8;
/** Where the IP packet in a datagram begins: after the headers of VXLAN and Ethernet. */
export const INNER_IP = VXLAN_HEADER + 14;

/** First byte of an IPv4 header without options: version 4, five words. */
const VERSION_AND_LENGTH = 0x45;
export const UDP = 17;
const HOPS = 64;

// Fields of IPv4, IPv6, UDP and VXLAN.
export const LENGTH_AT = 2;
const FRAGMENT_AT = 6;
const HOPS_AT = 8;
export const PROTOCOL_AT = 9;
export const IPV6_LENGTH_AT = 4;
export const IPV6_PROTOCOL_AT = 6;
const IPV6_HOPS_AT = 7;
const UDP_PORT_AT = 2;
const UDP_LENGTH_AT = 4;
const VNI_AT = 4;

/** The offset and the flag "more fragments"; "don't fragment" may be set. */
const IS_FRAGMENT = 0x3fff;

/** The UDP payload of a VXLAN packet: the VXLAN header and an Ethernet frame. */
export type Datagram = Buffer;

/** The overlay of a datagram; undefined if it is too short for a frame. */
export function vniOf(datagram: Datagram): number | undefined {
  return datagram.length < INNER_IP ? undefined : datagram.readUIntBE(VNI_AT, 3);
}

export function destinationOf(datagram: Datagram): number {
  return datagram.readUIntBE(VXLAN_HEADER, 6);
}

export function isIpv6At(bytes: Buffer, at: number): boolean {
  return bytes[at]! >>> 4 === 6;
}

export function isFragmentAt(bytes: Buffer, at: number): boolean {
  return (bytes.readUInt16BE(at + FRAGMENT_AT) & IS_FRAGMENT) !== 0;
}

/** Length of the packet at `at`, with its IP header. */
export function lengthOf(bytes: Buffer, at: number): number {
  if (isIpv6At(bytes, at)) return IPV6_HEADER + bytes.readUInt16BE(at + IPV6_LENGTH_AT);
  return bytes.readUInt16BE(at + LENGTH_AT);
}

/** A datagram with the UDP port of its overlay. */
export interface Carried {
  readonly datagram: Datagram;
  readonly port: number;
}

/** Encodes datagrams for a node with an address of this IP version. */
export function wrap(all: readonly Carried[], isIpv6: boolean): Buffer {
  const headers = (isIpv6 ? IPV6_HEADER : IPV4_HEADER) + UDP_HEADER;
  const bytes = Buffer.alloc(all.reduce((sum, one) => sum + headers + one.datagram.length, 0));
  let at = 0;
  for (const { datagram, port } of all) {
    if (isIpv6) {
      bytes[at] = 6 << 4;
      bytes.writeUInt16BE(UDP_HEADER + datagram.length, at + IPV6_LENGTH_AT);
    } else {
      bytes[at] = VERSION_AND_LENGTH;
      bytes.writeUInt16BE(headers + datagram.length, at + LENGTH_AT);
    }
    bytes[at + (isIpv6 ? IPV6_PROTOCOL_AT : PROTOCOL_AT)] = UDP;
    bytes[at + (isIpv6 ? IPV6_HOPS_AT : HOPS_AT)] = HOPS;
    const udp = at + headers - UDP_HEADER;
    bytes.writeUInt16BE(port, udp);
    bytes.writeUInt16BE(port, udp + UDP_PORT_AT);
    bytes.writeUInt16BE(UDP_HEADER + datagram.length, udp + UDP_LENGTH_AT);
    bytes.set(datagram, at + headers);
    at += headers + datagram.length;
  }
  return bytes;
}

export class PacketStream {
  #rest: Buffer[] = [];
  #restBytes = 0;
  /** Minimum length of the next packet, bytes. */
  #needed = 0;

  /**
   * Returns the datagrams that are complete now, and skips packets that are not whole UDP packets. Throws `invalid` if
   * the stream contains anything but IP packets; it cannot be continued then.
   */
  add(chunk: Buffer): readonly Carried[] {
    this.#rest.push(chunk);
    this.#restBytes += chunk.length;
    if (this.#restBytes < this.#needed) return [];
    const bytes = this.#rest.length === 1 ? chunk : Buffer.concat(this.#rest, this.#restBytes);
    const found: Carried[] = [];
    let at = 0;
    this.#needed = IPV4_HEADER;
    while (bytes.length - at >= IPV4_HEADER) {
      const length = lengthOf(bytes, at);
      const isIp = bytes[at] === VERSION_AND_LENGTH || isIpv6At(bytes, at);
      if (!isIp || length < IPV4_HEADER)
        throw invalid("a node sent something other than IP packets");
      if (bytes.length - at < length) {
        this.#needed = length;
        break;
      }
      const carried = unwrap(bytes, at, at + length);
      if (carried) found.push(carried);
      at += length;
    }
    this.#restBytes = bytes.length - at;
    this.#rest = this.#restBytes > 0 ? [bytes.subarray(at)] : [];
    return found;
  }
}

function unwrap(bytes: Buffer, at: number, end: number): Carried | undefined {
  const isIpv6 = isIpv6At(bytes, at);
  const udp = at + (isIpv6 ? IPV6_HEADER : IPV4_HEADER);
  const isWholeUdp = isIpv6
    ? bytes[at + IPV6_PROTOCOL_AT] === UDP
    : bytes[at + PROTOCOL_AT] === UDP && !isFragmentAt(bytes, at);
  if (!isWholeUdp || end < udp + UDP_HEADER) return undefined;
  const port = bytes.readUInt16BE(udp + UDP_PORT_AT);
  return { datagram: bytes.subarray(udp + UDP_HEADER, end), port };
}
