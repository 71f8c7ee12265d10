/**
 * Detects that a site's IP allowlist sees the address of a CDN or load balancer in front of the swarm's proxy, instead
 * of the visitor's. It reads the headers that `../caddy/ranges.ts` adds for the leader's site check.
 */
import { BlockList, isIPv6 } from "node:net";
import { make } from "../../../proto/codec.ts";
import type { SiteVisit } from "../../../proto/generated.ts";
import { PEER_HEADER, UNTRUSTED_HEADER } from "../caddy/ranges.ts";
import type { WebReply } from "../web.ts";

export type FrontFault = Pick<SiteVisit, "problem" | "isBroken">;

const PRIVATE = new BlockList();
PRIVATE.addSubnet("10.0.0.0", 8);
PRIVATE.addSubnet("100.64.0.0", 10);
PRIVATE.addSubnet("127.0.0.0", 8);
PRIVATE.addSubnet("172.16.0.0", 12);
PRIVATE.addSubnet("192.168.0.0", 16);
PRIVATE.addSubnet("fc00::", 7, "ipv6");

function fault(text: string, isBroken: boolean): FrontFault {
  return { problem: make("SiteProblem", { code: "site-visitors-unknown", text }), isBroken };
}

/** The fault of a site with an allowlist if a server in front refuses the leader's request, while the swarm trusts no proxy. */
export function untrustedGuardFault(site: string): FrontFault {
  return fault(
    `the ranges of ${site} treat all visitors alike, because they have the address of a server in front that is not a trusted proxy`,
    false,
  );
}

/**
 * The fault that a site check's reply shows, if any. A TCP load balancer opens its own connection, so Caddy sees
 * another source port than the leader used. Most routers keep the port. An outbound NAT gateway may not, but its
 * address is public and differs from the called one.
 * @param called the address from DNS
 */
export function frontFaultOf(
  site: string,
  called: string,
  { headers, localPort }: WebReply,
): FrontFault | undefined {
  const [peer = "", port] = String(headers[PEER_HEADER.toLowerCase()] ?? "").split(" ");
  const isRelayed = port !== undefined && Number(port) !== localPort;
  // A leader whose own address is in a trusted range gets this refusal too, which is no fault.
  if (headers["skep-proxy"] === "hidden")
    return isRelayed
      ? fault(
          `the ranges of ${site} admit anybody who writes an allowed address into X-Forwarded-For, and refuse all others, because the trusted proxy in front does not pass on its visitors' addresses`,
          true,
        )
      : undefined;
  const isRefused = headers["skep-proxy"] === "refused";
  const effect = isRefused ? "refuse all visitors" : "admit everybody";
  if (headers[UNTRUSTED_HEADER.toLowerCase()])
    return fault(
      `the ranges of ${site} ${effect}, because visitors have the address of a server in front that is not a trusted proxy`,
      isRefused,
    );
  if (!isRelayed || !(peer === called || PRIVATE.check(peer, isIPv6(peer) ? "ipv6" : "ipv4")))
    return undefined;
  // Only a warning, since a router may relay the leader's request but not those of visitors.
  return fault(
    `the ranges of ${site} probably ${effect}, because a server in front relays connections without the visitors' addresses`,
    false,
  );
}
