import type { Clock } from "../../lib/clock.ts";
import { SLOTS_SHOWN_MAX } from "../../contract/api/extensions.ts";
import { DETACHED_LABEL } from "../../contract/api/labels.ts";
import { inSlices } from "../../lib/in-slices.ts";
import { addTo } from "../../lib/multimap.ts";
import { leftDirectoriesOf, leftVolumesOf } from "../../model/data/task-notes.ts";
import { labelOf } from "../../model/owner.ts";
import { isStoppedOrAtZero } from "../../model/scale.ts";
import { type SlotId, slotIdOf } from "../../model/stop-rule.ts";
import {
  isLive,
  isLost,
  isOnNode,
  isUnready,
  stateOf,
  hasFailed,
  hasSucceeded,
} from "../../model/task-state.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import { mayComplete } from "../../model/completion.ts";

type Cause =
  | "detached"
  | "failed"
  | "exited"
  | "waits"
  | "lost"
  | "paused"
  | "unready"
  | "volumes"
  | "options"
  | "files"
  | "sidecar"
  | "restarted";

/**
 * Whether the task exited with 0 and is not restarted. That needs attention, because it may have been meant to keep
 * running.
 */
function hasExited(task: Task, view: StoreView): boolean {
  return hasSucceeded(task) && mayComplete(view.service.get(task.serviceId)?.spec ?? null);
}

/** Why the slot with these tasks needs attention; undefined if it does not. */
function causeOf(tasks: readonly Task[], view: StoreView): Cause | undefined {
  // A detached run is always listed: no client watches it, and only its tasks show whether its command is running, has
  // ended or was interrupted.
  const service = view.service.get(tasks[0]?.serviceId ?? "");
  if (labelOf(service?.spec ?? null, DETACHED_LABEL) !== "") return "detached";
  const mayRunOn = (task: Task): boolean => isOnNode(task) && isLost(view.node.get(task.nodeId));
  if (service && isStoppedOrAtZero(service) && tasks.some(mayRunOn)) return "lost";
  const open = tasks.filter(isLive);
  const runs = open.length > 0 && open.every((task) => stateOf(task) === TaskState.RUNNING);
  if (!runs && tasks.some(hasFailed)) return "failed";
  const hasChangedFiles = tasks.some(
    ({ status }) =>
      status?.container?.changedFiles.length || status?.container?.setAsideFiles.length,
  );
  if (open.length === 0 && tasks.some((task) => hasExited(task, view))) return "exited";
  if (open.length === 0) return hasChangedFiles ? "files" : undefined;
  if (!runs) return "waits";
  if (open.some(({ nodeId }) => isLost(view.node.get(nodeId)))) return "lost";
  if (open.some(({ status }) => status?.container?.paused)) return "paused";
  if (open.some(isUnready)) return "unready";
  if (open.some((task) => leftVolumesOf(task) || leftDirectoriesOf(task).length > 0))
    return "volumes";
  if (open.some(({ status }) => status?.container?.outdatedVolumes.length)) return "options";
  if (open.some(({ status }) => status?.container?.extras.some(({ err }) => err))) return "sidecar";
  if (hasChangedFiles) return "files";
  return tasks.some(hasFailed) ? "restarted" : undefined;
}

/**
 * A quick predicate that accepts at least the tasks that {@link troubled} does. A slot needs attention only if one of its
 * tasks would do so alone, so the many healthy slots need not be looked up.
 */
export async function maybeTroubled(
  view: () => StoreView,
  clock: Pick<Clock, "turn">,
): Promise<(task: Task) => boolean> {
  const byService = new Map<string, Set<SlotId>>();
  const visit = (task: Task): void => {
    if (causeOf([task], view()) !== undefined) addTo(byService, task.serviceId, slotIdOf(task));
  };
  await inSlices([...view().task.all()], visit, clock, new AbortController().signal);
  return (task) => byService.get(task.serviceId)?.has(slotIdOf(task)) ?? false;
}

/** A predicate for tasks whose slot needs attention. Per listing, it accepts a limited number of slots per service. */
export function troubled(view: () => StoreView): (task: Task) => boolean {
  const passed = new Set<string>();
  const counts = new Map<string, number>();
  return (task) => {
    if (task.serviceId === "") return false;
    const key = slotKey(task);
    if (passed.has(key)) return true;
    const cause = causeOf([...view().task.by("slot", key)], view());
    if (cause === undefined) return false;
    const group = `${task.serviceId} ${cause}`;
    const count = counts.get(group) ?? 0;
    if (count >= SLOTS_SHOWN_MAX) return false;
    counts.set(group, count + 1);
    passed.add(key);
    return true;
  };
}
