/** The swarm's HTTPS proxy. The leader does the work (`manager/sites`). */
import type {
  PortClash as PortClashJson,
  Proxy,
  Renewal,
  Site,
} from "../../contract/sites/site-types.ts";
import { shellWord } from "../../lib/words.ts";
import { HTTPS_PORT, portsOf } from "../../model/proxy-ports.ts";
import { make } from "../../proto/codec.ts";
import type { PortClash, SiteRenewal, SiteState } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { empty, json, type Handlers } from "../route.ts";
import { some } from "../translate/common.ts";
import { timeOf } from "../translate/data.ts";

const REMEDIES: Readonly<Record<string, string>> = {
  "proxy-failing": "swarm service ps skep-proxy",
  "site-dns-wrong":
    "point the name at the nodes, and open the proxy's ports there. If a CDN or another server stands in front, point the name at that, and see that it runs and forwards everything to the proxy. If only the managers cannot reach it: swarm proxy enable --skip-dns-check",
  "site-front-failing":
    "see that the CDN or balancer in front runs, has that address, and forwards everything to the proxy. If it sends the PROXY protocol: swarm proxy enable --proxy-protocol. If only the managers cannot reach it: swarm proxy enable --skip-dns-check",
  "site-challenge-not-forwarded":
    "let the server on port 80 of that address forward /.well-known/acme-challenge/ to the proxy's HTTP port, with the header Host. If the address is not yours, correct it in DNS",
  "site-redirect-broken":
    "start or repair the site that it redirects to, or change the redirect: swarm proxy ls",
  "site-redirect-late":
    "open the site in a browser to see which page that is, and what its service waits for: swarm logs",
  "site-passwords-unreadable":
    "name a secret with lines USER:PASSWORD in skep.https.password, and deploy again",
  "site-range-unusable":
    "put the visitors' own addresses into skep.https.allow. If they are among the trusted proxies, trust only your CDN or balancer: swarm proxy enable --trusted-proxy RANGE. If they are in the range of ingress, use a password",
  "site-visitors-unknown":
    "each CDN or balancer in front must be trusted (swarm proxy enable --trusted-proxy RANGE), and must pass on its visitors' addresses: in X-Forwarded-For, or, if it forwards TCP, with the PROXY protocol, switched on there and with --proxy-protocol. If it cannot, do not trust it, and use skep.https.password instead of skep.https.allow",
  "site-port-closed":
    "if that node is up, open the port in its firewall, and see that no other program has the port, and that the node has a proxy: swarm service ps skep-proxy",
  "site-redirect-loop":
    "if a CDN or balancer forwards plain HTTP, switch it to full TLS. Or name it with swarm proxy enable --trusted-proxy RANGE, and give the service the label skep.https.tls=front. Otherwise let the application trust X-Forwarded-Proto",
  "site-wrong-protocol":
    "set the label skep.https.protocol to what the service speaks: http, h2c, grpc or https. If that is right, see whether the request has crashed it: swarm logs",
  "site-unanswered":
    "check the port in skep.https, the label skep.https.protocol, and that the service listens on 0.0.0.0. Then see its log: swarm logs",
  "site-handover":
    "if the new service does not get ready, fix it and deploy again, or: swarm stack rollback",
  "site-certificate-failed": "fix the cause. To try again at once: swarm proxy renew NAME",
  "site-certificate-expiring":
    "if it is your own, give the service a secret with a new one. Otherwise see the leader's clock and log",
};

function stateOf({
  isServed,
  lacksOnlyTask,
  awaitsVisit,
  problem,
  maintenanceSinceMs,
}: SiteState): Site["State"] {
  if (maintenanceSinceMs > 0 && (isServed || lacksOnlyTask)) return "maintenance";
  if (isServed) return problem ? "warning" : "ready";
  if (lacksOnlyTask) return "down";
  if (awaitsVisit) return "pending";
  return problem && problem.code !== "site-handover" ? "failing" : "pending";
}

function urlOf({ name, urlPort, path }: SiteState): string {
  return `https://${name}${urlPort === 0 || urlPort === HTTPS_PORT ? "" : `:${urlPort}`}${path}`;
}

function stopOf({ isStopped, isAtZero, serviceName }: SiteState): Site["Stopped"] {
  if (isStopped)
    return { Text: "its service is stopped", Next: `swarm start ${shellWord(serviceName)}` };
  const Next = `swarm service scale ${shellWord(`${serviceName}=1`)}`;
  return isAtZero ? { Text: "its service is scaled to 0", Next } : undefined;
}

function awaitedBy(site: SiteState): Site["WaitsFor"] {
  if (site.awaitsVisit) return "a test request";
  const isPassing = site.problem?.code === "site-handover" && site.isServed;
  const state = stateOf(site);
  if ((state === "down" && !stopOf(site)) || isPassing) return "a ready task";
  if (state !== "pending") return undefined;
  return site.hasTls ? "the proxies" : "its certificate";
}

export function siteJson(site: SiteState): Site {
  const { problem, password, allow } = site;
  return {
    URL: urlOf(site),
    ServiceID: site.serviceId,
    ServiceName: site.serviceName,
    Port: some(site.port),
    State: stateOf(site),
    WaitsFor: awaitedBy(site),
    Stopped: stopOf(site),
    MaintenanceSince: timeOf(site.maintenanceSinceMs),
    ExpiresAt: timeOf(site.expiresAtMs),
    Password: password
      ? { Secret: password.values.join(), InheritedFrom: some(password.inheritedFrom) }
      : undefined,
    Allow: allow ? { Ranges: allow.values, InheritedFrom: some(allow.inheritedFrom) } : undefined,
    Problem: problem
      ? {
          Code: problem.code,
          Text: problem.text,
          Next: REMEDIES[problem.code] ?? "",
          SilentAddresses: some(problem.silentAddresses),
        }
      : undefined,
  };
}

function renewalJson({ name, isDone, error, expiresAtMs }: SiteRenewal): Renewal {
  const State = isDone ? "done" : error === "" ? "pending" : "failed";
  return { Name: name, State, Error: some(error), ExpiresAt: timeOf(expiresAtMs) };
}

function clashJson({ nodeId, text, next }: PortClash): PortClashJson {
  return { NodeID: nodeId, Text: text, Next: next };
}

export async function proxyStatus({ control, consistency, call }: ApiRequest): Promise<Proxy> {
  const { proxy, portClashes, closedPorts } = await control().getProxy({ consistency }, call);
  const ports = portsOf(proxy?.spec ?? null);
  const { email = "", acmeDirectory = "", acmeRoots = "", skipsDnsCheck } = proxy?.spec ?? {};
  return {
    ServiceID: some(proxy?.serviceId ?? ""),
    Email: some(email),
    ACMEDirectory: some(acmeDirectory),
    ACMERoots: some(acmeRoots),
    ACMEBindingID: proxy?.spec?.binding?.id,
    OutdatedCaddy: some(proxy?.status?.outdatedCaddy ?? ""),
    SkipDNSCheck: skipsDnsCheck,
    HTTPPort: ports.http,
    HTTPSPort: ports.https,
    PortClashes: portClashes.map(clashJson),
    ClosedPorts: some(closedPorts.map(clashJson)),
    TrustedProxies: proxy?.spec?.trustedProxies ?? [],
    ProxyProtocol: proxy?.spec?.acceptsProxyProtocol,
    CACertificate: proxy?.caCertificate,
  };
}

export const proxyRoutes = {
  "GET /skep/v1/proxy": async (request) => json(await proxyStatus(request)),

  "POST /skep/v1/proxy": async (request, { body }) => {
    const spec = {
      email: body.Email,
      acmeDirectory: body.ACMEDirectory,
      acmeRoots: body.ACMERoots,
      binding: body.ACMEBinding ? { id: body.ACMEBinding.ID, key: body.ACMEBinding.Key } : null,
      skipsDnsCheck: body.SkipDNSCheck,
      httpPort: body.HTTPPort,
      httpsPort: body.HTTPSPort,
      trustedProxies: body.TrustedProxies,
      acceptsProxyProtocol: body.ProxyProtocol,
    };
    const asked = {
      spec,
      image: body.Image,
      constraints: body.Constraints,
      clearsTrustedProxies: request.body.has("TrustedProxies") && body.TrustedProxies.length === 0,
      endsProxyProtocol: request.body.has("ProxyProtocol") && !body.ProxyProtocol,
    };
    return json({ ServiceID: (await request.control().setProxy(asked, request.call)).serviceId });
  },

  "DELETE /skep/v1/proxy": async (request) => {
    await request.control().setProxy(make("SetProxyRequest"), request.call);
    return empty();
  },

  "POST /skep/v1/sites/maintenance": async ({ control, call }, { body }) => {
    const { sites } = await control().setMaintenance({ target: body.Target, isOn: body.On }, call);
    return json({ Sites: sites });
  },

  "POST /skep/v1/proxy/account": async ({ control, call }) => {
    const { error, isRefused } = await control().checkProxyAccount({}, call);
    if (error === "") return json({ State: "accepted" });
    return json({ State: isRefused ? "refused" : "unknown", Error: error });
  },

  "POST /skep/v1/renewals": async (request, { body }) => {
    const asked = { names: body.Names };
    const { names, skipped } = await request.control().renewSites(asked, request.call);
    return json({ Names: names, Skipped: skipped });
  },

  "GET /skep/v1/renewals": async ({ control, consistency, call }) => {
    const { renewals } = await control().listRenewals({ consistency }, call);
    return json(renewals.map(renewalJson));
  },

  "GET /skep/v1/sites": async ({ control, consistency, call }) => {
    const { sites } = await control().getProxy({ consistency }, call);
    return json(sites.map(siteJson));
  },
} satisfies Handlers;
