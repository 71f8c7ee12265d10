import { bindReleased } from "../../../model/data/binding.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { newTask } from "./new-task.ts";
import {
  contextAt,
  DATA_NODE_WAIT_MS,
  historyOf,
  startedIfAllowed,
  type ServiceContext,
} from "./service-context.ts";
import { stop } from "./stops.ts";
import { BY_NUMBER, slotAt, type Slots } from "./slot.ts";

/**
 * Applies the service's holds, each of which keeps one replica stopped while its volumes are moved, backed up or
 * restored. Once a hold is released, starts the replica on the node with its data, whatever the restart policy says.
 * @returns whether the service's holds have changed, so that nothing else may write it in this step
 */
export function planHolds(ctx: ServiceContext, slots: Slots, draft: Draft): boolean {
  const { service } = ctx;
  for (const { slot: number, nodeId, isReleased } of service.holds) {
    // A hold on slot 0 belongs to a global service. Its holds get here only while the service is stopped, so no task
    // has to stop or start.
    if (number === 0) continue;
    const slot = slotAt(slots, BY_NUMBER, number);
    // `minimum: 0`, because `skep.min-available` was checked when the hold was taken, and a user may have overruled it
    // then.
    for (const task of isReleased ? [] : slot.wanted)
      stop(ctx, slot, { cause: "copy", task, minimum: 0 }, draft);
    // A hold may be released before its task was ever stopped. The slot then needs no new task.
    if (!isReleased || slot.wanted.length > 0) continue;
    const at = contextAt(ctx, slot);
    const { notes, ...binding } = bindReleased(at, historyOf(at, slot), { slot: number, nodeId });
    const reason = "started again after an operation on its volumes or a restore of the swarm";
    const origin = make("TaskOrigin", { reason, ...notes });
    const task = { ...newTask(at, slot, TaskState.READY, origin), ...binding };
    // The replica ran a moment ago, so it does not wait for its dependencies. Dependencies that share its volumes may
    // still be stopped by holds of their own.
    const started = startedIfAllowed({ ...at, dependencyWait: "" }, slot, task);
    // In a stopped service the task is not started. It only records which node has the replica's data.
    draft.create(slot, service.spec?.stopped ? task : started);
    draft.wake(ctx.now + DATA_NODE_WAIT_MS);
  }
  const holds = service.holds.filter(({ isReleased }) => !isReleased);
  if (holds.length === service.holds.length) return false;
  draft.updateService({ ...service, holds });
  return true;
}
