/**
 * The kernel offloads two jobs to the network card: TCP and UDP checksums, and TCP segmentation. A packet for a local
 * socket bypasses the card, and the socket is not told which work is still pending.
 */
import {
  INNER_IP,
  IPV4_HEADER,
  IPV6_HEADER,
  IPV6_LENGTH_AT,
  IPV6_PROTOCOL_AT,
  isFragmentAt,
  isIpv6At,
  LENGTH_AT,
  lengthOf,
  PROTOCOL_AT,
  UDP,
  type Datagram,
} from "./packets.ts";

const ETHER_TYPE_AT = INNER_IP - 2;
const ETHER_TYPES = { ipv4: 0x0800, ipv6: 0x86dd };
/** IPv6 extension headers that do not affect the checksum: hop-by-hop options and destination options. */
const IPV6_OPTIONS: readonly number[] = [0, 60];
const TCP = 6;
const TCP_HEADER = 20;

// Fields of IPv4, IPv6, UDP and TCP.
const ID_AT = 4;
const IP_CHECKSUM_AT = 10;
const ADDRESSES_AT = 12;
const IPV6_ADDRESSES_AT = 8;
const UDP_CHECKSUM_AT = 6;
const TCP_SEQUENCE_AT = 4;
const TCP_SIZE_AT = 12;
const TCP_FLAGS_AT = 13;
const TCP_CHECKSUM_AT = 16;

/** Flags of TCP that only the last segment has: FIN and PSH. */
const LAST_ONLY = 0x09;
/** The flag that only the first segment has: CWR. */
const FIRST_ONLY = 0x80;
/** Minimum payload per segment, bytes. It bounds the number of segments, whatever the headers say. */
const SEGMENT_MIN = 256;

interface Transport {
  readonly protocol: number;
  readonly at: number;
  readonly checksumAt: number;
}

/**
 * Returns the datagram as a network card would send it on an overlay with this MTU. Anything that is finished, or not
 * understood, stays as it is. May change `datagram`.
 */
export function finish(datagram: Datagram, mtu: number): readonly Datagram[] {
  const transport = transportOf(datagram);
  if (!transport) return [datagram];
  // In an unfinished packet, the checksum field holds the sum of the pseudo header.
  if (datagram.readUInt16BE(transport.checksumAt) !== pseudoSum(datagram, transport))
    return [datagram];
  const isLarge = transport.protocol === TCP && datagram.length - INNER_IP > mtu;
  const parts = isLarge ? segments(datagram, transport.at, mtu) : [datagram];
  for (const part of parts) {
    part.writeUInt16BE(pseudoSum(part, transport), transport.checksumAt);
    // In UDP, 0 means no checksum; 0xffff is the equivalent value.
    const checksum = ~sumOf(part, transport.at, part.length) & 0xffff || 0xffff;
    part.writeUInt16BE(checksum, transport.checksumAt);
  }
  return parts;
}

function transportOf(datagram: Datagram): Transport | undefined {
  if (datagram.length < INNER_IP + IPV4_HEADER) return undefined;
  const isIpv6 = isIpv6At(datagram, INNER_IP);
  if (datagram.readUInt16BE(ETHER_TYPE_AT) !== ETHER_TYPES[isIpv6 ? "ipv6" : "ipv4"])
    return undefined;
  if (INNER_IP + lengthOf(datagram, INNER_IP) !== datagram.length) return undefined;
  if (!isIpv6 && isFragmentAt(datagram, INNER_IP)) return undefined;
  let protocol = datagram[INNER_IP + (isIpv6 ? IPV6_PROTOCOL_AT : PROTOCOL_AT)]!;
  let at = INNER_IP + (isIpv6 ? IPV6_HEADER : (datagram[INNER_IP]! & 0xf) * 4);
  if (isIpv6)
    for (; IPV6_OPTIONS.includes(protocol) && at + 1 < datagram.length;) {
      protocol = datagram[at]!;
      at += (datagram[at + 1]! + 1) * 8;
    }
  if (protocol !== TCP && protocol !== UDP) return undefined;
  const checksumAt = at + (protocol === TCP ? TCP_CHECKSUM_AT : UDP_CHECKSUM_AT);
  const isWhole = at >= INNER_IP + IPV4_HEADER && checksumAt + 2 <= datagram.length;
  return isWhole ? { protocol, at, checksumAt } : undefined;
}

/** Splits a large TCP segment. The caller computes the TCP checksums. */
function segments(datagram: Datagram, tcp: number, mtu: number): readonly Datagram[] {
  const payload = tcp + (datagram[tcp + TCP_SIZE_AT]! >>> 4) * 4;
  const size = INNER_IP + mtu - payload;
  if (payload < tcp + TCP_HEADER || size < SEGMENT_MIN) return [datagram];
  const sequence = datagram.readUInt32BE(tcp + TCP_SEQUENCE_AT);
  const headers = datagram.subarray(0, payload);
  const parts: Datagram[] = [];
  for (let from = payload; from < datagram.length; from += size) {
    const part = Buffer.concat([headers, datagram.subarray(from, from + size)]);
    finishIp(part, tcp, parts.length);
    part.writeUInt32BE((sequence + from - payload) >>> 0, tcp + TCP_SEQUENCE_AT);
    if (from > payload) part[tcp + TCP_FLAGS_AT]! &= ~FIRST_ONLY;
    if (from + size < datagram.length) part[tcp + TCP_FLAGS_AT]! &= ~LAST_ONLY;
    parts.push(part);
  }
  return parts;
}

/** Writes the length and, for IPv4, the identification and the checksum of the segment with this number. */
function finishIp(part: Datagram, end: number, number: number): void {
  const ip = part.subarray(INNER_IP);
  if (isIpv6At(ip, 0)) return void ip.writeUInt16BE(ip.length - IPV6_HEADER, IPV6_LENGTH_AT);
  ip.writeUInt16BE(ip.length, LENGTH_AT);
  ip.writeUInt16BE((ip.readUInt16BE(ID_AT) + number) & 0xffff, ID_AT);
  ip.writeUInt16BE(0, IP_CHECKSUM_AT);
  ip.writeUInt16BE(~sumOf(part, INNER_IP, end) & 0xffff, IP_CHECKSUM_AT);
}

/** The sum of the addresses, the protocol and the length. */
function pseudoSum(datagram: Datagram, { protocol, at }: Transport): number {
  const rest = protocol + datagram.length - at;
  return isIpv6At(datagram, INNER_IP)
    ? sumOf(datagram, INNER_IP + IPV6_ADDRESSES_AT, INNER_IP + IPV6_HEADER, rest)
    : sumOf(datagram, INNER_IP + ADDRESSES_AT, INNER_IP + IPV4_HEADER, rest);
}

/** The one's complement sum of 16-bit words on which checksums are based (RFC 1071). */
function sumOf(bytes: Buffer, begin: number, end: number, first = 0): number {
  let sum = first;
  let at = begin;
  for (; at + 1 < end; at += 2) sum += (bytes[at]! << 8) | bytes[at + 1]!;
  if (at < end) sum += bytes[at]! << 8;
  sum = (sum & 0xffff) + (sum >>> 16);
  return (sum & 0xffff) + (sum >>> 16);
}
