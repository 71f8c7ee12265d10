import { failedPrecondition } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { nameOf } from "../../model/owner.ts";
import type { SlotHold, Task } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";

/** The writes to `Service.holds`. A hold keeps a replica stopped. Once it is released, the replica starts on the hold's node. */

type Held = Pick<Task, "serviceId" | "slot" | "nodeId">;

/** Changes the holds of each service of `replicas` in one write. Services that were removed are skipped. */
function changeHolds(
  tx: Transaction,
  replicas: readonly Held[],
  change: (holds: readonly SlotHold[], own: readonly Held[]) => readonly SlotHold[],
): void {
  for (const [id, own] of groupBy(replicas, ({ serviceId }) => serviceId)) {
    const service = tx.view.service.get(id);
    if (service) tx.update("service", { ...service, holds: change(service.holds, own) });
  }
}

/** Throws if one of the replicas has a pinned hold, so that its volumes may not be from one moment. */
export function mustNotBeHalfRestored(
  view: StoreView,
  replicas: readonly Pick<Held, "serviceId" | "slot">[],
): void {
  for (const { serviceId, slot } of replicas) {
    const service = view.service.get(serviceId);
    if (!service?.holds.some((hold) => hold.slot === slot && hold.isPinned)) continue;
    const text = `a restore has replaced only a part of the volumes of ${nameOf(service)}.${slot}. Next: swarm doctor`;
    throw failedPrecondition(text, {
      details: { reason: "half-restored", name: `${nameOf(service)}.${slot}` },
    });
  }
}

/**
 * Gives each replica a new hold on its `nodeId`. A pinned one outlasts the operation, its lease and its leader. So the lease
 * does not entitle the caller to replace it: only {@link releaseHolds} ends it, once the replica has a whole set.
 */
export function putHolds(
  tx: Transaction,
  replicas: readonly Held[],
  kind: "held" | "pinned" | "released",
): void {
  if (kind !== "pinned") mustNotBeHalfRestored(tx.view, replicas);
  const flags = { isReleased: kind === "released", isPinned: kind === "pinned" };
  changeHolds(tx, replicas, (holds, own) => [
    ...holds.filter((hold) => !own.some(({ slot }) => slot === hold.slot)),
    ...own.map(({ slot, nodeId }) => ({ slot, nodeId, ...flags })),
  ]);
}

/** Lets the replicas that are still held start on `nodeId`, which has all their data. Throws if a service was removed. */
export function releaseOn(tx: Transaction, replicas: readonly Held[], nodeId: string): void {
  for (const { serviceId } of replicas) tx.view.service.resolve(serviceId);
  changeHolds(tx, replicas, (holds, own) =>
    holds.map((hold) => {
      const isOwn = !hold.isReleased && own.some(({ slot }) => slot === hold.slot);
      return isOwn ? { slot: hold.slot, nodeId, isReleased: true, isPinned: false } : hold;
    }),
  );
}

/** Lets the replicas start on `nodeId`, or on the nodes of their holds. One that did not run is only no longer kept from it. */
export function releaseHolds(tx: Transaction, replicas: readonly Held[], nodeId = ""): void {
  changeHolds(tx, replicas, (holds, own) =>
    holds.flatMap((hold) => {
      if (!own.some(({ slot }) => slot === hold.slot)) return [hold];
      if (hold.nodeId === "") return [];
      return [{ ...hold, nodeId: nodeId || hold.nodeId, isReleased: true, isPinned: false }];
    }),
  );
}
