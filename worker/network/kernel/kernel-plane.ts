import { workloadOf } from "../../../model/workload.ts";
import { sleep, type Cancel } from "../../../lib/clock.ts";
import { Condition } from "../../../lib/condition.ts";
import { deadline } from "../../../lib/deadline.ts";
import {
  PRIVATE_MOUNTS,
  PRIVATE_MOUNTS_EFFECT,
  PRIVATE_MOUNTS_REMEDY,
} from "../../../contract/engine-mounts.ts";
import { failedPrecondition, messageOf, unavailable } from "../../../lib/errors.ts";
import { SerialQueue } from "../../../lib/serial-queue.ts";
import { isBehindProxy, PROXY_LAG_MS } from "../../../model/sites.ts";
import type { NodeNetworking, PortConfig, Task } from "../../../proto/generated.ts";
import type { TaskNetwork } from "../../runtime/runtime.ts";
import type {
  DataPlane,
  Inspection,
  InspectionKind,
  NetworkCounts,
  OverlayPaths,
} from "../data-plane.ts";
import { sendProbes, type SendProbes } from "../doctor/probe.ts";
import { Fabric } from "../fabric/fabric.ts";
import type { OverlayDelta, OverlayMaps } from "../overlays.ts";
import { PortTroubles } from "../port-troubles.ts";
import type { HeldClients } from "../proxy/held-clients.ts";
import type { Claim } from "./claim.ts";
import { readHostState } from "./devices/underlay.ts";
import type { Difference } from "./difference.ts";
import { readFirewall } from "./firewall/read-firewall.ts";
import { HostPorts } from "./host-ports.ts";
import { compareAll, NAMED_MAX, pathsOf, plainPeersOf, readHosts, Repairs } from "./inspection.ts";
import { hostOf, type LocalOverlay } from "./local-overlay.ts";
import { LOST_AFTER_MS, LostTasks, lostTasks } from "./lost-tasks.ts";
import { HOST_END } from "./names.ts";
import { readConnections } from "./nft/connection-counts.ts";
import { OverlayCopies } from "./overlay-copies.ts";
import type { ChangedOverlay } from "./overlay-copy.ts";
import { FabricParts, HostParts, type PartsModules } from "./parts.ts";
import type { Reconciler } from "./reconciler.ts";
import { taskInterfaces } from "./task-interfaces.ts";
import { removeEspAndRelay } from "./tunnel/esp-leftovers.ts";

const RECONCILE_MS = 10_000;
/**
 * Maximum share of time spent on the periodic comparisons of one part of the configuration. On a large network they run
 * less often.
 */
const COMPARING_SHARE_MAX = 0.02;
/** Delay of the comparison after something has ended or may have changed, milliseconds. */
const REVIEW_MS = 100;
const RETRY_MS = 1_000;
/**
 * Maximum time that `follow` waits for the retries of a change that the kernel has refused in part, milliseconds. The
 * changes of all networks are applied one after the other: one that keeps failing must not block the others.
 */
const SYNC_MAX_MS = 5_000;
/** For how long after a lost probe it matters which nodes are heard, milliseconds: longer than a path takes to recover. */
const LISTENING_MS = 60_000;
const WAITING_MAX = 100;

const NEVER = new AbortController().signal;

/**
 * - `unread`: an earlier run may have left any state in the kernel
 * - `idle`: no overlay is in use, and the kernel has no overlay state
 * - `applied`: the kernel was configured as the maps say
 * - `retrying`: a step has failed, so everything is compared again soon; `follow` waits for that
 * - `stuck`: the same, but `follow` has timed out and no longer waits
 */
type State = "unread" | "idle" | "applied" | "retrying" | "stuck";

export interface KernelPlaneOptions {
  readonly nodeId: string;
  /** Interval between comparisons of the kernel with the maps, milliseconds. @default 10 000 */
  readonly reconcileMs?: number;
  /** Maximum share of time spent on them, for each part of the configuration. @default 0.02 */
  readonly comparingShareMax?: number;
}

export interface KernelPlaneModules extends PartsModules {
  /** Socket of the local engine, `unix:///path`; empty if the node runs no containers. */
  readonly dockerHost: string;
  readonly describe: DataPlane["describe"];
  /** Whether the engine is in a private mount namespace. @default it is not */
  readonly isEnginePrivate?: (() => Promise<boolean>) | undefined;
  /** The exclusive claim on this network namespace; released when the data plane is closed. */
  readonly claim: Claim;
}

/**
 * Carries the tasks' traffic in the kernel, through the fabric: the network namespace with the node's overlays
 * (../README.md). A change updates only what it concerns; changes by other programs are found and repaired at an
 * interval. While no overlay is in use, the host's configuration is left alone.
 */
export class KernelPlane implements DataPlane {
  readonly portTroubles = new PortTroubles();
  readonly lostTasks = new LostTasks();
  readonly #options: Required<KernelPlaneOptions>;
  readonly #modules: KernelPlaneModules;
  readonly #copies: OverlayCopies;
  readonly #host: HostParts;
  /** Undefined until an overlay is in use. */
  #parts: FabricParts | undefined;
  readonly #queue = new SerialQueue({ what: "changes of the node's networks", max: WAITING_MAX });
  #state: State = "unread";
  /** Notified when the state changes. */
  readonly #changed = new Condition();
  readonly #closing = new AbortController();
  /** The current maps were once fully applied, so any difference is an external change. */
  #wasApplied = false;
  /** Whether the last comparison found differences. */
  #hasRepaired = false;
  /** Whether the kernel is known to have overlay state. */
  #hasLeftovers = false;
  /** Whether a watch for the exit of `skep-fabric`, the process that serves the fabric, is active. */
  #isWatching = false;
  /** When the regular comparison of a part is due again, in monotonic milliseconds. */
  readonly #restsUntil = new Map<Reconciler, number>();
  #cancelTimer: Cancel = () => {};
  readonly #hostPorts = new HostPorts();
  readonly #repairs = new Repairs();
  /** The failures of the last attempt; they are not logged again. */
  #failures: readonly string[] = [];
  /** Whether the attempt before the last one had failures. */
  #hadFailed = false;
  /** When other nodes were last heard, by address. */
  #heard: ReadonlyMap<string, number> = new Map();
  #lostProbeAt = -Infinity;
  #isEnginePrivate: Promise<boolean> | undefined;

  constructor(options: KernelPlaneOptions, modules: KernelPlaneModules) {
    this.#options = {
      reconcileMs: RECONCILE_MS,
      comparingShareMax: COMPARING_SHARE_MAX,
      ...options,
    };
    this.#modules = modules;
    const { nodeId } = this.#options;
    this.#copies = new OverlayCopies(nodeId, modules.wireguard.switched);
    const fabric = (): Fabric | undefined => this.#parts?.fabric;
    this.#host = new HostParts({ nodeId, troubles: this.portTroubles, fabric }, modules);
  }

  async hostPorts(): Promise<readonly string[]> {
    return this.#modules.outside ? [] : this.#hostPorts.read();
  }

  async setHostModePorts(ports: readonly PortConfig[]): Promise<void> {
    await this.#host.input?.setHostPorts(ports);
  }

  lastingFailure(): string {
    const reasons = [...(this.#hadFailed ? this.#failures : []), this.#host.input?.lastingFailure];
    return [...new Set(reasons)].filter(Boolean).join("; ");
  }

  get heldClients(): HeldClients {
    return this.#host.relayed.heldClients;
  }

  get counts(): NetworkCounts {
    const { size: portTroubles } = this.portTroubles;
    return { ...this.#host.relayed.counts, repaired: this.#repairs.count, portTroubles };
  }

  async describe(signal: AbortSignal, address?: string): Promise<NodeNetworking> {
    const networking = await this.#modules.describe(signal, address);
    const encryption = await this.#modules.wireguard.describe();
    const { tools, outside } = this.#modules;
    // Without root, the rules of the host cannot be read.
    const firewall = outside ? null : await readFirewall(tools);
    return { ...networking, ...encryption, firewall, plainPeers: plainPeersOf(this.#copies.inUse) };
  }

  async follow(maps: OverlayMaps, deltas: readonly OverlayDelta[]): Promise<void> {
    await this.#queue.run(() => this.#follow(maps, deltas));
    await this.#untilApplied();
  }

  async connections(): Promise<ReadonlyMap<string, number>> {
    const counts = new Map<string, number>();
    for (const { map } of this.#copies.inUse.values())
      for (const { serviceId, counted } of map.services.values())
        if (counted) counts.set(serviceId, this.#host.relayed.connections.get(serviceId) ?? 0);
    if (counts.size === 0 || !this.#parts) return counts;
    for (const [serviceId, count] of await readConnections(
      this.#parts.tools,
      this.#modules.families,
    )) {
      const relayed = counts.get(serviceId);
      if (relayed !== undefined) counts.set(serviceId, relayed + count);
    }
    return counts;
  }

  hasPrivateEngine(): Promise<boolean> {
    const { isEnginePrivate } = this.#modules;
    if (!isEnginePrivate || this.#closing.signal.aborted) return Promise.resolve(false);
    this.#isEnginePrivate ??= this.#queue.run(isEnginePrivate).catch(() => {
      this.#isEnginePrivate = undefined;
      return false;
    });
    return this.#isEnginePrivate;
  }

  review(): void {
    this.#isEnginePrivate = undefined;
    this.#endRests();
    if (this.#copies.inUse.size > 0) this.#schedule(REVIEW_MS);
  }

  paths(): readonly OverlayPaths[] {
    return this.#parts ? pathsOf(this.#parts, this.#copies.inUse) : [];
  }

  heardAt(address: string): number {
    return this.#heard.get(address) ?? 0;
  }

  async probe(...[probes, waitMs, signal]: Parameters<SendProbes>): ReturnType<SendProbes> {
    const { clock, client } = this.#modules;
    if (!this.#parts || probes.length === 0) return probes.map(() => undefined);
    const socket = await this.#parts.fabric.probeSocket();
    const answers = await sendProbes(probes, waitMs, { ...this.#modules, socket }, signal);
    if (answers.includes(undefined)) this.#lostProbeAt = clock.monotonic();
    if (clock.monotonic() - this.#lostProbeAt > LISTENING_MS) return answers;
    const peers = this.paths().flatMap((overlay) =>
      [...overlay.peers.values()].map(({ address }) => address),
    );
    // If `skep-fabric` does not respond, no node counts as heard; probes of the node's own addresses report the fault.
    const heard = await client.call("heard", peers).catch(() => ({}));
    this.#heard = new Map(
      Object.entries<number>(heard).map(([from, agoMs]) => [from, clock.monotonic() - agoMs]),
    );
    return answers;
  }

  inspect(kind: InspectionKind): Promise<Inspection> {
    return this.#queue.run(async () => {
      const { inUse } = this.#copies;
      this.#endRests();
      if (kind === "routine" && !this.#closing.signal.aborted) await this.#reconcile();
      // A routine pass that had nothing to repair has just compared everything. Other inspections look before they repair.
      const isKnownWell = kind === "routine" && this.#state === "applied" && !this.#hasRepaired;
      const found = isKnownWell ? [] : await compareAll(this.#parts, inUse);
      if (kind === "repair") await this.#reconcile();
      const left = kind === "repair" ? await compareAll(this.#parts, inUse) : found;
      if (await this.#checkTasks()) {
        await sleep(this.#modules.clock, LOST_AFTER_MS + 1, NEVER);
        await this.#checkTasks();
      }
      const history = { failure: this.#failures.join("; "), recentRepairs: this.#repairs.recent };
      const hosts = this.#parts ? await readHosts(this.#parts, this.#modules) : [];
      return { ...history, lacks: "", found, left, hosts, lostTasks: this.lostTasks.all };
    });
  }

  async join(task: Task, maps: OverlayMaps): Promise<TaskNetwork> {
    if (task.spec?.runtime !== "process" && (await this.hasPrivateEngine()))
      throw failedPrecondition(
        `${PRIVATE_MOUNTS}, so ${PRIVATE_MOUNTS_EFFECT}: ${PRIVATE_MOUNTS_REMEDY}`,
      );
    const parts = this.#parts;
    if (!parts)
      throw unavailable(`this node's networks are not set up: ${this.#failures.join("; ")}`);
    const { client, outside } = this.#modules;
    if (task.spec?.runtime !== "process" && client.driverRefusal !== "")
      throw failedPrecondition(client.driverRefusal);
    const { file: fabric, pausePid } = parts.fabric;
    const mtuOf = (overlay: LocalOverlay): number => parts.devices.mtuOf(overlay);
    const interfaces = taskInterfaces(task, maps, { nodeId: this.#options.nodeId, fabric, mtuOf });
    const servers = workloadOf(task.spec)?.dnsConfig?.nameservers ?? [];
    if (servers.length > 0) await client.call("resolvers", { taskId: task.id, servers });
    return { interfaces, nodePorts: [], ...(outside && { namespace: pausePid }) };
  }

  async beforeStop({ spec, networks }: Task, signal: AbortSignal): Promise<void> {
    if (isBehindProxy(spec)) await sleep(this.#modules.clock, PROXY_LAG_MS, signal);
    if (spec?.runtime !== "container" || this.#closing.signal.aborted) return;
    const cidrs = networks.flatMap(({ addresses }) => addresses);
    await this.#parts?.drain.drain(cidrs.map(hostOf), signal);
  }

  clear(): Promise<void> {
    return this.#queue.run(async () => {
      this.#copies.clear();
      await this.#removeAll();
      await this.setHostModePorts([]);
    });
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#changed.notifyAll();
    this.#cancelTimer();
    await this.#queue.settled();
    await this.#host.input?.stop();
    this.#endHelpers();
    await this.#modules.claim.release();
  }

  /** The host's helpers are restarted on demand. */
  #endHelpers(): void {
    this.#parts?.close();
    this.#parts = undefined;
    for (const reconciler of this.#host.all) reconciler.close?.();
    this.#modules.tools.close();
  }

  async #follow(maps: OverlayMaps, deltas: readonly OverlayDelta[]): Promise<void> {
    const changed = new Map<string, ChangedOverlay>();
    for (const delta of deltas) {
      const overlay = this.#copies.take(maps.get(delta.networkId), delta);
      if (overlay.before || overlay.after) changed.set(delta.networkId, overlay);
    }
    if (changed.size === 0 && (this.#state === "applied" || this.#state === "idle")) return;
    const { inUse } = this.#copies;
    if (changed.size > 0) this.#wasApplied = false;
    this.#parts?.events.forget();
    if (this.#state !== "applied" || inUse.size === 0) {
      // `names` and `conntrack` keep state of their own, which a comparison does not bring up to date.
      this.#parts?.names.forget();
      await this.#reconcile();
      return this.#parts?.conntrack.change(changed);
    }
    const changes = (this.#parts?.all ?? []).map((part) => () => part.change(changed, inUse));
    this.#conclude(await attempt(changes), "applied");
  }

  /** Compares everything with the kernel, repairs differences, and schedules the next comparison. */
  async #reconcile(): Promise<void> {
    if (this.#copies.inUse.size === 0) return this.#removeAll();
    const { clock, log } = this.#modules;
    if (this.#state !== "applied") this.#endRests();
    const failures = await attempt([() => this.#openFabric(), () => this.#switchPeers()]);
    const names: string[] = [];
    const repairs = (this.#parts?.all ?? []).map((part) => async () => {
      for (const { name } of await this.#repair(part)) names.push(name);
    });
    let isSuspect = false;
    const check = async (): Promise<void> => void (isSuspect = await this.#checkTasks());
    failures.push(...(await attempt([...repairs, check])));
    this.#hasRepaired = names.length > 0;
    if (this.#wasApplied && names.length > 0) {
      this.#repairs.add(names, clock.monotonic());
      const fields = { entries: names.slice(0, NAMED_MAX), count: names.length };
      log.warn(fields, "another program changed this node's networks; repaired");
    }
    this.#schedule(Math.min(this.#options.reconcileMs, isSuspect ? LOST_AFTER_MS : Infinity));
    this.#conclude(failures, "applied");
  }

  /** Starts the fabric's process if necessary, and takes the fabric that it serves. */
  async #openFabric(): Promise<void> {
    const { client, clock } = this.#modules;
    this.#hasLeftovers = true;
    const greeting = await client.open();
    if (!this.#parts?.fabric.isOf(greeting)) {
      this.#parts?.close();
      this.#parts = undefined;
      this.#parts = new FabricParts(new Fabric(greeting, clock), this.#host, this.#modules);
      this.#endRests();
    }
    if (this.#isWatching) return;
    this.#isWatching = true;
    void client.ended(this.#closing.signal).then(() => {
      this.#isWatching = false;
      this.review();
    });
  }

  /**
   * Switches to the WireGuard tunnel for the nodes whose handshake has worked. They are stored first, so that no
   * restart switches them back to plain VXLAN.
   */
  async #switchPeers(): Promise<void> {
    const { wireguard, log } = this.#modules;
    const nodeIds = (await this.#parts?.tunnel.readyPeers(this.#copies.inUse)) ?? [];
    if (nodeIds.length === 0) return;
    await wireguard.noteSwitched(nodeIds);
    this.#copies.useSwitched(wireguard.switched);
    this.#wasApplied = false;
    this.#endRests();
    log.info(
      { nodeIds: nodeIds.slice(0, NAMED_MAX) },
      "overlay traffic to these nodes is now encrypted",
    );
  }

  async #hostLinks(): Promise<readonly string[]> {
    return (await readHostState(this.#modules.tools)).addresses.map(({ ifname }) => ifname);
  }

  /** Makes the next pass compare everything. The doctor's routine inspection does so every minute. */
  #endRests(): void {
    this.#restsUntil.clear();
    this.#parts?.events.forget();
  }

  /** Compares and repairs one part, unless it is known to be unchanged, or its last comparison was too recent for its cost. */
  async #repair(reconciler: Reconciler): Promise<readonly Difference[]> {
    const { clock } = this.#modules;
    const { inUse } = this.#copies;
    const began = clock.monotonic();
    const isUnchanged = this.#parts?.events.isUnchanged(reconciler) && reconciler.canRest?.(inUse);
    const isResting = isUnchanged || began < (this.#restsUntil.get(reconciler) ?? 0);
    if (isResting && !(await reconciler.isLost?.(inUse))) return [];
    this.#parts?.events.noteCompared(reconciler);
    const differences = await reconciler.reconcile(inUse);
    const ended = clock.monotonic();
    // Forwarding entries refer to the tunnel's interface, which may be a new one.
    if (reconciler === this.#parts?.tunnel && differences.length > 0) this.#endRests();
    else
      this.#restsUntil.set(reconciler, ended + (ended - began) / this.#options.comparingShareMax);
    return differences;
  }

  /** See {@link LostTasks.note}. */
  async #checkTasks(): Promise<boolean> {
    const parts = this.#parts;
    if (parts?.events.isUnchanged(this.lostTasks)) return false;
    parts?.events.noteCompared(this.lostTasks);
    const lost = parts ? await lostTasks(parts.tools, this.#copies.inUse.values()) : [];
    // A lost task is followed until it is gone.
    if (lost.length > 0) parts?.events.forget();
    return this.lostTasks.note(lost, this.#modules.clock.monotonic());
  }

  /** Removes all kernel state. A later run detects leftovers by the link to the fabric. */
  async #removeAll(): Promise<void> {
    this.#cancelTimer();
    if (this.#state === "idle") return;
    const { client } = this.#modules;
    const remove = async (): Promise<void> => {
      this.#hasLeftovers ||= (await this.#hostLinks()).includes(HOST_END.device);
      if (!this.#hasLeftovers) return;
      await this.#parts?.conntrack.clear();
      this.#parts?.close();
      this.#parts = undefined;
      // Done first, so that no interface remains without the rules that guard it.
      await client.remove();
      await removeEspAndRelay(this.#modules.tools);
      for (const part of this.#host.all.toReversed()) await part.clear?.();
      this.#hasLeftovers = false;
    };
    const failures = await attempt([remove]);
    this.#endHelpers();
    this.#conclude(failures, "idle");
  }

  /** Enters `state`, or plans a retry if a step has failed. */
  #conclude(failures: readonly string[], state: "applied" | "idle"): void {
    for (const reason of failures)
      if (!this.#failures.includes(reason))
        this.#modules.log.warn({ reason }, "this node's networks are incomplete; retrying");
    this.#hadFailed = this.#failures.length > 0;
    this.#failures = failures;
    if (failures.length > 0) this.#schedule(RETRY_MS);
    else this.#wasApplied = state === "applied";
    this.#state = failures.length === 0 ? state : this.#state === "stuck" ? "stuck" : "retrying";
    this.#changed.notifyAll();
  }

  /** Returns when no failed change is left, or after a timeout. */
  async #untilApplied(): Promise<void> {
    const { clock, log } = this.#modules;
    const isRetrying = (): boolean => this.#state === "retrying" && !this.#closing.signal.aborted;
    if (!isRetrying()) return;
    using link = deadline(clock, SYNC_MAX_MS, NEVER);
    try {
      while (isRetrying()) await this.#changed.wait(link.signal);
    } catch (error) {
      if (!link.signal.aborted) throw error;
      if (isRetrying()) this.#state = "stuck";
      const fields = { reason: this.#failures.join("; ") };
      log.error(
        fields,
        "this node's networks are still incomplete: it now counts as up to date, and keeps retrying",
      );
    }
  }

  #schedule(ms: number): void {
    this.#cancelTimer();
    const { signal } = this.#closing;
    if (signal.aborted) return;
    this.#cancelTimer = this.#modules.clock.after(ms, () => {
      void this.#queue.run(() => (signal.aborted ? Promise.resolve() : this.#reconcile()));
    });
  }
}

/** Runs all steps in order, even if some fail. Returns the reasons of the failures. */
async function attempt(steps: readonly (() => Promise<void>)[]): Promise<string[]> {
  const failures: string[] = [];
  for (const step of steps) await step().catch((error: unknown) => failures.push(messageOf(error)));
  return failures;
}
