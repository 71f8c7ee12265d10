import { X509Certificate } from "node:crypto";
import { authorizer } from "../ca/authorize.ts";
import { CaServer } from "../ca/server.ts";
import { abortable } from "../lib/abort.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { isSwarmError, unavailable } from "../lib/errors.ts";
import { Restic } from "../programs/restic.ts";
import { Scope } from "../lib/scope.ts";
import type { Tracer } from "../lib/tracer.ts";
import {
  ControlService,
  DispatcherService,
  LogBrokerService,
  LogsService,
  ManagersService,
  MembershipService,
  NetworkMapsService,
  NodeCaService,
  LeavingService,
  ReachBrokerService,
  ReachService,
  SchedulingService,
  type ControlApi,
  type LogsApi,
  type ReachApi,
  type ReportResponse,
} from "../proto/generated.ts";
import type { CsiPlugin } from "../proto/csi-plugin.ts";
import type { LocalConnection } from "../proto/local-connection.ts";
import type { RpcService } from "../proto/method.ts";
import type { NodeTls } from "../proto/node-tls.ts";
import { RpcConnection } from "../proto/rpc-client.ts";
import { hostOf } from "../proto/rpc-server.ts";
import type { RaftNode, StateMachine } from "../raft/index.ts";
import { decodeBackup, encodeBackup } from "./state-backup/backup-file.ts";
import { ReplicatedCaStore } from "./ca-store.ts";
import { ClusterCounts } from "./cluster-counts.ts";
import { ChangeRecord } from "./changes/change-record.ts";
import { openControl } from "./control/control.ts";
import { leavingApi } from "./control/node-loss.ts";
import { openAuthority } from "./sites/acme.ts";
import { forwardingControl, outvoted } from "./control/forward.ts";
import type { Agreement } from "../model/state-comparison.ts";
import { ControlServer, type ManagerApis } from "./control-server.ts";
import type { NodeHealth } from "./dispatcher/node-health.ts";
import { runReachabilityChecks, type FollowerLink } from "./reachability-checks.ts";
import { readMetric } from "./metric/read-metric.ts";
import { systemWeb } from "./sites/web.ts";
import { Leader, type LeaderModules, type LeaderOptions } from "./leader.ts";
import { LeaderLink, leaderOnly } from "./leader-link.ts";
import { resumingLogs } from "./logs/resume.ts";
import { followLock, type LockModules } from "./autolock.ts";
import { followRaftSettings } from "./raft-settings.ts";
import { Membership } from "./membership.ts";
import { ServiceTraces } from "./service-traces.ts";
import { AuditLog } from "./task-access/audit-log.ts";
import { ManagerReport, type OwnNode } from "./manager-report.ts";
import { Store } from "./store/store.ts";
import { unstorableBy } from "./store/unstorable.ts";
import { followUsage } from "./usage/follow-usage.ts";
import { recordsOn } from "./volumes/records/removal.ts";
import { csiControllers } from "./cluster-volumes/csi-controller.ts";
import { deadline } from "../lib/deadline.ts";
import { hostPortText } from "../lib/host-port.ts";

/** How long a backup waits for a quorum to confirm what is committed, milliseconds; long enough for an election. */
const BACKUP_WAIT_MS = 5_000;

export interface ManagerOptions extends LeaderOptions {
  readonly clusterId: string;
  /** Address the control port listens on; port 0 means any free port. */
  readonly listen: { readonly host: string; readonly port: number };
  /** Address that others connect to; port 0 means the port listened on. */
  readonly advertise: { readonly host: string; readonly port: number };
  /** File of the audit log. Rotated files are kept next to it. */
  readonly auditPath: string;
  readonly changesPath: string;
  /** Multiplies the timeouts that detect failed nodes. */
  readonly timeoutFactor: number;
}

export interface ManagerModules extends BaseModules, Pick<LeaderModules, "backupPassphrase"> {
  readonly tls: NodeTls;
  readonly own: OwnNode;
  /** Locks or unlocks this node's stored TLS key when the swarm's autolock changes. See {@link LockModules}. */
  readonly lockCertificate: LockModules["lockCertificate"];
  /** Throws unless a backup of the state can be restored. @default it is restored in this process */
  readonly proveBackup?: LeaderModules["state"]["prove"] | undefined;
  readonly csiPlugins: readonly CsiPlugin[];
  /** @default no traces */
  readonly tracer?: Tracer | undefined;
  /**
   * Opens the Raft member that applies entries to `stateMachine`. `controlAddr` is the address of this manager's
   * control port, which the Raft membership announces to all.
   */
  readonly openRaft: (stateMachine: StateMachine, controlAddr: string) => Promise<RaftNode>;
}

/** A manager holds a replica of the cluster's state, and runs the cluster while it is the leader. */
export class Manager {
  /** `host:port` at which others reach its control port. */
  readonly controlAddr: string;
  readonly port: number;
  readonly raft: RaftNode;
  readonly store: Store;
  /** The control API. It works on every manager: changes are forwarded to the leader. */
  readonly control: ControlApi;
  readonly logs: LogsApi;
  readonly taskAccess: ReachApi;
  readonly counts = new ClusterCounts(() => this.isLeading);
  /** The last result of comparing its state with that of the others. The node sets it. */
  agreement: Agreement = "unknown";
  readonly #options: ManagerOptions;
  readonly #modules: ManagerModules;
  readonly #server: ControlServer;
  readonly #changes: ChangeRecord;
  readonly #link: LeaderLink;
  readonly #leader: Leader;

  /** Starts to listen, joins Raft and answers calls. Call {@link run} to follow leadership. */
  static async open(options: ManagerOptions, modules: ManagerModules): Promise<Manager> {
    const changes = await ChangeRecord.open({ directory: options.changesPath }, modules);
    const store = new Store({ ...modules, recorder: changes });
    const server = new ControlServer(options, {
      ...modules,
      authorize: authorizer({
        clock: modules.clock,
        clusterId: () => options.clusterId,
        isBlacklisted: (nodeId) => {
          const [cluster] = store.view.cluster.all();
          return cluster?.blacklistedCertificates[nodeId] !== undefined;
        },
      }),
    });
    const port = await server.listen(options.listen.host, options.listen.port);
    const { host, port: wanted } = options.advertise;
    const controlAddr = hostPortText({ host, port: wanted || port });
    try {
      const raft = await modules.openRaft(store, controlAddr);
      store.attach(raft);
      return new Manager(options, modules, { store, changes, server, raft, controlAddr, port });
    } catch (error) {
      await server.close();
      throw error;
    }
  }

  private constructor(
    options: ManagerOptions,
    modules: ManagerModules,
    parts: Pick<Manager, "store" | "raft" | "controlAddr" | "port"> & {
      readonly server: ControlServer;
      readonly changes: ChangeRecord;
    },
  ) {
    this.#options = options;
    this.#modules = modules;
    this.store = parts.store;
    this.raft = parts.raft;
    this.controlAddr = parts.controlAddr;
    this.port = parts.port;
    this.#server = parts.server;
    this.#changes = parts.changes;
    this.store.onCommit((commit) => this.counts.note(commit));
    this.#link = new LeaderLink(options, { ...modules, raft: this.raft });
    const audit = new AuditLog({ path: options.auditPath });
    const csi = csiControllers(modules.csiPlugins);
    const own = { store: this.store, raft: this.raft, audit, csi, readMetric, web: systemWeb };
    const offsite: Pick<LeaderModules, "openRepository" | "state"> = {
      openRepository: (access) => new Restic(access),
      state: {
        backUp: (signal) => this.backup(signal),
        prove: modules.proveBackup ?? ((backup) => decodeBackup(backup, modules.clock)),
      },
    };
    const isOutvoted = (): boolean => this.isOutvoted;
    const askVersion = this.#askVersion.bind(this);
    this.#leader = new Leader(options, { ...modules, ...own, ...offsite, isOutvoted, askVersion });
    const local = this.#traced(
      openControl({
        ...modules,
        store: this.store,
        raft: this.raft,
        changes: parts.changes,
        scalePlan: (serviceId) => this.#leader.serving?.autoscaler.planOf(serviceId),
        usage: this.#leader.usage,
        openAuthority,
        evict: (nodeIds, call) => this.#leader.serving?.dispatcher.evict(nodeIds, call),
        releaseBackups: (nodeId, signal) =>
          this.#leader.serving?.work.releaseBackups(nodeId, signal),
        recordsOn: (nodeId) => recordsOn(this.store.view, nodeId),
      }),
    );
    this.control = this.#forwarding(local);
    const apis = this.#apis(local);
    this.logs = resumingLogs(apis.logs, modules);
    this.taskAccess = apis.taskAccess;
    this.#server.attach(apis);
  }

  /** Whether this manager leads, has applied every committed entry, and is not outvoted. */
  get isLeading(): boolean {
    return this.raft.status().leading !== 0 && !this.isOutvoted;
  }

  /**
   * Until the leader has converted the stored objects of older versions, users' changes wait as they do during an
   * election.
   */
  get #acceptsChanges(): boolean {
    return this.isLeading && this.#leader.hasConverted;
  }

  /** Whether a majority of the managers has another state than this one. */
  get isOutvoted(): boolean {
    return this.agreement === "outvoted" || this.raft.status().hasOtherEntries === true;
  }

  /**
   * The local node's connection to its manager, with the node's current certificate (`NodeTls`). Calls stay within
   * the process: nothing is encoded or encrypted.
   */
  connect(): LocalConnection {
    const { raw: certificate } = new X509Certificate(this.#modules.tls.material.certificate);
    const addr = hostOf(this.controlAddr);
    return this.#server.connect({ certificate, addr });
  }

  /**
   * Returns a backup of the whole state. It contains everything committed before the call; without a quorum to
   * confirm that, it contains the state as this manager knows it. The state is captured immediately and encoded in
   * slices, so that other work can go on.
   * @throws SwarmError `unavailable` before there is a cluster, `failed-precondition` when outvoted, `aborted`
   */
  async backup(signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    if (this.isOutvoted) throw outvoted();
    const isCurrent = await this.#hasCaughtUp(signal);
    const { view, version: index } = this.store;
    const [cluster] = view.cluster.all();
    if (!cluster) throw unavailable("the cluster is not set up yet: try again");
    const { nodeId } = this.#options;
    const origin = {
      clusterId: cluster.id,
      takenAtMs: this.#modules.clock.now(),
      nodeId,
      hostname: view.node.get(nodeId)?.description?.hostname ?? "",
      managers: this.raft.status().members.map(({ controlAddr }) => controlAddr),
      index,
      isCurrent,
    };
    return encodeBackup(origin, this.store.snapshot());
  }

  async #askVersion(addr: string, signal: AbortSignal): Promise<ReportResponse> {
    const { tls, clock } = this.#modules;
    const { nodeId, clusterId } = this.#options;
    const caller = { nodeId, clusterId, role: "manager", addr: "" } as const;
    using link = new RpcConnection({ addr, credentials: tls.client, now: () => clock.now() });
    const request = { onlyState: false, absentNodeIds: [] };
    return await link.api(ManagersService).report(request, { caller, signal });
  }

  /** Whether this manager has applied everything committed; false when no quorum confirms it in time. */
  async #hasCaughtUp(signal: AbortSignal): Promise<boolean> {
    using limit = deadline(this.#modules.clock, BACKUP_WAIT_MS, signal);
    try {
      await this.raft.readBarrier(limit.signal);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      return false;
    }
  }

  /**
   * Follows leadership until `signal` aborts. Everything the leader does runs under one signal per term. Throws the
   * error that ended the Raft member, or a broken invariant.
   */
  async run(signal: AbortSignal): Promise<void> {
    const scope = new Scope(signal);
    scope.run((inner) => this.#leader.run(inner));
    scope.run((inner) => abortable(this.raft.closed(), inner));
    scope.run((inner) => this.#link.run(inner));
    scope.run((inner) => followRaftSettings(this, inner));
    const { nodeId, clusterId } = this.#options;
    const caller = { nodeId, clusterId, role: "manager", addr: "" } as const;
    const leader = (): ControlApi | undefined =>
      this.#link.isElsewhere ? this.#link.api(ControlService) : undefined;
    scope.run((inner) =>
      followUsage(this.#leader.usage, { ...this.#modules, caller, leader }, inner),
    );
    const parts = { ...this.#modules, store: this.store, raft: this.raft };
    scope.run((inner) => followLock(parts, inner));
    const health = (): NodeHealth | undefined => this.#leader.serving?.dispatcher.health;
    const connect = (addr: string): FollowerLink => {
      const { tls, clock } = this.#modules;
      const link = new RpcConnection({ addr, credentials: tls.client, now: () => clock.now() });
      const api = link.api(ManagersService);
      return {
        ask: (absentNodeIds, inner) =>
          api.report({ onlyState: true, absentNodeIds }, { caller, signal: inner }),
        close: () => link.close(),
      };
    };
    scope.run((inner) => runReachabilityChecks({ ...parts, health, connect }, inner));
    await scope.join();
  }

  /** Transfers leadership, stops the server and closes the state. */
  async stop(): Promise<void> {
    await this.raft.stop();
    this.#link.close();
    this.store.close();
    await this.#changes.close();
    await this.#server.close();
  }

  #traced(local: ControlApi): ControlApi {
    const { tracer, clock } = this.#modules;
    if (!tracer) return local;
    const traces = new ServiceTraces({ tracer, clock, isLeading: () => this.isLeading });
    this.store.onCommit((commit) => traces.note(commit));
    return traces.traced(local);
  }

  #forwarding(local: ControlApi): ControlApi {
    return forwardingControl({
      ...this.#modules,
      local,
      leader: () => {
        if (this.#acceptsChanges) return { api: local, local: true };
        if (!this.#link.isElsewhere) return undefined;
        const { id, leaderId, members } = this.raft.status();
        const leading = members.filter((member) => member.id === leaderId);
        const { view } = this.store;
        return {
          api: this.#link.api(ControlService),
          local: false,
          unstorable: unstorableBy({ id, members: leading }, view),
          description: view.node.get(leading[0]?.nodeId ?? "")?.description,
        };
      },
      catchUp: (signal) => this.raft.readBarrier(signal),
      isOutvoted: () => this.isOutvoted,
      holdsState: () => [...this.store.view.cluster.all()].length > 0,
    });
  }

  #apis(local: ControlApi): ManagerApis {
    const serving = (): Leader["serving"] => this.#leader.serving;
    const whileLeading = <Api>(api: Api): Api | undefined => (this.isLeading ? api : undefined);
    const orRefuse = <Api extends object>(
      service: RpcService<Api>,
      own: () => Api | undefined,
    ): Api =>
      leaderOnly(service, own, () => {
        throw this.#link.notLeader();
      });
    const orForward = <Api extends object>(
      service: RpcService<Api>,
      own: () => Api | undefined,
    ): Api => leaderOnly(service, own, () => this.#link.api(service));
    const caServer = new CaServer({ ...this.#modules, store: new ReplicatedCaStore(this.store) });
    const membership = new Membership({ store: this.store, raft: this.raft });
    return {
      // The API to which other managers forward calls. A forwarded call is not forwarded again.
      control: orRefuse(ControlService, () => (this.#acceptsChanges ? local : undefined)),
      // Agents get the leader's address instead: relaying their streams would gain nothing.
      dispatcher: orRefuse(DispatcherService, () => serving()?.dispatcher),
      networkMaps: orRefuse(NetworkMapsService, () => serving()?.dispatcher.networkMaps),
      logBroker: orRefuse(LogBrokerService, () => serving()?.logs),
      accessBroker: orRefuse(ReachBrokerService, () => serving()?.taskAccess),
      scheduling: orRefuse(SchedulingService, () => serving()?.schedulers),
      leaving: orRefuse(LeavingService, () => whileLeading(leavingApi(local))),
      logs: orForward(LogsService, () => serving()?.logs),
      taskAccess: orForward(ReachService, () => serving()?.taskAccess),
      // A joining node knows only one address, so its calls are forwarded to the leader.
      nodeCa: orForward(NodeCaService, () => whileLeading(caServer)),
      membership: orForward(MembershipService, () => whileLeading(membership)),
      // Every manager answers for itself.
      standby: this.#leader,
      managers: new ManagerReport(this.#options.nodeId, {
        ...this.#modules.own,
        clock: this.#modules.clock,
        faults: this.#modules.faults,
        raft: this.raft,
        store: this.store,
        streams: this.#server.streams,
        isOutvoted: () => this.isOutvoted,
      }),
    };
  }
}
