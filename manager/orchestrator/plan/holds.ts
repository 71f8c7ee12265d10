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
 * Stops the replicas that are held, and starts those that were released on the node with their data, whatever the
 * restart policy says.
 * @returns whether the service's holds have changed, so that nothing else may write it in this step
 */
export function planHolds(ctx: ServiceContext, slots: Slots, draft: Draft): boolean {
  const { service } = ctx;
  for (const { slot: number, nodeId, isReleased } of service.holds) {
    // That of a global service gets here only while the service is stopped, so it has nothing to stop or to start.
    if (number === 0) continue;
    const slot = slotAt(slots, BY_NUMBER, number);
    // The rule was asked about the service's limit when the hold was taken, and a user may have overruled that.
    for (const task of isReleased ? [] : slot.wanted)
      stop(ctx, slot, { cause: "copy", task, minimum: 0 }, draft);
    // A hold may be released before its task was ever stopped.
    if (!isReleased || slot.wanted.length > 0) continue;
    const at = contextAt(ctx, slot);
    const { notes, ...binding } = bindReleased(at, historyOf(at, slot), { slot: number, nodeId });
    const reason = "started again after an operation on its volumes or a restore of the swarm";
    const origin = make("TaskOrigin", { reason, ...notes });
    const task = { ...newTask(at, slot, TaskState.READY, origin), ...binding };
    // It ran a moment ago, so it does not wait for its dependencies. Those that share its volumes may be held too.
    const started = startedIfAllowed({ ...at, held: "" }, slot, task);
    // In a stopped service, the task only records the node.
    draft.create(slot, service.spec?.stopped ? task : started);
    draft.wake(ctx.now + DATA_NODE_WAIT_MS);
  }
  const holds = service.holds.filter(({ isReleased }) => !isReleased);
  if (holds.length === service.holds.length) return false;
  draft.updateService({ ...service, holds });
  return true;
}
