/** Where the data of a slot is, and whether its next task has to run there. */
import type { Timeline } from "../../../lib/timeline.ts";
import { hasLocalVolume } from "../../../model/task-data.ts";
import { isWanted } from "../../../model/task-state.ts";
import {
  bindingTo,
  importedBinding,
  isSticky,
  UNBOUND,
  type Binding,
  type DataContext,
} from "../../../model/volume-binding.ts";
import type { VolumeLookup } from "../../../model/volume-copies.ts";
import { slotCount, type Locator } from "../../../model/volume-location.ts";
import { volumeRuntime, volumeSources } from "../../../model/volume-mounts.ts";
import { hasStarted, isRecorded } from "../../../model/volume-use.ts";
import { VolumeWait, type Service, type Task } from "../../../proto/generated.ts";
import { bindingByTasks, type Successor } from "./slot-history.ts";

/** How long a task waits for room on the node with its data, while that node is up. */
export const DATA_NODE_WAIT_MS = 30_000;

/** How long a new service waits for an older one to place a volume that both mount. */
const SHARED_WAIT_MS = 5_000;

/** A {@link DataContext} with the records of volumes. */
export interface VolumeContext extends DataContext {
  readonly now: number;
  /** Stored times must be compared with `now` through this timeline. */
  readonly timeline: Timeline;
  readonly volumes: VolumeLookup;
  readonly locator: Locator;
}

/** Whether the volume records determine where the data of a slot with `tasks` is. */
export function goesByRecords({ service }: VolumeContext, tasks: readonly Task[]): boolean {
  return hasLocalVolume(service.spec?.task) && tasks.every(isRecorded);
}

/** When the service no longer waits for others to place the volumes that it shares with them. */
export function sharedWaitEnd({ service, timeline }: VolumeContext): number {
  return timeline.at(service.meta?.createdAtMs ?? 0) + SHARED_WAIT_MS;
}

function startsOneTask(service: Service): boolean {
  const { mode, schedule } = service.spec ?? {};
  return (
    (mode === "replicated" || mode === "replicatedJob") && !schedule && slotCount(service) === 1
  );
}

/** Whether an older service mounts one of the volumes, as in a stack that is being deployed. Both should get the same copy. */
function awaitsSharer(ctx: VolumeContext): boolean {
  const { service, volumes } = ctx;
  if (ctx.now >= sharedWaitEnd(ctx) || !startsOneTask(service)) return false;
  const spec = service.spec?.task;
  return volumeSources(spec).some((name) => {
    const sharers = volumes.mounting({ runtime: volumeRuntime(spec), name });
    const first = sharers.find(startsOneTask);
    const isNew =
      [...volumes.claimedBy({ service: first?.spec?.annotations?.name ?? "", slot: 1 })].length ===
      0;
    return !name.includes("{{") && first !== undefined && first.id !== service.id && isNew;
  });
}

/**
 * Binds the successor of `tasks` to the node with their data, or records that it leaves the data behind. An imported
 * slot starts on its node from the other swarm, which has its image and its data.
 */
export function bindingOf(
  ctx: VolumeContext,
  tasks: readonly Task[],
  successor: Successor,
): Binding {
  const { slot, mayLeave } = successor;
  if (slot === 0) return UNBOUND;
  const locations = goesByRecords(ctx, tasks) ? ctx.locator.locate(slot) : undefined;
  const hasRun = tasks.some(hasStarted) || locations?.some(({ own }) => own);
  const first = hasRun || mayLeave ? undefined : importedBinding(ctx, slot);
  if (first) return first;
  if (!locations) return bindingByTasks(ctx, tasks, successor);
  const recorded = bindingTo(ctx, locations, mayLeave);
  if (recorded) return recorded;
  // A sticky service may have bind mounts too, and a waiting task may predate the volume records.
  const isBound =
    isSticky(ctx.service) || tasks.some((task) => isWanted(task) && task.volumeNodeId !== "");
  const { volumeNodeId } = isBound ? bindingByTasks(ctx, tasks, successor) : UNBOUND;
  if (volumeNodeId !== "") return { ...UNBOUND, volumeNodeId };
  return awaitsSharer(ctx) ? { ...UNBOUND, volumeWait: VolumeWait.SHARED } : UNBOUND;
}
