import { sleep, type Cancel, type Clock } from "../../../lib/clock.ts";
import { deadline } from "../../../lib/deadline.ts";
import { messageOf, SwarmError } from "../../../lib/errors.ts";
import { Condition } from "../../../lib/condition.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Random } from "../../../lib/random.ts";
import { SerialQueue } from "../../../lib/serial-queue.ts";
import { isEncrypted } from "../../../model/overlay.ts";
import type { EncryptionKey, NodeNetworking, Task } from "../../../proto/generated.ts";
import type { TaskNetwork } from "../../runtime/runtime.ts";
import type {
  DataPlane,
  Inspection,
  Mending,
  NameServer,
  NetworkCounts,
  OverlayPaths,
} from "../data-plane.ts";
import { sendProbes, type SendProbes } from "../doctor/probe.ts";
import type { Overlay, OverlayDelta, OverlayMaps } from "../overlays.ts";
import { PortTroubles } from "../port-troubles.ts";
import type { HeldClients } from "../proxy/held-clients.ts";
import type { PortSockets } from "../proxy/port-sockets.ts";
import { BridgePorts } from "./bridge-ports.ts";
import type { Claim } from "./claim.ts";
import { ConnectionDrain } from "./conntrack/connection-drain.ts";
import { Conntrack } from "./conntrack/conntrack.ts";
import { DeviceReconciler } from "./devices/device-reconciler.ts";
import { overheadOf } from "./devices/devices.ts";
import type { Difference } from "./difference.ts";
import type { EncryptionCapabilities } from "./encryption/capabilities.ts";
import { EspReconciler } from "./encryption/esp-reconciler.ts";
import { RelayReconciler, type RelayTls } from "./encryption/relay-reconciler.ts";
import { blockedTraffic } from "./firewall/blocked-traffic.ts";
import { readFirewall } from "./firewall/host-firewall.ts";
import type { Family } from "./family.ts";
import { IptablesRules } from "./iptables.ts";
import { hostOf, type LocalOverlay } from "./local-overlay.ts";
import { callTasks, lostTasks } from "./lost-tasks.ts";
import { readConnections } from "./nft/connection-counts.ts";
import { RuleReconciler } from "./nft/rule-reconciler.ts";
import { OverlayCopy, type ChangedOverlay } from "./overlay-copy.ts";
import { PortHolder } from "./port-holder.ts";
import type { ComparingReconciler, Reconciler } from "./reconciler.ts";
import { RelayedPorts } from "./relayed-ports.ts";
import { taskInterfaces } from "./task-interfaces.ts";
import { TaskLinks } from "./task-links.ts";
import { Tools } from "./tools.ts";

/** Interval between comparisons of the kernel with the maps, milliseconds. */
const RECONCILE_MS = 10_000;
/**
 * Share of the time that the regular comparisons of one part of the configuration may take. On a large network they
 * are made less often.
 */
const COMPARING_SHARE_MAX = 0.02;
/**
 * Delay of the comparison after one of the node's interfaces was deleted, milliseconds: several are often deleted
 * together.
 */
const REVIEW_MS = 100;
/** Delay before a failed change is retried, milliseconds. */
const RETRY_MS = 1_000;
/**
 * Longest time that `follow` waits for the retries of a change that the kernel has refused in part, milliseconds.
 * The changes of all networks are applied one after the other: one that keeps failing must not block the others.
 */
const SYNC_MAX_MS = 5_000;
/** Entries that are named in one log message. */
const NAMED_MAX = 10;
/** How long a task may take to answer for its address, milliseconds. */
const CALL_MS = 500;
/** Repairs that are remembered for {@link KernelPlane.inspect}. */
const MENDINGS_MAX = 100;
/** Calls that may wait in the queue. */
const WAITING_MAX = 100;

const NEVER = new AbortController().signal;

export interface KernelPlaneOptions {
  readonly nodeId: string;
  /** Interval between comparisons of the kernel with the maps, milliseconds. @default 10 000 */
  readonly reconcileMs?: number;
  /** Share of the time that these may take, for each part of the configuration. @default 0.02 */
  readonly comparingShareMax?: number;
  /** What the node can do for encrypted overlays. @default nothing */
  readonly encryption?: EncryptionCapabilities;
}

export interface KernelPlaneModules {
  /** Closed with the plane. */
  readonly tools: Tools;
  /** The IP versions that the host supports. */
  readonly families: readonly Family[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Answers the tasks' DNS queries. */
  readonly names: NameServer;
  /** What the node currently supports of the cluster's networks. */
  readonly describe: DataPlane["describe"];
  /** The exclusive claim on this network namespace; released when the data plane is closed. */
  readonly claim: Claim;
  /** The node's certificate, for encrypted overlays. @default none: it has no such overlays */
  readonly tls?: RelayTls | undefined;
  /**
   * Opens published ports where clients reach them, if that is another network namespace than this one: swarmd then
   * relays them all. @default clients reach this one
   */
  readonly outside?: PortSockets | undefined;
}

/**
 * Carries the tasks' traffic in the kernel alone: with a bridge and a VXLAN interface for each overlay, and one nft
 * table. A change updates only what it concerns; changes by other programs are found and repaired at an interval.
 * While no overlay is in use, the host's configuration is left alone.
 */
export class KernelPlane implements DataPlane {
  readonly #options: Required<KernelPlaneOptions>;
  readonly #modules: KernelPlaneModules;
  readonly #devices: DeviceReconciler;
  readonly #relayed: RelayedPorts;
  readonly #conntrack: Conntrack;
  readonly #connectionDrain: ConnectionDrain;
  readonly #esp: EspReconciler;
  /** Always first, so that no interface can send what is to be encrypted before it is. */
  readonly #encryption: readonly Reconciler[];
  /** In the order in which a change is applied: a path exists before anything leads to it. */
  readonly #reconcilers: readonly Reconciler[];
  /** Those of them that others' changes are noticed by. */
  readonly #comparing: readonly ComparingReconciler[];
  readonly #turns = new SerialQueue({ what: "changes of the node's networks", max: WAITING_MAX });
  /** All overlays in the node's maps, by network id. */
  readonly #copies = new Map<string, OverlayCopy>();
  /** Overlays in use here, by network id. */
  readonly #overlays = new Map<string, LocalOverlay>();
  /** The kernel state has been read, and no change has failed since. */
  #isKnown = false;
  /** The current maps were applied in full, so any difference is the work of others. A failed repair does not reset it. */
  #isApplied = false;
  /** The kernel has something of an overlay. */
  #hasOverlays = false;
  #isClosed = false;
  /** When the regular comparison of a part is due again, in monotonic milliseconds. */
  readonly #restsUntil = new Map<Reconciler, number>();
  #cancelTimer: Cancel = () => {};
  readonly portTroubles = new PortTroubles();
  #repaired = 0;
  #mendings: readonly Mending[] = [];
  /** No failed change is waiting to be retried. */
  #isInSync = true;
  /** Struck when that becomes true again. */
  readonly #inSync = new Condition();
  /**
   * A call of `follow` has waited for the retries until its timeout. Later ones do not wait until a retry succeeds.
   */
  #hasTimedOut = false;
  /** The failure that was logged last; the same one is not logged again. */
  #lastFailure = "";

  constructor(options: KernelPlaneOptions, modules: KernelPlaneModules) {
    this.#options = {
      reconcileMs: RECONCILE_MS,
      comparingShareMax: COMPARING_SHARE_MAX,
      encryption: { encryption: false, lacksEncryption: "", esp: "" },
      ...options,
    };
    this.#modules = modules;
    const { tools, clock, log, tls, families, outside } = modules;
    this.#devices = new DeviceReconciler(tools);
    const holder = outside ? undefined : new PortHolder(tools, this.portTroubles, log);
    this.#relayed = new RelayedPorts(options.nodeId, holder, {
      ...modules,
      sockets: outside,
      troubles: this.portTroubles,
    });
    const mtuOf = (overlay: LocalOverlay): number => this.#devices.mtuOf(overlay);
    const links = new TaskLinks(tools, clock, mtuOf);
    const onLost = (): void => this.#compareSoon();
    this.#esp = new EspReconciler(tools, this.#options.encryption.esp !== "");
    const relay = new RelayReconciler({ tools, clock, log, tls, mtuOf, onLost });
    this.#encryption = [this.#esp, relay];
    this.#conntrack = new Conntrack(clock, families);
    this.#connectionDrain = new ConnectionDrain({ clock, log, families, tools: new Tools(clock) });
    this.#comparing = [
      this.#devices,
      ...families.map((family) => new RuleReconciler(clock, family)),
      ...families.map((family) => new IptablesRules(tools, family)),
    ];
    this.#reconcilers = [
      ...this.#encryption,
      ...this.#comparing,
      new BridgePorts(tools, { onLost, onJoined: () => links.joined() }),
      links,
      this.#conntrack,
      this.#relayed,
      ...(holder ? [holder] : []),
    ];
  }

  get heldClients(): HeldClients {
    return this.#relayed.heldClients;
  }

  get counts(): NetworkCounts {
    const { size: portTroubles } = this.portTroubles;
    return { ...this.#relayed.counts, mended: this.#repaired, portTroubles };
  }

  describe(signal: AbortSignal, address?: string): Promise<NodeNetworking> {
    return this.#modules.describe(signal, address);
  }

  async follow(maps: OverlayMaps, deltas: readonly OverlayDelta[]): Promise<void> {
    await this.#turns.run(() => this.#follow(maps, deltas));
    await this.#modules.names.follow(maps, deltas);
    await this.#untilInSync();
  }

  async connections(): Promise<ReadonlyMap<string, number>> {
    const { tools, families } = this.#modules;
    const counts = new Map<string, number>();
    for (const { map } of this.#overlays.values())
      for (const { serviceId, counted } of map.services.values())
        if (counted) counts.set(serviceId, this.#relayed.connections.get(serviceId) ?? 0);
    if (counts.size === 0) return counts;
    for (const [serviceId, count] of await readConnections(tools, families)) {
      const relayed = counts.get(serviceId);
      if (relayed !== undefined) counts.set(serviceId, relayed + count);
    }
    return counts;
  }

  useKeys(keys: readonly EncryptionKey[]): void {
    if (this.#esp.use(keys)) this.#compareSoon();
  }

  review(): void {
    this.#compareSoon();
  }

  paths(): readonly OverlayPaths[] {
    return [...this.#overlays].map(([networkId, overlay]) => {
      const { address, map, peers } = overlay;
      const known = [...peers].filter(([nodeId]) => !map.nodes.get(nodeId)?.down);
      const { name: network } = map.network;
      const { device } = this.#devices.underlay(overlay.underlay);
      const mtu = this.#devices.mtuOf(overlay);
      const common = { networkId, network, address, device, mtu, overhead: overheadOf(overlay) };
      return { ...common, peers: new Map(known) };
    });
  }

  heardAt(address: string): number {
    return this.#modules.names.heardAt(address);
  }

  probe(...[probes, waitMs, signal]: Parameters<SendProbes>): ReturnType<SendProbes> {
    return sendProbes(probes, waitMs, this.#modules, signal);
  }

  inspect(isRepair: boolean): Promise<Inspection> {
    return this.#turns.run(async () => {
      await callTasks(this.#modules.tools, this.#overlays.values());
      const found = await this.#compare();
      this.#restsUntil.clear();
      if (isRepair) await this.#reconcile();
      const left = isRepair ? await this.#compare() : found;
      const blocked = await this.#blocked();
      const lost = await this.#lostTasks();
      const state = { failure: this.#lastFailure, mendings: this.#mendings };
      return { ...state, lacks: "", found, left, blocked, lostTasks: lost };
    });
  }

  join(task: Task, maps: OverlayMaps): TaskNetwork {
    const mtuOf = (overlay: LocalOverlay): number => {
      const lacks = this.#lackOf(overlay.map);
      if (lacks !== "") throw new SwarmError("failed-precondition", lacks);
      return this.#devices.mtuOf(overlay);
    };
    return { interfaces: taskInterfaces(task, maps, this.#options.nodeId, mtuOf), nodePorts: [] };
  }

  async beforeStop({ spec, networks }: Task, signal: AbortSignal): Promise<void> {
    if (spec?.runtime !== "container" || this.#isClosed) return;
    const cidrs = networks.flatMap(({ addresses }) => addresses);
    await this.#connectionDrain.drain(cidrs.map(hostOf), signal);
  }

  async clear(): Promise<void> {
    await this.#modules.names.close();
    await this.#turns.run(async () => {
      this.#copies.clear();
      this.#overlays.clear();
      await this.#removeAll();
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#inSync.notifyAll();
    this.#cancelTimer();
    await this.#turns.settled();
    this.#endHelpers();
    await this.#modules.names.close();
    await this.#modules.claim.release();
  }

  get #hasRelay(): boolean {
    return this.#options.encryption.encryption && this.#modules.tls !== undefined;
  }

  /** Why the overlay cannot be on this node; empty if it can. */
  #lackOf({ network }: Overlay): string {
    if (!isEncrypted(network.options) || this.#hasRelay) return "";
    const { lacksEncryption } = this.#options.encryption;
    return `network ${network.name} is encrypted, and this node cannot encrypt: ${lacksEncryption}`;
  }

  /** They are started again when needed. */
  #endHelpers(): void {
    for (const reconciler of this.#reconcilers) reconciler.close();
    this.#connectionDrain.close();
    this.#modules.tools.close();
  }

  async #follow(maps: OverlayMaps, deltas: readonly OverlayDelta[]): Promise<void> {
    const changed = new Map<string, ChangedOverlay>();
    for (const delta of deltas) {
      const overlay = this.#take(maps.get(delta.networkId), delta);
      if (overlay.before || overlay.after) changed.set(delta.networkId, overlay);
    }
    if (changed.size > 0) this.#isApplied = false;
    if (this.#overlays.size === 0 && (changed.size > 0 || !this.#isKnown)) return this.#removeAll();
    // A host without overlays is not watched, so the first overlay requires a full comparison.
    if (!this.#isKnown || (changed.size > 0 && !this.#hasOverlays)) {
      await this.#reconcile();
      return this.#conntrack.change(changed);
    }
    if (changed.size === 0) return;
    await this.#each((reconciler) => reconciler.change(changed, this.#overlays));
    this.#isApplied = this.#isKnown;
    if (!this.#isKnown) this.#schedule(RETRY_MS);
  }

  async #compare(): Promise<readonly Difference[]> {
    if (this.#overlays.size === 0) return [];
    const found = this.#comparing.map((reconciler) => reconciler.compare(this.#overlays));
    return (await Promise.all(found)).flat();
  }

  /** Tasks that do not answer get some time, because the machine may be busy. */
  async #lostTasks(): Promise<Inspection["lostTasks"]> {
    const { tools, clock } = this.#modules;
    const lost = await lostTasks(tools, this.#overlays.values());
    if (lost.length === 0) return lost;
    await sleep(clock, CALL_MS, NEVER);
    return lostTasks(tools, this.#overlays.values());
  }

  async #blocked(): Promise<Inspection["blocked"]> {
    const [first] = this.#overlays.values();
    if (!first) return [];
    const { device } = this.#devices.underlay(first.underlay);
    const { tools, families } = this.#modules;
    return blockedTraffic(this.#overlays.values(), device, await readFirewall(tools, families));
  }

  /** Takes over what changed in an overlay. Without a map, it is not used here any more. */
  #take(told: Overlay | undefined, delta: OverlayDelta): ChangedOverlay {
    const map = told && this.#lackOf(told) === "" ? told : undefined;
    const { networkId, changes } = delta;
    const known = this.#copies.get(networkId);
    if (map && known?.canFollow(delta)) {
      const changed = known.follow(map, changes);
      this.#use(networkId, known);
      return changed;
    }
    const copy = map && new OverlayCopy(map, this.#options.nodeId, this.#hasRelay);
    this.#use(networkId, copy);
    return { before: known?.local ?? null, after: copy?.local ?? null, isOfNodes: true };
  }

  #use(networkId: string, copy: OverlayCopy | undefined): void {
    if (copy) this.#copies.set(networkId, copy);
    else this.#copies.delete(networkId);
    if (copy?.local) this.#overlays.set(networkId, copy.local);
    else this.#overlays.delete(networkId);
  }

  /** Compares everything with the kernel, repairs differences, and schedules the next comparison. */
  async #reconcile(): Promise<void> {
    if (this.#overlays.size === 0) return this.#removeAll();
    const wasApplied = this.#isApplied;
    if (!this.#isKnown || !this.#hasOverlays) this.#restsUntil.clear();
    this.#isKnown = true;
    this.#hasOverlays = true;
    const names: string[] = [];
    const repair = (...some: readonly Reconciler[]): Promise<void> =>
      this.#each(async (reconciler) => {
        for (const { name } of await this.#repair(reconciler)) names.push(name);
      }, some);
    await repair(...this.#encryption);
    const others = this.#reconcilers.filter((one) => !this.#encryption.includes(one));
    await Promise.all(others.map((one) => repair(one)));
    this.#schedule(this.#isKnown ? this.#options.reconcileMs : RETRY_MS);
    if (this.#isKnown) this.#markInSync();
    this.#isApplied ||= this.#isKnown;
    if (!wasApplied || names.length === 0) return;
    this.#repaired += names.length;
    const mending = { atMs: this.#modules.clock.now(), names: names.slice(0, NAMED_MAX) };
    this.#mendings = [...this.#mendings, mending].slice(-MENDINGS_MAX);
    this.#modules.log.warn(
      { entries: names.slice(0, NAMED_MAX), count: names.length },
      "others had changed this node's networks; repaired",
    );
  }

  /** Compares and repairs one part, unless it was compared a short time ago in relation to what that cost. */
  async #repair(reconciler: Reconciler): Promise<readonly Difference[]> {
    const { clock } = this.#modules;
    const began = clock.monotonic();
    const isResting = began < (this.#restsUntil.get(reconciler) ?? 0);
    if (isResting && !(await reconciler.isLost?.(this.#overlays))) return [];
    const differences = await reconciler.reconcile(this.#overlays);
    const ended = clock.monotonic();
    this.#restsUntil.set(reconciler, ended + (ended - began) / this.#options.comparingShareMax);
    return differences;
  }

  /**
   * Removes all overlays from the kernel when none is in use here any more. The interfaces go last, because a later
   * run recognises by them whether anything is left.
   */
  async #removeAll(): Promise<void> {
    this.#cancelTimer();
    this.#isKnown = true;
    if (!this.#hasOverlays)
      await this.#each(
        async () => void (this.#hasOverlays = await this.#devices.exist()),
        [this.#devices],
      );
    if (this.#hasOverlays)
      await this.#each((reconciler) => reconciler.clear(), this.#reconcilers.toReversed());
    this.#endHelpers();
    if (!this.#isKnown) return this.#schedule(RETRY_MS);
    this.#hasOverlays = false;
    this.#markInSync();
  }

  /** Calls all reconcilers, even if one fails; after a failure everything is compared again soon. */
  async #each(
    act: (reconciler: Reconciler) => Promise<void>,
    reconcilers = this.#reconcilers,
  ): Promise<void> {
    for (const reconciler of reconcilers) {
      try {
        await act(reconciler);
      } catch (error) {
        this.#isKnown = false;
        this.#isInSync = false;
        const reason = messageOf(error);
        if (reason === this.#lastFailure) continue;
        this.#lastFailure = reason;
        this.#modules.log.warn({ reason }, "this node's networks are incomplete; retrying");
      }
    }
  }

  /** Returns when no failed change is left, or after a timeout. */
  async #untilInSync(): Promise<void> {
    if (this.#hasTimedOut || this.#isClosed) return;
    using link = deadline(this.#modules.clock, SYNC_MAX_MS, NEVER);
    try {
      while (!this.#isInSync && !this.#isClosed) await this.#inSync.wait(link.signal);
    } catch (error) {
      if (!link.signal.aborted) throw error;
      this.#hasTimedOut = true;
      this.#modules.log.error(
        { reason: this.#lastFailure },
        "this node's networks are still incomplete: it now counts as up to date, and goes on retrying",
      );
    }
  }

  /** The kernel now matches the maps. */
  #markInSync(): void {
    this.#lastFailure = "";
    this.#isInSync = true;
    this.#hasTimedOut = false;
    this.#inSync.notifyAll();
  }

  #compareSoon(): void {
    this.#restsUntil.clear();
    if (this.#overlays.size > 0) this.#schedule(REVIEW_MS);
  }

  #schedule(ms: number): void {
    this.#cancelTimer();
    if (this.#isClosed) return;
    this.#cancelTimer = this.#modules.clock.after(ms, () => {
      void this.#turns.run(() => (this.#isClosed ? Promise.resolve() : this.#reconcile()));
    });
  }
}
