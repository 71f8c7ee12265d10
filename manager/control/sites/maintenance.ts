/**
 * Turns the maintenance pages of sites (domains or paths that the proxy serves) on and off. The state is stored in the
 * proxy object, so deployments do not change it, and no task is replaced.
 */
import { deadline } from "../../../lib/deadline.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { nameOf, ownerOf } from "../../../model/owner.ts";
import { serves } from "../../../model/task-state.ts";
import type { SetMaintenanceRequest, Site, SiteMaintenance } from "../../../proto/generated.ts";
import { hostsOf, NAMES_MAX, proxyOf, type Route } from "../../sites/site-lookup.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import type { Rpc } from "../context.ts";

/** How long a call waits for the proxies. The API gives a request 20 s. */
const SWITCH_LIMIT_MS = 15_000;

const textOf = ({ name, path }: Pick<Site, "name" | "path">): string => `${name}${path}`;

/**
 * The site that `target` names, also as a URL, or else all sites of the service `target`. Sites of other teams are
 * treated as missing.
 */
function routesAt(all: readonly Route[], target: string, team: string): readonly Route[] {
  const own = all.filter(
    ({ service, port }) => port !== 0 && (team === "" || ownerOf(service.spec) === team),
  );
  const text = target.toLowerCase().replaceAll(/^https?:\/\/|:\d+|\/$/g, "");
  const site = own.find((route) => textOf(route) === text);
  const found = site
    ? [site]
    : own.filter(({ service }) => target === service.id || target === nameOf(service));
  if (found.length > 0) return found;
  throw new SwarmError(
    "not-found",
    `"${target}" is neither a site nor a service with one. Next: swarm proxy ls`,
  );
}

/**
 * Stores the requested maintenance state. Returns the sites that the request names, including those that already had
 * that state.
 */
function note(
  tx: Transaction,
  { target, isOn }: SetMaintenanceRequest,
  team: string,
  nowMs: number,
): readonly Route[] {
  const proxy = proxyOf(tx.view);
  if (!proxy) throw failedPrecondition("the proxy is not enabled. Next: swarm proxy enable");
  const all = hostsOf(tx.view, proxy).flatMap(({ routes }) => routes);
  const chosen = routesAt(all, target, team);
  const entryOf = ({ name, path, service, maintenance }: Route): SiteMaintenance => ({
    name,
    path,
    serviceId: service.id,
    owner: ownerOf(service.spec),
    sinceMs: maintenance?.sinceMs ?? nowMs,
  });
  const isChosen = new Set(chosen);
  const present = all.filter((route) => (isChosen.has(route) ? isOn : route.maintenance));
  // A site that is removed and deployed again during its maintenance stays closed.
  const served = new Set(all.map(textOf));
  const absent = proxy.maintenance.filter((one) => !served.has(textOf(one))).slice(-NAMES_MAX);
  tx.update("proxy", { ...proxy, maintenance: [...absent, ...present.map(entryOf)] });
  return chosen;
}

/** Whether all running proxies have loaded the current state of these names. A starting proxy gets it before its first client. */
function isSwitched(view: StoreView, names: ReadonlySet<string>): boolean {
  const proxy = proxyOf(view);
  const tasks = [...view.task.by("service", proxy?.serviceId ?? "")];
  if (!proxy || !tasks.some((task) => serves(task, (id) => view.node.get(id)))) return true;
  return hostsOf(view, proxy).every(
    ({ name, digest }) => !names.has(name) || proxy.status?.served[name] === digest,
  );
}

/** Returns only when all proxies have the change, since the user may start a migration right afterwards. */
export const setMaintenance: Rpc<"setMaintenance"> = async ({ store, clock }, request, call) => {
  const team = call.caller.team ?? "";
  const routes = await store.update((tx) => note(tx, request, team, clock.now()), call);
  const names = new Set(routes.map(({ name }) => name));
  const late = new SwarmError(
    "deadline",
    "the change is stored, but not every proxy has it yet. The swarm keeps trying. Next: swarm proxy ls",
  );
  using limit = deadline(clock, SWITCH_LIMIT_MS, call.signal, late);
  using commits = store.watch(limit.signal);
  if (!isSwitched(store.view, names))
    for await (const { events } of commits)
      if (events.some(({ kind }) => kind === "proxy") && isSwitched(store.view, names)) break;
  limit.signal.throwIfAborted();
  return { sites: routes.map(textOf) };
};
