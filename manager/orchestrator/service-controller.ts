import { CLOCK_LOOK_MS, readClocks } from "../../lib/clock.ts";
import { Timeline } from "../../lib/timeline.ts";
import type { NodeLookup } from "../../model/task-state.ts";
import { ChangeKind, type Service, type Task, type VolumeCopy } from "../../proto/generated.ts";
import type { Controller, WithStore } from "../store/controller.ts";
import { handoverItemOf } from "../store/handover-lookup.ts";
import type { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { applyDraft } from "./apply-draft.ts";
import { inSlices } from "../../lib/in-slices.ts";
import { Dependents } from "./plan/dependencies.ts";
import { Draft } from "./plan/draft.ts";
import { awaitsPlacementFacts, PLACEMENT_CHECK_MS } from "./plan/first-placement.ts";
import { planPreStart } from "./plan/pre-start.ts";
import { planRemoval } from "./plan/reap.ts";
import { isNodeChange, isTaskChange } from "./plan/relevance.ts";
import { contextOf, type ServiceContext } from "./plan/service-context.ts";
import { SlotTable } from "./plan/slot-table.ts";
import type { SlotRule } from "./plan/slot.ts";
import type { ServiceSlots } from "./plan/steady.ts";
import { WorkQueue } from "./work-queue.ts";
import { finishStop, planStopped } from "./plan/stopped.ts";

/** Tasks planned in one transaction, after which the event loop gets its turn. */
const SLICE_TASKS_MAX = 5_000;

/**
 * After a plan that fit all its changes, a large service is not planned again (it "rests") for one millisecond per this
 * many tasks. Events are batched meanwhile: otherwise the service would be read again for each task's status report.
 */
const TASKS_PER_REST_MS = 100;
/** Smaller services do not rest. */
const REST_TASKS_MIN = 2_000;

type ServicePlan = (
  ctx: ServiceContext,
  slots: ServiceSlots,
  draft: Draft,
  view: StoreView,
) => void;

/** The differences between the controllers for replicated services, global services and jobs. */
export interface ServiceMode {
  /** Value of `spec.mode` of the services it controls. */
  readonly mode: NonNullable<NonNullable<Service["spec"]>["mode"]>;
  /** Whether each node matters to every service, not only to those with tasks on it. */
  readonly perNode: boolean;
  /** Whether this mode's controller ends tasks whose service was removed while there was no leader. */
  readonly endsStrays: boolean;
  readonly slotRule: SlotRule;
  readonly plan: ServicePlan;
}

/** The events that one service waits for after its last plan. */
interface Triggers {
  /** On the monotonic clock. */
  readonly wakeAt: number;
  readonly awaitsRunning: boolean;
}

/** Runs the plans of one service mode: decides which services to plan when, and writes the changes. */
export class ServiceController implements Controller {
  readonly kinds = ["service", "task", "node", "cluster", "volumeCopy", "handover"] as const;
  readonly #mode: ServiceMode;
  readonly #modules: WithStore;
  readonly #dirty: WorkQueue<true>;
  readonly #triggers = new Map<string, Triggers>();
  /** When each service's rest ends, on the monotonic clock, and whether it has to be planned then. */
  readonly #rests = new Map<string, { readonly untilMs: number; isDue: boolean }>();
  readonly #dependents = new Dependents();
  #looksForStrays = false;
  /** The services that were large when the controller started, until their slot tables have been filled in slices. */
  readonly #unread = new Set<string>();
  readonly #tables = new Map<string, SlotTable>();
  readonly #node: NodeLookup;
  readonly #timeline: Timeline;

  constructor(mode: ServiceMode, modules: WithStore) {
    this.#mode = mode;
    this.#modules = modules;
    this.#dirty = new WorkQueue(`${mode.mode} orchestrator`, "service", modules);
    this.#node = (id) => modules.store.view.node.get(id);
    this.#timeline = new Timeline(readClocks(modules.clock));
  }

  get isolation(): Isolation {
    return this.#dirty.isolation;
  }

  retry(key: string): void {
    this.#dirty.retry(key);
  }

  init(view: StoreView): void {
    for (const service of view.service.all()) {
      this.#noteService(service, false);
      if (this.#owns(service) && view.task.by("service", service.id).size >= REST_TASKS_MIN)
        this.#unread.add(service.id);
    }
    this.#looksForStrays = this.#mode.endsStrays;
  }

  mark(event: StoreEvent): void {
    if (event.kind === "service") {
      this.#noteService(event.object, event.change === ChangeKind.REMOVE);
    } else if (event.kind === "task") {
      this.#markTask(event.object, event);
    } else if (event.kind === "node") {
      this.#markNode(event);
    } else if (event.kind === "volumeCopy") {
      this.#markWaiting(event.object);
    } else if (event.kind === "handover") {
      this.#markHandoverSource(event.object.id);
    } else if (event.kind === "cluster" && event.object.spec !== event.old?.spec) {
      // The grace periods may have changed.
      for (const service of this.#modules.store.view.service.all()) this.#markOwned(service);
    }
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    await this.#readLargeServices(signal);
    await this.#findStrays(signal);
    const { clock } = this.#modules;
    this.#timeline.observe(readClocks(clock));
    const now = clock.monotonic();
    for (const [id, { wakeAt }] of this.#triggers) if (wakeAt <= now) this.#dirty.add(id, true);
    this.#endRests();
    const retryMs = await this.#dirty.process(this.#modules, (tx) => this.#plan(tx), signal);
    if (retryMs !== undefined) return retryMs;
    let next = Infinity;
    for (const { wakeAt } of this.#triggers.values()) next = Math.min(next, wakeAt);
    for (const { untilMs } of this.#rests.values()) next = Math.min(next, untilMs);
    // While anything is waiting, wake up regularly so that the timeline detects a clock step.
    return next === Infinity ? undefined : Math.min(next - clock.monotonic(), CLOCK_LOOK_MS);
  }

  /** Marks the services that had events while they rested. */
  #endRests(): void {
    const nowMs = this.#modules.clock.monotonic();
    for (const [id, { untilMs, isDue }] of this.#rests) {
      if (untilMs > nowMs) continue;
      this.#rests.delete(id);
      if (isDue) this.#dirty.add(id, true);
    }
  }

  /** Marks a service after a change of a task or a node. Changes by users are never delayed. */
  #markAfterRest(id: string): void {
    const rest = this.#rests.get(id);
    if (rest) rest.isDue = true;
    else this.#dirty.add(id, true);
  }

  async #readLargeServices(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    for (const id of this.#unread) {
      this.#unread.delete(id);
      if (!store.view.service.get(id)) continue;
      const table = this.#table(id, []);
      const read = (listed: Task): void => {
        const task = store.view.task.get(listed.id);
        if (task) table.read(task);
      };
      try {
        await inSlices([...store.view.task.by("service", id)], read, clock, signal);
      } catch (error) {
        if (!this.isolation.mayContain(error)) throw error;
        // The service's plan reads the tasks again. If that fails too, only this service is skipped and retried later.
        this.#tables.delete(id);
      }
      // No plan may see a table that lacks some tasks.
      signal.throwIfAborted();
    }
  }

  /** Marks services that were removed while there was no leader. */
  async #findStrays(signal: AbortSignal): Promise<void> {
    if (!this.#looksForStrays) return;
    this.#looksForStrays = false;
    const { store } = this.#modules;
    const visit = ({ serviceId }: Task): void => {
      if (serviceId !== "" && !store.view.service.get(serviceId)) this.#dirty.add(serviceId, true);
    };
    await inSlices(store.scan("task"), visit, this.#modules.clock, signal);
  }

  /** Plans as many services as fit into one transaction. */
  #plan(tx: Transaction): void {
    const draft = new Draft();
    let visited = 0;
    let current = "";
    try {
      for (const [id] of this.#dirty) {
        if (draft.full || visited >= SLICE_TASKS_MAX) break;
        current = id;
        visited += 1 + this.#planOne(id, tx.view, draft);
        if (!draft.full) this.#dirty.take(id);
      }
      applyDraft(draft, tx, this.#modules);
    } catch (error) {
      // A plan that was cut short may have left its table half changed.
      this.#tables.delete(current);
      throw error;
    } finally {
      draft.restoreSlots();
    }
  }

  /** @returns how many tasks and nodes were looked at. */
  #planOne(id: string, view: StoreView, draft: Draft): number {
    const service = view.service.get(id);
    const tasks = view.task.by("service", id);
    const time = readClocks(this.#modules.clock);
    this.#timeline.observe(time);
    draft.clearTriggers();
    draft.widenFor(tasks.size);
    if (!service || service.pendingDelete) {
      planRemoval(tasks, draft, (task) => Boolean(handoverItemOf(view, task)));
      if (service && tasks.size === 0) draft.removeService(service);
    } else {
      const ctx = contextOf(service, view, time.nowMs, this.#timeline);
      const plan: ServicePlan = service.spec?.stopped ? planStopped : this.#mode.plan;
      if (service.starts > 0 && finishStop(ctx, this.#table(id, tasks), draft)) draft.wake(ctx.now);
      else if (plan !== planStopped && awaitsPlacementFacts(ctx, view))
        draft.wake(ctx.now + PLACEMENT_CHECK_MS);
      else if (!planPreStart(ctx, view, draft)) plan(ctx, this.#table(id, tasks), draft, view);
    }
    if (tasks.size >= REST_TASKS_MIN && !draft.full) {
      const untilMs = this.#modules.clock.monotonic() + tasks.size / TASKS_PER_REST_MS;
      this.#rests.set(id, { untilMs, isDue: false });
    }
    const { awaitsRunning } = draft;
    const wakeAt = draft.wakeAt - time.nowMs + time.monotonicMs;
    if (wakeAt === Infinity && !awaitsRunning) this.#triggers.delete(id);
    else this.#triggers.set(id, { wakeAt, awaitsRunning });
    return tasks.size + (this.#mode.perNode ? view.node.size : 0);
  }

  #table(id: string, tasks: Iterable<Task>): SlotTable {
    let table = this.#tables.get(id);
    if (table) return table;
    table = new SlotTable(tasks, this.#mode.slotRule, this.#node);
    this.#tables.set(id, table);
    return table;
  }

  #noteService(service: Service, removed: boolean): void {
    this.#markDependents(service.spec?.annotations?.name ?? "");
    if (!this.#owns(service)) return;
    this.#dirty.add(service.id, true);
    if (!removed) {
      this.#dependents.put(service);
      return;
    }
    this.#dependents.remove(service.id);
    this.#tables.delete(service.id);
  }

  #markDependents(name: string): void {
    for (const id of this.#dependents.of(name)) this.#dirty.add(id, true);
  }

  #markTask(task: Task, event: StoreEvent & { readonly kind: "task" }): void {
    if (task.serviceId === "") return;
    this.#tables.get(task.serviceId)?.apply(event.change, event.old, task);
    if (isTaskChange(event, true, this.#node))
      this.#markDependents(task.serviceAnnotations?.name ?? "");
    const service = this.#modules.store.view.service.get(task.serviceId);
    if (!service && this.#modules.store.view.handover.get(task.serviceId))
      this.#markHandoverSource(task.serviceId);
    if (!service || !this.#owns(service)) return;
    const awaitsRunning = this.#triggers.get(service.id)?.awaitsRunning ?? false;
    if (isTaskChange(event, awaitsRunning, this.#node)) this.#markAfterRest(service.id);
  }

  #markNode(event: StoreEvent & { readonly kind: "node" }): void {
    if (!isNodeChange(event.old, event.object, event.change)) return;
    const { view } = this.#modules.store;
    for (const task of view.task.by("node", event.object.id)) {
      this.#tables.get(task.serviceId)?.review(task);
      if (view.handover.get(task.serviceId)) this.#markHandoverSource(task.serviceId);
      this.#markDependents(task.serviceAnnotations?.name ?? "");
      if (!this.#mode.perNode) this.#markOwned(view.service.get(task.serviceId));
    }
    if (this.#mode.perNode) for (const service of view.service.all()) this.#markOwned(service);
    // Services with a timer may have tasks that wait for the data on the removed node.
    if (event.change === ChangeKind.REMOVE)
      for (const id of this.#triggers.keys()) this.#markAfterRest(id);
  }

  /**
   * Queues the services that mount `copy`, a volume on one node, and may be waiting for it. A waiting service always
   * has a timer, so only those in `#triggers` are checked.
   */
  #markWaiting(copy: VolumeCopy): void {
    if (this.#triggers.size === 0) return;
    for (const { id } of volumeLookupOf(this.#modules.store.view).mounting(copy))
      if (this.#triggers.has(id)) this.#markAfterRest(id);
  }

  /**
   * Queues the source service of a handover, whose tasks keep serving a domain or port until another service is ready
   * for it. If the source is removed it has no mode, so the controller that ends the tasks of removed services takes
   * it.
   */
  #markHandoverSource(id: string): void {
    const service = this.#modules.store.view.service.get(id);
    if (service ? this.#owns(service) : this.#mode.endsStrays) this.#dirty.add(id, true);
  }

  #markOwned(service: Service | undefined): void {
    if (service && this.#owns(service)) this.#markAfterRest(service.id);
  }

  #owns(service: Service): boolean {
    return service.spec?.mode === this.#mode.mode;
  }
}
