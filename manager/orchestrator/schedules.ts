import { lookIn } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { hasEnded } from "../../model/task-state.ts";
import { ChangeKind, type Service } from "../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import type { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { TRANSACTION_CHANGES_MAX } from "./plan/draft.ts";
import { planSchedule, type SchedulePlan } from "./plan/schedule.ts";
import { BY_NODE, BY_NUMBER } from "./plan/slot.ts";
import { WorkQueue } from "./work-queue.ts";

/** Starts the runs of scheduled jobs. The controllers of jobs do the rest. */
class Schedules implements Controller {
  readonly kinds = ["service", "task"] as const;
  readonly #modules: WithStore;
  readonly #dirty: WorkQueue<true>;
  /** When each scheduled job has to be checked next. */
  readonly #wakeAt = new Map<string, number>();
  /** The time of the last check. */
  #lookedAt = 0;

  constructor(modules: WithStore) {
    this.#modules = modules;
    this.#dirty = new WorkQueue("schedules", "service", modules);
  }

  get isolation(): Isolation {
    return this.#dirty.isolation;
  }

  retry(key: string): void {
    this.#dirty.retry(key);
  }

  init(view: StoreView): void {
    for (const service of view.service.all()) this.#note(service);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "service") {
      if (event.change === ChangeKind.REMOVE) this.#wakeAt.delete(event.object.id);
      else this.#note(event.object);
    } else if (event.kind === "task") {
      const { serviceId } = event.object;
      if (this.#wakeAt.has(serviceId) && hasEnded(event.object)) this.#dirty.add(serviceId, true);
    }
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const now = this.#modules.clock.now();
    // If the clock was set back, all next runs have to be computed again.
    const isSetBack = now < this.#lookedAt;
    this.#lookedAt = now;
    for (const [id, at] of this.#wakeAt) if (isSetBack || at <= now) this.#dirty.add(id, true);
    const retryMs = await this.#dirty.process(this.#modules, (tx) => this.#plan(tx), signal);
    if (retryMs !== undefined || this.#wakeAt.size === 0) return retryMs;
    return lookIn(this.#modules.clock, Math.min(...this.#wakeAt.values()));
  }

  #note(service: Service): void {
    if (service.spec?.schedule) this.#dirty.add(service.id, true);
    else this.#wakeAt.delete(service.id);
  }

  #plan(tx: Transaction): void {
    for (const [id] of this.#dirty) {
      if (tx.size >= TRANSACTION_CHANGES_MAX) return;
      this.#dirty.take(id);
      const service = tx.view.service.get(id);
      if (!service?.spec?.schedule || service.pendingDelete) continue;
      const { begun, wakeAt } = this.#planOne(service, tx.view);
      if (begun) tx.update("service", begun);
      this.#wakeAt.set(id, wakeAt);
    }
  }

  #planOne(service: Service, view: StoreView): SchedulePlan {
    const tasks = view.task.by("service", service.id);
    const rule = service.spec?.mode === "globalJob" ? BY_NODE : BY_NUMBER;
    const { clock, log, faults } = this.#modules;
    try {
      return planSchedule(service, { tasks, rule, now: clock.now() });
    } catch (error) {
      // With fault tracking, the work queue isolates the failing job and reports it.
      if (faults) throw error;
      // An invalid schedule must not stop the other jobs.
      log.warn({ serviceId: service.id, reason: messageOf(error) }, "schedule cannot be read");
      return { begun: undefined, wakeAt: Infinity };
    }
  }
}

/** Starts the runs of scheduled jobs on time, until `signal` aborts. */
export function runSchedules(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new Schedules(modules), modules, signal);
}
