/** Whether each site is served, and what is wrong with it. */
import { claims, entranceText, HANDOVER_MS_MAX } from "../../../model/handover.ts";
import { nameOf, ownerOf } from "../../../model/owner.ts";
import { isBehindProxy } from "../../../model/sites.ts";
import { serves } from "../../../model/task-state.ts";
import type {
  Handover,
  Passage,
  Service,
  SiteProblem,
  SiteState,
  Task,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import {
  hostsOf,
  proxyOf,
  type EnabledProxy,
  type Host,
  type Route,
} from "../../sites/site-lookup.ts";
import { NO_TRUSTED_PROXY } from "./trusted-proxies.ts";

/** From then on, a user has to replace their own certificate. */
const OWN_WARNING_MS = 14 * 24 * 3_600_000;

const timeText = (ms: number): string =>
  `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;

/** Says who still serves a site or port, and for how long. */
export function handoverText(view: StoreView, handover: Handover, passage: Passage): string {
  const receiver = view.service.get(passage.receiverId);
  const end = timeText(passage.beganAtMs + HANDOVER_MS_MAX);
  const until =
    receiver && claims(receiver.spec, passage)
      ? `${nameOf(receiver)} is ready, and at most until ${end}`
      : `${end}, and then by no service`;
  return `${entranceText(passage)} is served by the old tasks of ${handover.annotations?.name} until ${until}`;
}

function servingTasks(view: StoreView, serviceId: string): readonly Task[] {
  return [...view.task.by("service", serviceId)].filter((task) =>
    serves(task, (id) => view.node.get(id)),
  );
}

/** Tasks from before the site are not on the proxy's network, and those from before a change of its port listen elsewhere. */
function isAnswered(view: StoreView, { id, spec }: Service): boolean {
  const { target } = spec?.task?.readiness ?? {};
  const fits = (task: Task): boolean =>
    isBehindProxy(task.spec) &&
    (!task.spec?.readiness?.forSites || task.spec.readiness.target === target);
  return servingTasks(view, id).some(fits);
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
  if (proxy.status?.error) return { code: "proxy-failing", text: proxy.status.error };
  if (!hasProxy) return { code: "proxy-failing", text: "no proxy runs" };
  // An update that fails may return to such a spec after the last trusted proxy is gone.
  if (leavesTls && proxy.spec.trustedProxies.length === 0)
    return { code: "proxy-failing", text: NO_TRUSTED_PROXY };
  if (leavesTls) return null;
  // A renewal is late when half of the time for it has passed.
  const renewAtMs = Math.min(record?.renewAtMs ?? Infinity, expiresAtMs);
  const isLate = isOwn
    ? expiresAtMs - nowMs < OWN_WARNING_MS
    : nowMs > (renewAtMs + expiresAtMs) / 2;
  if (record?.error && !isOwn && !record.reach) {
    const text = `the certificate authority has issued nothing: ${record.error}. The next attempt is at ${timeText(record.retryAtMs)}`;
    return { code: "site-certificate-failed", text: withExpiry(text) };
  }
  if (record?.reach && !(isOwn && isLate))
    return { ...record.reach, text: isLate ? withExpiry(record.reach.text) : record.reach.text };
  return isLate ? { code: "site-certificate-expiring", text: expiry } : null;
}

function handoverProblem(view: StoreView, { giver }: Route): SiteProblem | null {
  return giver
    ? { code: "site-handover", text: handoverText(view, giver.handover, giver.passage) }
    : null;
}

/** The sites of a team, or with an empty name all. */
export function siteStates(view: StoreView, team: string, nowMs: number): readonly SiteState[] {
  const proxy = proxyOf(view);
  if (!proxy) return [];
  const hasProxy = servingTasks(view, proxy.serviceId).length > 0;
  return hostsOf(view, proxy).flatMap((host) => {
    const { expiresAtMs = 0 } = host.certificate ?? {};
    const hasTls = host.leavesTls ? proxy.spec.trustedProxies.length > 0 : expiresAtMs > nowMs;
    const isLoaded = hasProxy && proxy.status?.served[host.name] === host.digest && hasTls;
    const problem = problemOf(view, host, { proxy, hasProxy }, nowMs);
    const routes = host.routes.filter(
      ({ service }) => team === "" || ownerOf(service.spec) === team,
    );
    return routes.toReversed().map((route) => {
      const { name, path, port, service, giver } = route;
      const hasTask = giver
        ? servingTasks(view, giver.handover.id).length > 0
        : isAnswered(view, service);
      return {
        name,
        path,
        port,
        maintenanceSinceMs: route.maintenance?.sinceMs ?? 0,
        urlPort: proxy.spec.httpsPort,
        serviceId: service.id,
        serviceName: nameOf(service),
        isServed: isLoaded && hasTask,
        lacksOnlyTask: isLoaded && !hasTask,
        expiresAtMs,
        problem: problem ?? handoverProblem(view, route),
      };
    });
  });
}
