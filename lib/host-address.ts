/** The places at which a node may publish a port: an IP address, a subnet or the name of an interface. */
import { blockOf, isAddressIn } from "./subnet.ts";

/** The kernel allows 15 characters. Requiring a letter distinguishes a name from a mistyped address. */
const INTERFACE = /^(?=.*[a-z])\w[\w.-]{0,14}$/i;

export function isInterfaceName(text: string): boolean {
  return INTERFACE.test(text);
}

/** Whether an IPv6 address is valid on one link only. A socket cannot be bound to it without naming that link. */
export function isLinkLocal(address: string): boolean {
  return /^fe/i.test(address) && isAddressIn(address, ["fe80::/10"]);
}

/** Whether the text is `0.0.0.0` or `::`. Both stand for all addresses of a node. */
export function isWildcard(text: string): boolean {
  // Parsing is slow, so it is done only for an address that consists of zeros.
  return text === "0.0.0.0" || (/^[0:.]+(%\w+)?$/.test(text) && blockOf(text) === "::/128");
}

/** The message that explains why a port cannot be published at `text`; empty if it can. */
export function refusalOfHostAddress(text: string): string {
  const invalid = `cannot publish a port on "${text}"`;
  if (text.toLowerCase() === "localhost") return `${invalid}: write 127.0.0.1, ::1, or lo for both`;
  if (isInterfaceName(text)) return "";
  if (text.includes("%") || blockOf(text) === undefined)
    return `${invalid}: use an IP address, a subnet such as 10.1.0.0/16, or the name of an interface`;
  if (isLinkLocal(text.split("/")[0] ?? ""))
    return `${invalid}, which is link-local: use another address of the interface`;
  return "";
}
