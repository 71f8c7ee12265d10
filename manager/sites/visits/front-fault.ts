/** Whether a site's ranges were applied to a server in front instead of the leader. `../caddy/ranges.ts` sets the headers. */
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

/** For a site with ranges behind a server that keeps the leader out, while no proxy in front is trusted. */
export function untrustedGuardFault(site: string): FrontFault {
  return fault(
    `the ranges of ${site} treat all visitors alike, because they have the address of a server in front that is not a trusted proxy`,
    false,
  );
}

/**
 * A balancer that forwards TCP opens a connection of its own, so Caddy sees another source port than the leader has used. Most
 * routers keep the port. A gateway for outgoing traffic may not, but its address is public, and is not the one that was called.
 * @param called the address from DNS
 */
export function frontFaultOf(
  site: string,
  called: string,
  { headers, localPort }: WebReply,
): FrontFault | undefined {
  const [peer = "", port] = String(headers[PEER_HEADER.toLowerCase()] ?? "").split(" ");
  const isRelayed = port !== undefined && Number(port) !== localPort;
  // A leader inside a trusted range gets this refusal too, which is no fault.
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
  // Only a warning, since a router may have relayed the leader's call alone.
  return fault(
    `the ranges of ${site} probably ${effect}, because a server in front relays connections without the visitors' addresses`,
    false,
  );
}
