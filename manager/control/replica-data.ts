/**
 * Finds the replicas that have data on a node, and whether they would wait for that node. Uses the orchestrator's own
 * rules in `model/data`.
 */
import { groupBy } from "../../lib/group-by.ts";
import { nodeFits } from "../../model/constraint.ts";
import { storageAt } from "../../model/data/bind-sources.ts";
import { bindTask, type BindingContext } from "../../model/data/binding.ts";
import { hasFiles, holdsData, isOutdated } from "../../model/data/copy-state.ts";
import { imageVolumesOf, isAtDisposablePath } from "../../model/data/image-volumes.ts";
import { Locator } from "../../model/data/locator.ts";
import {
  copyId,
  isActive,
  isDisposableCopy,
  laterSelf,
  liveClaims,
} from "../../model/data/volume-copies.ts";
import { volumeRuntime, replicaOf } from "../../model/data/volume-mounts.ts";
import { hasWaitPolicy, mustWait } from "../../model/data/volume-policy.ts";
import { slotCount } from "../../model/scale.ts";
import { isSchedulable, isSilent } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeAvailability,
  VolumeWait,
  type Node,
  type Service,
  type Task,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { factsOf } from "../scheduler/cluster-facts.ts";
import { FILTERS } from "../scheduler/filters/index.ts";
import { NodeInfo } from "../scheduler/node-info.ts";
import { judge, type Lack } from "../scheduler/node-fit.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import type { StoreView } from "../store/tables.ts";
import { dataOf, tasksInSlot, volumeLookupOf } from "../store/volume-lookup.ts";

export interface StoredReplica {
  readonly service: Service;
  readonly slot: number;
}

/** The names of the volumes and bind-mounted directories that a replica has on one node. */
export interface NodeData {
  readonly volumes: readonly string[];
  readonly directories: readonly string[];
}

function isNeeded(view: StoreView, copy: VolumeCopy): boolean {
  if (copy.isRemote || isOutdated(copy) || !holdsData(copy)) return false;
  return !isDisposableCopy(copy, volumeLookupOf(view));
}

/**
 * The replicas that have run on the node, or are recorded as users of a volume there. The tasks of global services are
 * not replicas.
 */
export function replicasOn(view: StoreView, nodeId: string): readonly StoredReplica[] {
  const lookup = volumeLookupOf(view);
  const ofTasks = [...view.task.by("node", nodeId)].map(({ serviceId, slot }) => ({
    service: view.service.get(serviceId),
    slot,
  }));
  const ofCopies = [...view.volumeCopy.by("node", nodeId)]
    .filter((copy) => isNeeded(view, copy))
    .flatMap((copy) => liveClaims(copy, lookup).filter(isActive))
    .map(({ service, slot }) => ({ service: lookup.service(service), slot }));
  const all = [...ofTasks, ...ofCopies].flatMap(({ service, slot }) =>
    service && !service.isOneOff && slot > 0 && slot <= Math.max(1, slotCount(service))
      ? { service, slot }
      : [],
  );
  const byReplica = groupBy(all, ({ service, slot }) => `${service.id}/${slot}`);
  return [...byReplica.values()].flatMap((same) => same.slice(0, 1));
}

/** The copies of volumes that the replica uses, on whichever node. */
export function copiesUsedBy(
  view: StoreView,
  { service, slot }: StoredReplica,
): readonly VolumeCopy[] {
  const copies = dataOf(view, service, slot).volumes.flatMap(({ copy }) => copy ?? []);
  return copies.filter((copy) => isNeeded(view, copy));
}

/**
 * Whether the machine of a lost node has rejoined as a new node with all of the replica's volumes. The replica gets
 * them back when the old node is removed.
 */
export function hasRejoined(view: StoreView, replica: StoredReplica, nodeId: string): boolean {
  const copies = copiesUsedBy(view, replica).filter((copy) => copy.nodeId === nodeId);
  return copies.length > 0 && copies.every((copy) => laterSelf(copy, volumeLookupOf(view)));
}

export function dataAt(view: StoreView, replica: StoredReplica, nodeId: string): NodeData {
  const { service, slot } = replica;
  const { directories, lastNode } = dataOf(view, service, slot);
  const storage = storageAt({ ...replicaOf(service, slot), nodeId }, volumeLookupOf(view));
  const copies = copiesUsedBy(view, replica);
  // The volume records may lag behind a task that has just started. Then the names come from the spec.
  const isUnrecorded =
    copies.length === 0 && lastNode.hasVolumes && lastNode.copy?.nodeId === nodeId;
  return {
    volumes: isUnrecorded
      ? storage.volumes.filter((name) => !storage.disposable.includes(name))
      : copies.filter((copy) => copy.nodeId === nodeId).map(({ name }) => name),
    directories: directories.copy?.nodeId === nodeId ? storage.directories : [],
  };
}

/** Whether files that the task writes to its image's volumes would make the replica wait for its node. */
export function keepsImageFiles(view: StoreView, service: Service, task: Task): boolean {
  const [cluster] = view.cluster.all();
  const mayHold = (name: string): boolean => {
    const copy = view.volumeCopy.get(
      copyId(task.nodeId, { runtime: volumeRuntime(task.spec), name }),
    );
    return !copy || !isAtDisposablePath(copy, service);
  };
  return (
    task.slot > 0 && imageVolumesOf(task).some(mayHold) && hasWaitPolicy(service.spec, cluster)
  );
}

function asDrained(node: Node | undefined): Node | undefined {
  const spec = make("NodeSpec", { ...node?.spec, availability: NodeAvailability.DRAIN });
  return node && { ...node, spec };
}

/**
 * Whether the replica's next task would wait indefinitely for the node `nodeId`, if that node were drained or, with
 * `isRemoved`, removed.
 */
export function wouldWait(
  view: StoreView,
  { service, slot }: StoredReplica,
  nodeId: string,
  isRemoved = false,
): boolean {
  const stored = ruleContextOf(service, view);
  const host = isRemoved ? undefined : asDrained(view.node.get(nodeId));
  const node = (id: string): Node | undefined => (id === nodeId ? host : view.node.get(id));
  const volumes = { ...stored.volumes, node };
  const ctx: BindingContext = {
    ...stored,
    node,
    volumes,
    tasksOf: (id) => view.task.by("service", id),
    locator: new Locator(service, volumes),
  };
  const tasks = tasksInSlot(view, { serviceId: service.id, slot, nodeId: "" });
  const bound = bindTask(ctx, tasks, { slot, mayLeave: false, isRestart: false });
  if (bound.volumeWait !== VolumeWait.NONE) return true;
  // `volumeNodeId` binds the task to the node with its data. The scheduler ignores that for a removed node, unless the
  // volume policy is `wait`.
  return bound.volumeNodeId === nodeId && (host !== undefined || mustWait(ctx));
}

/** What the node lacks to run the task. The other tasks of its slot do not count, because the task replaces them. */
export function lacksOn(view: StoreView, task: Task, node: Node): readonly Lack[] {
  const info = new NodeInfo(node, factsOf({ view }));
  for (const other of view.task.by("node", node.id)) info.add(other);
  for (const other of tasksInSlot(view, task)) info.remove(other);
  return judge(task, info).lacks;
}

export function isLackOfRoom({ filter }: Lack): boolean {
  return FILTERS.some(({ name, about }) => name === filter && about === "room");
}

/** Whether `swarm service move` can copy all of `data`, and another node could take the replica with it. */
export function isMovable(
  view: StoreView,
  { service, slot }: StoredReplica,
  nodeId: string,
  data: NodeData,
): boolean {
  if (data.volumes.length === 0 || data.directories.length > 0) return false;
  const endpoint = make("Endpoint", { spec: service.spec?.endpoint ?? null });
  const task = { ...replicaOf(service, slot), endpoint };
  // Skip nodes that have a volume of the same name with files, which may be another replica's data.
  const isTaken = ({ id }: Node): boolean =>
    data.volumes.some((name) =>
      [...view.volumeCopy.named(name)].some(
        (copy) => copy.nodeId === id && !isOutdated(copy) && hasFiles(copy),
      ),
    );
  const isTarget = (node: Node): boolean =>
    node.id !== nodeId &&
    isSchedulable(node) &&
    nodeFits(node, task.spec?.placement?.constraints ?? []) &&
    !isTaken(node) &&
    !lacksOn(view, task, node).some(isLackOfRoom);
  return !isSilent(view.node.get(nodeId)) && [...view.node.all()].some(isTarget);
}
