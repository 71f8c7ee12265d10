import { runSigner } from "../ca/signer.ts";
import { cancelled, linked, type Linked } from "../lib/abort.ts";
import { Condition } from "../lib/condition.ts";
import type { OpenRepository } from "../contract/offsite/repository.ts";
import { Scope } from "../lib/scope.ts";
import type { Call } from "../proto/call.ts";
import type { Leadership, StandbyApi, WatchLeadershipRequest } from "../proto/generated.ts";
import type { RaftNode } from "../raft/index.ts";
import { runGates } from "./gates/gates.ts";
import { runHandovers } from "./handovers.ts";
import type { MetricReader } from "./metric/ask-metric.ts";
import { runAllocator } from "./allocator/allocator.ts";
import { withHistory } from "./usage/meter.ts";
import { UsageHistory } from "./usage/usage-history.ts";
import { Autoscaler } from "./autoscale/autoscaler.ts";
import { ReplicatedCaStore } from "./ca-store.ts";
import { CONVERSIONS } from "./conversions/conversions.ts";
import { Converter } from "./conversions/converter.ts";
import { createObjects, type BootstrapObject } from "./control/bootstrap.ts";
import type { SwarmState } from "./backups/back-up-service.ts";
import { Operations } from "./backups/operations.ts";
import { runRejoinedNodeSearch } from "./backups/rejoined-nodes.ts";
import { handlerOf } from "./backups/requests.ts";
import { runDrillSchedules } from "./backups/drill-schedule.ts";
import { runSchedule } from "./backups/schedule-loop.ts";
import { dueBackups } from "./backups/schedule.ts";
import { runIntents } from "./stacks/intents.ts";
import { ReleaseRecorder } from "./stacks/releases.ts";
import { stagedFileCollector } from "./control/stacks/staged-files.ts";
import { runStackExpiry } from "./stacks/forget-stacks.ts";
import { DetachedRuns } from "./one-off/detached-runs.ts";
import { Leases } from "./node-work/leases.ts";
import { NodeCalls } from "./node-work/node-calls.ts";
import { dueCopies } from "./backups/offsite/schedule.ts";
import { VolumeRecords } from "./volumes/records/volume-records.ts";
import { runChecks } from "./control/one-off.ts";
import { DataWork } from "./data-work.ts";
import { Dispatcher } from "./dispatcher/dispatcher.ts";
import { widenedTimes, type DispatcherTimes } from "./dispatcher/options.ts";
import { runLeadership, type LeaderLoop } from "./store/leader-loops.ts";
import { LogBroker } from "./logs/log-broker.ts";
import type { AuditLog } from "./task-access/audit-log.ts";
import { AccessBroker } from "./task-access/access-broker.ts";
import { ORCHESTRATORS } from "./orchestrator/orchestrators.ts";
import { runOverlayEncryption } from "./overlay-encryption.ts";
import { runRoles } from "./roles.ts";
import { runRootRotation } from "./root-rotation.ts";
import { ExternalSchedulers } from "./scheduler/external/external-schedulers.ts";
import { runRebalancer } from "./scheduler/rebalance/rebalancer.ts";
import { runScheduler } from "./scheduler/scheduler.ts";
import { decidedBy } from "./store/asker.ts";
import { runController, type WithStore } from "./store/controller.ts";
import { isLeadershipLoss } from "./store/store.ts";
import type { ControllerDrivers } from "./cluster-volumes/controller-driver.ts";
import { runVolumes } from "./cluster-volumes/volumes.ts";
import { askAdvice, openAuthority } from "./sites/acme.ts";
import { runCertificates } from "./sites/certificates.ts";
import { nameCaller } from "./sites/name-check.ts";
import { runSiteChecks } from "./sites/checks/check-loop.ts";
import type { Web } from "./sites/web.ts";
import { runProxyUpdates } from "./sites/proxy-updates.ts";
import { runRenewalAdvice } from "./sites/renewal-advice.ts";
import {
  removeUnsupported,
  untilManagersSupported,
  type UnsupportedManagersModules,
} from "./unsupported-managers.ts";
import { runRepairs } from "./backups/repairs.ts";

export interface LeaderOptions {
  readonly nodeId: string;
  /** The initial objects of a new cluster; only set on its first manager. */
  readonly bootstrap?: readonly BootstrapObject[];
  /**
   * How long nodes may take to find this manager when it first becomes leader. @default as after any change of
   * leader
   */
  readonly nodeGraceMs?: number | undefined;
  /** Multiplies the timeouts that detect failed nodes. @default 1 */
  readonly timeoutFactor?: number;
}

export interface LeaderModules extends WithStore, Pick<UnsupportedManagersModules, "askVersion"> {
  readonly raft: Pick<RaftNode, "status" | "watchStatus" | "removeMember">;
  /**
   * Whether this manager's state differs from that of the majority. If it is elected anyway, it must not act on that
   * state, and waits until it has handed over the leadership.
   * @default false
   */
  readonly isOutvoted?: () => boolean;
  readonly csi: ControllerDrivers;
  /** Audit log of access to running tasks while this manager leads. */
  readonly audit: Pick<AuditLog, "record">;
  /** For off-site copies. */
  readonly openRepository: OpenRepository;
  readonly state: SwarmState;
  readonly readMetric: MetricReader;
  /** For HTTP requests to the domains that the swarm's proxy serves (sites). */
  readonly web: Web;
  /** Reads the passphrase of scheduled backups. @default they are not encrypted */
  readonly backupPassphrase?: (() => Promise<string | undefined>) | undefined;
}

/** The parts that answer calls during one term. */
interface Serving {
  readonly dispatcher: Dispatcher;
  readonly autoscaler: Autoscaler;
  readonly logs: LogBroker;
  readonly taskAccess: AccessBroker;
  readonly schedulers: ExternalSchedulers;
  readonly work: DataWork;
}

/**
 * Runs everything that only the leader does. Starts it when this manager becomes leader and stops it when
 * leadership ends.
 */
export class Leader implements StandbyApi {
  /** The history of resource usage. It outlives terms: while this manager is a follower, it copies the leader's. */
  readonly usage: UsageHistory;
  readonly #options: LeaderOptions;
  readonly #modules: LeaderModules;
  #serving: Serving | undefined;
  /** The term of `#serving`; 0 without it. */
  #term = 0;
  readonly #termChanged = new Condition();
  /**
   * The last term in which the conversions have run, which rewrite stored objects of older versions in the current
   * form.
   */
  #convertedTerm = 0;
  #hasLed = false;
  #hasFollowed = false;

  constructor(options: LeaderOptions, modules: LeaderModules) {
    this.#options = options;
    this.#modules = modules;
    this.usage = new UsageHistory(modules);
  }

  /** Undefined while this manager is not the leader. */
  get serving(): Serving | undefined {
    return this.#serving;
  }

  /** Whether this manager leads, and has run the conversions of the stored state in this term. */
  get hasConverted(): boolean {
    const { leading } = this.#modules.raft.status();
    return leading !== 0 && leading === this.#convertedTerm;
  }

  async *watchLeadership(_: WatchLeadershipRequest, { signal }: Call): AsyncIterable<Leadership> {
    for (;;) {
      const term = this.#term;
      yield { term };
      while (term === this.#term) await this.#termChanged.wait(signal);
      // All nodes wait here, and each registers as soon as it is told of the new term. Yield to the event loop between
      // them.
      await this.#modules.clock.turn();
    }
  }

  /**
   * Follows leadership until `signal` aborts. Everything the leader does runs under one signal per term. Throws
   * when an invariant is broken.
   */
  async run(signal: AbortSignal): Promise<void> {
    const scope = new Scope(signal);
    scope.run((inner) => this.#follow(scope, inner));
    await scope.join();
  }

  async #follow(scope: Scope, signal: AbortSignal): Promise<void> {
    let term = 0;
    let leadership: { readonly link: Linked; readonly ended: Promise<void> } | undefined;
    try {
      for await (const { id, leaderId, leading } of this.#modules.raft.watchStatus(signal)) {
        this.#hasFollowed ||= leaderId !== 0 && leaderId !== id;
        if (leading === term) continue;
        term = leading;
        leadership?.link.abort(cancelled("leadership ended"));
        await leadership?.ended;
        leadership = undefined;
        if (leading === 0 || this.#modules.isOutvoted?.()) continue;
        this.#modules.log.info({ term }, "this manager leads the swarm");
        const link = linked(signal);
        const ended = this.#lead(term, link.signal).finally(() => link[Symbol.dispose]());
        scope.run(() => ended);
        leadership = { link, ended: ended.catch(() => {}) }; // the scope reports its error
      }
    } finally {
      leadership?.link.abort(cancelled("the manager stops"));
      await leadership?.ended;
    }
  }

  #announce(term: number): void {
    this.#term = term;
    this.#termChanged.notifyAll();
  }

  /** Nodes get the longer grace period only once: after that they know this manager's address. */
  #times(): DispatcherTimes {
    const { nodeGraceMs, timeoutFactor = 1 } = this.#options;
    const times = widenedTimes(timeoutFactor);
    const isFirst = !this.#hasLed;
    this.#hasLed = true;
    if (!isFirst || nodeGraceMs === undefined) return times;
    // The stored states of the nodes are from before a restore, a forced new cluster or a change of this manager's
    // address, so they become UNKNOWN at once.
    const unknownGraceMs = times.newLeaderGraceMs + nodeGraceMs * timeoutFactor;
    return { ...times, newLeaderGraceMs: 0, unknownGraceMs };
  }

  async #lead(term: number, signal: AbortSignal): Promise<void> {
    const modules = this.#modules;
    const { store } = modules;
    const { bootstrap, nodeId } = this.#options;
    const converter = new Converter(CONVERSIONS, modules);
    try {
      await untilManagersSupported(modules, signal);
      if (bootstrap && store.view.cluster.size === 0)
        await store.update((tx) => createObjects(tx, bootstrap), decidedBy("swarm init", signal));
      await converter.convertAll(signal);
    } catch (error) {
      if (signal.aborted || isLeadershipLoss(error)) return;
      throw error;
    }
    this.#convertedTerm = term;
    const autoscaler = new Autoscaler(modules);
    const { usage } = this;
    const nodes = new NodeCalls(store, (...args) => taskAccess.call(...args));
    const leases = new Leases(store, modules);
    const records = new VolumeRecords({ ...modules, nodes, leases }, signal);
    const isColdStart = !this.#hasLed && !this.#hasFollowed;
    // Mark the records of volumes as unconfirmed until the nodes have listed their volumes, because no other manager
    // vouches that this state is the latest. This must happen before any controller runs.
    if (isColdStart) await records.doubt(signal);
    const dispatcher = new Dispatcher(
      { nodeId, isColdStart, times: this.#times() },
      {
        ...modules,
        meter: withHistory(autoscaler, usage),
        onVolumes: (...args) => records.onHeartbeat(...args),
        onUnsupported: (id) => removeUnsupported(id, modules, signal),
      },
    );
    const logs = new LogBroker(modules);
    const data = { ...modules, nodeId, nodes, leases, records };
    const handler = handlerOf({
      nodeId,
      state: modules.state,
      taskAccess: { open: (...args) => taskAccess.open(...args) },
    });
    const operations = new Operations(data, handler);
    const work = new DataWork({ ...data, checks: runChecks(modules) }, operations, signal);
    const taskAccess: AccessBroker = new AccessBroker({}, { ...modules, work });
    const schedulers = new ExternalSchedulers(modules);
    this.#serving = { dispatcher, autoscaler, logs, taskAccess, schedulers, work };
    const isSite = (name: string): boolean => store.view.service.by("site", name).size > 0;
    const callName = nameCaller(modules.web, modules.clock, isSite);
    // These loops begin by reading a batch of tasks, so each starts in its own turn of the event loop.
    const inTurn =
      (loop: LeaderLoop): LeaderLoop =>
      async (inner) => {
        await modules.clock.turn();
        await loop(inner);
      };
    const loops: Record<string, LeaderLoop> = {
      conversions: (inner) => converter.run(inner),
      allocator: inTurn((inner) => runAllocator(modules, inner)),
      scheduler: (inner) => runScheduler({ ...modules, placements: schedulers.placements }, inner),
      externalSchedulers: (inner) => schedulers.run(inner),
      rebalancer: (inner) => runRebalancer(modules, inner),
      dispatcher: (inner) => dispatcher.run(inner),
      autoscaler: (inner) => autoscaler.run(inner),
      usage: (inner) => usage.run(inner),
      logs: (inner) => logs.run(inner),
      taskAccess: (inner) => taskAccess.run(inner),
      leases: (inner) => runController(data.leases, modules, inner),
      detachedRuns: (inner) => runController(new DetachedRuns(store, modules), modules, inner),
      volumeRecords: inTurn((inner) => runController(records, modules, inner)),
      dataOperations: (inner) => operations.run(inner),
      volumeBackups: (inner) => runSchedule(dueBackups, operations, data, inner),
      backupKeepers: (inner) => runRejoinedNodeSearch(data, inner),
      backupWithdrawals: (inner) => work.relocateBackups(inner),
      backupRepairs: (inner) => runRepairs(data, inner),
      offsiteCopies: (inner) => runSchedule(dueCopies, operations, data, inner),
      drills: (inner) => runDrillSchedules(operations, data, inner),
      stackRecords: (inner) => runStackExpiry(data, inner),
      stagedFiles: (inner) => runController(stagedFileCollector(modules), modules, inner),
      intents: (inner) => runIntents(modules, inner),
      releases: (inner) => runController(new ReleaseRecorder(modules), modules, inner),
      keptImages: (inner) => work.keepImages(inner),
      imagesAhead: (inner) => work.sendImagesAhead(inner),
      gates: (inner) => runGates({ ...modules, nodeId, taskAccess }, inner),
      proxies: (inner) => runProxyUpdates({ ...modules, nodeId, taskAccess }, inner),
      handovers: (inner) => runHandovers(modules, inner),
      certificates: (inner) => runCertificates({ ...modules, openAuthority, callName }, inner),
      visits: (inner) => runSiteChecks({ ...modules, nodeId }, inner),
      renewalAdvice: (inner) => runRenewalAdvice({ ...modules, askAdvice }, inner),
      roles: (inner) => runRoles(modules, inner),
      volumes: (inner) => runVolumes({ ...modules, drivers: modules.csi }, inner),
      rootRotation: (inner) => runRootRotation(modules, inner),
      overlayEncryption: (inner) => runOverlayEncryption(modules, inner),
      signer: (inner) => runSigner({ ...modules, store: new ReplicatedCaStore(store) }, inner),
    };
    for (const [name, run] of Object.entries(ORCHESTRATORS))
      loops[name] = inTurn((inner) => run(modules, inner));
    this.#announce(term);
    try {
      await runLeadership(loops, modules, signal);
    } finally {
      this.#announce(0);
      this.#serving = undefined;
      modules.faults?.clear();
    }
  }
}
