import { isSwarmError } from "../../lib/errors.ts";
import { inSlices } from "../../lib/in-slices.ts";
import { stateOf } from "../../model/task-state.ts";
import {
  ChangeKind,
  TaskState,
  type Network,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import { DOCKER_TEXTS } from "../../model/docker-texts.ts";
import { hasAddresses, isAllocated } from "../../model/endpoint.ts";
import { openPorts } from "../../model/handover.ts";
import { isOverlay, usesIngress } from "../../model/overlay.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import { heldNetworks } from "../store/schema.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { holdingNow, holdingOfService, holdingOfTask } from "./allocations.ts";
import { AllocationCache } from "./allocation-cache.ts";
import { NodeAllocator } from "./node-allocator.ts";
import { lacksFixed, planEndpoint, planTask, type PlanState } from "./plan-addresses.ts";
import { PortSpace } from "./ports.ts";
import { ScarcityWarnings } from "./scarcity-warnings.ts";
import { SubnetAllocator } from "./subnet-allocator.ts";
import { WaitingTasks } from "./waiting-tasks.ts";

const TASKS_PER_TRANSACTION_MAX = 500;

/** Waiting tasks retried at once: usually there is room for only a few. */
const RETRIES_AT_ONCE = 100;

const FAILING = 'the allocator fails for this service: see "swarm doctor"';

/** How often the allocations are compared with the store, milliseconds. */
export const RECLAIM_PERIOD_MS = 600_000;

/**
 * Assigns subnets to networks, ports and virtual addresses to services, and addresses to tasks and nodes. Moves a
 * task from NEW to PENDING once it has everything it needs. It is the only writer of those fields, except for new
 * objects that need nothing: such a service is created with its endpoint, and such a task as PENDING.
 *
 * The leases in the store are authoritative, and the state machine refuses a second holder. The allocator's own
 * records only serve to find free ports and addresses quickly.
 */
class Allocator implements Controller {
  readonly kinds = ["network", "service", "task", "node", "handover"] as const;
  readonly #modules: WithStore<"clock" | "log">;
  readonly isolation: Isolation;
  readonly #ports = new PortSpace();
  readonly #cache: AllocationCache;
  readonly #subnets: SubnetAllocator;
  readonly #nodes: NodeAllocator;
  readonly #scarcity = new ScarcityWarnings();
  readonly #services = new Set<string>();
  /** Services that lack a port or an address, with the reason. Retried when one may have become free. */
  readonly #blocked = new Map<string, string>();
  /** Services that run without a fixed address until it is free. */
  readonly #lacking = new Set<string>();
  readonly #tasks = new Set<string>();
  readonly #waiting = new WaitingTasks();
  #reclaimAtMs = 0;
  #hasReadTasks = false;

  constructor(modules: WithStore<"clock" | "log">) {
    this.#modules = modules;
    this.isolation = new Isolation({ loop: "allocator", kind: "service" }, modules);
    this.#cache = new AllocationCache(modules.store);
    this.#subnets = new SubnetAllocator(this.#cache, modules.log);
    this.#nodes = new NodeAllocator(this.#cache, modules);
  }

  init(view: StoreView): void {
    this.#cache.init(view);
    for (const network of view.network.all()) this.#markNetwork(network);
    for (const service of view.service.all()) this.#markService(service);
    for (const { id } of view.handover.all()) this.#handoverChanged(id);
    this.#reclaimAtMs = this.#modules.clock.monotonic() + RECLAIM_PERIOD_MS;
  }

  retry(id: string): void {
    const { view } = this.#modules.store;
    const service = view.service.get(id);
    if (service) this.#markService(service);
    this.#services.add(id);
    for (const task of view.task.by("service", id))
      if (task.networks.length === 0 && stateOf(task) <= TaskState.PENDING)
        this.#tasks.add(task.id);
  }

  mark(event: StoreEvent): void {
    const isGone = event.change === ChangeKind.REMOVE;
    if (event.kind === "task") this.#taskChanged(event.object, event.old, isGone);
    else if (event.kind === "node") {
      this.#nodes.changed(event.object, event.old, isGone);
      this.#subnets.retry();
    } else if (event.kind === "service") {
      if (isGone) this.#serviceRemoved(event.object);
      else this.#markService(event.object);
      for (const id of this.#blocked.keys()) this.#services.add(id);
    } else if (event.kind === "network") {
      if (isGone) this.#networkRemoved(event.object);
      else this.#markNetwork(event.object);
    } else if (event.kind === "handover") this.#handoverChanged(event.object.id);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { clock, store, log } = this.#modules;
    if (!this.#hasReadTasks) {
      await inSlices(store.scan("task"), (task) => this.#readTask(task), clock, signal);
      // Nothing may be allocated until the addresses of all tasks are known.
      signal.throwIfAborted();
      this.#hasReadTasks = true;
    }
    if (clock.monotonic() >= this.#reclaimAtMs) this.#reclaim(store.view);
    await this.#subnets.allocate((id) => this.#markWaiting(id), signal);
    const freed = this.#takeFreed();
    await this.#allocateServices(signal);
    for (const id of freed) await this.#retryWaiting(id, signal);
    const tasks = [...this.#tasks];
    this.#tasks.clear();
    await this.#allocateTasks(tasks, signal);
    const waitMs = await this.#nodes.allocate(signal);
    this.#scarcity.warn(this.#cache.allocations, store.view, log);
    return Math.min(this.#reclaimAtMs - clock.monotonic(), waitMs);
  }

  #readTask(task: Task): void {
    this.#cache.allocations.readTask(task);
    if (this.#isUnallocated(task, this.#modules.store.view)) this.#tasks.add(task.id);
  }

  #markNetwork(network: Network): void {
    if (!isOverlay(network)) return;
    this.#cache.allocations.putNetwork(network);
    this.#subnets.mark(network);
    this.#scarcity.markPools();
    if (network.spec?.ingress) this.#nodes.markAll();
  }

  #networkRemoved({ id }: Network): void {
    this.#cache.allocations.removeNetwork(id);
    this.#subnets.remove(id);
    this.#scarcity.markPools();
    this.#nodes.markAll();
  }

  /**
   * Records the service's ports and addresses. If that fails, the service is set aside. Whatever is then missing from
   * the allocator's records is still leased in the store, so no other object can get it.
   */
  #markService(service: Service): void {
    try {
      this.#noteService(service);
    } catch (error) {
      this.#setAside(service.id, error);
      // Keep the service marked, so that its tasks wait instead of being allocated.
      this.#services.add(service.id);
    }
  }

  #setAside(serviceId: string, error: unknown): void {
    if (!this.isolation.has(serviceId) || !this.isolation.mayContain(error))
      this.isolation.setAside(serviceId, error);
  }

  #noteService(service: Service): void {
    this.#ports.hold(service);
    this.#cache.allocations.put(holdingOfService(service, this.#modules.store.view));
    this.#cache.allocations.keepFixed(service.id, service);
    if (lacksFixed(service, this.#modules.store.view)) this.#lacking.add(service.id);
    else this.#lacking.delete(service.id);
    this.#nodes.notePublisher(service.id, usesIngress(service.spec?.endpoint));
    const hasOld = (service.endpoint?.virtualIps.length ?? 0) > 0;
    if (hasOld || hasAddresses(service.spec) || !isAllocated(service))
      this.#services.add(service.id);
  }

  #serviceRemoved({ id }: Service): void {
    this.#ports.release(id);
    this.#cache.allocations.put(holdingNow(`service/${id}`, this.#modules.store.view));
    this.#cache.allocations.keepFixed(id, undefined);
    this.#blocked.delete(id);
    this.#lacking.delete(id);
    this.#nodes.notePublisher(id, false);
    this.#markWaiting(id);
  }

  #handoverChanged(id: string): void {
    const { view } = this.#modules.store;
    this.#cache.allocations.put(holdingNow(`service/${id}`, view));
    this.#nodes.notePublisher(`handover/${id}`, openPorts(view.handover.get(id)).length > 0);
  }

  /** Marks the tasks that wait for a service or network. */
  #markWaiting(id: string): void {
    for (const taskId of this.#waiting.of(id)) this.#tasks.add(taskId);
  }

  #taskChanged(task: Task, old: Task | undefined, isGone: boolean): void {
    if (isGone) {
      if (task.networks.length > 0) this.#cache.allocations.remove(`task/${task.id}`);
      if (stateOf(task) === TaskState.NEW) this.#waiting.put(task.id, undefined);
      return;
    }
    const isSame = old && heldNetworks(old) === heldNetworks(task) && old.nodeId === task.nodeId;
    if (task.networks.length > 0 && !isSame) this.#cache.allocations.put(holdingOfTask(task));
    if (stateOf(task) === TaskState.NEW && !old) this.#tasks.add(task.id);
  }

  #isUnallocated(task: Task, view: StoreView): boolean {
    if (stateOf(task) === TaskState.NEW) return true;
    // A version of Skep without overlays may have made the task PENDING without giving it addresses.
    if (stateOf(task) !== TaskState.PENDING || task.networks.length > 0) return false;
    const plan = planTask(task, task.endpoint, this.#planState(view));
    return "reason" in plan || plan.length > 0;
  }

  #planState(view: StoreView): PlanState {
    const whyNoSubnet = (id: string): string | undefined => this.#subnets.whyNoSubnet(id);
    return { view, allocations: this.#cache.allocations, ports: this.#ports, whyNoSubnet };
  }

  /**
   * Marks services and nodes that may get an address now. Returns the networks where addresses may have become
   * free.
   */
  #takeFreed(): readonly string[] {
    const freed = [...this.#cache.allocations.freed];
    this.#cache.allocations.freed.clear();
    if (freed.length === 0) return freed;
    for (const id of [...this.#blocked.keys(), ...this.#lacking]) this.#services.add(id);
    this.#nodes.retry();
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
      if ((this.#cache.allocations.network(networkId)?.room ?? 0) <= 0) return;
      await this.#allocateTasks(tasks, signal);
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
      this.#markWaiting(id);
    }
  }

  /** Assigns an endpoint to the service. Returns the reason if that is not possible. */
  async #allocateService(id: string, signal: AbortSignal): Promise<string | undefined> {
    if (this.isolation.has(id)) return FAILING;
    try {
      return await this.#cache.update((tx) => {
        const service = tx.view.service.get(id);
        if (!service) return undefined;
        const endpoint = planEndpoint(service, this.#planState(tx.view));
        if ("reason" in endpoint) return endpoint.reason;
        if (endpoint === service.endpoint) return undefined;
        const allocated = { ...service, endpoint };
        this.#cache.draft(holdingOfService(allocated, tx.view));
        tx.update("service", allocated);
        return undefined;
      }, signal);
    } catch (error) {
      // A concurrent change took the port. The service waits as if the port had been taken before.
      if (isSwarmError(error, "exists")) return error.message;
      this.isolation.setAside(id, error);
      return FAILING;
    }
  }

  async #allocateTasks(ids: readonly string[], signal: AbortSignal): Promise<void> {
    for (let from = 0; from < ids.length; from += TASKS_PER_TRANSACTION_MAX) {
      const slice = ids.slice(from, from + TASKS_PER_TRANSACTION_MAX);
      const reasons = await this.#cache.update((tx) => {
        const { view } = tx;
        return slice.map((id) => this.#allocateOrSetAside(view.task.get(id), tx));
      }, signal);
      slice.forEach((id, at) => this.#waiting.put(id, reasons[at]));
    }
  }

  #allocateOrSetAside(task: Task | undefined, tx: Transaction): string | undefined {
    try {
      return this.#allocateTask(task, tx);
    } catch (error) {
      if (!task?.serviceId) throw error;
      this.#setAside(task.serviceId, error);
      return undefined;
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
    if (networks.length > 0) this.#cache.draft(holdingOfTask(allocated));
    tx.update("task", allocated);
    return undefined;
  }

  /** Frees addresses that the store no longer shows as held, and examines all services and nodes again. */
  #reclaim(view: StoreView): void {
    const { clock, log } = this.#modules;
    this.#reclaimAtMs = clock.monotonic() + RECLAIM_PERIOD_MS;
    for (const { owner, addresses } of this.#cache.allocations.reclaim(view))
      log.warn(
        { owner, addresses: addresses.map(({ cidr }) => cidr) },
        "freed addresses that no object holds",
      );
    for (const service of view.service.all()) this.#markService(service);
    this.#nodes.markAll();
  }
}

/** Wait key of tasks that request a specific address, which may become free while the network is otherwise full. */
const specificOf = (networkId: string): string => `specific/${networkId}`;

export function runAllocator(
  modules: WithStore<"clock" | "log">,
  signal: AbortSignal,
): Promise<void> {
  return runController(new Allocator(modules), modules, signal);
}
