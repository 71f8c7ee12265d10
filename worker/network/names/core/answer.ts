import ipaddr from "ipaddr.js";
import { ID_LENGTH } from "../../../../lib/ids.ts";
import type { DnsClient } from "./directory.ts";
import type { Question } from "./message.ts";

export type Answer =
  /** The name belongs to an overlay; no addresses means that it has no record of the requested type. */
  | { readonly kind: "addresses"; readonly addresses: readonly string[] }
  /** The address belongs to `name`. */
  | { readonly kind: "name"; readonly name: string }
  /** The name or address is within the overlays' scope, but does not exist. */
  | { readonly kind: "none" }
  /** Outside the overlays: other name servers may know it. */
  | { readonly kind: "foreign" };

const NO_DATA: Answer = { kind: "addresses", addresses: [] };
const REVERSE = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.in-addr\.arpa$/;
/** The digits of an IPv6 address, the last one first (RFC 3596 §2.5). */
const REVERSE_IPV6 = /^((?:[\da-f]\.){32})ip6\.arpa$/;
/** Labels that name a service of a host (RFC 2782): `_http._tcp.`. */
const SERVICE_LABELS = /^(?:_[^.]+\.)+/;
/**
 * `tasks.SERVICE_ID`, which the swarm's reverse proxy looks up, also for a service that has just been removed. Such a
 * query is never forwarded: all the proxy's sites would wait for the other name server, and the proxy would send
 * requests to any address that this server returns.
 */
const TASKS_BY_ID = new RegExp(`^tasks\\.[0-9a-z]{${ID_LENGTH}}$`);

/**
 * Answers a question of `client`. Names on our overlays are never forwarded to other name servers, whatever the
 * type.
 */
export function answer(client: DnsClient, { name, type }: Question): Answer {
  const { overlays } = client;
  const reverse = REVERSE.exec(name);
  if (reverse) return reverseAnswer(overlays, reverse.slice(1, 5).map(Number), type);
  const [, digits] = REVERSE_IPV6.exec(name) ?? [];
  if (digits) return nameOf(overlays, ipv6Of(digits), type);
  const addresses = addressesOf(client, name);
  if (addresses) return { kind: "addresses", addresses: addresses.filter(isOfType(type)) };
  if (TASKS_BY_ID.test(name)) return { kind: "none" };
  const host = name.replace(SERVICE_LABELS, "");
  return host !== name && addressesOf(client, host) ? NO_DATA : { kind: "foreign" };
}

/** Looks up the exact name on each overlay, then names with a network name as their suffix. */
function addressesOf({ overlays, taskId }: DnsClient, name: string): readonly string[] | undefined {
  for (const overlay of overlays) {
    const addresses = overlay.addressesOf(name, taskId);
    if (addresses) return addresses;
  }
  for (const overlay of overlays) {
    if (!name.endsWith(overlay.suffix)) continue;
    const addresses = overlay.addressesOf(name.slice(0, -overlay.suffix.length), taskId);
    if (addresses) return addresses;
  }
  return undefined;
}

function reverseAnswer(
  overlays: DnsClient["overlays"],
  reversed: readonly number[],
  type: string,
): Answer {
  if (reversed.some((part) => part > 255)) return { kind: "none" };
  return nameOf(overlays, reversed.toReversed().join("."), type);
}

function ipv6Of(reversed: string): string {
  const digits = reversed.split(".").toReversed().join("");
  return ipaddr.parse(digits.match(/.{4}/g)!.join(":")).toString();
}

/** Selects the addresses that a question of this type asks for. */
function isOfType(type: string): (address: string) => boolean {
  if (type === "A") return (address) => !address.includes(":");
  if (type === "AAAA") return (address) => address.includes(":");
  return () => type === "ANY";
}

function nameOf(overlays: DnsClient["overlays"], address: string, type: string): Answer {
  for (const overlay of overlays) {
    const name = overlay.nameAt(address);
    if (name === undefined) continue;
    const isAsked = type === "PTR" || type === "ANY";
    return isAsked ? { kind: "name", name: `${name}.${overlay.network.name}` } : NO_DATA;
  }
  return overlays.some((overlay) => overlay.contains(address))
    ? { kind: "none" }
    : { kind: "foreign" };
}
