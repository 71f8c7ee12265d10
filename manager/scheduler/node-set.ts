import { commonSourcesOf } from "../../model/data/shared-data.ts";
import type { Allotment } from "../../model/replacement-phase.ts";
import { Interruption, type Node, type Task } from "../../proto/generated.ts";
import { isOff } from "../../model/task-state.ts";
import { versionOf } from "../store/table.ts";
import { NO_FACTS, VolumeUse, type ClusterFacts } from "./cluster-facts.ts";
import { FAILURES_MAX } from "./failure-memory.ts";
import {
  groupKey,
  holdsResources,
  isDatabaseServer,
  NodeInfo,
  type LoadChange,
} from "./node-info.ts";

export interface Placement extends Allotment {
  readonly task: Task;
  /** The node that already counts the task, the task as counted there, and its index in the node's tasks. */
  readonly info: NodeInfo;
  readonly counted: Task;
  readonly place: number;
}

/** Why a waiting task may now fit on a node: the node itself changed, or it has more room. */
export type Opening = "node" | "room";

export class NodeSet {
  readonly #nodes = new Map<string, NodeInfo>();
  #openings = new Map<string, Opening>();
  #generation = 0;
  readonly facts: ClusterFacts;
  readonly #use = new VolumeUse();

  constructor(facts: ClusterFacts = NO_FACTS) {
    this.facts = facts;
  }

  /** Changes whenever the nodes change for another reason than a placement in the current pass. */
  get generation(): number {
    return this.#generation;
  }

  all(): Iterable<NodeInfo> {
    return this.#nodes.values();
  }

  get(id: string): NodeInfo | undefined {
    return this.#nodes.get(id);
  }

  priorityOf({ serviceId }: Pick<Task, "serviceId">): number {
    return this.facts.serviceSpec(serviceId)?.priority ?? 0;
  }

  /** Returns the nodes that may fit more tasks than at the last call. */
  takeOpenings(): ReadonlyMap<string, Opening> {
    const openings = this.#openings;
    if (openings.size > 0) this.#openings = new Map();
    return openings;
  }

  /** Adds or updates a node. A heartbeat alone does not count as a change that may let tasks fit. */
  putNode(node: Node, tasks: Iterable<Task>): void {
    const known = this.#nodes.get(node.id);
    if (!known) {
      const info = new NodeInfo(node, this.facts, this.#use);
      for (const task of tasks) info.add(task);
      this.#nodes.set(node.id, info);
      this.#open(node.id, "node");
      return;
    }
    const before = known.node;
    if (versionOf(before) === versionOf(node)) return;
    known.update(node);
    const matters =
      before.spec !== node.spec ||
      before.description !== node.description ||
      before.status?.state !== node.status?.state ||
      before.status?.addr !== node.status?.addr ||
      before.role !== node.role;
    if (matters) this.#open(node.id, "node");
    // The database servers of a node that is known to be off no longer keep others off shared storage.
    if (isOff(node) && !isOff(before) && known.tasks.some(isDatabaseServer)) this.openAll();
  }

  /** Records a change outside the node that may let waiting tasks fit on it. */
  open(nodeId: string): void {
    if (this.#nodes.has(nodeId)) this.#open(nodeId, "node");
  }

  /** Records a cluster-wide change that may let waiting tasks fit on any node. */
  openAll(): void {
    for (const id of this.#nodes.keys()) this.#open(id, "node");
  }

  removeNode(id: string): void {
    const info = this.#nodes.get(id);
    // The tasks of the removed node no longer use volumes.
    for (const task of info ? [...info.tasks] : [])
      if (task.volumes.length + commonSourcesOf(task).length > 0 || isDatabaseServer(task))
        info?.remove(task);
    this.#nodes.delete(id);
    this.#openings.delete(id);
    this.#generation++;
  }

  /** Updates a task on the node that it is, or was, assigned to. */
  putTask(task: Task, old: Task | undefined): void {
    if (old?.nodeId && old.nodeId !== task.nodeId) this.forget(old);
    if (task.nodeId) this.#note(task.nodeId, this.#nodes.get(task.nodeId)?.put(task, old));
    // A volume that becomes free may let a waiting task fit on any node.
    if (!holdsResources(task) && (task.volumes.length > 0 || isDatabaseServer(task)))
      this.openAll();
  }

  /** Records that a placement has been written: `task` is now assigned. */
  confirm({ info, counted, place }: Placement, task: Task): void {
    // In the meantime the node may have been removed, and may have joined again.
    if (this.#nodes.get(info.id) === info) this.#note(info.id, info.put(task, counted, place));
    else this.putTask(task, undefined);
  }

  /** Removes a task from a node: the task is gone, or its placement was not written. */
  forget(task: Task, nodeId = task.nodeId): void {
    const change = this.#nodes.get(nodeId)?.remove(task);
    this.#note(nodeId, change);
    if (change === "freed" && isDatabaseServer(task)) this.openAll();
  }

  /** Records that a task failed on its node. A single stalled task is enough to prefer other nodes. */
  noteFailure(task: Task, nowMs: number): void {
    const weight = task.status?.interruption === Interruption.STALLED ? FAILURES_MAX : 1;
    this.#nodes.get(task.nodeId)?.failures.note(groupKey(task), nowMs, weight);
    this.#generation++;
  }

  #note(nodeId: string, change: LoadChange | undefined): void {
    if (change === "freed") this.#open(nodeId, "room");
    else if (change === "taken") this.#generation++;
  }

  #open(nodeId: string, opening: Opening): void {
    this.#generation++;
    if (opening === "node" || !this.#openings.has(nodeId)) this.#openings.set(nodeId, opening);
  }
}
