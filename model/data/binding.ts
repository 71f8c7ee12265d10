/**
 * Decides whether a replica's next task is bound to the node with its data, may run elsewhere, or has to wait. A "copy"
 * is a volume on one node, and a replica "claims" the copy that it uses. Image volumes are those that only an image
 * declares. Under the volume policy `wait`, a replica never starts without its data; under `start-empty` it may. Pure.
 */
import {
  VolumeWait,
  type LeftVolumes,
  type Node,
  type Task,
  type TaskOrigin,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { refusingConditions } from "../conditions.ts";
import { importedNode } from "../imported.ts";
import { slotCount } from "../scale.ts";
import { isSchedulable, isWanted } from "../task-state.ts";
import { isDeleted, isMissing, roleOf } from "./copy-state.ts";
import { firstNodeOf, type PlacementContext } from "./first-node.ts";
import { goesByRecords, type Locator, type ReplicaData, type VolumeLocation } from "./locator.ts";
import { mountsAny, sharedDataOf } from "./shared-data.ts";
import { withNode } from "./slot-directories.ts";
import { storageOf } from "./task-storage.ts";
import { lastUsed, laterSelf } from "./volume-copies.ts";
import {
  hasWaitPolicy,
  isSticky,
  mayReturnTo,
  mustWait,
  waitsFor,
  type DataContext,
} from "./volume-policy.ts";
import { hasStarted } from "./volume-use.ts";

export interface BindingContext extends PlacementContext {
  readonly locator: Locator;
}

/** The next task of a slot. */
export interface Successor {
  readonly slot: number;
  /** Whether the task has given up waiting for room on the node with its data. */
  readonly mayLeave: boolean;
  readonly isRestart: boolean;
}

/** The fields of a new task that concern its slot's data. */
export interface BoundTask extends Pick<Task, "volumeNodeId" | "volumeWait"> {
  /** The fields for the task's `origin`. */
  readonly notes: Pick<TaskOrigin, "leftVolumes" | "writtenNodes">;
}

export interface Binding {
  /** The only node that may run the task; empty = any. */
  readonly volumeNodeId: string;
  readonly volumeWait: VolumeWait;
  /** The node with volumes that the task may start without. */
  readonly left: LeftVolumes | null;
}

export const NO_NOTES: BoundTask["notes"] = { leftVolumes: null, writtenNodes: [] };

const UNBOUND: Binding = { volumeNodeId: "", volumeWait: VolumeWait.NONE, left: null };

/** @param volumeNodeId empty = any node; the binding then only records `left`, the node whose data the task may start without */
function boundTo(volumeNodeId: string, left: Binding["left"] = null): Binding {
  return { ...UNBOUND, volumeNodeId, left };
}

function waiting(volumeWait: VolumeWait): Binding {
  return { ...UNBOUND, volumeWait };
}

/** Whether the copy's node is still in the swarm, and the policy lets the task wait for it. */
function isWorthWaitingFor(ctx: DataContext, copy: LeftVolumes, mayLeave: boolean): boolean {
  const host = ctx.node(copy.nodeId);
  return host !== undefined && !mayLeave && waitsFor(ctx, host);
}

/** Binds the successor of `tasks` to the node with their data, or notes that it leaves the data behind. */
export function bindTask(
  ctx: BindingContext,
  tasks: readonly Task[],
  successor: Successor,
): BoundTask {
  // A global service's task is assigned to its node already.
  if (successor.slot === 0) return withNotes(UNBOUND, []);
  const data = ctx.locator.locate(successor.slot, tasks);
  return withNotes(bindingOf(ctx, data, tasks, successor), writtenNodesIn(data));
}

/**
 * Like {@link bindTask}, for a replica whose hold (the marker that kept it stopped) a move, backup or restore has
 * released. If its volumes have no records, the hold's node is used.
 */
export function bindReleased(
  ctx: BindingContext,
  tasks: readonly Task[],
  { slot, nodeId }: { readonly slot: number; readonly nodeId: string },
): BoundTask {
  const data = ctx.locator.locate(slot, tasks);
  const binding =
    byVolumes(ctx, data.volumes, false) ?? boundTo(nodeId || (data.directories.copy?.nodeId ?? ""));
  const before = writtenNodesIn(data);
  const hasMoved = before.length > 0 && binding.volumeNodeId !== "";
  return withNotes(binding, hasMoved ? withNode(before, binding.volumeNodeId, ctx) : before);
}

function writtenNodesIn({ directories: { copy, left } }: ReplicaData): readonly LeftVolumes[] {
  return copy ? [...left, copy] : left;
}

function withNotes({ left, ...fields }: Binding, writtenNodes: readonly LeftVolumes[]): BoundTask {
  const hasNotes = left !== null || writtenNodes.length > 0;
  return { ...fields, notes: hasNotes ? { leftVolumes: left, writtenNodes } : NO_NOTES };
}

/** Tries the numbered steps in order. The first that yields a node or a wait decides. */
function bindingOf(
  ctx: BindingContext,
  { volumes: all, directories, imageVolumes, lastNode }: ReplicaData,
  tasks: readonly Task[],
  { slot, mayLeave, isRestart }: Successor,
): Binding {
  const hasRecords = goesByRecords(ctx.service, tasks);
  const home = directories.copy;
  // A disposable volume (one with only temporary files or logs) never takes a replica away from its directories, or
  // from files that are not recorded yet.
  const hasOthers = home !== undefined || imageVolumes.hasFiles;
  const volumes = hasOthers ? all.filter(({ isDisposable }) => !isDisposable) : all;
  const hasOwnCopy = hasRecords && volumes.some(({ why }) => why === "claim");
  // 1. A replica that has never run here goes where it was in the swarm that it was imported from.
  const isFirst = !hasOwnCopy && !mayLeave && !tasks.some(hasStarted);
  const imported = isFirst ? byImport(ctx, slot) : undefined;
  if (imported) return imported;
  // 2. The replica's named volumes. A newly mounted one must not pull it away from its bind mounts.
  const recorded = byVolumes(ctx, volumes, mayLeave);
  const isSplit = home && !hasOwnCopy && recorded?.volumeNodeId !== home.nodeId;
  if (recorded) return isSplit && mustWait(ctx) ? waiting(VolumeWait.SPLIT) : recorded;
  // 3. The node of the replica's last task. Once the volume records are up to date, that matters only for a sticky
  // service (whose replicas always return to their nodes) or a task that is bound already.
  const isPinned =
    isSticky(ctx.service) || tasks.some((task) => isWanted(task) && task.volumeNodeId !== "");
  if (lastNode.copy && (!hasRecords || isPinned) && !followsReplicas(ctx, tasks, home)) {
    // A restart inherits the note of where the data was left, so that a task that crashes on an empty volume does not
    // erase it.
    const before = isRestart && !hasRecords ? lastNode.left[0] : null;
    if (isWorthWaitingFor(ctx, lastNode.copy, mayLeave))
      return boundTo(lastNode.copy.nodeId, before);
    if (lastNode.hasVolumes && !hasRecords) return boundTo("", lastNode.copy);
  }
  // 4. The replica's bind mounts. Under the policy `wait`, it stays bound even to a removed node, until a user chooses
  // another.
  if (home) {
    const stays = ctx.node(home.nodeId) ? isWorthWaitingFor(ctx, home, mayLeave) : mustWait(ctx);
    return stays ? boundTo(home.nodeId) : UNBOUND;
  }
  // 5. Files in the replica's image volumes that the records do not include yet.
  const { copy } = imageVolumes;
  if (copy && staysWithImageData(ctx, imageVolumes)) return boundTo(copy.nodeId);
  if (mayLeave) return UNBOUND;
  // 6. The node of the services that it shares data with, or else that of its empty image volumes, which the previous task
  // may fill when it stops.
  const host = ctx.node(copy?.nodeId ?? "");
  return boundTo(firstNodeOf(ctx)?.id ?? (host && takesTaskNow(ctx, host) ? host.id : ""));
}

/**
 * Whether the node can take the task right now. A task never waits for empty volumes; if they get files before it
 * starts, the orchestrator binds it again.
 */
function takesTaskNow(ctx: DataContext, host: Node): boolean {
  const isRefusing = refusingConditions(host, ctx.service.spec?.task ?? null).length > 0;
  return isSchedulable(host) && !isRefusing && mayReturnTo(ctx, host);
}

/** Whether the replica has files in its image volumes, and must not start without them. */
export function staysWithImageData(
  { service, cluster }: Pick<DataContext, "service" | "cluster">,
  { hasFiles }: ReplicaData["imageVolumes"],
): boolean {
  return hasFiles && (hasWaitPolicy(service.spec, cluster) || isSticky(service));
}

/**
 * Whether the replica goes where the other replicas' shared data is, rather than to its last node: a shared directory
 * has a known node, or the replica has not used the shared data yet.
 */
function followsReplicas(
  { service, volumes }: BindingContext,
  tasks: readonly Task[],
  home: LeftVolumes | undefined,
): boolean {
  const shared = slotCount(service) > 1 ? sharedDataOf(service, volumes) : [];
  if (shared.length === 0) return false;
  return home !== undefined || !tasks.some((task) => hasStarted(task) && mountsAny(task, shared));
}

/** The binding of an imported slot to its original node, if the slot waits for that node. */
export function byImport(ctx: DataContext, slot: number): Binding | undefined {
  const node = ctx.node(importedNode(ctx.service, slot));
  return node && waitsFor(ctx, node) ? boundTo(node.id) : undefined;
}

/**
 * The binding of a replica with these named volumes; undefined if none of them has a copy yet, or their records are not
 * up to date.
 */
export function byVolumes(
  ctx: DataContext,
  volumes: readonly VolumeLocation[],
  mayLeave: boolean,
): Binding | undefined {
  const needed = volumes.filter(({ isDisposable }) => !isDisposable);
  const disposable = volumes.filter(({ isDisposable }) => isDisposable);
  return byNeededVolumes(ctx, needed, mayLeave) ?? byDisposableVolumes(ctx, disposable, mayLeave);
}

/**
 * The binding by volumes with only temporary files or logs. The replica prefers their node, but waits for it only if
 * the service is sticky, or a service that shares them must wait.
 */
function byDisposableVolumes(
  ctx: DataContext,
  volumes: readonly VolumeLocation[],
  mayLeave: boolean,
): Binding | undefined {
  if (volumes.some(({ trust }) => trust === "lagging")) return undefined;
  // Prefer copies in use over the replica's own, since the services that share the volume may have moved to another copy.
  const copies = [
    ...volumes.flatMap(({ found }) => found.filter((copy) => roleOf(copy) === "in-use")),
    ...volumes.flatMap(({ own, found }) => own ?? found),
  ];
  if (copies.length === 0) return undefined;
  const followsOthers = !storageOf(ctx.service.spec?.task).holdsReplica && mustWait(ctx);
  const target = copies.find(({ nodeId }) => {
    const host = ctx.node(nodeId);
    return host && !mayLeave && (followsOthers || isSticky(ctx.service) || mayReturnTo(ctx, host));
  });
  if (target) return boundTo(target.nodeId);
  return followsOthers ? waiting(VolumeWait.LOST) : undefined;
}

function byNeededVolumes(
  ctx: DataContext,
  volumes: readonly VolumeLocation[],
  mayLeave: boolean,
): Binding | undefined {
  // 1. Never guess, because a start on the wrong copy makes that one current.
  const doubts = volumes.map(({ trust }) => trust);
  if (doubts.includes("lagging")) return undefined;
  if (doubts.includes("awaited")) return waiting(VolumeWait.UNCONFIRMED);
  if (doubts.includes("ambiguous")) return waiting(VolumeWait.UNCLEAR);
  // 2. A task runs on one node, so one volume decides for all: the one whose claimed copy was used last, or else the first
  // that has a copy.
  const owned = volumes.flatMap((one) => one.own ?? []);
  const own = lastUsed(owned);
  const main = volumes.find((one) => (own ? one.own === own : one.copy));
  if (!main) return undefined;
  const other = main.found.length === 1 ? main.found[0] : undefined;
  // Even the policy `start-empty`, which accepts the loss of a node, waits for missing data that may still be on another
  // node.
  const lacksCopy = owned.some(isMissing);
  const waits = hasWaitPolicy(ctx.service.spec, ctx.cluster);
  const needsData = waits || (lacksCopy && !ctx.service.spec?.needsNoBackup);
  // `spare` is the alternative to the replica's own copy. If the data is needed, exclude one that may be older: a
  // left-behind copy, or any copy after a rollback of a disk or of the state.
  const spare = (other === main.left[0] || lacksCopy) && own && needsData ? undefined : other;
  // 3. Prefer the replica's own copy to the spare one. Either must exist, on a node that is worth waiting for.
  const isAwaited = (copy: VolumeCopy): boolean =>
    waits
      ? !mayLeave && ctx.node(copy.nodeId) !== undefined
      : isWorthWaitingFor(ctx, copy, mayLeave);
  const choices = [own, spare].flatMap((copy) => (copy && isAwaited(copy) ? copy : []));
  const target = choices.find((copy) => !isDeleted(copy));
  const isIncomplete = owned.some((copy) => isDeleted(copy) && copy.nodeId === target?.nodeId);
  if ((!target || isIncomplete) && needsData) return waiting(VolumeWait.LOST);
  // 4. Without a target, even a deleted copy keeps the replica on its node. Data on any other node is noted as left, so
  // that a start without it is reported.
  const nodeId = (target ?? choices[0])?.nodeId ?? "";
  // A copy on a removed node counts as being on the target if its machine has rejoined as that node.
  const isThere = (copy: VolumeCopy): boolean =>
    !ctx.node(copy.nodeId) && laterSelf(copy, ctx.volumes)?.nodeId === nodeId;
  const elsewhere = volumes
    .flatMap((one) => one.own ?? one.found)
    .filter((copy) => !isThere(copy))
    .find((copy) => copy.nodeId !== nodeId && !isDeleted(copy));
  if (elsewhere && elsewhere !== own && waits) return waiting(VolumeWait.SPLIT);
  // Also report a left-behind copy, unless it has the current copy's data ID (it was recovered) or none (a newer copy
  // replaced it).
  const before = volumes
    .flatMap((one) => one.left.filter(({ dataId }) => ![one.own?.dataId, ""].includes(dataId)))
    .find((copy) => copy.nodeId !== nodeId);
  const left = elsewhere ?? before;
  return boundTo(nodeId, left && { nodeId: left.nodeId, hostname: left.hostname });
}
