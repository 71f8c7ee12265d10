import { deleteFrom } from "../../lib/multimap.ts";
import { possibleShares, storageAt, type PathLookup } from "../../model/data/bind-sources.ts";
import { linkedServices } from "../../model/data/linked-services.ts";
import { sharingOf, type Sharing } from "../../model/data/shared-data.ts";
import { mustWait } from "../../model/data/volume-policy.ts";
import type { RuleContext } from "../../model/stop-rule.ts";
import { hasEnded, isCompleted, isWanted } from "../../model/task-state.ts";
import {
  VolumeWait,
  type Cluster,
  type Network,
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
  type Volume,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import { slotKey } from "../store/schema.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupAt } from "../store/volume-lookup.ts";

/** What filters look up about the cluster, apart from the nodes. */
export interface ClusterFacts extends PathLookup {
  readonly isMember: (nodeId: string) => boolean;
  readonly serviceSpec: (id: string) => ServiceSpec | null | undefined;
  /** Whether the job is an init step or a dependency of the service, also through other services. */
  readonly dependsOnJob: (serviceId: string, jobId: string) => boolean;
  readonly cluster: () => Cluster | undefined;
  readonly network: (id: string) => Network | undefined;
  /** The volumes that a mount's source refers to: one by its name, or all of a `group:NAME`. */
  readonly volumes: (source: string) => Iterable<Volume>;
  readonly volume: (id: string) => Volume | undefined;
  /** The volumes that are published on the node, or being published or unpublished there. */
  readonly volumesOn: (nodeId: string) => Iterable<Volume>;
  /** Whether a replica of the service must not start without its data. */
  readonly waitsForVolumes: (serviceId: string) => boolean;
  /** The record of a local volume on a node. */
  readonly volumeCopy: (id: string) => VolumeCopy | undefined;
  /** The tasks in the same slot of the same service, including the given one. */
  readonly slotOf: (task: Task) => Iterable<Task>;
  /**
   * The slots of a service whose next task will want to run on the node: those that {@link awaitedOn} finds, and those
   * that are kept stopped there while their volumes are moved, backed up or restored.
   */
  readonly slotsAwaitedOn: (serviceId: string, nodeId: string) => Set<number>;
  readonly tasksOf: (serviceId: string) => Iterable<Task>;
  readonly sharing: (task: Task) => Sharing;
  /** The sources of the task's writable mounts that are shared storage on that node. */
  readonly sharesOn: (task: Task, nodeId: string) => readonly string[];
  /** The sources that {@link ClusterFacts.sharesOn} may give for some node. */
  readonly possibleShares: (task: Task) => readonly string[];
  readonly node: (id: string) => Node | undefined;
  readonly nodes: () => Iterable<Node>;
  readonly nodeCount: () => number;
  /** The services that have to run on the same node as this one. */
  readonly linkedTo: (serviceId: string) => readonly Service[];
  /**
   * The context in which the stop rule (model/stop-rule.ts) decides whether a task of the service may be preempted.
   * Undefined without `min_available`, since nothing else protects tasks from preemption.
   */
  readonly limitOf: (serviceId: string) => RuleContext | undefined;
}

/** The facts of a cluster without networks and volumes, in which every node is a member. */
export const NO_FACTS: ClusterFacts = {
  isMember: () => true,
  serviceSpec: () => undefined,
  dependsOnJob: () => false,
  cluster: () => undefined,
  network: () => undefined,
  volumes: () => [],
  volume: () => undefined,
  volumesOn: () => [],
  waitsForVolumes: () => false,
  volumeCopy: () => undefined,
  slotOf: (task) => [task],
  slotsAwaitedOn: () => new Set(),
  nodesWith: () => [],
  directory: () => undefined,
  tasksOf: () => [],
  sharing: () => ({ sources: [], separate: [] }),
  sharesOn: () => [],
  possibleShares: () => [],
  node: () => undefined,
  nodes: () => [],
  nodeCount: () => 0,
  linkedTo: () => [],
  limitOf: () => undefined,
};

const GROUP = "group:";

export function factsOf(store: Pick<Store, "view">): ClusterFacts {
  const data = volumeLookupAt(store);
  return {
    isMember: (nodeId) => store.view.node.get(nodeId) !== undefined,
    serviceSpec: (id) => store.view.service.get(id)?.spec,
    dependsOnJob: (serviceId, jobId) => dependsOnJob(store.view, serviceId, jobId),
    cluster: () => [...store.view.cluster.all()][0],
    network: (id) => store.view.network.get(id),
    volumes: (source) =>
      source.startsWith(GROUP)
        ? store.view.volume.by("group", source.slice(GROUP.length))
        : store.view.volume.named(source),
    volume: (id) => store.view.volume.get(id),
    volumesOn: (nodeId) => store.view.volume.by("node", nodeId),
    waitsForVolumes: (serviceId) => {
      const [cluster] = store.view.cluster.all();
      const service = store.view.service.get(serviceId);
      return service !== undefined && mustWait({ service, cluster, volumes: data });
    },
    volumeCopy: (id) => store.view.volumeCopy.get(id),
    slotOf: (task) => store.view.task.by("slot", slotKey(task)),
    slotsAwaitedOn: (serviceId, nodeId) => slotsAwaitedOn(store.view, serviceId, nodeId),
    nodesWith: data.nodesWith,
    directory: data.directory,
    tasksOf: (serviceId) => store.view.task.by("service", serviceId),
    sharing: (task) => sharingOf(task, data),
    sharesOn: (task, nodeId) => storageAt({ ...task, nodeId }, data).shared,
    possibleShares: (task) => possibleShares(task, [...store.view.node.all()], data),
    node: (id) => store.view.node.get(id),
    nodes: () => store.view.node.all(),
    nodeCount: () => store.view.node.size,
    linkedTo: (serviceId) => {
      const service = store.view.service.get(serviceId);
      return service ? linkedServices(service, data) : [];
    },
    limitOf: (serviceId) => {
      const service = store.view.service.get(serviceId);
      return service?.spec?.minAvailable ? ruleContextOf(service, store.view) : undefined;
    },
  };
}

function dependsOnJob(view: StoreView, serviceId: string, jobId: string): boolean {
  const ids = new Set([serviceId]);
  // The loop also visits the services that it adds.
  for (const id of ids)
    for (const { serviceName } of view.service.get(id)?.spec?.dependsOn ?? [])
      for (const other of view.service.named(serviceName)) ids.add(other.id);
  return ids.has(view.service.get(jobId)?.stepOf || jobId);
}

/** The node that the task waits for, or on which it has ended without being replaced yet; otherwise empty. */
export function awaitedOn(task: Task): string {
  if (!isWanted(task) || isCompleted(task)) return "";
  if (task.nodeId === "") return task.volumeNodeId;
  return hasEnded(task) ? task.nodeId : "";
}

/**
 * Whether the task waits for the nodes to list their volumes, because the record of where its data is may be outdated.
 * That may turn out to be any node.
 */
function mayReturnAnywhere(task: Task): boolean {
  return task.volumeWait === VolumeWait.UNCONFIRMED && isWanted(task);
}

function slotsAwaitedOn(view: StoreView, serviceId: string, nodeId: string): Set<number> {
  const slots = new Set<number>();
  for (const task of view.task.by("service", serviceId))
    if (awaitedOn(task) === nodeId || mayReturnAnywhere(task)) slots.add(task.slot);
  for (const hold of view.service.get(serviceId)?.holds ?? [])
    if (hold.nodeId === nodeId) slots.add(hold.slot);
  return slots;
}

/** One task's use of a volume. */
export interface VolumeUser {
  readonly nodeId: string;
  readonly readOnly: boolean;
  /** The task, if it is a database server. */
  readonly server?: Task;
}

const NOBODY: ReadonlyMap<string, VolumeUser> = new Map();

/** Records which tasks use which volumes, on any node. Maintained by the {@link NodeInfo}s of the tasks' nodes. */
export class VolumeUse {
  readonly #users = new Map<string, Map<string, VolumeUser>>();

  /** The users of a volume, by task id. */
  of(volumeId: string): ReadonlyMap<string, VolumeUser> {
    return this.#users.get(volumeId) ?? NOBODY;
  }

  add(volumeId: string, taskId: string, user: VolumeUser): void {
    const users = this.#users.get(volumeId);
    if (users) users.set(taskId, user);
    else this.#users.set(volumeId, new Map([[taskId, user]]));
  }

  remove(volumeId: string, taskId: string, nodeId: string): void {
    // The task may already be recorded for another node.
    if (this.of(volumeId).get(taskId)?.nodeId === nodeId) deleteFrom(this.#users, volumeId, taskId);
  }
}
