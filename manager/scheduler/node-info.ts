import { isStoppingFirst, takesNoRoom, waitsForDependency } from "../../model/replacement-phase.ts";
import { commonSourcesOf, mayShareData } from "../../model/data/shared-data.ts";
import type { ServerFiles } from "../../contract/database-files.ts";
import { serverFilesIn, serverFilesOn } from "../../model/data/database-servers.ts";
import { genericAmount, genericKind, reservationOf } from "../../model/reservation.ts";
import { stateOf } from "../../model/task-state.ts";
import {
  PublishMode,
  TaskState,
  VolumeWait,
  type Node,
  type Resources,
  type Task,
} from "../../proto/generated.ts";
import { NO_FACTS, VolumeUse, type ClusterFacts } from "./cluster-facts.ts";
import { FailureMemory } from "./failure-memory.ts";
import { isPerSlot, volumeSources } from "../../model/data/volume-mounts.ts";
import { clusterMounts } from "../../model/workload.ts";

/**
 * The part of a group's key that distinguishes a task from others of its service and version because of its local
 * volumes; usually empty.
 */
export function volumeGroup(task: Task): string {
  const { spec, slot, volumeNodeId, volumeWait } = task;
  if (volumeWait !== VolumeWait.NONE) return `?${volumeWait}`;
  const node = volumeNodeId === "" ? "" : `@${volumeNodeId}`;
  // If replicas have separate copies of their data, each may go only to the node with its own, so each slot is a group.
  const isOwn = volumeSources(spec).some(isPerSlot) || (node === "" && mayShareData(task));
  // A database server keeps out those of other slots, but not its own successor.
  return isOwn || isDatabaseServer(task) ? `${node}#${slot}` : node;
}

/** Key of a task's group, whose tasks are placed alike: `service/version`, and its {@link volumeGroup}. */
export function groupKey(task: Task): string {
  return `${task.serviceId}/${task.specVersion?.index ?? 0}${volumeGroup(task)}`;
}

/** Under this key, {@link VolumeUse} has the tasks of a service that mount a local volume or directory in common. */
export function sharedKey({ serviceId }: Task, source: string): string {
  return `${serviceId}/${source}`;
}

/** Under this key, {@link VolumeUse} has the servers of all services on a database's files; with `nodeId`, only those on that node. */
export function databaseKey({ key }: ServerFiles, nodeId = ""): string {
  return `${nodeId}@${key}`;
}

/** Whether the task serves a database from files that another task could use too. */
export function isDatabaseServer(task: Task): boolean {
  return serverFilesIn(task.spec).length > 0;
}

/** A task of a global service is counted on its node while it is pending, but must not keep others off its files yet. */
function hasDatabaseFiles(task: Task): boolean {
  return stateOf(task) >= TaskState.ASSIGNED && isDatabaseServer(task);
}

/** Whether a task uses resources of its node. It does so until it has really ended. */
export function holdsResources(task: Task): boolean {
  return stateOf(task) <= TaskState.RUNNING && !takesNoRoom(task);
}

/** Whether a task runs, or should run. */
export function isActive(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE && holdsResources(task);
}

const NONE: readonly string[] = [];

/** `protocol/port` of the host ports that a task publishes. */
export function hostPorts(task: Task): readonly string[] {
  const ports = task.endpoint?.spec?.ports;
  if (!ports || ports.length === 0) return NONE;
  return ports
    .filter((port) => port.publishMode === PublishMode.HOST && port.publishedPort !== 0)
    .map((port) => `${port.protocol}/${port.publishedPort}`);
}

/** Active tasks of one service on a node. */
export interface ServiceLoad {
  /** Labels of the service, as copied to its tasks. */
  labels: Readonly<Record<string, string>>;
  tasks: number;
}

/** The effect of a task's change on its node: no difference, less room, or possibly more room. */
export type LoadChange = "none" | "taken" | "freed";

const NO_RESOURCES = { nanoCpus: 0, memoryBytes: 0 } as const;

/**
 * The scheduler's state of one node, updated task by task. A placement costs a few additions instead of a scan of
 * the node's tasks.
 */
export class NodeInfo {
  readonly id: string;
  node: Node;
  /** Unreserved CPU, in nano-CPUs. */
  freeCpu = 0;
  /** Unreserved memory, in bytes. */
  freeMemory = 0;
  /** Active tasks of all services. */
  total = 0;
  readonly failures = new FailureMemory();
  /** An array, because a growing map rehashes all of its keys, which are scattered over the memory. */
  readonly #tasks: Task[] = [];
  readonly #services = new Map<string, ServiceLoad>();
  /**
   * Active tasks that are left out of `#services` because they are about to stop for their successors (stop-first), by
   * service.
   */
  readonly #stoppingFirst = new Map<string, number>();
  readonly #ports = new Map<string, number>();
  readonly #generic = new Map<string, number>();
  /**
   * The files of each database server, by task ID. They are cached, because a volume's name may contain the node's
   * name, which can change before the task is removed.
   */
  readonly #serverFiles = new Map<string, readonly ServerFiles[]>();

  /** Records the tasks of this node, and of others, as users of volumes. */
  readonly use: VolumeUse;
  readonly facts: ClusterFacts;

  constructor(node: Node, facts: ClusterFacts = NO_FACTS, use: VolumeUse = new VolumeUse()) {
    this.id = node.id;
    this.node = node;
    this.facts = facts;
    this.use = use;
    this.#addCapacity(1);
  }

  /** Updates the node object, but not its tasks. */
  update(node: Node): void {
    this.#addCapacity(-1);
    this.node = node;
    this.#addCapacity(1);
  }

  get tasks(): readonly Task[] {
    return this.#tasks;
  }

  /** Active tasks of a service. */
  countOf(serviceId: string): number {
    return this.#services.get(serviceId)?.tasks ?? 0;
  }

  /** Like {@link countOf}, with the tasks that stop first. They stay if their replacement is withdrawn. */
  presentOf(serviceId: string): number {
    return this.countOf(serviceId) + (this.#stoppingFirst.get(serviceId) ?? 0);
  }

  /** The services with active tasks on the node. */
  get services(): Iterable<Readonly<ServiceLoad>> {
    return this.#services.values();
  }

  /** Active tasks by service. */
  *serviceCounts(): Iterable<readonly [string, number]> {
    for (const [serviceId, { tasks }] of this.#services) yield [serviceId, tasks];
  }

  hasPort(port: string): boolean {
    return this.#ports.has(port);
  }

  /**
   * Adds or updates a task. `old` is its previous state, if known, and `place` its previous index in `tasks`.
   * Removes tasks that no longer use resources.
   */
  put(task: Task, old: Task | undefined, place = -1): LoadChange {
    const isThere = old !== undefined && this.#tasks[place] === old;
    const at = isThere ? place : this.#find(old ?? task);
    const before = this.#tasks[at];
    if (!before) return this.add(task);
    if (!holdsResources(task)) return this.remove(before);
    this.#tasks[at] = task;
    if (weighsTheSame(before, task)) return "none";
    this.#take(before, -1);
    this.#take(task, 1);
    return "freed";
  }

  /** Adds a task that is not on the node yet. Ignores tasks that use no resources. */
  add(task: Task): LoadChange {
    if (!holdsResources(task)) return "none";
    this.#tasks.push(task);
    this.#take(task, 1);
    return "taken";
  }

  remove(task: Task): LoadChange {
    const at = this.#find(task);
    const before = this.#tasks[at];
    if (!before) return "none";
    const last = this.#tasks.pop();
    if (last && last !== before) this.#tasks[at] = last;
    this.#take(before, -1);
    return "freed";
  }

  /** Index of a task in `#tasks`, or −1. Usually the array holds the given object itself, near its end. */
  #find(task: Task): number {
    // The task was removed when it stopped using resources.
    if (!holdsResources(task)) return -1;
    const at = this.#tasks.lastIndexOf(task);
    return at >= 0 ? at : this.#tasks.findIndex(({ id }) => id === task.id);
  }

  /** Unclaimed units of a generic resource. */
  freeGeneric(kind: string): number {
    const offered = genericAmount(this.node.description?.resources?.generic ?? [], kind);
    return offered - (this.#generic.get(kind) ?? 0);
  }

  /** Reserved share of the node's dominant resource, 0 to 1. */
  utilization(): number {
    const { nanoCpus, memoryBytes } = this.node.description?.resources ?? NO_RESOURCES;
    const cpu = nanoCpus > 0 ? 1 - this.freeCpu / nanoCpus : 0;
    const memory = memoryBytes > 0 ? 1 - this.freeMemory / memoryBytes : 0;
    return Math.max(cpu, memory);
  }

  /** How many tasks with this reservation fit by CPU and memory; Infinity if they reserve nothing. */
  roomFor(reserved: Resources | null): number {
    if (!reserved) return Infinity;
    const cpu = reserved.nanoCpus > 0 ? Math.floor(this.freeCpu / reserved.nanoCpus) : Infinity;
    const { memoryBytes } = reserved;
    return Math.min(cpu, memoryBytes > 0 ? Math.floor(this.freeMemory / memoryBytes) : Infinity);
  }

  #addCapacity(sign: 1 | -1): void {
    const { nanoCpus, memoryBytes } = this.node.description?.resources ?? NO_RESOURCES;
    this.freeCpu += sign * nanoCpus;
    this.freeMemory += sign * memoryBytes;
  }

  #take(task: Task, sign: 1 | -1): void {
    const reserved = reservationOf(task);
    if (reserved) {
      this.freeCpu -= sign * reserved.nanoCpus;
      this.freeMemory -= sign * reserved.memoryBytes;
    }
    for (const port of hostPorts(task)) add(this.#ports, port, sign);
    for (const claim of task.assignedGenericResources) {
      const amount = claim.resource === "discrete" ? claim.discrete.value : 1;
      add(this.#generic, genericKind(claim), sign * amount);
    }
    if (task.volumes.length > 0) this.#useVolumes(task, sign);
    for (const source of commonSourcesOf(task)) {
      const key = sharedKey(task, source);
      if (sign > 0) this.use.add(key, task.id, { nodeId: this.id, readOnly: false });
      else this.use.remove(key, task.id, this.id);
    }
    if (hasDatabaseFiles(task)) this.#useDatabaseFiles(task, sign);
    if (!isActive(task)) return;
    // The successor of a task that stops first is placed as if that were gone, so an update keeps the spread.
    if (isStoppingFirst(task)) return add(this.#stoppingFirst, task.serviceId, sign);
    this.total += sign;
    this.#count(task, sign);
  }

  #useDatabaseFiles(task: Task, sign: 1 | -1): void {
    const user = { nodeId: this.id, readOnly: false, server: task };
    const files = this.#serverFiles.getOrInsertComputed(task.id, () =>
      serverFilesOn(task, this.node),
    );
    if (sign < 0) this.#serverFiles.delete(task.id);
    for (const one of files)
      for (const id of [databaseKey(one), databaseKey(one, this.id)]) {
        if (sign > 0) this.use.add(id, task.id, user);
        else this.use.remove(id, task.id, this.id);
      }
  }

  #useVolumes(task: Task, sign: 1 | -1): void {
    const mounts = clusterMounts(task);
    for (const { id, source, target } of task.volumes) {
      const readOnly =
        mounts.find((mount) => mount.source === source && mount.target === target)?.readOnly ??
        false;
      if (sign > 0) this.use.add(id, task.id, { nodeId: this.id, readOnly });
      else this.use.remove(id, task.id, this.id);
    }
  }

  #count(task: Task, sign: 1 | -1): void {
    const labels = task.serviceAnnotations?.labels ?? {};
    const load = this.#services.get(task.serviceId);
    if (!load) this.#services.set(task.serviceId, { labels, tasks: sign });
    else if (load.tasks + sign === 0) this.#services.delete(task.serviceId);
    else {
      load.tasks += sign;
      load.labels = labels;
    }
  }
}

/** Whether both states of a task put the same load on a node. */
function weighsTheSame(before: Task, after: Task): boolean {
  return (
    before.spec === after.spec &&
    before.endpoint === after.endpoint &&
    before.assignedGenericResources === after.assignedGenericResources &&
    before.volumes === after.volumes &&
    hasDatabaseFiles(before) === hasDatabaseFiles(after) &&
    (waitsForDependency(before) === waitsForDependency(after) || !isDatabaseServer(after)) &&
    isStoppingFirst(before) === isStoppingFirst(after) &&
    before.desiredState <= TaskState.COMPLETE === after.desiredState <= TaskState.COMPLETE
  );
}

function add(counts: Map<string, number>, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
