/** Validates the trusted proxies (CDNs or load balancers in front of the swarm), and the sites that depend on them. */
import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import { blockOf, blocksAround } from "../../../lib/subnet.ts";
import { nameOf } from "../../../model/owner.ts";
import { trustedAmong } from "../../../model/trusted-proxies.ts";
import type { Https, ProxySpec } from "../../../proto/generated.ts";
import { proxyOf } from "../../sites/site-lookup.ts";
import type { StoreView } from "../../store/tables.ts";

/** The most trusted ranges. Each request is matched against all of them, and large CDNs publish up to about 200. */
const RANGES_MAX = 256;

const LOOPBACK: ReadonlySet<string> = new Set(["127.0.0.0/8", "::1/128"]);

export const NO_TRUSTED_PROXY =
  "skep.https.tls=front needs a trusted proxy. Next, as an admin: swarm proxy enable --trusted-proxy RANGE";

function checkedRange(view: StoreView, text: string): string {
  const range = blockOf(text);
  if (!range)
    throw invalid(`the trusted proxy "${text}" is not an address or a range such as 192.0.2.0/24`);
  if (range.endsWith("/0"))
    throw invalid(
      `with the trusted proxy ${text}, every visitor could forge an address: name only the ranges of your CDN or balancer`,
    );
  const isLoopback = blocksAround(range).some((block) => LOOPBACK.has(block));
  if (isLoopback || trustedAmong([range], view.network.all()).length === 0)
    throw invalid(
      `${text} cannot be trusted, because the proxy cannot tell such a client from the visitors that a node relays. If your proxy runs on a node, let it connect to that node's own address, and trust that`,
    );
  return range;
}

/** `spec` with its ranges in their normal form. Throws if they are unsafe, or a site or setting needs one and there is none. */
export function withCheckedTrust(view: StoreView, spec: ProxySpec): ProxySpec {
  if (spec.trustedProxies.length > RANGES_MAX)
    throw invalid(`a swarm has ${RANGES_MAX} ranges of trusted proxies at most`);
  const trustedProxies = [...new Set(spec.trustedProxies.map((one) => checkedRange(view, one)))];
  if (trustedProxies.length > 0) return { ...spec, trustedProxies };
  if (spec.acceptsProxyProtocol)
    throw invalid(
      "the PROXY protocol is accepted only from trusted proxies: add --trusted-proxy RANGE, or --proxy-protocol=false",
    );
  const user = [...view.service.all()].find((service) => service.spec?.https?.leavesTls);
  if (user)
    throw failedPrecondition(
      `service ${nameOf(user)} leaves TLS to a trusted proxy, so one has to remain. Name it with --trusted-proxy, or first: swarm service update --https-tls proxy ${nameOf(user)}`,
      { details: { reason: "in-use" } },
    );
  return spec;
}

/** Throws if a service leaves TLS to a proxy in front, and could not be served that way. */
export function checkFront(view: StoreView, { leavesTls, certificate }: Https): void {
  if (!leavesTls) return;
  if (certificate !== "")
    throw invalid("with skep.https.tls=front, skep.https.certificate is not used: remove one");
  if (!proxyOf(view)?.spec.trustedProxies.length)
    throw failedPrecondition(NO_TRUSTED_PROXY, { details: { reason: "site-unavailable" } });
}
