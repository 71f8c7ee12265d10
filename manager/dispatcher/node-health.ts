import { isDeepStrictEqual } from "node:util";
import type { Cancel } from "../../lib/clock.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { firstOf } from "../../lib/first-of.ts";
import { awakeTime } from "../../lib/stalls.ts";
import { isAboutRuntime } from "../../model/conditions.ts";
import { claimantsOf } from "../../model/data/volume-copies.ts";
import { graceMs, gracesOf, isBootAwaited, type Graces } from "../../model/graces.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { hasRegistered, isLost, isOnNode } from "../../model/task-state.ts";
import type { Call } from "../../proto/call.ts";
import { codec, make } from "../../proto/codec.ts";
import {
  ChangeKind,
  Departure,
  NodeState,
  type Node,
  type NodeDescription,
  type NodeStatus,
} from "../../proto/generated.ts";
import type { Controller } from "../store/controller.ts";
import { isLeadershipLoss } from "../store/store.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import { Absences, type Cause, type Circumstances, type StatusDecision } from "./absences.ts";
import { connectAllMs } from "./admission.ts";
import { LEFT_MESSAGE } from "../../contract/node-conditions.ts";
import {
  CHANGES_PER_TRANSACTION_MAX,
  type DispatcherModules,
  type DispatcherTimes,
} from "./options.ts";

const RETRY_MS = 500;

/** Interval at which absent nodes are judged. */
const TICK_MS = 100;

/** An evaluation reads every absent node, so its interval grows by one tick per this many nodes. */
const ABSENCES_PER_TICK = 500;

/** After stalls of this length, nodes may have closed their connections because the leader did not answer. */
const LONG_STALL_MS = 2_000;

/** The status of a node with a session, by what it has announced. */
const CONNECTED: Readonly<Record<Departure, StatusDecision>> = {
  [Departure.NONE]: { state: NodeState.READY, message: "", absence: null },
  [Departure.RESTART]: {
    state: NodeState.DISCONNECTED,
    message: "swarmd is restarting",
    absence: null,
  },
  [Departure.SHUTDOWN]: {
    state: NodeState.DISCONNECTED,
    message: "the machine is shutting down",
    absence: null,
  },
  [Departure.LEAVE]: {
    state: NodeState.DOWN,
    message: LEFT_MESSAGE,
    absence: null,
  },
};

const EVICTED: StatusDecision = {
  state: NodeState.DOWN,
  message: "evicted by a user",
  absence: null,
};

const ENGINE_STOPPED: StatusDecision = {
  state: NodeState.DOWN,
  message: "swarmd was stopped, and its containers have ended since",
  absence: make("Absence"),
};

/** A write of decisions; `done` settles when the store shows the result. */
interface Writing {
  readonly nodeIds: ReadonlySet<string>;
  readonly done: Promise<unknown>;
}

export interface Presence {
  isConnected(nodeId: string): boolean;
  isQueued(): boolean;
  /**
   * Whether this manager has known no other leader since it started, as after a power cut of all machines.
   * @default false
   */
  readonly isColdStart?: boolean | undefined;
}

function shows(status: NodeStatus | null, { state, message, absence }: StatusDecision): boolean {
  if (status?.state !== state || status.message !== message) return false;
  return isDeepStrictEqual(status.absence ?? null, absence);
}

/**
 * Keeps the stored engine labels and resources if swarmd started while its engine was down, and so cannot describe it.
 * Without them, running tasks would be rejected for their constraints.
 */
function withKnownEngine(now: NodeDescription, before: NodeDescription | null): NodeDescription {
  if (!before?.engine || !now.conditions.some(isAboutRuntime)) return now;
  const labels = { ...before.engine.labels, ...now.engine?.labels };
  return { ...now, engine: { ...before.engine, labels }, resources: before.resources };
}

/** Compares encodings, because bytes are a Buffer if they came from gRPC, and a Uint8Array if from Raft's thread. */
function isSameDescription(stored: NodeDescription | null, reported: NodeDescription): boolean {
  const kind = codec("NodeDescription");
  return stored !== null && kind.encode(stored).equals(kind.encode(reported));
}

function isUp(node: Node | undefined): boolean {
  return hasRegistered(node) && !isLost(node);
}

/**
 * Whether tasks may still wait for the node because it has their data. After a cold start, only such nodes are marked
 * as possibly booting, which spares writes.
 */
function hasAwaitedData(view: StoreView, node: Node): boolean {
  const [cluster] = view.cluster.all();
  const countedMs = node.status?.absence?.countedMs ?? Infinity;
  if (isLost(node) && countedMs >= gracesOf(cluster).statefulMs) return false;
  for (const copy of view.volumeCopy.by("node", node.id))
    if (claimantsOf(copy).length > 0) return true;
  for (const { spec } of view.task.by("node", node.id))
    if (storageOf(spec).kind === "node") return true;
  return false;
}

/**
 * The only writer of `node.status` on the leader. It writes what nodes announce, and the decisions of {@link Absences} on
 * those without a session.
 */
export class NodeHealth implements Controller {
  readonly kinds = ["node", "service", "cluster"] as const;
  readonly #modules: DispatcherModules;
  readonly #presence: Presence;
  readonly #absences: Absences;
  /** The new status of each node that has yet to be written to the store. */
  readonly #decisions = new Map<string, StatusDecision>();
  /** The latest write, in progress or finished. */
  #writing: Writing | undefined;
  /** The latest registration of each node, until it is written or has failed. */
  readonly #registering = new Map<string, Promise<void>>();
  /** The grace periods that services have set themselves; undefined after a change. */
  #ownGraces: readonly number[] | undefined;
  /** The pending tick, and the awake time up to which absences have been counted. */
  #tick: { readonly cancel: Cancel; countedAt: number } | undefined;
  /** The number of nodes that have registered and are not down. */
  #nodesUp = 0;
  #ticksUnjudged = 0;
  #isStopped = false;
  #wake: () => void = () => {};

  constructor(times: DispatcherTimes, presence: Presence, modules: DispatcherModules) {
    this.#absences = new Absences(times);
    this.#presence = presence;
    this.#modules = modules;
  }

  init(view: StoreView, wake: () => void): void {
    this.#wake = wake;
    this.#ownGraces = undefined;
    this.#nodesUp = [...view.node.all()].filter(isUp).length;
    // Skip nodes that are already tracked: after a failure, this controller restarts with its earlier state.
    for (const { id } of view.node.all())
      if (!this.#presence.isConnected(id) && !this.#absences.has(id)) this.#begin(id, "new-leader");
  }

  mark({ kind, change, object, old }: StoreEvent): void {
    if (kind === "node") {
      const [before, after] = change === ChangeKind.REMOVE ? [object] : [old, object];
      this.#nodesUp += Number(isUp(after)) - Number(isUp(before));
      if (change === ChangeKind.REMOVE) this.#forget(object.id);
      else if (change === ChangeKind.CREATE && !this.#presence.isConnected(object.id))
        this.#begin(object.id, "admission");
    } else if (kind === "service") {
      if (object.spec?.replaceAfter || old?.spec?.replaceAfter) this.#gracesChanged();
    } else if (kind === "cluster" && object.spec !== old?.spec) this.#gracesChanged();
  }

  /** Writes the registration of a node, or its new description. */
  async ready(nodeId: string, description: NodeDescription, addr: string): Promise<void> {
    this.#countTime();
    this.#absences.returned(nodeId);
    this.#decisions.delete(nodeId);
    const written = this.#register(nodeId, description, addr);
    this.#registering.set(nodeId, written);
    try {
      await written;
    } finally {
      if (this.#registering.get(nodeId) === written) this.#registering.delete(nodeId);
    }
  }

  disconnected(nodeId: string): void {
    this.#begin(nodeId, "connection");
  }

  /**
   * The node was refused a session, for the reason in `message`. It evidently runs, and so do its tasks, which it
   * cannot be told to stop. So each attempt restarts the count of how long it has been absent, and its tasks are not
   * replaced unless a user evicts it.
   */
  refused(nodeId: string, message: string): void {
    const node = this.#modules.store.view.node.get(nodeId);
    if (!node || shows(node.status, EVICTED)) return;
    const decision = { state: NodeState.DISCONNECTED, message, absence: null };
    this.#countTime();
    this.#absences.begin(nodeId, {
      cause: "refused",
      status: make("NodeStatus", decision),
      isSilent: false,
      connectMs: connectAllMs(this.#modules.store.view.node.size),
      mayBeBooting: false,
    });
    this.#decisions.set(nodeId, decision);
    this.#wake();
    this.#keepTicking();
  }

  /** The node missed its heartbeats. */
  expired(nodeId: string): void {
    this.#begin(nodeId, "heartbeat");
  }

  /** Treats a node whose swarmd is stopped as shut down, if these containers, which have ended, were all of its tasks. */
  async engineStopped(containerIds: readonly string[], call: Call): Promise<void> {
    const { nodeId, addr } = call.caller;
    const isOver = await this.#modules.store.update((tx) => {
      const node = tx.view.node.resolve(nodeId);
      // Compare the address, so that a clone of the node cannot report for it.
      const isAway = !this.#presence.isConnected(nodeId) && node.status?.addr === addr;
      if (!isAway || isLost(node) || node.description?.departure !== Departure.RESTART)
        return false;
      for (const task of tx.view.task.by("node", nodeId))
        if (isOnNode(task) && !containerIds.includes(task.status?.container?.containerId ?? ""))
          return false;
      const description = { ...node.description, departure: Departure.SHUTDOWN };
      tx.update("node", { ...node, description, status: this.#statusOf(node, ENGINE_STOPPED) });
      return true;
    }, call);
    if (isOver && !this.#presence.isConnected(nodeId)) this.disconnected(nodeId);
  }

  /** The absent nodes to ask the other managers about. See {@link Absences.suspects}. */
  suspects(isFull: boolean): readonly string[] {
    return this.#absences.size === 0 ? [] : this.#absences.suspects(isFull, this.#circumstances());
  }

  /** The nodes have just answered another manager. */
  heard(nodeIds: readonly string[]): void {
    for (const nodeId of nodeIds) this.#absences.heard(nodeId);
    this.#keepTicking();
  }

  /** Lifts the eviction rate limit, so that the nodes that it delays are marked down. Returns their ids. */
  liftRateLimit(): readonly string[] {
    return this.#absences.liftRateLimit();
  }

  /**
   * Evicts a node, so that all of its tasks are replaced now.
   * @throws SwarmError `failed-precondition` if it is connected
   */
  async evict(nodeId: string, call: Call): Promise<void> {
    await this.#modules.store.update((tx) => {
      const node = tx.view.node.resolve(nodeId);
      const name = node.description?.hostname || nodeId;
      if (this.#presence.isConnected(nodeId))
        throw failedPrecondition(
          `node ${name} is connected: move its tasks with "swarm node drain ${name}"`,
        );
      tx.update("node", { ...node, status: this.#statusOf(node, EVICTED) });
    }, call);
    if (!this.#presence.isConnected(nodeId)) this.#forget(nodeId);
  }

  stop(): void {
    this.#isStopped = true;
    this.#tick?.cancel();
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const batch = firstOf(this.#decisions, CHANGES_PER_TRANSACTION_MAX);
    if (batch.length === 0) return undefined;
    for (const [nodeId] of batch) this.#decisions.delete(nodeId);
    const done = this.#write(batch, signal);
    this.#writing = { nodeIds: new Set(batch.map(([nodeId]) => nodeId)), done };
    if (!(await done)) return RETRY_MS;
    return this.#decisions.size > 0 ? 0 : undefined;
  }

  async #register(nodeId: string, reported: NodeDescription, addr: string): Promise<void> {
    // A decision or an earlier registration of this node may be in flight, and not in the store yet. Wait for it, so
    // that the update below replaces it.
    const judged = this.#writing?.nodeIds.has(nodeId) ? this.#writing.done : undefined;
    const earlier = this.#registering.get(nodeId);
    if (judged || earlier) await Promise.allSettled([judged, earlier]);
    const decision = CONNECTED[reported.departure] ?? CONNECTED[Departure.RESTART];
    await this.#modules.store.update((tx) => {
      const node = tx.view.node.get(nodeId);
      if (!node) return;
      const description = withKnownEngine(reported, node.description);
      const isSame = shows(node.status, decision) && node.status?.addr === addr;
      // Most nodes are unchanged when they connect to a new leader.
      if (isSame && isSameDescription(node.description, description)) return;
      tx.update("node", { ...node, description, status: this.#statusOf(node, decision, addr) });
    });
  }

  /**
   * Starts the absence of a node without a session. If the node has announced a restart or a shutdown, that is the
   * cause, instead of `found`.
   */
  #begin(nodeId: string, found: Cause): void {
    const { view } = this.#modules.store;
    const node = view.node.get(nodeId);
    if (!node) return;
    // A registration that is being written will replace DOWN, so the node has to be marked down again.
    const status = isLost(node) && this.#registering.has(nodeId) ? null : node.status;
    const departure = node.description?.departure ?? Departure.NONE;
    let cause = found;
    if (departure === Departure.RESTART && !isLost(node)) cause = "restart";
    if (departure === Departure.SHUTDOWN && !isLost(node)) cause = "shutdown";
    const isSilent = departure === Departure.NONE && hasRegistered(node);
    this.#countTime();
    const connectMs = connectAllMs(view.node.size);
    const isLate =
      this.#presence.isColdStart === true && found === "new-leader" && hasAwaitedData(view, node);
    const mayBeBooting = isLate || (node.status?.absence?.mayBeBooting ?? false);
    const followsStall = (this.#modules.clock.stalls?.().recentMs ?? 0) >= LONG_STALL_MS;
    this.#absences.begin(nodeId, {
      cause,
      status,
      isSilent,
      connectMs,
      mayBeBooting,
      followsStall,
    });
    this.#keepTicking();
  }

  #forget(nodeId: string): void {
    this.#absences.forget(nodeId);
    this.#decisions.delete(nodeId);
  }

  #gracesChanged(): void {
    this.#ownGraces = undefined;
    this.#keepTicking();
  }

  #keepTicking(): void {
    if (this.#tick || this.#isStopped) return;
    const { clock } = this.#modules;
    const cancel = clock.after(TICK_MS, () => this.#judge());
    this.#tick = { cancel, countedAt: awakeTime(clock) };
  }

  /** Adds the time since the last call to all absences, excluding any time for which this process was stalled. */
  #countTime(): void {
    const tick = this.#tick;
    if (!tick) return;
    const now = awakeTime(this.#modules.clock);
    this.#absences.pass(now - tick.countedAt, this.#presence.isQueued());
    tick.countedAt = now;
  }

  #judge(): void {
    this.#countTime();
    this.#tick = undefined;
    if (++this.#ticksUnjudged * ABSENCES_PER_TICK < this.#absences.size) return this.#keepTicking();
    this.#ticksUnjudged = 0;
    const { decisions, isPending } = this.#absences.judge(this.#circumstances());
    for (const [nodeId, decision] of decisions) this.#decisions.set(nodeId, decision);
    if (decisions.size > 0) this.#wake();
    if (isPending) this.#keepTicking();
  }

  #circumstances(): Circumstances {
    const { store, raft } = this.#modules;
    const { view } = store;
    const [cluster] = view.cluster.all();
    const graces = gracesOf(cluster);
    const unreachable = raft.status().members.filter(({ reachable }) => !reachable);
    return {
      graces,
      deadlines: (nodeId) => this.#deadlines(view, nodeId, graces),
      nodes: this.#nodesUp,
      isUnreachable: (nodeId) => unreachable.some((member) => member.nodeId === nodeId),
    };
  }

  #deadlines(view: StoreView, nodeId: string, graces: Graces): readonly number[] {
    this.#ownGraces ??= [
      ...new Set([...view.service.all()].flatMap(({ spec }) => graceMs(spec?.replaceAfter) ?? [])),
    ];
    const reboot = isBootAwaited(view.node.get(nodeId)) ? [graces.rebootMs] : [];
    return [graces.statelessMs, graces.statefulMs, ...reboot, ...this.#ownGraces];
  }

  #statusOf(
    { status }: Node,
    decision: StatusDecision,
    addr: string = status?.addr ?? "",
  ): NodeStatus {
    const sinceMs = status?.state === decision.state ? status.sinceMs : 0;
    return {
      ...decision,
      addr,
      sinceMs: sinceMs || this.#modules.clock.now(),
      unreachableFrom: [],
    };
  }

  async #write(
    batch: readonly (readonly [string, StatusDecision])[],
    signal: AbortSignal,
  ): Promise<boolean> {
    // Wait for pending registrations. Otherwise a decision equal to the stored status is skipped, and then overwritten.
    const earlier = batch.flatMap(([nodeId]) => this.#registering.get(nodeId) ?? []);
    if (earlier.length > 0) await Promise.allSettled(earlier);
    try {
      await this.#modules.store.update((tx) => {
        for (const [nodeId, decision] of batch) {
          const node = tx.view.node.get(nodeId);
          if (!node || this.#presence.isConnected(nodeId) || shows(node.status, decision)) continue;
          if (shows(node.status, EVICTED)) continue;
          tx.update("node", { ...node, status: this.#statusOf(node, decision) });
        }
      }, signal);
      return true;
    } catch (error) {
      if (signal.aborted || isLeadershipLoss(error)) return true;
      this.#modules.log.warn({ err: error }, "node states could not be written; trying again");
      this.#modules.faults?.failed({ loop: "nodeHealth" }, error);
      for (const [nodeId, decision] of batch)
        if (this.#absences.has(nodeId) && !this.#decisions.has(nodeId))
          this.#decisions.set(nodeId, decision);
      return false;
    }
  }
}
