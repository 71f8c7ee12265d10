/** Where the data of a slot is, and whether its next task has to run there. */
import { mountsAny, sharedDataOf } from "../../../model/data/shared-data.ts";
import { writtenNodesOf } from "../../../model/data/slot-directories.ts";
import { hasLocalVolume } from "../../../model/data/task-storage.ts";
import { isWanted } from "../../../model/task-state.ts";
import {
  bindingTo,
  importedBinding,
  isSticky,
  mustWait,
  UNBOUND,
  waitsFor,
  type Binding,
} from "../../../model/data/volume-binding.ts";
import { slotCount, type Locator } from "../../../model/data/volume-location.ts";
import { hasStarted, isRecorded } from "../../../model/data/volume-use.ts";
import { VolumeWait, type Task } from "../../../proto/generated.ts";
import { firstNodeOf, type PlacementContext } from "./first-placement.ts";
import { bindingByTasks, type Successor } from "../../../model/data/slot-history.ts";
import { imageVolumeNodeOf } from "./image-volumes.ts";

/** How long a task waits for room on the node with its data, while that node is up. */
export const DATA_NODE_WAIT_MS = 30_000;

/** A {@link PlacementContext} that finds the volumes of the service's replicas. */
export interface VolumeContext extends PlacementContext {
  readonly locator: Locator;
}

/** Whether the volume records determine where the data of a slot with `tasks` is. */
export function goesByRecords({ service }: VolumeContext, tasks: readonly Task[]): boolean {
  return hasLocalVolume(service.spec?.task) && tasks.every(isRecorded);
}

/**
 * Binds the successor of `tasks` to the node with their data, or records that it leaves the data behind. The first of these
 * that knows a node decides: the swarm that the service was imported from, its volumes, its directories, the services
 * that it is linked with, and the volumes of its image.
 */
export function bindingOf(
  ctx: VolumeContext,
  tasks: readonly Task[],
  successor: Successor,
): Binding {
  const { slot, mayLeave } = successor;
  if (slot === 0) return UNBOUND;
  const locations = goesByRecords(ctx, tasks) ? ctx.locator.locate(slot) : undefined;
  const hasOwnCopy = locations?.some(({ own }) => own) ?? false;
  const isFirst = !hasOwnCopy && !mayLeave && !tasks.some(hasStarted);
  const imported = isFirst ? importedBinding(ctx, slot) : undefined;
  if (imported) return imported;
  const home = writtenNodesOf(ctx, tasks, slot).at(-1)?.nodeId;
  const recorded = locations && bindingTo(ctx, locations, mayLeave);
  if (recorded) {
    // A volume that the service mounts from now on must not take it away from its directories.
    const isSplit = home !== undefined && !hasOwnCopy && recorded.volumeNodeId !== home;
    return isSplit && mustWait(ctx) ? { ...UNBOUND, volumeWait: VolumeWait.SPLIT } : recorded;
  }
  const byTasks = followsReplicas(ctx, tasks, home)
    ? UNBOUND
    : unrecordedBinding(ctx, tasks, successor, locations !== undefined);
  if (byTasks.volumeNodeId !== "" || byTasks.leftVolumes) return byTasks;
  if (home !== undefined) return directoryBinding(ctx, home, mayLeave);
  if (mayLeave) return UNBOUND;
  return { ...UNBOUND, volumeNodeId: firstNodeOf(ctx)?.id ?? imageVolumeNodeOf(ctx, tasks, slot) };
}

/** Whether the slot's last node does not count: the directory that it shares with other replicas has one, or it has yet to use their data. */
function followsReplicas(
  { service, volumes }: VolumeContext,
  tasks: readonly Task[],
  home: string | undefined,
): boolean {
  const shared = slotCount(service) > 1 ? sharedDataOf(service, volumes) : [];
  if (shared.length === 0) return false;
  return home !== undefined || !tasks.some((task) => hasStarted(task) && mountsAny(task, shared));
}

/** The binding by the slot's tasks. Once the records cover the slot, that matters only for a sticky or waiting task. */
function unrecordedBinding(
  ctx: VolumeContext,
  tasks: readonly Task[],
  successor: Successor,
  hasRecords: boolean,
): Binding {
  if (!hasRecords) return bindingByTasks(ctx, tasks, successor);
  const isBound =
    isSticky(ctx.service) || tasks.some((task) => isWanted(task) && task.volumeNodeId !== "");
  const { volumeNodeId } = isBound ? bindingByTasks(ctx, tasks, successor) : UNBOUND;
  return { ...UNBOUND, volumeNodeId };
}

/** Under the policy `wait`, a task stays bound even to a node that was removed, until a user chooses another. */
function directoryBinding(ctx: VolumeContext, nodeId: string, mayLeave: boolean): Binding {
  const host = ctx.node(nodeId);
  const stays = host ? !mayLeave && waitsFor(ctx, host) : mustWait(ctx);
  return stays ? { ...UNBOUND, volumeNodeId: nodeId } : UNBOUND;
}
