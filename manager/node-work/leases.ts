import { DETACHED_LABEL } from "../../contract/api/labels.ts";
import { SwarmError } from "../../lib/errors.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { labelOf } from "../../model/owner.ts";
import { DataOperationPhase as Phase, type Service, type SlotHold } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { Controller } from "../store/controller.ts";
import { Isolation, type IsolationModules } from "../store/isolation.ts";
import type { Store } from "../store/store.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";

/**
 * The key of a lease on a replica. The lease also owns the replica's hold, the stored marker that keeps it stopped
 * while its volumes are moved, backed up or restored.
 */
export function slotLease(serviceId: string, slot: number): string {
  return `${serviceId}/${slot}`;
}

export function isDetachedRun({ isOneOff, spec }: Service): boolean {
  return isOneOff && labelOf(spec, DETACHED_LABEL) !== "";
}

function needsLease(service: Service): boolean {
  return service.isOneOff && !isDetachedRun(service);
}

/** Whether a restore has begun to replace the data of a copy (a volume on one node), and will go on with that. */
function isBeingExchanged(view: StoreView, id: string): boolean {
  return [...view.dataOperation.all()].some(
    ({ phase, restore }) =>
      (phase === Phase.RUNNING || phase === Phase.WAITING) &&
      restore?.volumes.some((one) => one.before && !one.isDone && copyId(one.nodeId, one) === id),
  );
}

/** The operation has done nothing, and can be tried again in a moment. */
export class Busy extends SwarmError {}

/** Leases that end together. */
export class LeaseSet implements Disposable {
  readonly #leases: Disposable[] = [];

  add(lease: Disposable): void {
    this.#leases.push(lease);
  }

  [Symbol.dispose](): void {
    for (const lease of this.#leases.splice(0)) lease[Symbol.dispose]();
  }
}

/**
 * In-memory leases that give a running operation exclusive use of a replica, a volume or a one-off service. As with an
 * etcd lease, what is attached to one ends with it: the replica's hold is released, the volume's copy is unlocked, and
 * the one-off service is removed. A new leader has no leases, so it cleans up after its predecessor in the same way.
 * Only a pinned hold stays (the replica's volumes may be partly replaced), and the lock of a copy whose restore will
 * make another attempt.
 */
export class Leases implements Controller {
  readonly kinds = ["service", "volumeCopy", "dataOperation"] as const;
  readonly isolation: Isolation;
  readonly #store: Store;
  readonly #taken = new Set<string>();
  /** Services that have holds or are one-off. */
  readonly #watched = new Set<string>();
  readonly #locked = new Set<string>();
  #wake: () => void = () => {};

  constructor(store: Store, modules: IsolationModules = {}) {
    this.#store = store;
    this.isolation = new Isolation({ loop: "leases", kind: "service" }, modules);
  }

  /**
   * Takes a lease until it is disposed.
   * @throws SwarmError `failed-precondition` if another operation has it; `what` names it
   */
  take(key: string, what: string): Disposable {
    if (this.#taken.has(key))
      throw new Busy(
        "failed-precondition",
        `another command is moving, backing up or restoring ${what}: try again when it has ended`,
        { details: { reason: "busy", name: what } },
      );
    this.#taken.add(key);
    return {
      [Symbol.dispose]: () => {
        this.#taken.delete(key);
        this.#wake();
      },
    };
  }

  has(key: string): boolean {
    return this.#taken.has(key);
  }

  init(view: StoreView, wake: () => void): void {
    this.#wake = wake;
    for (const service of view.service.all()) this.#note(service);
    for (const { id, isLocked } of view.volumeCopy.all()) if (isLocked) this.#locked.add(id);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "service") this.#note(event.object);
    else if (event.kind === "volumeCopy" && event.object.isLocked)
      this.#locked.add(event.object.id);
  }

  async act(signal: AbortSignal): Promise<undefined> {
    if (this.#watched.size + this.#locked.size === 0) return undefined;
    await this.#store.update(
      (tx) => {
        for (const id of this.#watched) this.isolation.attempt(id, () => this.#plan(id, tx));
        for (const id of this.#locked) {
          const copy = tx.view.volumeCopy.get(id);
          if (!copy?.isLocked) this.#locked.delete(id);
          else if (!this.#taken.has(id) && !isBeingExchanged(tx.view, id))
            tx.update("volumeCopy", { ...copy, isLocked: false });
        }
      },
      decidedBy("the end of a command", signal),
    );
    return undefined;
  }

  #plan(id: string, tx: Transaction): void {
    const service = tx.view.service.get(id);
    if (!service) this.#watched.delete(id);
    else if (needsLease(service) && !this.#taken.has(id)) tx.remove("service", service);
    else if (service.holds.some((hold) => this.#isLeft(id, hold)))
      tx.update("service", this.#released(service));
  }

  #note(service: Service): void {
    const { id, holds } = service;
    if (needsLease(service) || holds.length > 0) this.#watched.add(id);
    else this.#watched.delete(id);
  }

  #isLeft(serviceId: string, { slot, isReleased, isPinned }: SlotHold): boolean {
    return !isReleased && !isPinned && !this.#taken.has(slotLease(serviceId, slot));
  }

  #released(service: Service): Service {
    const holds = service.holds.map((hold) =>
      this.#isLeft(service.id, hold) ? { ...hold, isReleased: true } : hold,
    );
    return { ...service, holds };
  }
}
