/**
 * Explains to users the decisions of the stop rule (model/stop-rule.ts), which says when a running task may stop and
 * its successor may start. Used in `swarm task why` and in the plans of updates.
 */
import { briefDuration, NS_PER_MS } from "../../lib/units.ts";
import { isStoppingFirst } from "../../model/replacement-phase.ts";
import { decide, startsFirst } from "../../model/stop-rule.ts";
import {
  hostnameOf,
  isLive,
  isSilent,
  isVacated,
  isWanted,
  serves,
  stateOf,
} from "../../model/task-state.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { updateOptions } from "../../model/update-options.ts";
import { isJob } from "../../model/workload.ts";
import { TaskState, type Service, type Task } from "../../proto/generated.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";

/** What the stop rule makes a task or its successor wait for, phrased to follow "It waits for"; empty if nothing. */
export function replacementText(view: StoreView, task: Task): string {
  const service = view.service.get(task.serviceId);
  if (!service || !isLive(task)) return "";
  if (task.origin?.waitsFor) return `its turn, because ${task.origin.waitsFor}`;
  if (stateOf(task) !== TaskState.RUNNING) return "";
  const successor = [...view.task.by("slot", slotKey(task))].find(
    (other) => other.id !== task.id && isWanted(other) && other.desiredState === TaskState.READY,
  );
  if (successor?.origin?.waitsFor) return `its turn to stop, because ${successor.origin.waitsFor}`;
  if (successor && isStoppingFirst(task))
    return `its successor ${successor.id} to be prepared, and stops then`;
  if (!isVacated(view.node.get(task.nodeId))) return "";
  // Without a successor, as in a global service, no task has recorded the reason, so ask the stop rule again.
  const decision = decide(ruleContextOf(service, view), { kind: "stop", cause: "drain", task });
  return decision.isAllowed ? "" : `its turn to stop, because ${decision.reason}`;
}

/** How an update to `service` would replace its `outdated` tasks, and what would hold it up now. */
export function replacementNotes(
  view: StoreView,
  service: Service,
  outdated: readonly Task[],
): readonly string[] {
  const ctx = ruleContextOf(service, view);
  const task = outdated.find((one) => serves(one, ctx.node));
  if (!task || isJob(service.spec)) return [];
  const { firstWatchMs } = updateOptions(service);
  const watch = `The first new task is watched for ${briefDuration(firstWatchMs * NS_PER_MS)} before others follow.`;
  const watches = firstWatchMs > 0 && outdated.length > 1 ? [watch] : [];
  if (startsFirst(ctx, "update", task)) {
    const both = storageOf(task.spec).isWritable
      ? " Until then, both write to the same storage."
      : "";
    return [`Each old task stops when its successor is ready.${both}`, ...watches];
  }
  const causes = new Map<unknown, string>();
  for (const { id, nodeId } of outdated)
    if (nodeId !== "" && isSilent(ctx.node(nodeId)))
      causes.set(id, `the replica on node ${hostnameOf(nodeId, ctx.node)} is missing`);
  const down = { size: causes.size, causes };
  const decision = decide(ctx, { kind: "stop", cause: "update", task, down });
  const waits = decision.isAllowed ? [] : [`The update would wait, because ${decision.reason}.`];
  return ["Each old task stops when its successor is prepared.", ...watches, ...waits];
}
