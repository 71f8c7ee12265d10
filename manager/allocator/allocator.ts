import type { Clock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import {
  ChangeKind,
  TaskState,
  type Network,
  type Node,
  type Service,
  type SubnetUsage,
  type Task,
} from "../../proto/generated.ts";
import { isScarce } from "../../lib/subnet.ts";
import { usageOfPools } from "../../model/address-pools.ts";
import { hasAddresses, isAllocated } from "../../model/endpoint.ts";
import { ingressOf, isOverlay, usesIngress } from "../../model/overlay.ts";
import { clashOf, subnetsOfNetworks, subnetsOfNodes } from "../../model/used-subnets.ts";
import { decidedBy } from "../store/asker.ts";
import { runController, type Controller } from "../store/controller.ts";
import { heldNetworks } from "../store/schema.ts";
import type { Store } from "../store/store.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import {
  AddressBook,
  holdingNow,
  holdingOfNode,
  holdingOfService,
  holdingOfTask,
  type Holding,
} from "./address-book.ts";
import { NodeAttachments } from "./node-attachments.ts";
import { planEndpoint, planTask, type PlanState } from "./plan-addresses.ts";
import { missingSubnets, planNetwork, vxlanIdsOf } from "./plan-network.ts";
import { PortSpace } from "./ports.ts";
import { WaitingTasks } from "./waiting-tasks.ts";
import { DOCKER_TEXTS } from "../../model/docker-texts.ts";

/** Tasks written in one transaction. */
const TASKS_PER_TRANSACTION_MAX = 500;

/** Waiting tasks retried at once: usually there is room for only a few. */
const RETRIES_AT_ONCE = 100;

/** Nodes written in one transaction. Few, because the dispatcher writes nodes as well and would cause conflicts. */
const NODES_PER_TRANSACTION_MAX = 50;

/** Why a network of a new cluster has no subnet yet. Resolves itself. */
const NO_NODE_DESCRIBED = "no node has reported yet which addresses it uses";

/** Delay before nodes are retried after a write conflict, milliseconds. */
const RACE_WAIT_MS = 1_000;

/** How often the address book is compared with the store, milliseconds. */
export const RECLAIM_PERIOD_MS = 600_000;

export interface AllocatorModules {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Assigns subnets to networks, ports and virtual addresses to services, and addresses to tasks and nodes. Moves a
 * task from NEW to PENDING once it has everything it needs. It is the only writer of those fields, except for the
 * endpoint of a new service that needs neither ports nor addresses.
 *
 * The leases in the store are authoritative, and the state machine refuses a second holder. The allocator's own
 * records only serve to find free ports and addresses quickly.
 */
class Allocator implements Controller {
  readonly name = "allocator";
  readonly kinds = ["network", "service", "task", "node"] as const;
  readonly #modules: AllocatorModules;
  readonly #ports = new PortSpace();
  #book = new AddressBook();
  /** Holdings recorded in the address book whose transaction is not committed yet. */
  readonly #drafts = new Set<Holding>();
  readonly #networks = new Set<string>();
  /** Overlays that lack a subnet, with the reason. Retried when networks or nodes change. */
  readonly #withoutSubnet = new Map<string, string>();
  /** The VXLAN id assigned last. */
  #vxlanId = 0;
  readonly #services = new Set<string>();
  /** Services that lack a port or an address, with the reason. Retried when one may have become free. */
  readonly #blocked = new Map<string, string>();
  /**
   * Services that publish ports in ingress mode. While there are any, every node is attached to the ingress
   * network.
   */
  readonly #publishers = new Set<string>();
  readonly #tasks = new Set<string>();
  readonly #waiting = new WaitingTasks();
  readonly #nodes = new Set<string>();
  readonly #attachments = new NodeAttachments();
  /** Why nodes are not attached to the ingress network, by node id. */
  readonly #clashes = new Map<string, string>();
  /** Networks and pools that were scarce when that was last examined. */
  #warnedOf: ReadonlySet<string> = new Set();
  #scarcePools: readonly SubnetUsage[] = [];
  /** Networks have changed since the pools were examined. */
  #arePoolsMarked = true;
  #allNodesMarked = true;
  #reclaimAtMs = 0;

  constructor(modules: AllocatorModules) {
    this.#modules = modules;
  }

  init(view: StoreView): void {
    this.#book = AddressBook.of(view);
    for (const network of view.network.all()) this.#markNetwork(network);
    for (const service of view.service.all()) this.#markService(service);
    for (const task of view.task.all())
      if (this.#isUnallocated(task, view)) this.#tasks.add(task.id);
    this.#reclaimAtMs = this.#modules.clock.now() + RECLAIM_PERIOD_MS;
  }

  mark(event: StoreEvent): void {
    const isGone = event.change === ChangeKind.REMOVE;
    if (event.kind === "task") this.#taskChanged(event.object, event.old, isGone);
    else if (event.kind === "node") this.#nodeChanged(event.object, event.old, isGone);
    else if (event.kind === "service") {
      if (isGone) this.#serviceRemoved(event.object);
      else this.#markService(event.object);
      for (const id of this.#blocked.keys()) this.#services.add(id);
    } else if (event.kind === "network") {
      if (isGone) this.#networkRemoved(event.object);
      else this.#markNetwork(event.object);
    }
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { clock, store } = this.#modules;
    if (clock.now() >= this.#reclaimAtMs) this.#reclaim(store.view);
    await this.#allocateNetworks(signal);
    const freed = this.#takeFreed();
    await this.#allocateServices(signal);
    for (const id of freed) await this.#retryWaiting(id, signal);
    const tasks = [...this.#tasks];
    this.#tasks.clear();
    await this.#allocateTasks(tasks, signal);
    const isDone = await this.#attachNodes(signal);
    this.#warnOfScarcity();
    const nowMs = clock.now();
    const waits = [this.#reclaimAtMs - nowMs, this.#attachments.waitMs(nowMs) ?? Infinity];
    return Math.min(...waits, isDone ? Infinity : RACE_WAIT_MS);
  }

  #markNetwork(network: Network): void {
    if (!isOverlay(network)) return;
    this.#arePoolsMarked = true;
    const ids = vxlanIdsOf(network.driverState);
    if (vxlanIdsOf(network.spec?.driver).length === 0) this.#vxlanId = ids.at(-1) ?? this.#vxlanId;
    this.#book.putNetwork(network);
    if (network.ipam && missingSubnets(network).length === 0)
      this.#withoutSubnet.delete(network.id);
    else this.#networks.add(network.id);
    if (network.spec?.ingress) this.#allNodesMarked = true;
  }

  #networkRemoved({ id }: Network): void {
    this.#book.removeNetwork(id);
    this.#arePoolsMarked = true;
    this.#withoutSubnet.delete(id);
    for (const other of this.#withoutSubnet.keys()) this.#networks.add(other);
    this.#allNodesMarked = true;
  }

  #markService(service: Service): void {
    this.#ports.hold(service);
    this.#book.put(holdingOfService(service));
    this.#notePublisher(service.id, usesIngress(service.spec?.endpoint));
    const hasOld = (service.endpoint?.virtualIps.length ?? 0) > 0;
    if (hasOld || hasAddresses(service.spec) || !isAllocated(service))
      this.#services.add(service.id);
  }

  #serviceRemoved({ id }: Service): void {
    this.#ports.release(id);
    this.#book.remove(`service/${id}`);
    this.#blocked.delete(id);
    this.#notePublisher(id, false);
    for (const taskId of this.#waiting.of(id)) this.#tasks.add(taskId);
  }

  #notePublisher(id: string, publishes: boolean): void {
    const before = this.#publishers.size;
    if (publishes) this.#publishers.add(id);
    else this.#publishers.delete(id);
    if ((before === 0) !== (this.#publishers.size === 0)) this.#allNodesMarked = true;
  }

  #taskChanged(task: Task, old: Task | undefined, isGone: boolean): void {
    if (isGone) {
      if (task.networks.length > 0) this.#book.remove(`task/${task.id}`);
      if (stateOf(task) === TaskState.NEW) this.#waiting.put(task.id, undefined);
      return;
    }
    const isSame = old && heldNetworks(old) === heldNetworks(task) && old.nodeId === task.nodeId;
    if (task.networks.length > 0 && !isSame) this.#book.put(holdingOfTask(task));
    if (stateOf(task) === TaskState.NEW && !old) this.#tasks.add(task.id);
  }

  #nodeChanged(node: Node, old: Node | undefined, isGone: boolean): void {
    if (old) this.#attachments.changed(old, isGone ? undefined : node);
    if (isGone) {
      this.#book.removeNode(node);
      this.#clashes.delete(node.id);
    } else {
      this.#book.putNode(node);
      this.#nodes.add(node.id);
    }
    for (const id of this.#withoutSubnet.keys()) this.#networks.add(id);
  }

  /** Whether the task still needs addresses from the allocator. */
  #isUnallocated(task: Task, view: StoreView): boolean {
    if (stateOf(task) === TaskState.NEW) return true;
    // A version without overlays may have made such a task PENDING without addresses.
    if (stateOf(task) !== TaskState.PENDING || task.networks.length > 0) return false;
    const plan = planTask(task, task.endpoint, this.#planState(view));
    return "reason" in plan || plan.length > 0;
  }

  #planState(view: StoreView): PlanState {
    const whyNoSubnet = (id: string): string | undefined => this.#withoutSubnet.get(id);
    return { view, book: this.#book, ports: this.#ports, whyNoSubnet };
  }

  /**
   * Marks services and nodes that may get an address now. Returns the networks where addresses may have become
   * free.
   */
  #takeFreed(): readonly string[] {
    const freed = [...this.#book.freed];
    this.#book.freed.clear();
    if (freed.length === 0) return freed;
    for (const id of this.#blocked.keys()) this.#services.add(id);
    for (const id of this.#attachments.lacking) this.#nodes.add(id);
    return freed;
  }

  /**
   * Retries the tasks that wait for a network, in order, while there is room. Some may no longer need the network,
   * or may lack something else too.
   */
  async #retryWaiting(networkId: string, signal: AbortSignal): Promise<void> {
    const specific = [...this.#waiting.of(specificOf(networkId))];
    await this.#allocateTasks(specific, signal);
    for (const tasks of this.#waiting.batches(networkId, RETRIES_AT_ONCE)) {
      if ((this.#book.network(networkId)?.room ?? 0) <= 0) return;
      await this.#allocateTasks(tasks, signal);
    }
  }

  /** Records what an object will hold once the current transaction is committed. */
  #draft(holding: Holding): void {
    this.#drafts.add(holding);
    this.#book.put(holding);
  }

  /**
   * Like `store.update`, but takes back the drafts of `build` before each new attempt and when the update fails.
   */
  async #update<T>(build: (tx: Transaction) => T, signal: AbortSignal): Promise<T> {
    const { store } = this.#modules;
    const occasion = decidedBy("allocator", signal);
    try {
      return await store.update((tx) => {
        this.#dropDrafts(tx.view);
        return build(tx);
      }, occasion);
    } catch (error) {
      this.#dropDrafts(store.view);
      throw error;
    } finally {
      this.#drafts.clear();
    }
  }

  #dropDrafts(view: StoreView): void {
    for (const { owner } of this.#drafts) this.#book.put(holdingNow(owner, view));
    this.#drafts.clear();
  }

  async #allocateNetworks(signal: AbortSignal): Promise<void> {
    const ids = [...this.#networks];
    this.#networks.clear();
    for (const id of ids) await this.#allocateNetwork(id, signal);
  }

  async #allocateNetwork(id: string, signal: AbortSignal): Promise<void> {
    const { log } = this.#modules;
    const reason = await this.#giveSubnet(id, signal);
    if (reason === undefined || reason === this.#withoutSubnet.get(id)) return;
    this.#withoutSubnet.set(id, reason);
    for (const taskId of this.#waiting.of(id)) this.#tasks.add(taskId);
    const fields = { network: id, reason };
    if (reason === NO_NODE_DESCRIBED) log.debug(fields, "a network waits for its subnet");
    else log.warn(fields, "a network lacks a subnet");
  }

  /** Warns once when less than a tenth is left of a network's addresses, or of a pool's subnets. */
  #warnOfScarcity(): void {
    const { store, log } = this.#modules;
    const scarce = new Map<string, () => void>();
    for (const [network, { name, free, capacity }] of this.#book.scarce)
      scarce.set(network, () =>
        log.warn(
          { network, name, free, capacity },
          "a network is running out of addresses: add a subnet with swarm network update --subnet-add",
        ),
      );
    if (this.#arePoolsMarked) {
      const [cluster] = store.view.cluster.all();
      const networks = subnetsOfNetworks(store.view.network.all());
      const taken = [...networks, ...subnetsOfNodes(store.view.node.all())];
      const usage = usageOfPools(
        cluster,
        taken.map(({ subnet }) => subnet),
      );
      this.#scarcePools = usage.filter(({ inUse, available }) => isScarce(inUse, available));
      this.#arePoolsMarked = false;
    }
    for (const { subnet: pool, available: free } of this.#scarcePools)
      scarce.set(pool, () =>
        log.warn(
          { pool, free },
          "a pool is running out of subnets for new networks: remove unused networks, or create new ones with --subnet",
        ),
      );
    for (const [what, warn] of scarce) if (!this.#warnedOf.has(what)) warn();
    this.#warnedOf = new Set(scarce.keys());
  }

  /** Assigns a subnet to the network. Returns the reason if that is not possible. */
  async #giveSubnet(id: string, signal: AbortSignal): Promise<string | undefined> {
    try {
      return await this.#update((tx) => {
        const { view } = tx;
        const network = view.network.get(id);
        if (!network || (network.ipam && missingSubnets(network).length === 0)) return undefined;
        const nodes = [...view.node.all()];
        // At least the leader's own node will report its subnets, since its swarmd has the same version as this
        // allocator.
        if (nodes.length > 0 && nodes.every(({ description }) => !description?.networking))
          return NO_NODE_DESCRIBED;
        const [cluster] = view.cluster.all();
        const others = [...view.network.all()].filter((other) => other.id !== id);
        const plan = planNetwork(network, {
          cluster,
          older: others.filter(({ ipam }) => ipam),
          networks: subnetsOfNetworks(others),
          left: this.#book.subnets,
          nodes: subnetsOfNodes(nodes),
          vxlanIds: new Set(others.flatMap(({ driverState }) => vxlanIdsOf(driverState))),
          lastVxlanId: this.#vxlanId,
        });
        if ("reason" in plan) return plan.reason;
        tx.update("network", { ...network, ...plan });
        return undefined;
      }, signal);
    } catch (error) {
      // A conflict that the plan did not foresee delays only this network.
      if (!isSwarmError(error, "exists")) throw error;
      return `${error.message}: remove network ${id}, or the object that conflicts with it`;
    }
  }

  async #allocateServices(signal: AbortSignal): Promise<void> {
    const ids = [...this.#services];
    this.#services.clear();
    for (const id of ids) {
      const reason = await this.#allocateService(id, signal);
      if (reason === this.#blocked.get(id) && reason !== undefined) continue;
      if (reason === undefined) this.#blocked.delete(id);
      else this.#blocked.set(id, reason);
      for (const taskId of this.#waiting.of(id)) this.#tasks.add(taskId);
    }
  }

  /** Assigns an endpoint to the service. Returns the reason if that is not possible. */
  async #allocateService(id: string, signal: AbortSignal): Promise<string | undefined> {
    try {
      return await this.#update((tx) => {
        const service = tx.view.service.get(id);
        if (!service) return undefined;
        const endpoint = planEndpoint(service, this.#planState(tx.view));
        if ("reason" in endpoint) return endpoint.reason;
        if (endpoint === service.endpoint) return undefined;
        const allocated = { ...service, endpoint };
        this.#draft(holdingOfService(allocated));
        tx.update("service", allocated);
        return undefined;
      }, signal);
    } catch (error) {
      // A concurrent change took the port. The service waits as if the port had been taken before.
      if (!isSwarmError(error, "exists")) throw error;
      return error.message;
    }
  }

  async #allocateTasks(ids: readonly string[], signal: AbortSignal): Promise<void> {
    for (let from = 0; from < ids.length; from += TASKS_PER_TRANSACTION_MAX) {
      const slice = ids.slice(from, from + TASKS_PER_TRANSACTION_MAX);
      const reasons = await this.#update((tx) => {
        const { view } = tx;
        return slice.map((id) => this.#allocateTask(view.task.get(id), tx));
      }, signal);
      slice.forEach((id, at) => this.#waiting.put(id, reasons[at]));
    }
  }

  /** Gives a task its addresses and makes it PENDING, or records why it must wait. Returns what it waits for. */
  #allocateTask(task: Task | undefined, tx: Transaction): string | undefined {
    if (!task?.status || task.desiredState > TaskState.COMPLETE) return undefined;
    const { status } = task;
    if (status.state > TaskState.PENDING || task.networks.length > 0) return undefined;
    const isNew = status.state === TaskState.NEW;
    const wait = (waitsFor: string, reason: string): string => {
      if (isNew && reason !== status.err)
        tx.update("task", { ...task, status: { ...status, err: reason } });
      return waitsFor;
    };
    const service = task.serviceId ? tx.view.service.get(task.serviceId) : undefined;
    if (service && (this.#services.has(service.id) || this.#blocked.has(service.id)))
      return wait(service.id, this.#blocked.get(service.id) ?? status.err);
    const endpoint = service?.endpoint ?? task.endpoint;
    const networks = planTask(task, endpoint, this.#planState(tx.view));
    if ("reason" in networks) {
      const { networkId, isSpecific, reason } = networks;
      return wait(isSpecific ? specificOf(networkId) : networkId, reason);
    }
    const allocated: Task = {
      ...task,
      networks,
      endpoint,
      status: isNew
        ? {
            ...status,
            state: TaskState.PENDING,
            message: DOCKER_TEXTS.pendingTask,
            err: "",
            timestampMs: this.#modules.clock.now(),
          }
        : status,
    };
    if (networks.length > 0) this.#draft(holdingOfTask(allocated));
    tx.update("task", allocated);
    return undefined;
  }

  /** Gives nodes the addresses they need. Returns false if some have to be retried. */
  async #attachNodes(signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#modules;
    if (this.#allNodesMarked) for (const { id } of store.view.node.all()) this.#nodes.add(id);
    this.#allNodesMarked = false;
    for (const id of this.#book.moved) this.#nodes.add(id);
    this.#book.moved.clear();
    for (const id of this.#attachments.expired(clock.now())) this.#nodes.add(id);
    const ids = [...this.#nodes];
    this.#nodes.clear();
    let isDone = true;
    for (let from = 0; from < ids.length; from += NODES_PER_TRANSACTION_MAX) {
      const slice = ids.slice(from, from + NODES_PER_TRANSACTION_MAX);
      try {
        await this.#update((tx) => {
          for (const id of slice) this.#attachNode(id, tx);
        }, signal);
      } catch (error) {
        if (!isSwarmError(error, "out-of-sequence", "not-found")) throw error;
        for (const id of slice) this.#nodes.add(id);
        isDone = false;
      }
    }
    return isDone;
  }

  #attachNode(id: string, tx: Transaction): void {
    const { log, clock } = this.#modules;
    const node = tx.view.node.get(id);
    if (!node) return;
    const wanted = new Set<string>();
    if (node.description?.networking?.overlays) {
      const ingress = this.#publishers.size > 0 ? ingressOf(tx.view.network.all()) : undefined;
      if (ingress && !this.#isKeptOff(ingress, node)) wanted.add(ingress.id);
      for (const networkId of this.#book.networksOn(id)) wanted.add(networkId);
    }
    const attachments = this.#attachments.plan(node, wanted, {
      book: this.#book,
      nowMs: clock.now(),
      onLack: (network, reason) =>
        log.warn({ node: id, network, reason }, "a node has no address on a network"),
    });
    if (!attachments) return;
    const attached = { ...node, attachments };
    this.#draft(holdingOfNode(attached));
    tx.update("node", attached);
  }

  /**
   * Whether the ingress network's subnet overlaps with addresses in use on the node. Such a node does not answer
   * published ports.
   */
  #isKeptOff(ingress: Network, node: Node): boolean {
    const reason = clashOf(ingress, node);
    if (reason === (this.#clashes.get(node.id) ?? "")) return reason !== "";
    if (reason === "") this.#clashes.delete(node.id);
    else {
      this.#clashes.set(node.id, reason);
      this.#modules.log.warn(
        { node: node.id, reason },
        "a node does not answer published ports: recreate the ingress network with another --subnet",
      );
    }
    return reason !== "";
  }

  /** Frees addresses that the store no longer shows as held, and examines all services and nodes again. */
  #reclaim(view: StoreView): void {
    const { clock, log } = this.#modules;
    this.#reclaimAtMs = clock.now() + RECLAIM_PERIOD_MS;
    for (const { owner, addresses } of this.#book.reclaim(view))
      log.warn(
        { owner, addresses: addresses.map(({ cidr }) => cidr) },
        "freed addresses that no object holds",
      );
    for (const service of view.service.all()) this.#markService(service);
    this.#allNodesMarked = true;
  }
}

/**
 * What tasks wait for that request a specific address. It may become free while the network has no room for others.
 */
const specificOf = (networkId: string): string => `specific/${networkId}`;

const stateOf = ({ status }: Task): TaskState => status?.state ?? TaskState.NEW;

/** Runs the allocator until `signal` aborts. */
export function runAllocator(modules: AllocatorModules, signal: AbortSignal): Promise<void> {
  return runController(new Allocator(modules), modules, signal);
}
