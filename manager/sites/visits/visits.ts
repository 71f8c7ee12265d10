/** Visits each site that is served, and stores the verdict when it changes. */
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
  awaitsVisit,
  lastVisit,
  needsVisits,
  releaseOf,
  routeDigest,
  stateOfName,
} from "./visit-record.ts";
import { Visit, type Entrance, type VisitPlan } from "./visit.ts";

/** How often a site is visited while all is well, while it is not, and while a deployment waits for a problem to be confirmed. */
const VISIT_MS = 10 * 60_000;
const REVISIT_MS = 15_000;
const CONFIRM_MS = 500;

/** How long a proxy may still show its page for a stopped service after that has started. */
const OPENING_MS = 10_000;

/** A service that has just started can cause these problems, so they are stored only if they outlast that time. */
const OPENING_CODES: ReadonlySet<string> = new Set(["site-unanswered", "site-redirect-late"]);

/** Visits that a deployment waits for have room beside the others. */
const ROUTINE_AT_ONCE_MAX = 8;
const AT_ONCE_MAX = 24;

const PROXIES_TRIED_MAX = 3;

export interface VisitModules extends WithStore {
  readonly nodeId: string;
  readonly web: Web;
}

/** A problem that visits have found, and that is not stored yet. */
interface Doubt {
  /** It starts anew when they change. */
  readonly circumstances: string;
  /** By the monotonic clock. */
  readonly sinceMs: number;
}

/** What this leader remembers of a site's last visit. */
interface Memory {
  /** By the monotonic clock. */
  readonly atMs: number;
  readonly proxies: string;
  readonly doubt: Doubt | undefined;
}

const keyOf = ({ name, path }: Route): string => name + path;

/** An update may fail a request whenever a task comes or goes. */
function circumstancesOf(view: StoreView, route: Route): string {
  const service = view.service.get(route.service.id);
  const tasks = service && isUpdating(service) ? servingTasks(view, service.id) : [];
  const ids = tasks.map(({ id }) => id).toSorted();
  return [routeDigest(route), service && releaseOf(service), ...ids].join();
}

/** The leader's own node is first, since no firewall stands in between. */
function entrancesOf(view: StoreView, proxy: EnabledProxy, ownId: string): readonly Entrance[] {
  const ports = portsOf(proxy.spec);
  const ids = [...new Set(servingTasks(view, proxy.serviceId).map(({ nodeId }) => nodeId))];
  return ids
    .toSorted((a, b) => Number(b === ownId) - Number(a === ownId) || (a < b ? -1 : 1))
    .flatMap((id) => view.node.get(id)?.status?.addr || [])
    .slice(0, PROXIES_TRIED_MAX)
    .map((address) => ({ address, ports }));
}

class Visits implements Controller {
  readonly kinds = ["proxy", "service", "siteCertificate", "task", "node", "handover"] as const;
  readonly isolation: Isolation;
  readonly #modules: VisitModules;
  readonly #scope: Scope;
  readonly #busy = new Set<string>();
  readonly #memories = new Map<string, Memory>();
  /** When the sites have to be looked at again, by the monotonic clock. Most changes of the store do not concern them. */
  #dueAtMs = 0;
  #wake: () => void = () => {};

  constructor(modules: VisitModules, scope: Scope) {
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

  /** Returns the time until the next visit. */
  #startDue(): number {
    const { store, clock } = this.#modules;
    const { view } = store;
    const proxy = proxyOf(view);
    if (!proxy) return Infinity;
    const running = servingTasks(view, proxy.serviceId);
    if (running.length === 0) return REVISIT_MS;
    // When a proxy comes or goes, or an admin changes a setting, any site may answer differently.
    const proxies = `${proxy.setAtMs} ${running.length}`;
    let waitMs = VISIT_MS;
    for (const route of this.#visitable(proxy)) {
      const key = keyOf(route);
      if (this.#busy.has(key) || this.isolation.has(key)) continue;
      const last = lastVisit(view, route);
      const isAwaited = awaitsVisit(route, last);
      const memory = this.#memories.get(key);
      const isKnown = memory?.proxies === proxies;
      const routineMs = memory?.doubt || last?.problem ? REVISIT_MS : VISIT_MS;
      const pauseMs = isAwaited ? (memory?.doubt ? CONFIRM_MS : 0) : routineMs;
      const inMs = isKnown ? memory.atMs + pauseMs - clock.monotonic() : 0;
      if (inMs > 0) waitMs = Math.min(waitMs, inMs);
      else if (this.#busy.size < (isAwaited ? AT_ONCE_MAX : ROUTINE_AT_ONCE_MAX))
        this.#start(route, proxy, proxies);
    }
    return waitMs;
  }

  /** The one that has waited longest is first. Otherwise a few that do not answer would take every turn. */
  #visitable(proxy: EnabledProxy): readonly Route[] {
    const { store, clock } = this.#modules;
    const hosts = hostsOf(store.view, proxy);
    const keys = new Set(hosts.flatMap((host) => host.routes.map(keyOf)));
    for (const key of this.#memories.keys()) if (!keys.has(key)) this.#memories.delete(key);
    const routes = hosts
      .filter((host) => isLoaded(proxy, host, clock.now()))
      .flatMap((host) => host.routes)
      .filter((route) => needsVisits(route) && isAnswered(store.view, route.service));
    const turnOf = (route: Route): number => this.#memories.get(keyOf(route))?.atMs ?? -1;
    return routes.toSorted((a, b) => turnOf(a) - turnOf(b));
  }

  #start(route: Route, proxy: EnabledProxy, proxies: string): void {
    const key = keyOf(route);
    this.#busy.add(key);
    this.#scope.run(async (signal) => {
      try {
        const doubt = await this.#visit(route, proxy, signal);
        this.#memories.set(key, { atMs: this.#modules.clock.monotonic(), proxies, doubt });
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

  #planOf(route: Route, proxy: EnabledProxy, last: SiteVisit | undefined): VisitPlan {
    const { store, random, nodeId } = this.#modules;
    const owner = ownerOf(route.service.spec);
    // Visitors of such a site reach what is in front, whatever ports the proxy has.
    const https = route.service.spec?.https?.leavesTls ? HTTPS_PORT : portsOf(proxy.spec).https;
    const visits = store.view.siteCertificate.get(route.name)?.visits ?? [];
    // Another manager may stand behind another router. But if it has gone silent, it may have taken the site with it.
    // One that was removed never returns to tell, so what visitors get is unknown.
    const countsHere = ({ reachedBy }: SiteVisit): boolean => {
      const node = store.view.node.get(reachedBy);
      return reachedBy === nodeId || (node !== undefined && isSilent(node));
    };
    return {
      route,
      // Another server may have the usual port, and pass the site on.
      publicPorts: https === HTTPS_PORT ? [https] : [https, HTTPS_PORT],
      token: newId(random),
      thumbprint: thumbprintOf(proxy.accountKey),
      checkKey: checkKeyOf(proxy.accountKey, route),
      skipsDns: proxy.spec.skipsDnsCheck,
      front: frontOf(proxy.spec, route.service.spec?.https?.leavesTls),
      wasReached: !proxy.spec.skipsDnsCheck && visits.some(countsHere),
      proxies: entrancesOf(store.view, proxy, nodeId),
      nodeAddresses: new Set([...store.view.node.all()].map(({ status }) => status?.addr ?? "")),
      silent: (awaitsVisit(route, last) && last?.problem?.silentAddresses) || [],
      // Another team's site may admit the leader's address, but not this team's.
      mayFollow: (name) =>
        [...store.view.service.by("site", name)].some(({ spec }) => ownerOf(spec) === owner),
    };
  }

  /** A new problem is stored when two visits in a row have found one. Returns the doubt after the first. */
  async #visit(route: Route, proxy: EnabledProxy, signal: AbortSignal): Promise<Doubt | undefined> {
    const { store, clock, log } = this.#modules;
    const last = lastVisit(store.view, route);
    const sinceMs = clock.monotonic();
    const before = circumstancesOf(store.view, route);
    const plan = this.#planOf(route, proxy, last);
    const {
      isReached,
      deadEnd = "",
      ...verdict
    } = await new Visit(plan, this.#modules, signal).run();
    const isNew = !isDeepStrictEqual(verdict.problem, last?.problem);
    if (verdict.problem && isNew) {
      const doubt = this.#memories.get(keyOf(route))?.doubt;
      if (doubt?.circumstances !== before || circumstancesOf(store.view, route) !== before)
        return { circumstances: before, sinceMs };
      const mayBeOpening = OPENING_CODES.has(verdict.problem.code) || deadEnd !== "";
      if (mayBeOpening && sinceMs - doubt.sinceMs < OPENING_MS) return doubt;
      log.warn(
        { site: keyOf(route), reason: verdict.problem.text },
        "a visit of a site has failed",
      );
    }
    const { path, service } = route;
    const { visits = [] } = store.view.siteCertificate.get(route.name) ?? {};
    const earlier = proxy.spec.skipsDnsCheck ? [] : visits;
    const reachedBefore = earlier.find(({ reachedBy }) => reachedBy !== "")?.reachedBy ?? "";
    const visit = {
      path,
      routeDigest: routeDigest(route),
      release: releaseOf(service),
      reachedBy: isReached ? this.#modules.nodeId : reachedBefore,
      deadEnd,
      deadEndState: deadEnd && stateOfName(store.view, deadEnd),
    };
    await this.#write(route.name, { ...visit, ...verdict }, signal);
    return undefined;
  }

  #write(name: string, visit: SiteVisit, signal: AbortSignal): Promise<void> {
    return this.#modules.store.update((tx) => {
      const sites = [...tx.view.service.by("site", name)].flatMap(({ spec }) => sitesOf(spec));
      const paths = new Set(sites.filter((one) => one.name === name).map(({ path }) => path));
      const old = tx.view.siteCertificate.get(name) ?? make("SiteCertificate", { id: name });
      if (!paths.has(visit.path) || old.visits.some((one) => isDeepStrictEqual(one, visit))) return;
      const others = old.visits.filter(({ path }) => path !== visit.path && paths.has(path));
      const record = { ...old, visits: [...others, visit] };
      if (old.meta) tx.update("siteCertificate", record);
      else tx.create("siteCertificate", record);
    }, signal);
  }
}

export async function runVisits(modules: VisitModules, signal: AbortSignal): Promise<void> {
  const scope = new Scope(signal);
  scope.run((inner) => runController(new Visits(modules, scope), modules, inner));
  await scope.join();
}
