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

/** Throws if one of the replicas has a pinned hold: a restore has replaced only some of its volumes. */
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
 * Gives each replica a new hold on its `nodeId`. A pinned hold outlasts its operation and its leader, so that a
 * half-restored replica stays stopped. Another operation may not replace it; only {@link releaseHolds} ends it, once
 * all volumes are restored.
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

/**
 * Releases the holds, so that the replicas start on `nodeId`, or else on their holds' nodes. A hold without a node, for
 * a replica that was not running, is simply removed.
 */
export function releaseHolds(tx: Transaction, replicas: readonly Held[], nodeId = ""): void {
  changeHolds(tx, replicas, (holds, own) =>
    holds.flatMap((hold) => {
      if (!own.some(({ slot }) => slot === hold.slot)) return [hold];
      if (hold.nodeId === "") return [];
      return [{ ...hold, nodeId: nodeId || hold.nodeId, isReleased: true, isPinned: false }];
    }),
  );
}
