/**
 * Finds where a replica's data is, how far that is trusted, and on what evidence (README.md). A "copy" is a volume on
 * one node, and a "claim" records that a replica uses it. Image volumes are those that only an image declares.
 */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import type { LeftVolumes, Node, Service, Task, VolumeCopy } from "../../proto/generated.ts";
import { hasEngineFailed } from "../conditions.ts";
import { nodeFits } from "../constraint.ts";
import { labelOf, nameOf } from "../owner.ts";
import { slotCount } from "../scale.ts";
import {
  awaitsComparison,
  holdsData,
  isDeleted,
  isOutdated,
  roleOf,
  trustOf,
  unconfirmedAmong,
  type Trust,
} from "./copy-state.ts";
import {
  hasImageFiles,
  hasUnreportedStop,
  lastStarted,
  mountsImageVolume,
  writtenImageVolumesOf,
} from "./image-data.ts";
import {
  hasAnonymousFiles,
  imageOwnerOf,
  imageVolumesOf,
  isAtDisposablePath,
  unrecordedImageVolumes,
} from "./image-volumes.ts";
import { sharedDataOf } from "./shared-data.ts";
import { hasRegistered, isLost } from "../task-state.ts";
import { lastWithDirectories, recordedNodeOfSlot, writtenNodesOf } from "./slot-directories.ts";
import { lastWithData } from "./slot-history.ts";
import { leftVolumesOf } from "./task-notes.ts";
import { hasLocalVolume, isSharedCopy, neededVolumes, storageOf } from "./task-storage.ts";
import {
  activeClaims,
  claimOf,
  isNodeOwn,
  isUsedBy,
  lastUsed,
  liveClaims,
  mountsCopy,
  namesCopy,
  replicaOfTask,
  volumeKey,
  type Replica,
  type VolumeLookup,
} from "./volume-copies.ts";
import {
  isPerNode,
  isPerSlot,
  nodeScopeOf,
  replicaOf,
  volumeAt,
  volumeSources,
} from "./volume-mounts.ts";
import { isRecorded } from "./volume-use.ts";
import { isFileVolume } from "../../contract/file-volume.ts";
import { fileVolumeNames, fileVolumeNamesOf, unrecordedFileVolumes } from "./file-volumes.ts";

/** What shows that a copy is the replica's. */
export type Evidence =
  /** The replica has claimed it, and has not left it. */
  | "claim"
  /** The replica has no copy, and this is the only one with the volume's name that it may take. */
  | "name"
  /** The replica has left it, and has no other. */
  | "left"
  /** A task of the replica has run on that node, or was bound to it. */
  | "task"
  /** The directory's record names that node. */
  | "record"
  | "none";

/** Values that replace the trust of a location's copy. `Trust` says whether a copy's record and data are up to date. */
export type Doubt =
  /** The records do not include a task's latest use yet, so `ReplicaData.lastNode` is more accurate. */
  | "lagging"
  /** A node that is up is about to confirm or correct the records. */
  | "awaited"
  /** Several copies may be the replica's. */
  | "ambiguous"
  /** The disk has no marker that identifies the data, as for a bind mount. */
  | "unchecked";

/** Where one kind of a replica's data is. For data that is not a volume, `Copy` is just the node. */
export interface Location<Copy extends LeftVolumes = LeftVolumes> {
  /** The copy that the replica needs; undefined if there is none yet, or several. */
  readonly copy: Copy | undefined;
  readonly why: Evidence;
  readonly trust: Trust | Doubt;
  /** Earlier copies that the replica has left behind, the latest last. */
  readonly left: readonly Copy[];
}

export interface VolumeLocation extends Location<VolumeCopy> {
  /** `copy`, if the replica has claimed it. */
  readonly own: VolumeCopy | undefined;
  /** The copies that it could start on if it has none, or cannot reach its own. */
  readonly found: readonly VolumeCopy[];
  /** Whether the replica can start without the volume, because it has only temporary files or logs. */
  readonly isDisposable: boolean;
}

export interface ReplicaData {
  /** One for each named volume on a node's own disk, each image volume with files, and each mounted file that a task has changed. */
  readonly volumes: readonly VolumeLocation[];
  /** The replica's bind mounts with data. They cannot be moved, so one location covers them all. */
  readonly directories: Location;
  /** The node with the replica's image volumes and changed files, even if they are empty or not recorded yet. */
  readonly imageVolumes: Location & { readonly hasFiles: boolean };
  /**
   * The node of the replica's last task. It decides for a sticky service (whose replicas always return to their nodes),
   * and while the records are not up to date.
   */
  readonly lastNode: Location & { readonly hasVolumes: boolean };
}

/** A location at the last of `copies`; the earlier ones count as left behind. */
function latestOf(copies: readonly LeftVolumes[], why: Evidence): Location {
  const copy = copies.at(-1);
  return { copy, why: copy ? why : "none", trust: "unchecked", left: copies.slice(0, -1) };
}

const NO_IMAGE_VOLUMES: ReplicaData["imageVolumes"] = { ...latestOf([], "none"), hasFiles: false };

function namesImageVolumes(task: Task): boolean {
  return task.recordedImageVolumes.length > 0 || imageVolumesOf(task).length > 0;
}

/** Whether the volume records determine where the data of a slot with `tasks` is. */
export function goesByRecords({ spec }: Service, tasks: readonly Task[]): boolean {
  return hasLocalVolume(spec?.task) && tasks.every(isRecorded);
}

/** Whether the leader will get a list of the node's volumes soon, if it asks. */
export function canListVolumes(node: Node | undefined): boolean {
  return hasRegistered(node) && !isLost(node) && !hasEngineFailed(node);
}

/** The `copies` that pass the test, or all of them if none does. */
function preferring(
  copies: readonly VolumeCopy[],
  test: (copy: VolumeCopy) => boolean,
): readonly VolumeCopy[] {
  return copies.some(test) ? copies.filter(test) : copies;
}

/** Finds the data of the replicas of one service, in one state of the store. */
export class Locator {
  readonly #service: Service;
  readonly #lookup: VolumeLookup;
  readonly #fileVolumes: readonly string[];
  /** Cache, by mount source: the unclaimed copies for replicas that have separate data under one volume name. */
  readonly #free = new Map<string, readonly VolumeCopy[]>();
  /** Cache, by {@link volumeKey}: whether a node is about to confirm a copy. Many replicas may share a name. */
  readonly #unconfirmed = new Map<string, boolean>();

  /** Cache, by mount source: the shared copy that new replicas join. */
  readonly #joined = new Map<string, VolumeCopy | undefined>();

  #sharedData: readonly string[] | undefined;
  #imageOwner: string | undefined;
  #hasSources: boolean | undefined;

  constructor(service: Service, lookup: VolumeLookup) {
    this.#service = service;
    this.#lookup = lookup;
    this.#fileVolumes = fileVolumeNamesOf(service);
  }

  /** @param tasks the slot's tasks. Without them, the answer comes from the records alone */
  locate(slot: number, tasks: readonly Task[] = []): ReplicaData {
    const volumes = this.volumesAt(slot, tasks);
    return {
      volumes,
      directories: this.#directories(slot, tasks),
      imageVolumes: this.#imageVolumes(slot, tasks, volumes),
      lastNode: this.#lastNode(tasks),
    };
  }

  /** Only the `imageVolumes` of {@link locate}, with a fast path: an update asks at every step, and most replicas have none. */
  imageVolumesAt(slot: number, tasks: readonly Task[]): ReplicaData["imageVolumes"] {
    const hasNone =
      this.#fileVolumes.length === 0 &&
      !(this.#hasSources ??= volumeSources(this.#service.spec?.task).length > 0) &&
      !tasks.some(namesImageVolumes) &&
      this.#imageCopies(slot).length === 0;
    return hasNone
      ? NO_IMAGE_VOLUMES
      : this.#imageVolumes(slot, tasks, this.volumesAt(slot, tasks));
  }

  /** Only the `volumes` of {@link locate}, which is cheaper. */
  volumesAt(slot: number, tasks: readonly Task[] = []): ReplicaData["volumes"] {
    const service = this.#service;
    const isLagging = !goesByRecords(service, tasks);
    const named = volumeSources(service.spec?.task).map((source) =>
      this.#volume(source, replicaOf(service, slot), isLagging),
    );
    const ofImages = this.#filledImageVolumes(slot, tasks, named).map((name) =>
      this.#volume(name, replicaOf(service, slot), false),
    );
    return [...named, ...ofImages, ...this.#changedFiles(slot, tasks, ofImages)];
  }

  /**
   * The volumes of the changed mounted files that the replica uses. One that it has left, or that only others have
   * used, counts only if the replica has no other data, which might be on another node.
   */
  #changedFiles(
    slot: number,
    tasks: readonly Task[],
    ofImages: readonly VolumeLocation[],
  ): readonly VolumeLocation[] {
    if (this.#fileVolumes.length === 0 || this.#hasUnrecordedFiles(tasks)) return [];
    const task = replicaOf(this.#service, slot);
    const isOwn = (copy: VolumeCopy): boolean =>
      isUsedBy(copy, replicaOfTask(task)) &&
      !isImageVolume(copy.name) &&
      mountsCopy(task, copy, this.#lookup);
    const isFree =
      ofImages.length + storageOf(task.spec).directories.length === 0 &&
      ![...this.#lookup.claimedBy(replicaOfTask(task))].some(isOwn);
    return this.#fileVolumes
      .map((name) => this.#volume(name, task, false))
      .filter(({ own, found }) => own || (isFree && found.length > 0));
  }

  /** Whether the last task has reported a changed file that the next one mounts too, and that the records lack. */
  #hasUnrecordedFiles(tasks: readonly Task[]): boolean {
    const last = this.#fileVolumes.length > 0 && lastStarted(tasks);
    return (last ? unrecordedFileVolumes(last) : []).some((one) => this.#fileVolumes.includes(one));
  }

  /**
   * Whether `last` may have changed a mounted file that the next task mounts too, during a shutdown that its node never
   * reported.
   */
  #mayHaveSavedFiles(last: Task): boolean {
    const isInherited = (name: string): boolean => this.#fileVolumes.includes(name);
    return hasUnreportedStop(last, this.#lookup.node) && fileVolumeNames(last).some(isInherited);
  }

  #directories(slot: number, tasks: readonly Task[]): Location {
    const last = lastWithDirectories(this.#service, tasks);
    if (last) return latestOf(writtenNodesOf(this.#service, this.#lookup, last, tasks), "task");
    const recorded = recordedNodeOfSlot(this.#service, this.#lookup, slot);
    return latestOf(recorded ? [recorded] : [], "record");
  }

  #lastNode(tasks: readonly Task[]): ReplicaData["lastNode"] {
    const service = this.#service;
    const { task, nodeId = "" } = lastWithData(service, tasks) ?? {};
    if (!task) return { ...latestOf([], "none"), hasVolumes: false };
    const hostname = this.#lookup.node(nodeId)?.description?.hostname ?? "";
    const left = leftVolumesOf({ ...task, nodeId });
    const hasVolumes = [service.spec?.task, task.spec].every(
      (one) => neededVolumes(one).length > 0,
    );
    return { ...latestOf([...(left ? [left] : []), { nodeId, hostname }], "task"), hasVolumes };
  }

  /** The copies of the slot's image volumes. The owner is checked too, since another stack's name may begin like this one's. */
  #imageCopies(slot: number): readonly VolumeCopy[] {
    const service = this.#service;
    const owner = (this.#imageOwner ??= imageOwnerOf(service));
    const copies = owner === "" ? [] : [...this.#lookup.imageCopies(`${owner}.${slot}`)];
    if (copies.length === 0) return copies;
    const replica = { service: nameOf(service), slot };
    const owners = ["", labelOf(service.spec, STACK_LABEL), replica.service];
    return copies.filter(
      (copy) =>
        (owners.includes(copy.owner) || claimOf(copy, replica)) &&
        !isAtDisposablePath(copy, service),
    );
  }

  /** The names of the image volumes that have files, and so bind the replica to a node as its `named` volumes do. */
  #filledImageVolumes(
    slot: number,
    tasks: readonly Task[],
    named: readonly VolumeLocation[],
  ): readonly string[] {
    const copies = this.#imageCopies(slot);
    if (copies.length === 0) return [];
    const last = lastStarted(tasks);
    if (last && unrecordedImageVolumes(last).length > 0) return [];
    const written = last ? writtenImageVolumesOf(last, this.#lookup.node) : [];
    const homes = named.flatMap(({ own, isDisposable }) =>
      own && !isDisposable ? own.nodeId : [],
    );
    const holds = (copy: VolumeCopy): boolean => {
      const isUsed = roleOf(copy) === "in-use";
      // If a copy of this volume is in use, only that one counts, even if it is empty.
      if (!isUsed && copies.some((one) => one.name === copy.name && roleOf(one) === "in-use"))
        return false;
      const isWritten = isUsed && copy.nodeId === last?.nodeId && written.includes(copy.name);
      if (!isWritten && !hasImageFiles(copy)) return false;
      // A claim stays after the replica stops mounting the volume, so that a rollback finds it again. So ask the tasks
      // whether it is mounted. If no task shows that, ignore a copy on another node than the replica's named volumes.
      return (
        mountsImageVolume(tasks, copy.name) ?? (homes.length === 0 || homes.includes(copy.nodeId))
      );
    };
    return [...new Set(copies.filter(holds).map(({ name }) => name))];
  }

  #imageVolumes(
    slot: number,
    tasks: readonly Task[],
    volumes: readonly VolumeLocation[],
  ): ReplicaData["imageVolumes"] {
    const filled = volumes.find(
      ({ copy }) => copy && (isImageVolume(copy.name) || isFileVolume(copy.name)),
    );
    if (filled) return { ...filled, hasFiles: true };
    const last = lastStarted(tasks);
    if (last && (this.#hasUnrecordedFiles(tasks) || this.#mayHaveSavedFiles(last)))
      return { ...latestOf([{ nodeId: last.nodeId, hostname: "" }], "task"), hasFiles: true };
    // Anonymous volumes have no record, so ignore those on a removed node: nothing could end the wait.
    const isAnonymous = last && hasAnonymousFiles(last) && this.#lookup.node(last.nodeId);
    if (last && (isAnonymous || unrecordedImageVolumes(last).length > 0)) {
      const names = writtenImageVolumesOf(last, this.#lookup.node);
      const hasRecorded = this.#imageCopies(slot).some(
        (copy) => copy.nodeId === last.nodeId && hasImageFiles(copy),
      );
      const hasFiles = Boolean(isAnonymous) || names.length > 0 || hasRecorded;
      return { ...latestOf([{ nodeId: last.nodeId, hostname: "" }], "task"), hasFiles };
    }
    const copy = lastUsed(
      this.#imageCopies(slot).filter((one) => roleOf(one) === "in-use" && !isDeleted(one)),
    );
    if (!copy) return NO_IMAGE_VOLUMES;
    return { copy, why: "claim", trust: trustOf(copy), left: [], hasFiles: false };
  }

  #copiesOf(source: string, task: Task): readonly VolumeCopy[] {
    return this.#lookup.copies(volumeAt(source, task, nodeScopeOf(undefined)));
  }

  #claimed(source: string, task: Task): readonly VolumeCopy[] {
    return [...this.#lookup.claimedBy(replicaOfTask(task))].filter(
      (copy) =>
        !isSharedCopy(copy, task.spec) &&
        !isOutdated(copy) &&
        namesCopy(source, task, copy, this.#lookup),
    );
  }

  #volume(source: string, task: Task, isLagging: boolean): VolumeLocation {
    const replica = replicaOfTask(task);
    const claimed = this.#claimed(source, task);
    const own = claimed.find((copy) => isUsedBy(copy, replica));
    const left = lastUsed(claimed.filter((copy) => copy !== own && holdsData(copy)));
    const isCommon = (this.#sharedData ??= sharedDataOf(this.#service, this.#lookup)).includes(
      source,
    );
    // Replicas that use one volume name without sharing data each have their own copy. A replica that has a copy, or has
    // left one, must not be offered another.
    const isOfOneReplica = isPerSlot(source) || isImageVolume(source);
    const isShared = !isCommon && !isOfOneReplica && slotCount(this.#service) > 1;
    const joined = isCommon && !own ? this.#ofFirstReplica(source, task) : undefined;
    let found: readonly VolumeCopy[] = [];
    if (isShared) found = own || left ? [] : this.#oneOfFree(source, task);
    else if (own) found = this.#inPlaceOf(own, this.#filled(source, task));
    else if (joined) found = [joined];
    else found = this.#forNewReplica(this.#filled(source, task), replica);
    // A copy that the replica has left has missed the writes since, so it is the last resort.
    const why = own ? "claim" : found.length > 0 ? "name" : "left";
    if (found.length === 0 && left) found = [left];
    const copy = own ?? (found.length === 1 ? found[0] : undefined);
    let trust: Trust | Doubt = copy ? trustOf(copy) : "unchecked";
    if (isLagging) trust = "lagging";
    else if (this.#isAboutToBeConfirmed(source, task, own)) trust = "awaited";
    else if (!own && found.length > 1) trust = "ambiguous";
    const isDisposable = storageOf(task.spec).disposable.includes(source);
    return {
      copy,
      why: copy ? why : "none",
      trust,
      left: left ? [left] : [],
      own,
      found,
      isDisposable,
    };
  }

  /**
   * Whether a node is about to confirm the volume's records. A node that is down cannot, so the usual policy for a lost
   * node applies to it.
   */
  #isAboutToBeConfirmed(source: string, task: Task, own: VolumeCopy | undefined): boolean {
    const { node } = this.#lookup;
    const host = own && node(own.nodeId);
    if (own && trustOf(own) === "restored" && !isLost(host)) return true;
    if (own && trustOf(own) === "unconfirmed" && canListVolumes(host)) return true;
    const key = volumeKey(volumeAt(source, task, nodeScopeOf(undefined)));
    const isOpen =
      this.#unconfirmed.get(key) ??
      unconfirmedAmong(this.#copiesOf(source, task)).some((one) =>
        canListVolumes(node(one.nodeId)),
      );
    this.#unconfirmed.set(key, isOpen);
    // A copy that was confirmed, chosen or filled since the restore is not given up for one that is found later.
    return isOpen && (!own || awaitsComparison(own));
  }

  /**
   * The copy of the service's lowest slot that has one, for new replicas to join. If it is deleted, they wait as that
   * slot does.
   */
  #ofFirstReplica(name: string, task: Task): VolumeCopy | undefined {
    if (this.#joined.has(name)) return this.#joined.get(name);
    const { service } = replicaOfTask(task);
    const first = this.#copiesOf(name, task)
      .filter((copy) => !isOutdated(copy))
      .flatMap((copy) => activeClaims(copy).map((claim) => ({ copy, claim })))
      .filter(({ claim }) => claim.service === service && claim.slot > 0)
      .toSorted((a, b) => a.claim.slot - b.claim.slot)[0]?.copy;
    this.#joined.set(name, first);
    return first;
  }

  /** The current copies of the volume that have data. */
  #filled(source: string, task: Task): readonly VolumeCopy[] {
    if (isPerNode(source)) return [];
    const usable = this.#copiesOf(source, task).filter(
      (copy) =>
        !isOutdated(copy) && holdsData(copy) && !isNodeOwn(copy) && !isSharedCopy(copy, task.spec),
    );
    return preferring(usable, (copy) => copy.claims.length === 0 || roleOf(copy) === "in-use");
  }

  #fits({ nodeId }: VolumeCopy): boolean {
    const node = this.#lookup.node(nodeId);
    return (
      node !== undefined && nodeFits(node, this.#service.spec?.task?.placement?.constraints ?? [])
    );
  }

  /** The copies that can replace `own`: one that a user has prepared, or one that the services sharing `own` have moved to. */
  #inPlaceOf(own: VolumeCopy, filled: readonly VolumeCopy[]): readonly VolumeCopy[] {
    const isRelated = (copy: VolumeCopy): boolean =>
      copy.claims.length === 0 || activeClaims(copy).some((claim) => claimOf(own, claim));
    return filled.filter((copy) => copy !== own && isRelated(copy) && this.#fits(copy));
  }

  #forNewReplica(filled: readonly VolumeCopy[], { service }: Replica): readonly VolumeCopy[] {
    // Exclude another service's copy on a node that this service's constraints forbid: that is separate data under the
    // same name.
    const isOthers = (copy: VolumeCopy): boolean =>
      liveClaims(copy, this.#lookup).some((claim) => claim.service !== service);
    // A copy on a removed node is not excluded, since it is unknown whether the constraints would allow that node.
    const isApart = (copy: VolumeCopy): boolean =>
      this.#lookup.node(copy.nodeId) !== undefined && !this.#fits(copy) && isOthers(copy);
    const meant = filled.filter((copy) => !isApart(copy));
    const found = preferring(meant, (copy) => this.#fits(copy));
    // If all copies belong to the replicas of one service, they are interchangeable: take the one that was used last.
    const isOfReplicas = (found[0]?.claims ?? []).some((first) =>
      found.every((copy) => activeClaims(copy).some((claim) => claim.service === first.service)),
    );
    const last = lastUsed(found);
    return isOfReplicas && last ? [last] : found;
  }

  /** Slots without a copy take, in order, the copies that no replica of the service uses. */
  #oneOfFree(source: string, task: Task): readonly VolumeCopy[] {
    const { service } = replicaOfTask(task);
    // Copies on removed nodes come last. A slot that gets one waits for it, or reports that it started without it.
    const isRemoved = ({ nodeId }: VolumeCopy): boolean => !this.#lookup.node(nodeId);
    const free =
      this.#free.get(source) ??
      this.#filled(source, task)
        .filter(
          (copy) =>
            (this.#fits(copy) || isRemoved(copy)) &&
            copy.claims.every((claim) => claim.service !== service),
        )
        .toSorted((a, b) => Number(isRemoved(a)) - Number(isRemoved(b)) || (a.id < b.id ? -1 : 1));
    this.#free.set(source, free);
    let rank = 0;
    for (let slot = 1; slot < task.slot && rank < free.length; slot++)
      if (this.#claimed(source, { ...task, slot }).length === 0) rank++;
    return free.slice(rank, rank + 1);
  }
}
