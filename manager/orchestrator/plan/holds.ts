import { awaitsSteps } from "../../../model/pre-start.ts";
import { bindingTo, UNBOUND } from "../../../model/volume-binding.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { newTask } from "./new-task.ts";
import { contextAt, historyOf, isOccupied, type ServiceContext } from "./service-context.ts";
import { DATA_NODE_WAIT_MS, goesByRecords } from "./slot-data.ts";
import { BY_NUMBER, slotAt, type Slots } from "./slot.ts";

/**
 * Stops the replicas that are held, and starts those that were released on the node with their data, whatever the
 * restart policy says. That node comes from the volume records, or otherwise from the hold.
 * @returns whether the service's holds have changed, so that nothing else may write it in this step
 */
export function planHolds(ctx: ServiceContext, slots: Slots, draft: Draft): boolean {
  const { service } = ctx;
  for (const { slot: number, nodeId, isReleased } of service.holds) {
    const slot = slotAt(slots, BY_NUMBER, number);
    if (!isReleased) for (const task of slot.wanted) draft.end(slot, task, TaskState.SHUTDOWN);
    // A hold may be released before its task was ever stopped.
    if (!isReleased || slot.wanted.length > 0) continue;
    const at = contextAt(ctx, slot);
    const locations = goesByRecords(at, historyOf(at, slot)) ? at.locator.locate(number) : [];
    const { leftVolumes, ...binding } = bindingTo(at, locations, false) ?? {
      ...UNBOUND,
      volumeNodeId: nodeId,
    };
    const origin = make("TaskOrigin", {
      reason: "started again after its volumes were copied",
      leftVolumes,
    });
    const waits = isOccupied(ctx, slot) || (at === ctx && awaitsSteps(service));
    const desired = waits ? TaskState.READY : TaskState.RUNNING;
    draft.create(slot, { ...newTask(at, slot, desired, origin), ...binding });
    draft.wake(ctx.now + DATA_NODE_WAIT_MS);
  }
  const holds = service.holds.filter(({ isReleased }) => !isReleased);
  if (holds.length === service.holds.length) return false;
  draft.updateService({ ...service, holds });
  return true;
}
