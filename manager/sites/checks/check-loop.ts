/**
 * Runs a site check, the leader's test request, for each site (a domain, or a path of one) that the proxy serves, and
 * stores the result when it changes.
 */
import { isDeepStrictEqual } from "node:util";
import { newId } from "../../../lib/ids.ts";
import { Scope } from "../../../lib/scope.ts";
import { ownerOf } from "../../../model/owner.ts";
import { HTTPS_PORT, portsOf } from "../../../model/proxy-ports.ts";
import { sitesOf } from "../../../model/sites.ts";
import { isUpdating } from "../../../model/update-options.ts";
import { isSilent } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import type { SiteVisit } from "../../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../../store/controller.ts";
import { Isolation } from "../../store/isolation.ts";
import type { StoreEvent, StoreView } from "../../store/tables.ts";
import { thumbprintOf } from "../caddy/challenge.ts";
import { checkKeyOf } from "../caddy/service-check.ts";
import { frontOf } from "../name-check.ts";
import { isAnswered, isLoaded, servingTasks } from "../serving.ts";
import { hostsOf, proxyOf, type EnabledProxy, type Route } from "../site-lookup.ts";
import type { Web } from "../web.ts";
import {
  awaitsCheck,
  lastCheck,
  needsSiteChecks,
  releaseOf,
  routeDigest,
  stateOfName,
} from "./check-record.ts";
import { SiteCheck, type ProxyAddress, type CheckPlan } from "./site-check.ts";

/**
 * The interval between two checks of a site: while it is healthy, while it has a problem, and while a deployment waits
 * for a failure to be confirmed.
 */
const CHECK_MS = 10 * 60_000;
const RECHECK_MS = 15_000;
const CONFIRM_MS = 500;

/** How long a proxy may still show its page for a stopped service after that has started. */
const OPENING_MS = 10_000;

/**
 * A service that has just started can cause these problems, so they are stored only if they last longer than {@link
 * OPENING_MS}.
 */
const OPENING_CODES: ReadonlySet<string> = new Set(["site-unanswered", "site-redirect-late"]);

/** Routine checks have a lower limit, which leaves room for the checks that a deployment waits for. */
const ROUTINE_AT_ONCE_MAX = 8;
const AT_ONCE_MAX = 24;

const PROXIES_TRIED_MAX = 3;

export interface SiteCheckModules extends WithStore {
  readonly nodeId: string;
  readonly web: Web;
}

/** A problem that a check has found, but that is not stored until another check confirms it. */
interface UnconfirmedFailure {
  /** The result of {@link circumstancesOf}. If that changes, the confirmation starts over. */
  readonly circumstances: string;
  /** When the problem was first seen, by the monotonic clock. */
  readonly sinceMs: number;
}

/** What this leader remembers of a site's last check. */
interface Memory {
  /** When the check ended, by the monotonic clock. */
  readonly atMs: number;
  readonly proxies: string;
  readonly unconfirmed: UnconfirmedFailure | undefined;
}

const keyOf = ({ name, path }: Route): string => name + path;

/**
 * Identifies the route, the service's spec version and update state, and, during an update, the serving tasks: a
 * request may fail whenever a task starts or stops.
 */
function circumstancesOf(view: StoreView, route: Route): string {
  const service = view.service.get(route.service.id);
  const tasks = service && isUpdating(service) ? servingTasks(view, service.id) : [];
  const ids = tasks.map(({ id }) => id).toSorted();
  return [routeDigest(route), service && releaseOf(service), ...ids].join();
}

/** The addresses of some nodes that run a proxy. The leader's own node is first, since no firewall stands in between. */
function proxyAddressesOf(
  view: StoreView,
  proxy: EnabledProxy,
  ownId: string,
): readonly ProxyAddress[] {
  const ports = portsOf(proxy.spec);
  const ids = [...new Set(servingTasks(view, proxy.serviceId).map(({ nodeId }) => nodeId))];
  return ids
    .toSorted((a, b) => Number(b === ownId) - Number(a === ownId) || (a < b ? -1 : 1))
    .flatMap((id) => view.node.get(id)?.status?.addr || [])
    .slice(0, PROXIES_TRIED_MAX)
    .map((address) => ({ address, ports }));
}

class SiteChecks implements Controller {
  readonly kinds = ["proxy", "service", "siteCertificate", "task", "node", "handover"] as const;
  readonly isolation: Isolation;
  readonly #modules: SiteCheckModules;
  readonly #scope: Scope;
  readonly #busy = new Set<string>();
  readonly #memories = new Map<string, Memory>();
  /** When the sites have to be looked at again, by the monotonic clock. Most changes of the store do not concern them. */
  #dueAtMs = 0;
  #wake: () => void = () => {};

  constructor(modules: SiteCheckModules, scope: Scope) {
    this.#modules = modules;
    this.#scope = scope;
    this.isolation = new Isolation({ loop: "visits", kind: "site" }, modules);
  }

  init(_: StoreView, wake: () => void): void {
    this.#wake = wake;
  }

  mark(event: StoreEvent): void {
    const { view } = this.#modules.store;
    if (event.kind === "task") {
      const { serviceId } = event.object;
      if (!view.service.get(serviceId)?.spec?.https && serviceId !== proxyOf(view)?.serviceId)
        return;
    }
    if (event.kind !== "service" || event.object.spec?.https) this.#dueAtMs = 0;
  }

  retry(): void {
    this.#dueAtMs = 0;
  }

  async act(): Promise<number | undefined> {
    const nowMs = this.#modules.clock.monotonic();
    if (nowMs >= this.#dueAtMs) this.#dueAtMs = nowMs + this.#startDue();
    return this.#dueAtMs === Infinity ? undefined : this.#dueAtMs - nowMs;
  }

  /** Starts the checks that are due, and returns the time until the next one. */
  #startDue(): number {
    const { store, clock } = this.#modules;
    const { view } = store;
    const proxy = proxyOf(view);
    if (!proxy) return Infinity;
    const running = servingTasks(view, proxy.serviceId);
    if (running.length === 0) return RECHECK_MS;
    // When a proxy comes or goes, or an admin changes a setting, any site may answer differently.
    const proxies = `${proxy.setAtMs} ${running.length}`;
    let waitMs = CHECK_MS;
    for (const route of this.#checkable(proxy)) {
      const key = keyOf(route);
      if (this.#busy.has(key) || this.isolation.has(key)) continue;
      const last = lastCheck(view, route);
      const isAwaited = awaitsCheck(route, last);
      const memory = this.#memories.get(key);
      const isKnown = memory?.proxies === proxies;
      const routineMs = memory?.unconfirmed || last?.problem ? RECHECK_MS : CHECK_MS;
      const pauseMs = isAwaited ? (memory?.unconfirmed ? CONFIRM_MS : 0) : routineMs;
      const inMs = isKnown ? memory.atMs + pauseMs - clock.monotonic() : 0;
      if (inMs > 0) waitMs = Math.min(waitMs, inMs);
      else if (this.#busy.size < (isAwaited ? AT_ONCE_MAX : ROUTINE_AT_ONCE_MAX))
        this.#start(route, proxy, proxies);
    }
    return waitMs;
  }

  /**
   * The routes that can be checked, with the one that has waited longest first. Otherwise a few unresponsive sites
   * would starve the rest.
   */
  #checkable(proxy: EnabledProxy): readonly Route[] {
    const { store, clock } = this.#modules;
    const hosts = hostsOf(store.view, proxy);
    const keys = new Set(hosts.flatMap((host) => host.routes.map(keyOf)));
    for (const key of this.#memories.keys()) if (!keys.has(key)) this.#memories.delete(key);
    const routes = hosts
      .filter((host) => isLoaded(proxy, host, clock.now()))
      .flatMap((host) => host.routes)
      .filter((route) => needsSiteChecks(route) && isAnswered(store.view, route.service));
    const turnOf = (route: Route): number => this.#memories.get(keyOf(route))?.atMs ?? -1;
    return routes.toSorted((a, b) => turnOf(a) - turnOf(b));
  }

  #start(route: Route, proxy: EnabledProxy, proxies: string): void {
    const key = keyOf(route);
    this.#busy.add(key);
    this.#scope.run(async (signal) => {
      try {
        const unconfirmed = await this.#check(route, proxy, signal);
        this.#memories.set(key, { atMs: this.#modules.clock.monotonic(), proxies, unconfirmed });
        this.isolation.passed(key);
      } catch (error) {
        signal.throwIfAborted();
        this.isolation.setAside(key, error);
      }
      this.#busy.delete(key);
      this.#dueAtMs = 0;
      this.#wake();
    });
  }

  #planOf(route: Route, proxy: EnabledProxy, last: SiteVisit | undefined): CheckPlan {
    const { store, random, nodeId } = this.#modules;
    const owner = ownerOf(route.service.spec);
    // If a site leaves TLS to a CDN or load balancer in front, visitors use port 443 there, whatever ports the proxy
    // has.
    const https = route.service.spec?.https?.leavesTls ? HTTPS_PORT : portsOf(proxy.spec).https;
    const visits = store.view.siteCertificate.get(route.name)?.visits ?? [];
    // Whether an earlier success means that this leader should reach the site too. Another manager's success does not,
    // since it may be behind another router, unless that manager is silent now and may have taken the site down. For a
    // removed manager, nothing is known.
    const countsHere = ({ reachedBy }: SiteVisit): boolean => {
      const node = store.view.node.get(reachedBy);
      return reachedBy === nodeId || (node !== undefined && isSilent(node));
    };
    return {
      route,
      // Port 443 is tried too, since another server may listen there and forward to the proxy.
      publicPorts: https === HTTPS_PORT ? [https] : [https, HTTPS_PORT],
      token: newId(random),
      thumbprint: thumbprintOf(proxy.accountKey),
      checkKey: checkKeyOf(proxy.accountKey, route),
      skipsDns: proxy.spec.skipsDnsCheck,
      front: frontOf(proxy.spec, route.service.spec?.https?.leavesTls),
      wasReached: !proxy.spec.skipsDnsCheck && visits.some(countsHere),
      proxies: proxyAddressesOf(store.view, proxy, nodeId),
      nodeAddresses: new Set([...store.view.node.all()].map(({ status }) => status?.addr ?? "")),
      silent: (awaitsCheck(route, last) && last?.problem?.silentAddresses) || [],
      // Follow redirects only to the same owner's sites: another team's allowlist may admit the leader, but not this team.
      mayFollow: (name) =>
        [...store.view.service.by("site", name)].some(({ spec }) => ownerOf(spec) === owner),
    };
  }

  /**
   * Checks a site and stores the result. A new problem is stored only after two checks in a row have failed; until
   * then it is returned as unconfirmed.
   */
  async #check(
    route: Route,
    proxy: EnabledProxy,
    signal: AbortSignal,
  ): Promise<UnconfirmedFailure | undefined> {
    const { store, clock, log } = this.#modules;
    const last = lastCheck(store.view, route);
    const sinceMs = clock.monotonic();
    const before = circumstancesOf(store.view, route);
    const plan = this.#planOf(route, proxy, last);
    const {
      isReached,
      deadEnd = "",
      ...result
    } = await new SiteCheck(plan, this.#modules, signal).run();
    const isNew = !isDeepStrictEqual(result.problem, last?.problem);
    if (result.problem && isNew) {
      const unconfirmed = this.#memories.get(keyOf(route))?.unconfirmed;
      if (unconfirmed?.circumstances !== before || circumstancesOf(store.view, route) !== before)
        return { circumstances: before, sinceMs };
      const mayBeOpening = OPENING_CODES.has(result.problem.code) || deadEnd !== "";
      if (mayBeOpening && sinceMs - unconfirmed.sinceMs < OPENING_MS) return unconfirmed;
      log.warn({ site: keyOf(route), reason: result.problem.text }, "a site check has failed");
    }
    const { path, service } = route;
    const { visits = [] } = store.view.siteCertificate.get(route.name) ?? {};
    const earlier = proxy.spec.skipsDnsCheck ? [] : visits;
    const reachedBefore = earlier.find(({ reachedBy }) => reachedBy !== "")?.reachedBy ?? "";
    const check = {
      path,
      routeDigest: routeDigest(route),
      release: releaseOf(service),
      reachedBy: isReached ? this.#modules.nodeId : reachedBefore,
      deadEnd,
      deadEndState: deadEnd && stateOfName(store.view, deadEnd),
    };
    await this.#write(route.name, { ...check, ...result }, signal);
    return undefined;
  }

  #write(name: string, check: SiteVisit, signal: AbortSignal): Promise<void> {
    return this.#modules.store.update((tx) => {
      const sites = [...tx.view.service.by("site", name)].flatMap(({ spec }) => sitesOf(spec));
      const paths = new Set(sites.filter((one) => one.name === name).map(({ path }) => path));
      const old = tx.view.siteCertificate.get(name) ?? make("SiteCertificate", { id: name });
      if (!paths.has(check.path) || old.visits.some((one) => isDeepStrictEqual(one, check))) return;
      const others = old.visits.filter(({ path }) => path !== check.path && paths.has(path));
      const record = { ...old, visits: [...others, check] };
      if (old.meta) tx.update("siteCertificate", record);
      else tx.create("siteCertificate", record);
    }, signal);
  }
}

export async function runSiteChecks(modules: SiteCheckModules, signal: AbortSignal): Promise<void> {
  const scope = new Scope(signal);
  scope.run((inner) => runController(new SiteChecks(modules, scope), modules, inner));
  await scope.join();
}
