/** Which replicas have data on a node, which of them must move together, and what of their data cannot be copied. */
import { isOnDisk } from "../../../contract/local-volume.ts";
import { storageAt } from "../../../model/data/bind-sources.ts";
import { isOutdated } from "../../../model/data/copy-state.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { nameOf } from "../../../model/owner.ts";
import { isLocalMount } from "../../../model/data/task-storage.ts";
import { hasEnded } from "../../../model/task-state.ts";
import { replicaKey, volumeKey } from "../../../model/data/volume-copies.ts";
import { replicaOf } from "../../../model/data/volume-mounts.ts";
import { taskMounts } from "../../../model/workload.ts";
import { make } from "../../../proto/codec.ts";
import {
  MountType,
  type LeftData,
  type Mount,
  type Node,
  type NodeVolume,
  type Service,
  type Task,
  type VolumeName,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { tasksInSlot, volumeLookupOf } from "../../store/volume-lookup.ts";
import { placeOf } from "../records/copy-draft.ts";
import { hasOneTask, machineGroupOf } from "../../../model/data/linked-services.ts";
import { sharesData } from "../../../model/data/shared-data.ts";
import { cleanPath, isDataTarget } from "../../../contract/bind-mount.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import { allVolumesOf, imageReplicaOf, imageVolumesOf } from "../../../model/data/image-volumes.ts";
import { inUseBy } from "../records/needs.ts";

/** A replica that runs on the node, or has its data there. */
export interface Resident {
  readonly service: Service;
  readonly slot: number;
  /** `service.slot`. */
  readonly name: string;
  /** Its tasks on the node that have not ended. */
  readonly tasks: readonly Task[];
  /** Its volumes on the node that the spec declares as local or an image declares, by their `volumeKey`. */
  readonly volumes: ReadonlyMap<string, VolumeName>;
  /** Its bind mounts with data that other nodes do not see. */
  readonly directories: readonly string[];
  /** Whether it has to run beside the other replicas of its service. */
  readonly sharesData: boolean;
}

export interface NodeContents {
  readonly node: Node;
  readonly residents: readonly Resident[];
  /** The volumes that the node has listed, by their `volumeKey`. */
  readonly listed: ReadonlyMap<string, NodeVolume>;
}

/**
 * Replicas that must move together: they share volumes, directly or through each other, or their stack is confined to
 * one node.
 */
export interface Group {
  readonly members: readonly Resident[];
  readonly copied: readonly VolumeName[];
  /** Volumes that refer to a directory or device of the node, and are not copied. */
  readonly devices: readonly VolumeName[];
  /** Volumes that a user created beforehand on a file server or with a plugin, and that are not copied. */
  readonly remote: readonly VolumeName[];
  readonly left: readonly LeftData[];
}

export function isLatest(view: StoreView, task: Task): boolean {
  return newestOf(tasksInSlot(view, task))?.id === task.id;
}

/** The replicas on `node`. The volumes of one that does not run are known from their `VolumeCopy` records. */
export function residentsOf(view: StoreView, node: Node): readonly Resident[] {
  const all = new Map<string, Omit<Resident, "directories" | "sharesData">>();
  const add = (
    service: Service,
    slot: number,
    volumes: readonly VolumeName[],
    tasks: readonly Task[] = [],
  ): void => {
    const name = replicaKey({ service: nameOf(service), slot });
    const known = all.get(name);
    const entries = volumes.map((volume) => [volumeKey(volume), volume] as const);
    const own = new Map([...(known?.volumes ?? []), ...entries]);
    all.set(name, {
      service,
      slot,
      name,
      tasks: [...(known?.tasks ?? []), ...tasks],
      volumes: own,
    });
  };
  for (const task of view.task.by("node", node.id)) {
    const service = view.service.get(task.serviceId);
    if (!service || service.isOneOff) continue;
    if (!hasEnded(task)) add(service, task.slot, allVolumesOf(task, node), [task]);
    else if (isLatest(view, task)) add(service, task.slot, []);
  }
  for (const copy of view.volumeCopy.by("node", node.id))
    for (const claim of isOutdated(copy) ? [] : inUseBy(view, copy)) {
      const [service] = view.service.named(claim.service);
      if (service) add(service, claim.slot, [placeOf(copy).volume]);
    }
  const lookup = volumeLookupOf(view);
  return [...all.values()].map((one) => {
    const task = one.tasks[0] ?? { ...replicaOf(one.service, one.slot), nodeId: node.id };
    // The label skep.volume=shared does not replace tasks, so it is read from the service.
    const spec = task.spec && {
      ...task.spec,
      placement: one.service.spec?.task?.placement ?? null,
    };
    return {
      ...one,
      directories: storageAt(task, lookup, spec).directories,
      sharesData: sharesData(one.service, lookup),
    };
  });
}

export function leftOf({ service, slot }: Resident, kind: string, name: string): LeftData {
  return make("LeftData", { kind, name, serviceName: nameOf(service), slot });
}

/** Whether the mount gives each task a new volume on the node's disk. */
function isPerTask(mount: Mount): boolean {
  const { name: driver = "", options } = mount.volume?.driver ?? {};
  const isStored = isOnDisk({ driver, fileSystem: options?.["type"] ?? "" });
  return mount.type === MountType.VOLUME && !mount.readOnly && isStored && !isLocalMount(mount);
}

/**
 * Whether the mount is a persistent image volume (one that only an image declares), which the replica's next task gets
 * again, in any of the task's containers.
 */
function isKept(task: Task, { target }: Mount): boolean {
  const containers = ["", ...(task.spec?.sidecars ?? []).map(({ name }) => name)];
  return containers.some((container) =>
    imageVolumesOf(task).includes(
      imageVolumeAt(imageReplicaOf(task), container, cleanPath(target)),
    ),
  );
}

/**
 * The mount targets of the task's anonymous volumes that may have data. Those that the image declares are known only
 * from the node's list.
 */
function anonymousTargets(task: Task, { listed }: NodeContents): readonly string[] {
  const own = [...listed.values()].filter(({ taskId }) => taskId === task.id);
  const declared = hasStarted(task)
    ? taskMounts(task.spec).filter((mount) => isPerTask(mount) && !isKept(task, mount))
    : [];
  const isData = (target: string): boolean => isDataTarget(target, task.spec?.dataTargets);
  const targets = new Set([...declared, ...own].map(({ target }) => target).filter(isData));
  for (const { target, isEmpty, isRemote } of own) if (isEmpty || isRemote) targets.delete(target);
  return [...targets];
}

function isDevice(found: NodeVolume | undefined): boolean {
  return found !== undefined && !found.isLocal && !found.isRemote;
}

function leftBy(member: Resident, contents: NodeContents): readonly LeftData[] {
  const { tasks, volumes, directories } = member;
  const devices = [...volumes].filter(([key]) => isDevice(contents.listed.get(key)));
  const anonymous = new Set(tasks.flatMap((task) => anonymousTargets(task, contents)));
  return [
    ...devices.map(([, { name }]) => leftOf(member, "device", name)),
    ...[...anonymous].map((target) => leftOf(member, "anonymous", target)),
    ...directories.map((source) => leftOf(member, "bind", source)),
  ];
}

/** The replica's stack, if all its services must run on one node (as in Compose mode); otherwise empty. */
export function machineOf({ service }: Resident): string {
  return hasOneTask(service) ? machineGroupOf(service) : "";
}

/** `first`, and the replicas that have to move with it. */
export function groupOf(first: Resident, contents: NodeContents): Group {
  const { residents, listed } = contents;
  const members = new Set([first]);
  const volumes = new Map<string, VolumeName>();
  // The loop also visits the members that it adds.
  for (const member of members) {
    const stack = machineOf(member);
    for (const other of stack === "" ? [] : residents)
      if (machineOf(other) === stack) members.add(other);
    for (const other of member.sharesData ? residents : [])
      if (other.service.id === member.service.id) members.add(other);
    for (const [key, volume] of member.volumes) {
      const isNew = !volumes.has(key) && listed.get(key)?.isLocal;
      const sharing = isNew ? residents.filter((other) => other.volumes.has(key)) : [];
      for (const other of sharing) members.add(other);
      volumes.set(key, volume);
    }
  }
  const where = (test: (found: NodeVolume | undefined) => boolean): readonly VolumeName[] =>
    [...volumes].filter(([key]) => test(listed.get(key))).map(([, volume]) => volume);
  return {
    members: [...members],
    copied: where((found) => found?.isLocal ?? false),
    devices: where(isDevice),
    remote: where((found) => found?.isRemote ?? false),
    left: [...members].flatMap((member) => leftBy(member, contents)),
  };
}
