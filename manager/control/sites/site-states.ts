/** Whether each site (a domain, or a path of one, at the swarm's proxy) is served, and what is wrong with it. */
import { groupBy } from "../../../lib/group-by.ts";
import { blocksAround } from "../../../lib/subnet.ts";
import { urlOf } from "../../../model/site-protection.ts";
import { claims, siteOrPortText, HANDOVER_MS_MAX } from "../../../model/handover.ts";
import { nameOf, ownerOf } from "../../../model/owner.ts";
import { HTTP_PORT, portsOf } from "../../../model/proxy-ports.ts";
import { isStoppedOrAtZero } from "../../../model/scale.ts";
import { ingressSubnetsOf } from "../../../model/trusted-proxies.ts";
import { make } from "../../../proto/codec.ts";
import type { Handover, Passage, SiteProblem, SiteState } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { isAnswered, isLoaded, servingTasks } from "../../sites/serving.ts";
import {
  hostsOf,
  protectorsOf,
  proxyOf,
  type EnabledProxy,
  type Host,
  type Route,
} from "../../sites/site-lookup.ts";
import { awaitsCheck, lastCheck, needsSiteChecks } from "../../sites/checks/check-record.ts";
import { NO_TRUSTED_PROXY } from "./trusted-proxies.ts";

/** How long before a user's own certificate expires the site gets a warning. */
const OWN_WARNING_MS = 14 * 24 * 3_600_000;

export const timeText = (ms: number): string =>
  `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;

const problemWith = (code: string, text: string): SiteProblem =>
  make("SiteProblem", { code, text });

/**
 * Says which old service still serves a site or port, and until when. That is so during a handover: after a deployment
 * has moved the site or port to another service, and until that one is ready.
 */
export function handoverText(view: StoreView, handover: Handover, item: Passage): string {
  const target = view.service.get(item.receiverId);
  const end = timeText(item.beganAtMs + HANDOVER_MS_MAX);
  const until =
    target && claims(target.spec, item)
      ? `${nameOf(target)} is ready, and at most until ${end}`
      : `${end}, and then by no service`;
  return `${siteOrPortText(item)} is served by the old tasks of ${handover.annotations?.name} until ${until}`;
}

/** The problem to fix first; null if there is none. */
function problemOf(
  view: StoreView,
  { name, certificate, isOwn, leavesTls }: Host,
  { proxy, hasProxy }: { readonly proxy: EnabledProxy; readonly hasProxy: boolean },
  nowMs: number,
): SiteProblem | null {
  const record = view.siteCertificate.get(name);
  const { expiresAtMs = Infinity } = certificate ?? {};
  const expiry = certificate
    ? `its certificate ${expiresAtMs > nowMs ? "expires" : "expired"} on ${timeText(expiresAtMs)}`
    : "";
  const withExpiry = (text: string): string => [text, expiry].filter(Boolean).join("; ");
  if (proxy.status?.error) return problemWith("proxy-failing", proxy.status.error);
  if (!hasProxy) return problemWith("proxy-failing", "no proxy runs");
  // A rollback can restore `skep.https.tls=front` after the last trusted proxy was removed.
  if (leavesTls && proxy.spec.trustedProxies.length === 0)
    return problemWith("proxy-failing", NO_TRUSTED_PROXY);
  if (leavesTls) return null;
  // A renewal is late once half the time between its due date and the expiry has passed.
  const renewAtMs = Math.min(record?.renewAtMs ?? Infinity, expiresAtMs);
  const isLate = isOwn
    ? expiresAtMs - nowMs < OWN_WARNING_MS
    : nowMs > (renewAtMs + expiresAtMs) / 2;
  if (record?.error && !isOwn && !record.reach) {
    // With the DNS check skipped, no other message mentions that port 80 must be forwarded.
    const { http } = portsOf(proxy.spec);
    const forward =
      proxy.spec.skipsDnsCheck && http !== HTTP_PORT
        ? `. The server on port ${HTTP_PORT} has to forward /.well-known/acme-challenge/ to port ${http}`
        : "";
    const text = `the certificate authority has issued nothing: ${record.error}${forward}. The next attempt is at ${timeText(record.retryAtMs)}`;
    return problemWith("site-certificate-failed", withExpiry(text));
  }
  if (record?.reach && !(isOwn && isLate)) {
    // Renewals go on while one of the name's addresses does not answer, and may fail for another reason. So show that
    // too.
    const failure = record.error && !isOwn ? `; the last order has failed: ${record.error}` : "";
    if (!failure && !isLate) return record.reach;
    return problemWith(record.reach.code, withExpiry(record.reach.text + failure));
  }
  return isLate ? problemWith("site-certificate-expiring", expiry) : null;
}

function handoverProblem(view: StoreView, { source }: Route): SiteProblem | null {
  return source
    ? problemWith("site-handover", handoverText(view, source.handover, source.item))
    : null;
}

function protectionOf(
  route: Route,
  routes: ReadonlyMap<string, readonly Route[]>,
): Pick<SiteState, "password" | "allow"> {
  const { password, allow } = protectorsOf(route, routes);
  const from = (path: string): string => (path === route.path ? "" : route.name + path);
  return {
    // A redirect from `www` asks for no password, because the site that it leads to does.
    password:
      password && route.port !== 0
        ? { values: [password.https.password], inheritedFrom: from(password.path) }
        : null,
    allow: allow ? { values: allow.https.allow, inheritedFrom: from(allow.path) } : null,
  };
}

/** The ranges whose addresses relay other clients, each with a description. The proxy never admits a client by such an address. */
function relayRanges(view: StoreView, { spec }: EnabledProxy): ReadonlyMap<string, string> {
  return new Map([
    ...spec.trustedProxies.map((range) => [range, "the trusted proxies"] as const),
    ...ingressSubnetsOf(view.network.all()).map((range) => [range, "the network ingress"] as const),
  ]);
}

function rangeProblem(
  { allow }: Pick<SiteState, "allow">,
  relays: ReadonlyMap<string, string>,
): SiteProblem | null {
  for (const range of allow?.values ?? []) {
    const around = blocksAround(range).find((block) => relays.has(block));
    if (around)
      return problemWith(
        "site-range-unusable",
        `its range ${range} admits nobody, because ${around} belongs to ${relays.get(around)}`,
      );
  }
  return null;
}

/** The states of the sites of `team`; of all sites if `team` is empty. */
export function siteStates(view: StoreView, team: string, nowMs: number): readonly SiteState[] {
  const proxy = proxyOf(view);
  if (!proxy) return [];
  const hasProxy = servingTasks(view, proxy.serviceId).length > 0;
  const relays = relayRanges(view, proxy);
  return hostsOf(view, proxy).flatMap((host) => {
    const { expiresAtMs = 0 } = host.certificate ?? {};
    const isInPlace = hasProxy && isLoaded(proxy, host, nowMs);
    const problem = problemOf(view, host, { proxy, hasProxy }, nowMs);
    const routes = host.routes.filter(
      ({ service }) => team === "" || ownerOf(service.spec) === team,
    );
    const byUrl = groupBy(host.routes, urlOf);
    return routes.toReversed().map((route) => {
      const { name, path, port, service, source } = route;
      const hasTask = source
        ? servingTasks(view, source.handover.id).length > 0
        : isAnswered(view, service);
      const isChecked = hasProxy && hasTask && needsSiteChecks(route);
      const check = isChecked ? lastCheck(view, route) : undefined;
      const isAnswering = !isChecked || (check !== undefined && !check.isBroken);
      // Choose between the problem of the host name and that found by the last test request to the site. Addresses that
      // do not answer rank lowest, since `swarm doctor` may merge them into its report on a node that is down.
      const isCheckWorse = check?.isBroken || problem?.silentAddresses.length;
      const worse = isCheckWorse && !check?.problem?.silentAddresses.length ? check?.problem : null;
      const isStopped = !source && Boolean(service.spec?.stopped);
      const protection = protectionOf(route, byUrl);
      return {
        name,
        path,
        port,
        maintenanceSinceMs: route.maintenance?.sinceMs ?? 0,
        urlPort: host.leavesTls ? 0 : proxy.spec.httpsPort,
        ...protection,
        serviceId: service.id,
        serviceName: nameOf(service),
        isServed: isInPlace && hasTask && isAnswering,
        lacksOnlyTask: isInPlace && !hasTask,
        isStopped,
        isAtZero: !source && !isStopped && isStoppedOrAtZero(service),
        awaitsVisit: isInPlace && isChecked && awaitsCheck(route, check),
        expiresAtMs,
        hasTls: host.leavesTls || expiresAtMs > nowMs,
        problem:
          worse ??
          problem ??
          check?.problem ??
          handoverProblem(view, route) ??
          (isInPlace && isAnswering ? rangeProblem(protection, relays) : null),
      };
    });
  });
}
