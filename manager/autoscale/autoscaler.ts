import { DEFAULTS } from "../../contract/defaults.ts";
import { Scope } from "../../lib/scope.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { countsConnections, isStoppedOrAtZero, replicasOf } from "../../model/scale.ts";
import { servesDatabase } from "../../model/data/database-servers.ts";
import { sharesData } from "../../model/data/shared-data.ts";
import { make } from "../../proto/codec.ts";
import {
  ChangeKind,
  type HeartbeatRequest,
  type HeartbeatResponse,
  type Service,
} from "../../proto/generated.ts";
import type { MetricReader } from "../metric/ask-metric.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { Connections } from "./connections.ts";
import { metricLoad, type Load } from "./load.ts";
import { Metrics } from "./metrics.ts";
import { planReplicas, type ScalePlan } from "./plan.ts";
import { SAMPLE_PERIOD_MS, Samples } from "./samples.ts";

/** Scaling steps kept in a service's history. */
const STEPS_MAX = 10;
/** Services planned between two turns of the event loop, and scaled in one transaction. */
const SLICE_MAX = 50;

export interface AutoscalerModules extends WithStore<"clock" | "log"> {
  readonly readMetric: MetricReader;
}

/** The load measurements that nodes report in their heartbeats. */
type Measured = Omit<
  HeartbeatRequest,
  "sessionId" | "volumesDigest" | "generationsDigest" | "clockOffset"
>;
type Asked = Omit<HeartbeatResponse, "periodNs" | "standbySpreadMs" | "time" | "cloneAddrs">;

const NOTHING: Asked = { measuredTaskIds: [], countsConnections: false };

const isScaledByLoad = ({ spec }: Service): boolean =>
  spec?.mode === "replicated" && spec.autoscale !== null;

/**
 * Scales services by the load of their tasks. Requests samples from the nodes in heartbeat responses, and stores the
 * replica count beside the service's spec; the orchestrator does the rest. A new leader observes each service again
 * before it changes anything.
 */
export class Autoscaler implements Controller {
  readonly kinds = ["service"] as const;
  readonly #modules: AutoscalerModules;
  readonly isolation: Isolation;
  readonly #samples: Samples;
  readonly #connections: Connections;
  readonly #metrics: Metrics;
  readonly #plans = new Map<string, ScalePlan | undefined>();
  /** Services whose connections are counted. */
  readonly #counted = new Set<string>();
  /** When samples were last requested from each node. */
  readonly #askedMs = new Map<string, number>();
  /** Services that have waiting clients but no task. */
  readonly #called = new Set<string>();
  #wake: () => void = () => {};
  #nextMs = 0;
  #readMetrics: (urls: ReadonlySet<string>) => void = () => {};

  constructor(modules: AutoscalerModules) {
    this.#modules = modules;
    this.isolation = new Isolation({ loop: "autoscaler", kind: "service" }, modules);
    this.#samples = new Samples(modules.clock);
    this.#connections = new Connections(modules.clock);
    this.#metrics = new Metrics(modules);
  }

  async run(signal: AbortSignal): Promise<void> {
    const scope = new Scope(signal);
    this.#readMetrics = (urls) => scope.run((inner) => this.#metrics.read(urls, inner));
    scope.run((inner) => runController(this, this.#modules, inner));
    await scope.join();
  }

  /** Whether any service is scaled by its load. */
  get isMeasuring(): boolean {
    return this.#plans.size > 0;
  }

  /** Records the measurements in a node's heartbeat. Returns what the node should measure before the next one. */
  exchange(nodeId: string, { samples, connections, awaitedServiceIds }: Measured): Asked {
    if (this.#plans.size === 0) return NOTHING;
    const { store, clock } = this.#modules;
    const { view } = store;
    this.#samples.note(nodeId, samples, view);
    if (connections) this.#connections.note(nodeId, connections);
    this.#call(awaitedServiceIds);
    const now = clock.monotonic();
    if (now - (this.#askedMs.get(nodeId) ?? -Infinity) < SAMPLE_PERIOD_MS) return NOTHING;
    this.#askedMs.set(nodeId, now);
    const measuredTaskIds = this.#samples.due(nodeId, view);
    return { measuredTaskIds, countsConnections: this.#counted.size > 0 };
  }

  /** The latest scaling plan of a service; undefined if it has not been observed yet. */
  planOf(serviceId: string): ScalePlan | undefined {
    return this.#plans.get(serviceId);
  }

  init(view: StoreView, wake: () => void): void {
    this.#wake = wake;
    // After a failure, the controller restarts and has missed the events in between.
    for (const id of this.#plans.keys()) if (!view.service.get(id)) this.#forget(id);
    for (const service of view.service.all()) this.#note(service);
  }

  mark(event: StoreEvent): void {
    if (event.kind !== "service") return;
    if (event.change === ChangeKind.REMOVE) this.#forget(event.object.id);
    else this.#note(event.object);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { clock } = this.#modules;
    if (this.#plans.size === 0) return undefined;
    const wait = this.#nextMs - clock.monotonic();
    if (wait > 0) {
      const called = [...this.#called];
      this.#called.clear();
      await this.#planAll(called, signal);
      return this.#nextMs - clock.monotonic();
    }
    this.#nextMs = clock.monotonic() + SAMPLE_PERIOD_MS;
    this.#called.clear();
    this.#samples.prune();
    this.#connections.addUp(this.#modules.store.view);
    for (const id of this.#askedMs.keys())
      if (!this.#modules.store.view.node.get(id)) this.#askedMs.delete(id);
    this.#readMetrics(this.#metricUrls());
    await this.#planAll([...this.#plans.keys()], signal);
    return SAMPLE_PERIOD_MS;
  }

  async #planAll(ids: readonly string[], signal: AbortSignal): Promise<void> {
    for (let at = 0; at < ids.length; at += SLICE_MAX) {
      const changed = ids
        .slice(at, at + SLICE_MAX)
        .filter((id) => this.isolation.attempt(id, () => this.#plan(id)));
      if (changed.length > 0)
        await this.#modules.store.update(
          (tx) => changed.forEach((id) => this.#scale(id, tx)),
          signal,
        );
      else await this.#modules.clock.turn();
      if (signal.aborted) return;
    }
  }

  /** Records that clients of these services are waiting on a node. Services without a task are planned at once. */
  #call(serviceIds: readonly string[]): void {
    const { view } = this.#modules.store;
    for (const id of serviceIds) {
      const service = this.#plans.has(id) ? view.service.get(id) : undefined;
      if (!service) continue;
      this.#connections.await(id);
      if (replicasOf(service) === 0) this.#called.add(id);
    }
    if (this.#called.size > 0) this.#wake();
  }

  #note(service: Service): void {
    const { id } = service;
    if (!isScaledByLoad(service)) {
      this.#forget(id);
      return;
    }
    if (!this.#plans.has(id)) this.#plans.set(id, undefined);
    if (countsConnections(service)) this.#counted.add(id);
    else this.#counted.delete(id);
  }

  #forget(id: string): void {
    this.#plans.delete(id);
    this.#counted.delete(id);
  }

  #metricUrls(): ReadonlySet<string> {
    const { view } = this.#modules.store;
    return new Set(
      [...this.#plans.keys()].flatMap(
        (id) => view.service.get(id)?.spec?.autoscale?.metric?.url ?? [],
      ),
    );
  }

  #loadsOf(service: Service): readonly Load[] {
    const { view } = this.#modules.store;
    const metric = service.spec?.autoscale?.metric;
    return [
      ...this.#samples.loadsOf(service, view),
      this.#connections.loadOf(service),
      metric && metricLoad(metric, this.#metrics.valueOf(metric.url)),
    ].filter((load) => load !== undefined && load !== null);
  }

  /** Plans the service. Returns whether its replica count should change. */
  #plan(id: string): boolean {
    const { store, clock } = this.#modules;
    const service = store.view.service.get(id);
    const limits = service?.spec?.autoscale;
    if (!service || !limits) return false;
    const replicas = replicasOf(service);
    const coolDownMs = limits.coolDownNs / NS_PER_MS || DEFAULTS.autoscaleCoolDownMs;
    const loads = this.#loadsOf(service);
    const situation = {
      limits,
      coolDownMs,
      replicas,
      isStoppedOrAtZero: isStoppedOrAtZero(service),
      loads,
      nowMs: clock.monotonic(),
    };
    const wanted = planReplicas(situation, this.#plans.get(id)?.course);
    // Never scale up to a second database server on the same files. A stored service may share its data among its
    // replicas without a user having agreed to that.
    const addsServer =
      wanted.replicas > Math.max(replicas, 1) &&
      servesDatabase(service) &&
      sharesData(service, volumeLookupOf(store.view));
    const reason = "a further replica would be a second database server on the same files";
    const plan = addsServer ? { ...wanted, replicas, reason } : wanted;
    this.#plans.set(id, plan);
    return plan.replicas !== replicas && !limits.dryRun;
  }

  /** Carries out the plan, unless a user has changed the service since. */
  #scale(id: string, tx: Transaction): void {
    const service = tx.view.service.get(id);
    const plan = this.#plans.get(id);
    if (!service || !plan || !isScaledByLoad(service) || service.spec?.autoscale?.dryRun) return;
    const before = replicasOf(service);
    const { replicas, reason, course } = plan;
    if (before !== course.replicas) return;
    const atMs = this.#modules.clock.now();
    const step = make("ScaleStep", { atMs, before, after: replicas, reason });
    const steps = [...(service.loadScale?.steps ?? []), step].slice(-STEPS_MAX);
    tx.update("service", { ...service, loadScale: make("LoadScale", { replicas, steps }) });
    this.#modules.log.info(
      { service: id, before, after: replicas, reason },
      "service scaled by load",
    );
  }
}
