/**
 * How a task's life cycle changes the records of its local volumes. A record describes a "copy" (a volume on one node),
 * and has a "claim" for each replica that uses the copy or has left it.
 */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { replicaInName } from "../../../contract/image-volume.ts";
import {
  claimedAhead,
  isDeleted,
  isOutdated,
  leftBy,
  roleOf,
  unclaimed,
  usedBy,
} from "../../../model/data/copy-state.ts";
import { leftVolumesOf } from "../../../model/data/task-notes.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { isProvisional, isWanted, stateOf } from "../../../model/task-state.ts";
import {
  claimOf,
  isUsedBy,
  namesCopy,
  replicaKey,
  replicaOfTask,
  type Replica,
} from "../../../model/data/volume-copies.ts";
import {
  nodeScopeOf,
  possibleSources,
  volumeAt,
  volumeSources,
} from "../../../model/data/volume-mounts.ts";
import { hasLeftInVain, hasStarted, volumeUseOf } from "../../../model/data/volume-use.ts";
import { TaskState, VolumeUse, type Task, type VolumeCopy } from "../../../proto/generated.ts";
import { tasksInSlot } from "../../store/volume-lookup.ts";
import type { CopyDraft, Moment, PlacedVolume } from "./copy-draft.ts";
import {
  changedImageVolumes,
  imageReplicaOf,
  imageVolumesOf,
  unrecordedImageVolumes,
} from "../../../model/data/image-volumes.ts";
import { noteImageVolumes } from "./image-volume-use.ts";
import { unrecordedFileVolumes } from "../../../model/data/file-volumes.ts";

/**
 * Maximum length of `VolumeCopy.imageVolumesBeside`: the image volumes (those that only an image declares) that the
 * copy's replicas had at their last start on it. One that does not fit counts as new to its replica once a user has
 * removed it.
 */
const BESIDE_MAX = 64;

class MountUse {
  readonly #task: Task;
  readonly #source: string;
  readonly #draft: CopyDraft;
  readonly #moment: Moment;
  readonly #replica: Replica;
  readonly #placed: PlacedVolume;

  constructor(task: Task, source: string, draft: CopyDraft, moment: Moment) {
    this.#task = task;
    this.#source = source;
    this.#draft = draft;
    this.#moment = moment;
    this.#replica = replicaOfTask(task);
    this.#placed = this.#placeOn(task.nodeId);
  }

  note(use: VolumeUse): void {
    const task = this.#task;
    if (this.#placed.volume.name === "") return;
    // The service declares that all nodes see the directory which this volume binds, so a replica that changes nodes
    // leaves no data behind.
    const isShared =
      task.spec?.placement?.sharedDirectories && this.#draft.get(this.#placed)?.isBound;
    if (isShared) this.#touch();
    else if (task.volumeUse === VolumeUse.STARTED && hasLeftInVain(task)) this.#undoStart();
    else if (task.volumeUse >= VolumeUse.STARTED || this.#isOneOff) this.#touch();
    else if (hasStarted(task)) this.#noteStart();
    else if (use === VolumeUse.ASSIGNED) this.#noteAssignment();
    // It is unknown what an orphaned task has done.
    else if (stateOf(task) !== TaskState.ORPHANED) this.#noteUnused();
  }

  /** Records that the mounted file which this volume stores was changed, by this task or another one on its node. */
  noteChangedFile(): void {
    const copy = this.#copy();
    // The service may have gone to another team since the task was created.
    const service = this.#draft.view.service.get(this.#task.serviceId);
    const teamId = copy.teamId || (service?.volumeAccess?.teamId ?? "");
    const dataId = isDeleted(copy) ? this.#moment.newId() : copy.dataId;
    const filled = { ...copy, teamId, dataId, isPresent: true, isEmpty: false };
    // A one-off task makes no claim. The service's replica still finds the volume, as its only copy.
    if (this.#isOneOff) return this.#draft.put(filled);
    // The first change may come as the task stops, when its successor already runs on another node.
    if (isProvisional(this.#task) || this.#isOvertaken()) return this.#noteSide(filled);
    for (const other of this.#elsewhere().filter((one) => isUsedBy(one, this.#replica)))
      this.#draft.put(leftBy(other, this.#replica));
    this.#draft.put({ ...usedBy(filled, this.#replica), lastUsedAtMs: this.#moment.nowMs });
  }

  /** Records the image volumes that the replica runs with, since their own records end when a user removes them. */
  noteImageVolumesBeside(): void {
    const task = this.#task;
    const copy = this.#draft.get(this.#placed);
    const isRefused = task.status?.neverRan === true;
    if (!copy || (!isRefused && (!hasStarted(task) || this.#hasStartedSince()))) return;
    const own = imageVolumesOf(task);
    // The node may refuse a task that was already starting, because a new image volume would hide files of this copy.
    // Remove that task's image volumes from the list, or the next task would pass the check with them.
    const all = isRefused
      ? copy.imageVolumesBeside.filter((name) => !own.includes(name))
      : [
          ...copy.imageVolumesBeside.filter((name) => replicaInName(name) !== imageReplicaOf(task)),
          ...own,
        ];
    const names = all.toSorted().slice(0, BESIDE_MAX);
    if (names.join() !== copy.imageVolumesBeside.join())
      this.#draft.put({ ...copy, imageVolumesBeside: names });
  }

  get #isOneOff(): boolean {
    return this.#draft.view.service.get(this.#task.serviceId)?.isOneOff ?? false;
  }

  #placeOn(nodeId: string, hostname = ""): PlacedVolume {
    const scope = nodeScopeOf(this.#draft.view.node.get(nodeId), { nodeId, hostname });
    return { nodeId, volume: volumeAt(this.#source, this.#task, scope) };
  }

  /** The replica's copies of this volume on other nodes. Those of a global service belong to other replicas. */
  #elsewhere(): readonly VolumeCopy[] {
    const task = this.#task;
    const lookup = { node: (id: string) => this.#draft.view.node.get(id) };
    return (task.slot === 0 ? [] : this.#draft.claimedBy(this.#replica)).filter(
      (copy) => copy.nodeId !== task.nodeId && namesCopy(this.#source, task, copy, lookup),
    );
  }

  #copy(): VolumeCopy {
    const copy = this.#draft.getOrMake(this.#placed, this.#moment.newId);
    const owner = this.#task.serviceAnnotations?.labels[STACK_LABEL] ?? this.#replica.service;
    return { ...copy, owner: copy.owner || owner };
  }

  #touch(): void {
    const copy = this.#draft.get(this.#placed);
    // It is unknown when an orphaned task ended.
    if (copy && stateOf(this.#task) !== TaskState.ORPHANED)
      this.#draft.put({ ...copy, lastUsedAtMs: this.#moment.nowMs });
  }

  /** A replica's first task claims its copy at once: it may write before its node reports that it has started. */
  #noteAssignment(): void {
    const copy = this.#copy();
    const isFirst = this.#elsewhere().length === 0 && leftVolumesOf(this.#task) === null;
    if (isFirst && !isOutdated(copy) && !claimOf(copy, this.#replica))
      this.#draft.put(claimedAhead(copy, this.#replica));
  }

  #noteUnused(): void {
    const copy = this.#draft.get(this.#placed);
    if (!copy || copy.lastUsedAtMs > 0 || this.#task.volumeNodeId === copy.nodeId) return;
    if (!isUsedBy(copy, this.#replica)) return;
    const rest = unclaimed(copy, this.#replica);
    if (rest.isPresent || rest.claims.length > 0) this.#draft.put(rest);
    else this.#draft.remove(rest);
  }

  #noteStart(): void {
    const draft = this.#draft;
    const replica = this.#replica;
    const { nowMs, newId } = this.#moment;
    const others = this.#elsewhere();
    const used = others.filter((other) => isUsedBy(other, replica));
    const copy = this.#copy();
    const isOvertaken = this.#isOvertaken();
    // This old task was never recorded, and a later one has started elsewhere. Its data may have been moved since, so make
    // no claim.
    if (isOvertaken && this.#task.volumeUse === VolumeUse.NONE) return;
    // A start that is reported late, or may not have happened, must not take the replica away from its current copy.
    if (isOvertaken || (used.length > 0 && this.#isDoubtful)) return this.#noteSide(copy);
    // Invariant: a replica has one active claim for each mount. So it leaves its other copies in the same transaction.
    for (const other of used) draft.put(leftBy(other, replica));
    if (others.length === 0 && !claimOf(copy, replica)) this.#noteLeft();
    // If the volume had been deleted, the runtime has created it again for this task, so record it as new and empty.
    const fresh = isDeleted(copy)
      ? {
          dataId: newId(),
          isPresent: true,
          isEmpty: true,
          instanceId: "",
          teamId: this.#task.volumeAccess?.teamId ?? "",
        }
      : {};
    const unstartedReplicas = copy.unstartedReplicas.filter((key) => key !== replicaKey(replica));
    draft.put({ ...usedBy(copy, replica), ...fresh, unstartedReplicas, lastUsedAtMs: nowMs });
  }

  /** Reverts a recorded start after the task turned out never to have run. The replica's data is still on its previous node. */
  #undoStart(): void {
    const draft = this.#draft;
    const task = this.#task;
    const replica = this.#replica;
    const copy = draft.get(this.#placed);
    const left = this.#elsewhere().find(({ nodeId }) => nodeId === leftVolumesOf(task)?.nodeId);
    // A user's choice or a later task may have decided since.
    if (!copy || !isUsedBy(copy, replica) || this.#hasStartedSince()) return;
    if (!left || roleOf(left) === "superseded") return;
    draft.put(usedBy(left, replica));
    const isNew = (copy.meta?.createdAtMs ?? 0) >= (task.meta?.createdAtMs ?? 0);
    const rest = unclaimed(copy, replica);
    if (!isNew && !copy.isEmpty) draft.put(leftBy(copy, replica));
    else if (rest.claims.length > 0) draft.put(rest);
    else if (rest.isPresent) draft.put({ ...rest, lastUsedAtMs: 0 });
    else draft.remove(rest);
  }

  /** Whether a later task of the replica has started on any node. */
  #hasStartedSince(): boolean {
    const task = this.#task;
    const started = tasksInSlot(this.#draft.view, task).filter(hasStarted);
    return newestOf([task, ...started])?.id !== task.id;
  }

  /**
   * Whether the task may not count as a start: it is a provisional replacement (for a task on a lost node that may
   * return) that never took over, or was stopped before it was seen to start.
   */
  get #isDoubtful(): boolean {
    const task = this.#task;
    const wasPrepared = task.volumeUse === VolumeUse.ASSIGNED && stateOf(task) > TaskState.RUNNING;
    const hasRun = stateOf(task) === TaskState.COMPLETE || stateOf(task) === TaskState.FAILED;
    return isProvisional(task) || (wasPrepared && !hasRun);
  }

  /** Whether a later task of the replica has started with this mount, as when the report comes from a node that was away. */
  #isOvertaken(): boolean {
    const task = this.#task;
    if (task.slot === 0 || isWanted(task)) return false;
    const started = tasksInSlot(this.#draft.view, task).filter(
      (one) =>
        hasStarted(one) && !isProvisional(one) && possibleSources(one).includes(this.#source),
    );
    return (newestOf([task, ...started])?.nodeId ?? task.nodeId) !== task.nodeId;
  }

  /** Marks the copy as left behind: the task may have written to it, but the replica continues with another copy. */
  #noteSide(copy: VolumeCopy): void {
    const isKnown = copy.meta !== null || this.#draft.view.node.get(copy.nodeId) !== undefined;
    if (isKnown && !isOutdated(copy) && !claimOf(copy, this.#replica))
      this.#draft.put(leftBy(copy, this.#replica));
  }

  /** Records the copy on the previous node as left behind, when a replica without claims starts away from its data. */
  #noteLeft(): void {
    const left = leftVolumesOf(this.#task);
    if (!left) return;
    const placed = this.#placeOn(left.nodeId, left.hostname);
    const copy = this.#draft.getOrMake(placed, this.#moment.newId);
    const hostname = (copy.meta ? "" : left.hostname) || copy.hostname;
    if (!isOutdated(copy)) this.#draft.put({ ...leftBy(copy, this.#replica), hostname });
  }
}

/** Whether the task has done something that the records do not include yet. */
export function hasNewUse(task: Task): boolean {
  return (
    task.volumeUse < volumeUseOf(task) ||
    unrecordedImageVolumes(task).length + changedImageVolumes(task).length > 0 ||
    unrecordedFileVolumes(task).length > 0
  );
}

/** Adds the task's volume use since it was last recorded to the draft. Returns the task, marked as recorded. */
export function noteUse(task: Task, draft: CopyDraft, moment: Moment): Task {
  const volumeUse = volumeUseOf(task);
  for (const source of task.volumeUse < volumeUse ? volumeSources(task.spec) : [])
    new MountUse(task, source, draft, moment).note(volumeUse);
  const isNews = task.volumeUse < volumeUse || unrecordedImageVolumes(task).length > 0;
  for (const source of isNews ? volumeSources(task.spec) : [])
    new MountUse(task, source, draft, moment).noteImageVolumesBeside();
  const files = unrecordedFileVolumes(task);
  for (const name of files) new MountUse(task, name, draft, moment).noteChangedFile();
  const recordedImageVolumes = [...task.recordedImageVolumes, ...files];
  return noteImageVolumes({ ...task, volumeUse, recordedImageVolumes }, draft, moment);
}
