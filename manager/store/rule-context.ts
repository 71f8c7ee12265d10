import { mayBeSame, rivalKeysOf, type ServerFiles } from "../../contract/database-files.ts";
import { overlappingKeys, storageAt } from "../../model/data/bind-sources.ts";
import { roleOf } from "../../model/data/copy-state.ts";
import {
  databasesOf,
  databasesOfTask,
  mayShareFiles,
  serverFilesOn,
} from "../../model/data/database-servers.ts";
import { isStoppedOrAtZero } from "../../model/scale.ts";
import { gracesOf, isGivenUp } from "../../model/graces.ts";
import {
  availableSlots,
  isUnconfirmed,
  type RuleContext,
  type SlotId,
} from "../../model/stop-rule.ts";
import { TaskState, type Node, type Service, type Task } from "../../proto/generated.ts";
import { handoverHoldOn } from "./handover-lookup.ts";
import type { StoreView } from "./tables.ts";
import { volumeLookupOf } from "./volume-lookup.ts";
import { ownerInName } from "../../contract/image-volume.ts";
import { imageOwnerOf, imageReplicaOf } from "../../model/data/image-volumes.ts";
import { isLost, isWanted } from "../../model/task-state.ts";
import { isFileVolume } from "../../contract/file-volume.ts";
import { fileVolumeNamesOf } from "../../model/data/file-volumes.ts";

export interface StoredRuleContext extends RuleContext {
  /** Counts a slot as unavailable whose task the caller is about to stop. */
  readonly noteDown: (slot: SlotId) => void;
}

/** The tasks of other services that are on a node, and whose database files have names that `service` may use too. */
export function otherServersOf(view: StoreView, service: Service): readonly Task[] {
  const keys = rivalKeysOf(databasesOf(service));
  const near = new Set(keys.flatMap((key) => [...view.task.by("database", key)]));
  return [...near].filter(({ serviceId }) => serviceId !== service.id);
}

/**
 * Whether `own`, the service of the database task `server`, is gone or stopped, or its spec no longer has database
 * files that `server` uses and `service` wants. Nodes are not compared.
 */
export function hasGivenUp(
  own: Service | null | undefined,
  server: Task,
  service: Service,
): boolean {
  const wanted = databasesOf(service);
  const common = databasesOfTask(server).filter((a) => wanted.some((b) => mayBeSame(a, b)));
  return common.some(
    ({ key }) => !own || isStoppedOrAtZero(own) || databasesOf(own).every((one) => one.key !== key),
  );
}

/** Whether `server` was told to start on the files that `task` has on its node, and no label allows both. */
function occupiesFiles(view: StoreView, server: Task, task: Task): boolean {
  if (task.nodeId === "" || server.desiredState === TaskState.READY) return false;
  // The scheduler keeps two servers apart, unless the other was told to stop or one of them is a job. Only those pairs
  // are checked here.
  if (isWanted(server) && !server.jobIteration && !task.jobIteration) return false;
  const [ours, theirs] = [task, server].map(({ serviceId }) => view.service.get(serviceId)?.spec);
  if (mayShareFiles(ours?.annotations, theirs?.annotations)) return false;
  const filesOf = (one: Task): readonly ServerFiles[] =>
    serverFilesOn(one, view.node.get(one.nodeId));
  const isShare = (one: Task, { source }: ServerFiles): boolean =>
    storageAt(one, volumeLookupOf(view)).shared.includes(source);
  const meet = (a: ServerFiles, b: ServerFiles): boolean =>
    a.key === b.key && (task.nodeId === server.nodeId || isShare(task, a) || isShare(server, b));
  return filesOf(task).some((a) => filesOf(server).some((b) => meet(a, b)));
}

/**
 * The context in which the stop rule (model/stop-rule.ts) decides whether tasks of `service` may stop or start. It has
 * no delays for starts: only the orchestrator starts tasks, and adds them itself.
 * @param nowMs given by those who stop tasks. Forecasts leave it out, and trust a node as soon as it is back.
 */
export function ruleContextOf(
  service: Service,
  view: StoreView,
  nowMs = Infinity,
): StoredRuleContext {
  const node = (id: string): Node | undefined => view.node.get(id);
  const [cluster] = view.cluster.all();
  const graces = gracesOf(cluster);
  // Computed on first use: most callers never ask, and it reads all running tasks of the service.
  let available: Set<SlotId> | undefined;
  const down: SlotId[] = [];
  let hasUnconfirmed: boolean | undefined;
  const running = (): readonly Task[] => [...view.task.by("running", service.id)];
  const isConfirmed = (task: Task): boolean => !isUnconfirmed(task, node, nowMs);
  const former = new Map<string, readonly Task[]>();
  let otherServers: ReadonlyMap<boolean, readonly Task[]> | undefined;
  const isFormer = ({ serviceId }: Task): boolean =>
    serviceId !== service.id && !view.service.get(serviceId)?.spec;
  const formerWritersOf = (key: string): readonly Task[] => {
    const tasks = former.get(key) ?? [...view.task.by("written", key)].filter(isFormer);
    former.set(key, tasks);
    return tasks;
  };
  const otherWriters = (task: Task): readonly Task[] => {
    const keys = overlappingKeys(task.spec);
    const imageUsers = view.task.by("imageReplica", imageReplicaOf(task));
    if (keys.length === 0 && imageUsers.size === 0) return [];
    const formerImageUsers = [...imageUsers].filter(
      ({ serviceId, nodeId }) =>
        !view.service.get(serviceId) && (task.slot > 0 || nodeId === task.nodeId),
    );
    otherServers ??= Map.groupBy(otherServersOf(view, service), (server) =>
      hasGivenUp(view.service.get(server.serviceId), server, service),
    );
    const [formerServers = [], current = []] = [otherServers.get(true), otherServers.get(false)];
    const occupying = current.filter((server) => occupiesFiles(view, server, task));
    return [...keys.flatMap(formerWritersOf), ...formerServers, ...occupying, ...formerImageUsers];
  };
  const owner = imageOwnerOf(service);
  const isOwn = (name: string): boolean =>
    isFileVolume(name)
      ? fileVolumeNamesOf(service).includes(name)
      : owner !== "" && ownerInName(name) === owner;
  const hasImageData = (nodeId: string): boolean =>
    isLost(node(nodeId)) &&
    [...view.volumeCopy.by("node", nodeId)].some(
      (copy) => !copy.isEmpty && roleOf(copy) === "in-use" && isOwn(copy.name),
    );
  return {
    service,
    cluster,
    node,
    isGivenUp: (nodeId, spec) =>
      isGivenUp(node(nodeId), { service, spec, hasImageData: hasImageData(nodeId) }, graces),
    volumes: volumeLookupOf(view),
    dependencyWait: "",
    isDelayed: () => false,
    available: () => {
      available ??= availableSlots(service, running().filter(isConfirmed), node);
      for (const slot of down.splice(0)) available.delete(slot);
      return available;
    },
    otherWriters,
    handoverHold: (task) => handoverHoldOn(view, task),
    hasUnconfirmed: () => (hasUnconfirmed ??= !running().every(isConfirmed)),
    noteDown: (slot) => void down.push(slot),
  };
}
