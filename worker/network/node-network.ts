import { isDeepStrictEqual } from "node:util";
import { abortable } from "../../lib/abort.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition, isSwarmError, messageOf, unavailable } from "../../lib/errors.ts";
import { Condition } from "../../lib/condition.ts";
import { Scope } from "../../lib/scope.ts";
import { SerialQueue } from "../../lib/serial-queue.ts";
import type {
  NetworkMapMessage,
  NetworkReport,
  NodeNetworking,
  OverlayNetwork,
  Task,
  SilentPeer,
} from "../../proto/generated.ts";
import { NO_NETWORK, type ListeningProbe, type TaskNetwork } from "../runtime/runtime.ts";
import { awaitListening, heldPorts } from "./await-listening.ts";
import type { DataPlane, NetworkCounts } from "./data-plane.ts";
import { UnreachableNodeFilter } from "./unreachable-node-filter.ts";
import {
  NetworkDoctor,
  type DoctorCounts,
  type NetworkDoctorModules,
} from "./doctor/network-doctor.ts";
import type { SavedMaps } from "./maps-file.ts";
import { Overlays, type OverlayDelta, type OverlayMaps } from "./overlays.ts";
import { Settling, type AskLeader } from "./settling.ts";

export const JOIN_MAX_MS = 30_000;
const SAVE_PERIOD_MS = 1_000;
/** Maximum share of time spent on these writes: large maps are written less often. */
const SAVING_SHARE_MAX = 0.02;
/** Messages that may wait while the data plane applies the previous one. */
const WAITING_MAX = 16;

export interface NodeNetworkModules extends Pick<NetworkDoctorModules, "onFaults">, BaseModules {
  /** Carries the traffic; without it the node's tasks join none of the cluster's networks. */
  readonly plane: DataPlane | undefined;
  readonly savedMaps: SavedMaps;
}

export interface NodeNetworkCounts extends NetworkCounts, DoctorCounts {}

export function overlaysOf({ networks }: Task): readonly string[] {
  if (networks.length === 0) return NONE;
  return networks.filter(({ addresses }) => addresses.length > 0).map((n) => n.networkId);
}

const NONE: readonly string[] = [];

/**
 * The cluster's networks on this node: passes the leader's maps to the data plane, and lets a task join when all
 * its networks are set up here. The last maps are saved, so that a restarted node works without a manager.
 */
export class NodeNetwork {
  readonly #nodeId: string;
  readonly #modules: NodeNetworkModules;
  readonly #scope: Scope;
  readonly #overlays = new Overlays();
  readonly #queue = new SerialQueue({ what: "network maps", max: WAITING_MAX });
  readonly #settling: Settling;
  readonly #unreachableFilter: UnreachableNodeFilter;
  readonly #doctor: NetworkDoctor | undefined;
  /** Notified when new maps have been applied. */
  readonly #changed = new Condition();
  /** By network id, this node's own address there as configured in the data plane; empty if it has none. */
  #inForce: ReadonlyMap<string, string> = new Map();
  #networking: NodeNetworking | null = null;
  #silentPeers: readonly SilentPeer[] = [];
  readonly #listeners = new Set<() => void>();
  #isSaved = true;
  #isSaving = false;

  constructor(nodeId: string, modules: NodeNetworkModules, signal: AbortSignal) {
    this.#nodeId = nodeId;
    this.#modules = modules;
    this.#settling = new Settling(modules);
    this.#scope = new Scope(signal);
    const { plane } = modules;
    this.#unreachableFilter = new UnreachableNodeFilter(nodeId);
    const onRound = async (): Promise<void> => {
      this.#noteSilentPeers();
      if (plane) await this.#queue.run(() => this.#follow([], plane));
    };
    this.#doctor = plane && new NetworkDoctor({ nodeId }, { ...modules, plane, onRound });
  }

  #noteSilentPeers(): void {
    const before = this.#silentPeers;
    this.#silentPeers = this.#doctor?.silentPeers() ?? [];
    if (!isDeepStrictEqual(before, this.#silentPeers))
      for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` when the description has to be sent again; returns the unsubscriber. */
  onNews(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Counters for metrics; undefined if the node takes no part in the cluster's networks. */
  get counts(): NodeNetworkCounts | undefined {
    const { plane } = this.#modules;
    return plane && this.#doctor && { ...plane.counts, ...this.#doctor.counts };
  }

  get networks(): readonly OverlayNetwork[] {
    return [...this.#overlays.maps.values()].map(({ network }) => network);
  }

  /** Whether the node takes part in the cluster's networks at all. */
  get isFollowing(): boolean {
    return this.#modules.plane !== undefined;
  }

  /** Loads the maps of the previous run, which are used until the managers send others. */
  open(): void {
    const { plane, savedMaps, log } = this.#modules;
    const doctor = this.#doctor;
    if (!plane || !doctor) return;
    const loadSaved = async (): Promise<void> => {
      const maps = await savedMaps.load();
      try {
        if (maps) await this.#apply(maps, plane);
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        log.warn({ err: error }, "the saved network maps cannot be used");
      }
    };
    this.#scope.run(() => this.#queue.run(loadSaved));
    this.#scope.run((inner) => doctor.run(inner));
  }

  /** The services whose clients wait on this node until a task serves. */
  get awaitedServiceIds(): readonly string[] {
    return [...(this.#modules.plane?.heldClients.serviceIds ?? [])];
  }

  /** Resolves when clients of a service other than these start waiting here. Rejects when `signal` aborts. */
  async untilAwaited(known: readonly string[], signal: AbortSignal): Promise<void> {
    const begun = this.#modules.plane?.heldClients.begun ?? new Condition();
    while (this.awaitedServiceIds.every((id) => known.includes(id))) await begun.wait(signal);
  }

  /** How many connections this node has routed to each service ({@link DataPlane.connections}). */
  connections(): Promise<ReadonlyMap<string, number | undefined>> {
    return this.#modules.plane?.connections() ?? Promise.resolve(new Map());
  }

  /**
   * Examines the node's networks; `isRepair` first repairs what the node can repair. Throws `failed-precondition` if
   * it takes no part in the cluster's networks.
   */
  async examine(isRepair: boolean, signal: AbortSignal): Promise<NetworkReport> {
    if (this.#doctor) return this.#doctor.examine(isRepair, signal);
    throw failedPrecondition("this node takes no part in the cluster's networks");
  }

  /** The node's network capabilities; null if it takes no part in the cluster's networks. */
  async describe(signal: AbortSignal, address?: string): Promise<NodeNetworking | null> {
    const { plane } = this.#modules;
    if (plane) this.#networking = await plane.describe(signal, address);
    return this.#networking && { ...this.#networking, silentPeers: this.#silentPeers };
  }

  /**
   * Applies a message of the leader; resolves when the data plane has applied it. Throws `lagged` if the message does
   * not build on the maps that are here.
   */
  async take(message: NetworkMapMessage): Promise<void> {
    const { plane } = this.#modules;
    if (!plane) return;
    await this.#queue.run(() => this.#apply(message, plane));
    this.#isSaved = false;
    if (this.#isSaving) return;
    this.#isSaving = true;
    this.#scope.run((signal) => this.#saveChanges(signal));
  }

  /** Sets the leader to ask. Returns a function to call when that leader is gone. */
  lead(ask: AskLeader): () => void {
    return this.#settling.lead(ask);
  }

  /** Returns when the other nodes know the task's current state, or after a timeout. */
  async settle(task: Task, signal: AbortSignal): Promise<void> {
    if (this.isFollowing) await this.#settling.settle(task, signal);
  }

  /**
   * How a task joins its networks; waits until each of them is set up on this node. Throws `unavailable`, with what
   * is missing, after a timeout.
   */
  async join(task: Task, signal: AbortSignal): Promise<TaskNetwork> {
    const { plane, clock } = this.#modules;
    if (!plane) return NO_NETWORK;
    const { overlays: needsAddress } = this.#networking ?? (await plane.describe(signal));
    using link = deadline(clock, JOIN_MAX_MS, signal);
    let missing = this.#missing(task, needsAddress);
    try {
      while (missing !== "") {
        await this.#changed.wait(link.signal);
        missing = this.#missing(task, needsAddress);
      }
    } catch (error) {
      signal.throwIfAborted();
      if (!link.signal.aborted) throw error;
      throw unavailable(missing);
    }
    return plane.join(task, this.#overlays.maps);
  }

  /** See `TaskNetworking.untilListening`. */
  untilListening(task: Task, probe: ListeningProbe, signal: AbortSignal): Promise<void> {
    return awaitListening(heldPorts(task, this.#overlays.maps), probe, this.#modules.clock, signal);
  }

  /**
   * Resolves with the reason when a running task has lost its interface on an overlay. Rejects when `signal` aborts.
   * Undefined on a node where that cannot happen.
   */
  untilLost({ id }: Task, signal: AbortSignal): Promise<string> | undefined {
    const lost = this.#modules.plane?.lostTasks;
    const watch = async ({ found }: NonNullable<typeof lost>): Promise<string> => {
      for (;;) {
        await found.wait(signal);
        const own = lost?.all.find(({ taskId }) => taskId === id);
        if (own) return `the task is no longer connected to network ${own.network}`;
      }
    };
    return lost && watch(lost);
  }

  /** See `DataPlane.beforeStop`. */
  beforeStop(task: Task, signal: AbortSignal): Promise<void> {
    return abortable(this.#modules.plane?.beforeStop?.(task, signal) ?? Promise.resolve(), signal);
  }

  /** Resolves when all work has ended, after the signal aborted; the last maps are on disk then. */
  async close(): Promise<void> {
    await this.#scope.close();
    await this.#queue.settled();
    if (!this.#isSaved) await this.#save();
  }

  /** Removes everything that was set up for the cluster's networks, for a node that leaves. */
  async clear(): Promise<void> {
    const { plane, savedMaps } = this.#modules;
    await plane?.clear();
    await savedMaps.remove();
  }

  async #apply(message: NetworkMapMessage, plane: DataPlane): Promise<void> {
    const deltas = this.#overlays.apply(message);
    const { maps } = this.#overlays;
    await this.#follow(deltas, plane);
    this.#inForce = new Map([...maps.keys()].map((id) => [id, this.#ownAddress(id, maps)]));
    this.#changed.notifyAll();
  }

  /** Passes changes of the maps, and of the set of nodes to avoid, to the data plane. */
  async #follow(deltas: readonly OverlayDelta[], plane: DataPlane): Promise<void> {
    const silent = this.#doctor?.silentPaths() ?? [];
    const routed = this.#unreachableFilter.route({ maps: this.#overlays.maps, deltas }, silent);
    if (routed.deltas.length > 0) await plane.follow(routed.maps, routed.deltas);
  }

  #ownAddress(networkId: string, maps: OverlayMaps): string {
    return maps.get(networkId)?.nodes.get(this.#nodeId)?.address ?? "";
  }

  /** Human-readable reason why the task cannot join yet; empty if it can. */
  #missing(task: Task, needsAddress: boolean): string {
    const { maps } = this.#overlays;
    for (const id of overlaysOf(task)) {
      const map = maps.get(id);
      if (!map)
        return `the managers have not told this node of network ${id} yet; is it connected to them?`;
      const { name } = map.network;
      const address = this.#ownAddress(id, maps);
      if (needsAddress && address === "")
        return `this node has no address on network ${name} yet; are any left in its subnet?`;
      if (this.#inForce.get(id) !== address) return `network ${name} is still being set up here`;
    }
    return "";
  }

  async #saveChanges(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    while (!this.#isSaved) {
      const began = clock.monotonic();
      await this.#save();
      const tookMs = clock.monotonic() - began;
      await sleep(clock, Math.max(SAVE_PERIOD_MS, tookMs / SAVING_SHARE_MAX), signal);
    }
    this.#isSaving = false;
  }

  async #save(): Promise<void> {
    const { savedMaps, log } = this.#modules;
    this.#isSaved = true;
    try {
      await savedMaps.save(this.#overlays.toMessage());
    } catch (error) {
      // Only a restart without a manager needs the file.
      log.error({ reason: messageOf(error) }, "the network maps could not be written");
    }
  }
}
