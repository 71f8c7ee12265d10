/**
 * Finds the copies of volumes that need a user's attention. A copy is a volume on one node; it is "claimed" by the
 * replicas that use it or have left it.
 */
import { hasLostData, holdsData, isOutdated, roleOf } from "../../../model/data/copy-state.ts";
import { nameOf } from "../../../model/owner.ts";
import { asksToSpread, intendedDataOf } from "../../../model/data/shared-data.ts";
import { slotCount } from "../../../model/scale.ts";
import {
  activeClaims,
  isDisposableCopy,
  isNodeOwn,
  volumeKey,
} from "../../../model/data/volume-copies.ts";
import {
  TaskState,
  VolumeTrouble,
  VolumeWait,
  type VolumeClaim,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { copiesOf, volumeLookupOf } from "../../store/volume-lookup.ts";
import { mayBeNeededBy, neededBy, tasksWaitingFor } from "./needs.ts";
import { earlierSelf } from "./node-report.ts";
import { isImageVolume } from "../../../contract/image-volume.ts";
import { runsWithout, wasLeftForOlder } from "./image-volume-use.ts";
import { isFileVolume } from "../../../contract/file-volume.ts";
import { fileVolumeNames, hasReadOnlyCopy } from "../../../model/data/file-volumes.ts";
import { replicaOf } from "../../../model/data/volume-mounts.ts";
import { isWanted, stateOf } from "../../../model/task-state.ts";

/** Whether a task waits because it cannot choose among the copies of this volume. */
function isAwaited(view: StoreView, copy: VolumeCopy): boolean {
  return tasksWaitingFor(view, copy).some(({ volumeWait }) => volumeWait === VolumeWait.UNCLEAR);
}

/**
 * The copies of one volume among which the current one is unclear: all if a task waits for that decision, or else the
 * unclaimed ones together with the one in use. If several are in use, they are independent data, and nothing is
 * unclear.
 */
function unclearAmong(view: StoreView, filled: readonly VolumeCopy[]): readonly VolumeCopy[] {
  const [first] = filled;
  if (!first || filled.length < 2 || filled.some(isNodeOwn)) return [];
  if (isAwaited(view, first)) return filled;
  if (filled.some((copy) => isDisposableCopy(copy, volumeLookupOf(view)))) return [];
  // A copy whose service was removed counts as unclaimed, since another service may mount the volume.
  const unclaimed = filled
    .filter((copy) => roleOf(copy) !== "in-use" && neededBy(view, copy).length === 0)
    // Skip the duplicate record of a rejoined machine: `swarm doctor` already asks to remove its old node.
    .filter((copy) => !earlierSelf(copy, view));
  const [used, other] = filled.filter((copy) => roleOf(copy) === "in-use");
  if (unclaimed.length === 0 || other || mayBeNeededBy(view, first).length === 0) return [];
  return used ? [used, ...unclaimed] : unclaimed;
}

/**
 * The copies of one volume, if replicas that should share one copy use several. A scaled-away replica's copy counts
 * only if it has files.
 */
function dividedAmong(view: StoreView, filled: readonly VolumeCopy[]): readonly VolumeCopy[] {
  const [first] = filled;
  if (!first || filled.length < 2) return [];
  return mayBeNeededBy(view, first)
    .filter((service) => intendedDataOf(service, volumeLookupOf(view)).includes(first.name))
    .map((service) =>
      filled.filter((copy) =>
        activeClaims(copy).some(
          (one) =>
            one.service === nameOf(service) && (!copy.isEmpty || one.slot <= slotCount(service)),
        ),
      ),
    )
    .flatMap((used) => (used.length > 1 ? used : []));
}

/**
 * The copies of a changed mounted file, if the tasks of its stack see different versions of it, which cannot happen in
 * Compose. Services that are set to spread, or may start without their data, are ignored.
 */
function unsharedAmong(view: StoreView, filled: readonly VolumeCopy[]): readonly VolumeCopy[] {
  const [first] = filled;
  if (!first || !isFileVolume(first.name)) return [];
  const services = new Set([
    ...mayBeNeededBy(view, first),
    ...view.service.by("stack", first.owner),
  ]);
  const versions = [...services].flatMap((service) => {
    const { spec } = service;
    const isApart =
      spec?.mode !== "replicated" ||
      spec.task?.placement?.startsEmpty ||
      (slotCount(service) > 1 && asksToSpread(replicaOf(service, 1), spec.endpoint));
    return [...(isApart ? [] : view.task.by("service", service.id))]
      .filter((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING)
      .flatMap((task) => {
        if (!fileVolumeNames(task).includes(first.name))
          return hasReadOnlyCopy(task, first.name) ? "" : [];
        return filled.some(({ nodeId }) => nodeId === task.nodeId) ? task.nodeId : "";
      });
  });
  return versions.includes("") || new Set(versions).size > 1 ? filled : [];
}

/** The conflicts among the copies of one volume, by copy. */
function troublesAmong(
  view: StoreView,
  volume: VolumeCopy,
): ReadonlyMap<VolumeCopy, VolumeTrouble> {
  const filled = copiesOf(view, volume).filter((copy) => !isOutdated(copy) && holdsData(copy));
  return new Map<VolumeCopy, VolumeTrouble>([
    ...[...dividedAmong(view, filled), ...unsharedAmong(view, filled)].map(
      (copy) => [copy, VolumeTrouble.DIVIDED] as const,
    ),
    ...unclearAmong(view, filled).map((copy) => [copy, VolumeTrouble.UNCLEAR] as const),
  ]);
}

function ownTrouble(view: StoreView, copy: VolumeCopy): VolumeTrouble {
  if (isDisposableCopy(copy, volumeLookupOf(view))) return VolumeTrouble.NONE;
  const isRemoved = !view.node.get(copy.nodeId);
  const isOfImage = isImageVolume(copy.name);
  if (isOfImage && copy.isEmpty && !hasLostData(copy) && !wasLeftForOlder(view, copy))
    return VolumeTrouble.NONE;
  const hasLeft = (claim: VolumeClaim): boolean => claim.hasLeft || runsWithout(view, copy, claim);
  const mayHaveOne = hasLostData(copy) || isRemoved || copy.claims.some(hasLeft);
  const claims = mayHaveOne && !copy.isRemote ? neededBy(view, copy) : [];
  if (claims.length === 0) return VolumeTrouble.NONE;
  if (hasLostData(copy)) return VolumeTrouble.DELETED;
  if (claims.some(hasLeft)) return VolumeTrouble.LEFT;
  // This includes a global service's copy, whose record outlives its node only if the service has backups.
  return isRemoved ? VolumeTrouble.NODE_REMOVED : VolumeTrouble.NONE;
}

/** Returns a function that gives the trouble of a copy in `view`. It reads the copies of each volume only once. */
export function troublesIn(view: StoreView): (copy: VolumeCopy) => VolumeTrouble {
  const byVolume = new Map<string, ReadonlyMap<VolumeCopy, VolumeTrouble>>();
  return (copy) => {
    const key = volumeKey(copy);
    const known = byVolume.get(key) ?? troublesAmong(view, copy);
    byVolume.set(key, known);
    return ownTrouble(view, copy) || (known.get(copy) ?? VolumeTrouble.NONE);
  };
}
