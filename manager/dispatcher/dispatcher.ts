import { unknownNodeError } from "../../ca/removed-node.ts";
import { isDeepStrictEqual } from "node:util";
import { askedPaths, reportedPathsOf } from "../../model/data/bind-sources.ts";
import { trustedRoots } from "../../ca/rotation.ts";
import { unsupportedRelease } from "../../contract/baseline.ts";
import { onAbort } from "../../lib/abort.ts";
import { invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { isSupported } from "../../model/capability.ts";
import { cloneError } from "../../model/clones.ts";
import { gracesOf } from "../../model/graces.ts";
import { lackOfEncryption } from "../../model/node-encryption.ts";
import { swarmEncryption } from "../../model/overlay.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import type {
  AssignmentsMessage,
  AssignmentsRequest,
  DispatcherApi,
  EngineStoppedRequest,
  EngineStoppedResponse,
  HeartbeatRequest,
  HeartbeatResponse,
  NodeDescription,
  SessionMessage,
  SessionRequest,
  Task,
  UpdateTaskStatusRequest,
  UpdateTaskStatusResponse,
  UpdateVolumeStatusRequest,
  UpdateVolumeStatusResponse,
} from "../../proto/generated.ts";
import { ChangeKind, OverlayEncryption } from "../../proto/generated.ts";
import type { StoreEvent } from "../store/tables.ts";
import { NetworkMaps } from "./networks/network-maps.ts";
import { Admission, connectAllMs } from "./admission.ts";
import { AssignmentSet, concernsNode } from "./assignment-set.ts";
import { ClockVotes } from "./clock-votes.ts";
import { Clones } from "./clones.ts";
import { NodeHealth } from "./node-health.ts";
import { DISPATCHER_TIMES, type DispatcherModules, type DispatcherTimes } from "./options.ts";
import { Orphans } from "./orphans.ts";
import {
  endsAtLull,
  heartbeatDelayMs,
  heartbeatPeriodMs,
  isAwaitedByUpdate,
  Lull,
  Turns,
} from "./pace.ts";
import { Sessions, type Session } from "./sessions.ts";
import { Signals, type GroupWakeup } from "./signals.ts";
import { isReportable, StatusWriter } from "./status-writer.ts";
import { noteUnpublished } from "./volume-assignments.ts";
import { runLeadership, type LeaderLoop } from "../store/leader-loops.ts";
import { runController } from "../store/controller.ts";

/** Weight of a manager in the list that agents choose from. */
const MANAGER_WEIGHT = 10;

export interface DispatcherOptions {
  /** This manager's node id. It is recorded with every task status that it writes. */
  readonly nodeId: string;
  /** @default DISPATCHER_TIMES */
  readonly times?: DispatcherTimes;
  /** Whether this manager has known no other leader since it started, as after a power cut of all machines. @default false */
  readonly isColdStart?: boolean;
}

/**
 * The leader's API for agents: sessions and heartbeats, assignments to nodes and status reports from them. A new
 * instance is created for each leadership; {@link Dispatcher.run} runs until the leadership ends.
 */
export class Dispatcher implements DispatcherApi {
  /** Sends the nodes the maps of their overlay networks. */
  readonly networkMaps: NetworkMaps;
  readonly health: NodeHealth;
  readonly #admission: Admission;
  readonly #modules: DispatcherModules;
  readonly #times: DispatcherTimes;
  readonly #sessions: Sessions;
  readonly #clones: Clones;
  readonly #statuses: StatusWriter;
  readonly #clocks: ClockVotes;
  /** Signals a node's stream when its tasks, volumes, secrets or configs may have changed. */
  readonly #assignments = new Signals();
  /** Signals a node's stream when its session message may have changed. */
  readonly #nodes = new Signals();
  readonly #assignmentTurns: Turns;
  readonly #reportTurns: Turns;
  readonly #lull: Lull;
  /**
   * The host paths of bind mounts that nodes are asked to report on. Cached; undefined after a service has changed
   * them.
   */
  #bindSources: readonly string[] | undefined;
  #stopped = false;

  constructor(options: DispatcherOptions, modules: DispatcherModules) {
    this.#modules = modules;
    this.#times = options.times ?? DISPATCHER_TIMES;
    this.#sessions = new Sessions({ onExpired: (nodeId) => this.health.expired(nodeId) }, modules);
    this.#clones = new Clones(modules.clock);
    this.#admission = new Admission(modules.clock);
    this.health = new NodeHealth(
      this.#times,
      {
        isConnected: (id) => this.#sessions.has(id),
        isQueued: () => this.#admission.isQueued,
        isColdStart: options.isColdStart,
      },
      modules,
    );
    this.#statuses = new StatusWriter(options.nodeId, modules);
    this.#clocks = new ClockVotes(options.nodeId, modules.clock, (id) => this.#sessions.has(id));
    this.#assignmentTurns = new Turns(modules.clock);
    this.#reportTurns = new Turns(modules.clock);
    this.#lull = new Lull(modules.clock);
    this.networkMaps = new NetworkMaps({ ...modules, sessions: this.#sessions });
  }

  /**
   * Follows the store and the nodes until `signal` aborts, then ends all sessions. A part that fails is restarted alone,
   * and the sessions stay.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#modules;
    const unsubscribe = store.onCommit(({ events }) => events.forEach((e) => this.#mark(e)));
    try {
      const loops: Readonly<Record<string, LeaderLoop>> = {
        nodeHealth: (inner) => runController(this.health, this.#modules, inner),
        orphans: (inner) =>
          runController(new Orphans(this.#times, this.#modules), this.#modules, inner),
        members: (inner) => this.#followMembers(inner),
        networkMaps: (inner) => this.networkMaps.run(inner),
      };
      await runLeadership(loops, this.#modules, signal);
    } finally {
      unsubscribe();
      this.#stopped = true;
      this.health.stop();
      this.#sessions.endAll(new SwarmError("not-leader", "this manager is no longer the leader"));
      this.#assignments.ringAll();
      this.#nodes.ringAll();
    }
  }

  async *session(request: SessionRequest, call: Call): AsyncIterable<SessionMessage> {
    const session = await this.#register(request, call);
    if (!session) return;
    try {
      for await (const message of this.#messages(session, call.signal)) yield message;
      session.signal.throwIfAborted();
    } finally {
      this.#close(session);
    }
  }

  /**
   * Evicts the nodes with these ids, so that their tasks are replaced now. Without ids, lifts the eviction rate limit
   * instead. Returns the ids of the affected nodes.
   */
  async evict(nodeIds: readonly string[], call: Call): Promise<readonly string[]> {
    if (nodeIds.length === 0) return this.health.liftRateLimit();
    for (const nodeId of nodeIds) await this.health.evict(nodeId, call);
    return nodeIds;
  }

  heartbeat(request: HeartbeatRequest, call: Call): Promise<HeartbeatResponse> {
    const { periodMs, expiryMs } = this.#heartbeat();
    const { nodeId } = call.caller;
    const next = this.#sessions.beat(nodeId, request.sessionId, periodMs, expiryMs);
    this.#modules.onVolumes?.(nodeId, request.volumesDigest, request.generationsDigest);
    const asked = this.#modules.meter?.exchange(nodeId, request) ?? {};
    const time = this.#clocks.exchange(nodeId, request.clockOffset);
    const spread = { standbySpreadMs: connectAllMs(this.#modules.store.view.node.size) };
    const cloneAddrs = this.#clones.addrsOf(nodeId);
    return Promise.resolve(
      make("HeartbeatResponse", { periodNs: next * 1e6, time, cloneAddrs, ...spread, ...asked }),
    );
  }

  async updateTaskStatus(
    request: UpdateTaskStatusRequest,
    call: Call,
  ): Promise<UpdateTaskStatusResponse> {
    const { nodeId } = call.caller;
    this.#sessions.require(nodeId, request.sessionId);
    const { view } = this.#modules.store;
    const reports = [];
    for (const { taskId, status } of request.updates) {
      // Ignore reports on tasks that are not assigned to this node. After the swarm's state was restored to an earlier
      // one, a node can have such tasks. Refusing the call would end each of its sessions before it learns that they
      // are not its own.
      if (view.task.get(taskId)?.nodeId !== nodeId || !status) continue;
      if (!isReportable(status.state))
        throw invalid(`task state ${status.state} cannot be reported`);
      reports.push({ taskId, status });
    }
    await this.#statuses.report(reports);
    return { holdProgressMs: this.#turnOf(this.#reportTurns) };
  }

  async *assignments(request: AssignmentsRequest, call: Call): AsyncIterable<AssignmentsMessage> {
    const { nodeId } = call.caller;
    const session = this.#sessions.require(nodeId, request.sessionId);
    const set = new AssignmentSet(nodeId);
    using wakeup = this.#assignments.subscribe(nodeId);
    const release = onAbort(call.signal, () => wakeup.set());
    try {
      yield set.complete(this.#modules.store.view, request.resumeDigest);
      for (;;) {
        await wakeup.wait();
        const waitMs = this.#stopped || wakeup.isUrgent ? 0 : this.#turnOf(this.#assignmentTurns);
        if (waitMs > 0) await this.#collect(wakeup, waitMs, call.signal);
        if (call.signal.aborted) return;
        session.signal.throwIfAborted();
        const message = set.incremental(this.#modules.store.view, wakeup.take());
        if (message) yield { ...message, holdProgressMs: this.#turnOf(this.#reportTurns) };
      }
    } finally {
      release();
    }
  }

  async updateVolumeStatus(
    request: UpdateVolumeStatusRequest,
    call: Call,
  ): Promise<UpdateVolumeStatusResponse> {
    const { nodeId } = call.caller;
    this.#sessions.require(nodeId, request.sessionId);
    const ids = request.updates.filter(({ unpublished }) => unpublished).map(({ id }) => id);
    await this.#modules.store.update((tx) => noteUnpublished(tx, ids, nodeId), call.signal);
    return make("UpdateVolumeStatusResponse");
  }

  engineStopped(request: EngineStoppedRequest, call: Call): Promise<EngineStoppedResponse> {
    return this.health.engineStopped(request.containerIds, call).then(() => ({}));
  }

  /** Opens a session. For a request with a session id, updates the node's description and returns undefined. */
  async #register(request: SessionRequest, call: Call): Promise<Session | undefined> {
    const { nodeId, addr } = call.caller;
    const { store, log } = this.#modules;
    if (request.sessionId === "") {
      await this.#admission.enter();
      call.signal.throwIfAborted();
      // The node already has a session. After a reboot or an address change, that session expires. If it stays alive,
      // the caller is a clone: another machine with a copy of the node's state.
      while (this.#isContested(request, nodeId))
        if (await this.#sessions.provesAlive(nodeId, call.signal)) throw this.#refusal(call);
    }
    if (this.#stopped) throw new SwarmError("not-leader", "this manager is no longer the leader");
    if (!store.view.node.get(nodeId)) throw unknownNodeError(nodeId);
    if (request.claim?.isClone) {
      this.#clones.note(nodeId, addr);
      throw this.#refusal(call);
    }
    const description = request.description ?? make("NodeDescription");
    if (!isSupported(description)) throw await this.#refuseUnsupported(description, call);
    if (request.sessionId !== "") {
      this.#sessions.require(nodeId, request.sessionId);
      await this.health.ready(nodeId, description, addr);
      return undefined;
    }
    const session = this.#sessions.open(nodeId);
    try {
      await this.health.ready(nodeId, description, addr);
    } catch (error) {
      this.#close(session);
      throw error;
    }
    this.#sessions.expectBeats(session, this.#heartbeat().expiryMs);
    log.info({ nodeId, addr }, "node registered");
    return session;
  }

  async #refuseUnsupported({ hostname }: NodeDescription, call: Call): Promise<SwarmError> {
    const { nodeId, addr } = call.caller;
    const error = unsupportedRelease(`swarmd on node ${hostname || addr}`);
    // If the node has a session, the caller is a clone, which must not affect the original.
    if (this.#sessions.has(nodeId)) return error;
    this.health.refused(nodeId, error.message);
    await this.#modules.onUnsupported?.(nodeId);
    return error;
  }

  /** Whether the node has a session that the agent of this request does not know as its own. */
  #isContested({ claim }: SessionRequest, nodeId: string): boolean {
    const present = this.#sessions.idOf(nodeId);
    return claim?.isClone === false && present !== undefined && present !== claim.lastSessionId;
  }

  #refusal({ caller: { nodeId, addr } }: Call): SwarmError {
    const holderAddr = this.#modules.store.view.node.get(nodeId)?.status?.addr ?? "";
    return cloneError(nodeId, addr, holderAddr);
  }

  #close({ nodeId, id }: Session): void {
    const reason = new SwarmError("aborted", "the session's stream ended");
    // If the node has opened a newer session, it is still connected.
    if (this.#sessions.end(nodeId, reason, id) && !this.#stopped) this.health.disconnected(nodeId);
  }

  async *#messages(session: Session, signal: AbortSignal): AsyncIterable<SessionMessage> {
    using wakeup = this.#nodes.subscribe(session.nodeId);
    const releases = [signal, session.signal].map((s) => onAbort(s, () => wakeup.set()));
    try {
      let last = "";
      for (;;) {
        if (signal.aborted || session.signal.aborted) return;
        const message = this.#message(session);
        // The node's own status is not compared, because the node itself reports it.
        const { node, term: _, ...rest } = message;
        const key = JSON.stringify([
          rest,
          node?.spec,
          node?.role,
          node?.certificate,
          node?.attachments,
          node?.description?.departure,
        ]);
        if (key !== last) yield message;
        last = key;
        await wakeup.wait();
        // A change of the cluster or its managers wakes all sessions at once.
        if (!signal.aborted && !session.signal.aborted) await this.#modules.clock.turn();
      }
    } finally {
      for (const release of releases) release();
    }
  }

  #message(session: Session): SessionMessage {
    const { store, raft } = this.#modules;
    const [cluster] = store.view.cluster.all();
    const node = store.view.node.get(session.nodeId) ?? null;
    // Includes unreachable managers: this leader may fail before it can tell the node that they are back.
    const managers = raft
      .status()
      .members.filter((member) => !member.learner)
      .map((member) => ({
        nodeId: member.nodeId,
        addr: member.controlAddr,
        weight: MANAGER_WEIGHT,
      }));
    const mustEncrypt = swarmEncryption(cluster) === OverlayEncryption.REQUIRED;
    return {
      sessionId: session.id,
      node,
      managers,
      term: raft.status().leading,
      rootCa: cluster?.rootCa ? trustedRoots(cluster.rootCa) : "",
      lacksEncryption: node && mustEncrypt ? lackOfEncryption(node) : "",
      metrics: cluster?.spec?.metrics ?? null,
      bindSources: (this.#bindSources ??= askedPaths(store.view.service.all())),
    };
  }

  #heartbeat(): { readonly periodMs: number; readonly expiryMs: number } {
    const [cluster] = this.#modules.store.view.cluster.all();
    const setMs = gracesOf(cluster).heartbeatMs;
    const slowMs = heartbeatPeriodMs(setMs, this.#modules.store.view.node.size);
    // Heartbeats carry the load measurements for autoscaling, so they are not slowed down while any are needed.
    const periodMs = this.#modules.meter?.isMeasuring
      ? setMs
      : heartbeatDelayMs(setMs, slowMs, this.#modules.clock.monotonic());
    return { periodMs, expiryMs: slowMs * this.#times.missedHeartbeatsMax };
  }

  #turnOf(turns: Turns): number {
    return turns.take(this.#modules.store.view.node.size);
  }

  /**
   * Waits `ms` so that changes are batched, or less if changes stop (a lull) or one is urgent. The caller sets `wakeup`
   * when `signal` aborts.
   */
  async #collect(wakeup: GroupWakeup, ms: number, signal: AbortSignal): Promise<void> {
    const turn = { isDue: false };
    const { clock, store } = this.#modules;
    const end = (): void => {
      turn.isDue = true;
      wakeup.set();
    };
    const cancels = [clock.after(ms, end)];
    if (endsAtLull(store.view.node.size, store.view.task.size)) cancels.push(this.#lull.watch(end));
    while (!turn.isDue && !wakeup.isUrgent && !signal.aborted) await wakeup.wait();
    for (const cancel of cancels) cancel();
    // A lull ends the wait of all nodes at once, so yield to the event loop between them.
    if (turn.isDue) await clock.turn();
  }

  #ringFor(task: Task, isRemoved: boolean): void {
    const { service, node } = this.#modules.store.view;
    const isUrgent = !isRemoved && isAwaitedByUpdate(service.get(task.serviceId), node.size);
    this.#lull.noteChange();
    this.#assignments.ring(task.nodeId, task.id, isUrgent);
  }

  #mark(event: StoreEvent): void {
    switch (event.kind) {
      case "task":
        if (event.change === ChangeKind.UPDATE && !concernsNode(event.old, event.object)) return;
        if (event.object.nodeId) this.#ringFor(event.object, event.change === ChangeKind.REMOVE);
        if (event.old?.nodeId && event.old.nodeId !== event.object.nodeId)
          this.#assignments.ring(event.old.nodeId, event.object.id);
        return;
      case "volume":
        for (const volume of [event.object, event.old])
          for (const { nodeId } of volume?.publishStatus ?? []) this.#assignments.ring(nodeId);
        return;
      case "secret":
      case "config":
        if (event.change === ChangeKind.UPDATE) this.#assignments.ringAll();
        return;
      case "node":
        if (event.change === ChangeKind.REMOVE) {
          const reason = new SwarmError("aborted", "the node was removed from the swarm");
          this.#sessions.end(event.object.id, reason);
          this.#clones.forget(event.object.id);
        }
        this.#nodes.ring(event.object.id);
        return;
      case "service":
        if (!changesBindSources(event)) return;
        this.#bindSources = undefined;
        this.#nodes.ringAll();
        return;
      case "cluster":
        this.#nodes.ringAll();
        return;
      default:
        return;
    }
  }

  async #followMembers(signal: AbortSignal): Promise<void> {
    try {
      for await (const _ of this.#modules.raft.watchStatus(signal)) this.#nodes.ringAll();
    } catch (error) {
      if (!signal.aborted && !isSwarmError(error, "cancelled")) throw error;
    }
  }
}

function changesBindSources({
  change,
  object,
  old,
}: StoreEvent & { readonly kind: "service" }): boolean {
  if (change !== ChangeKind.UPDATE || !old) return reportedPathsOf(object).length > 0;
  return (
    old.spec !== object.spec && !isDeepStrictEqual(reportedPathsOf(old), reportedPathsOf(object))
  );
}
