import { hasRegistered, isLive } from "../../model/task-state.ts";
import { nodeFits } from "../../model/constraint.ts";
import { reportOn } from "../../model/data/bind-sources.ts";
import { Locator, type ReplicaData } from "../../model/data/locator.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { replicaKey, volumeKey, type VolumeLookup } from "../../model/data/volume-copies.ts";
import { mayExpandTo, volumeRuntime, volumeSources } from "../../model/data/volume-mounts.ts";
import {
  BindSourceState,
  type MovesPlan,
  type Service,
  type Task,
  type VolumeCopy,
  type VolumeName,
} from "../../proto/generated.ts";
import { slotKey, TEMPLATED_VOLUME } from "./schema.ts";
import type { StoreView } from "./tables.ts";
import { ownerInName } from "../../contract/image-volume.ts";

type Tables = Pick<StoreView, "service" | "volumeCopy" | "node" | "directory">;

export function copiesOf(view: Tables, volume: VolumeName): readonly VolumeCopy[] {
  return [...view.volumeCopy.by("volume", volumeKey(volume))];
}

/** The directories with data on a node. Their records outlive services, so those of a project that is down count too. */
export function directoriesOn(
  view: StoreView,
  nodeId: string,
): Pick<MovesPlan, "directories" | "separateDirectories"> {
  const directories = [...view.directory.all()]
    .filter(({ node, replicas }) => [node, ...replicas].some((place) => place?.nodeId === nodeId))
    .map(({ id }) => id)
    .toSorted();
  // Leave out the directories of services that belong on this node: what a global service writes is the node's own, and
  // a replica on the node is reported with its directories. A service that runs only elsewhere says nothing about the
  // data on this node.
  const present = new Set(
    [...view.task.by("node", nodeId)].filter(isLive).map((one) => one.serviceId),
  );
  const node = view.node.get(nodeId);
  // Judged by the service's constraints and not by its tasks, since a drain ends the task.
  const isGlobalHere = ({ spec }: Service): boolean =>
    spec?.mode === "global" &&
    node !== undefined &&
    nodeFits(node, spec.task?.placement?.constraints ?? []);
  const mounted = [...view.service.all()]
    .filter((service) => isGlobalHere(service) || present.has(service.id))
    .flatMap(({ spec }) => storageOf(spec?.task).directories);
  const known = new Set([...directories, ...mounted]);
  const separate = node?.separateDirectories ?? [];
  return { directories, separateDirectories: separate.filter((one) => !known.has(one)).toSorted() };
}

/** The stored tasks of a slot. Its node matters only for a global service. */
export function tasksInSlot(
  view: StoreView,
  slot: Pick<Task, "serviceId" | "slot" | "nodeId">,
): readonly Task[] {
  return [...view.task.by("slot", slotKey(slot))];
}

function mounting(view: Tables, { runtime, name }: VolumeName): readonly Service[] {
  const templated = [...view.service.by("volume", TEMPLATED_VOLUME)].filter(({ spec }) =>
    volumeSources(spec?.task).some((source) => mayExpandTo(source, name)),
  );
  const owners = view.service.by("imageOwner", ownerInName(name));
  return [...new Set([...view.service.by("volume", name), ...templated, ...owners])].filter(
    ({ spec, isOneOff }) => !isOneOff && volumeRuntime(spec?.task) === runtime,
  );
}

export function volumeLookupOf(view: Tables): VolumeLookup {
  return volumeLookupAt({ view });
}

/** A lookup that may be kept across commits, since it reads the view for each question. */
export function volumeLookupAt(store: { readonly view: Tables }): VolumeLookup {
  return {
    copies: (volume) => copiesOf(store.view, volume),
    claimedBy: (replica) => store.view.volumeCopy.by("replica", replicaKey(replica)),
    imageCopies: (replica) => store.view.volumeCopy.by("imageReplica", replica),
    filledImageCopies: (owner) => store.view.volumeCopy.by("filledImageOwner", owner),
    mounting: (volume) => mounting(store.view, volume),
    binding: (path) => store.view.service.by("bindSource", path),
    bindingBelow: (path) => store.view.service.by("bindParent", path),
    machineGroup: (stack) => store.view.service.by("machineGroup", stack),
    directory: (path) => store.view.directory.get(path),
    directoriesIn: (path) =>
      [...store.view.directory.all()]
        .filter(({ id, isShared }) => !isShared && id.startsWith(`${path}/`))
        .map(({ id }) => id),
    isMissingEverywhere: (path) =>
      [...store.view.node.all()].every(
        (node) => !hasRegistered(node) || reportOn(node, path)?.state === BindSourceState.MISSING,
      ),
    nodesWith: (path) => store.view.node.by("bindSource", path),
    service: (name) => {
      const [service] = store.view.service.named(name);
      return service;
    },
    node: (id) => store.view.node.get(id),
  };
}

/** Where the data of a replica is, with its stored tasks. Slot 0, that of a global service, is answered from the records alone. */
export function dataOf(view: StoreView, service: Service, slot: number): ReplicaData {
  const tasks = tasksInSlot(view, { serviceId: service.id, slot, nodeId: "" });
  return new Locator(service, volumeLookupOf(view)).locate(slot, tasks);
}
