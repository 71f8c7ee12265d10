import { deleteFrom } from "../../lib/multimap.ts";
import type { Task } from "../../proto/generated.ts";
import { volumeGroup } from "./node-info.ts";
import type { NodeSet, Opening } from "./node-set.ts";
import type { Explanation, Pipeline } from "./pipeline.ts";

/** Why a group waits, and what can unblock it. */
interface Blocked {
  readonly pipeline: Pipeline;
  readonly explanation: Explanation;
  /** The generation of the nodes that the explanation describes. */
  readonly generation: number;
}

/**
 * Distinguishes the groups of one service: by version, and by what local volumes require. Called for
 * each change of a task, so the usual case avoids building a string.
 */
function keyWithin(task: Task): string | number {
  const version = task.specVersion?.index ?? 0;
  const volumes = volumeGroup(task);
  return volumes === "" ? version : `${version}${volumes}`;
}

/** Similar tasks without a node, of one service and version. */
export interface Group {
  readonly serviceId: string;
  readonly key: string | number;
  readonly tasks: Map<string, Task>;
  blocked: Blocked | undefined;
  /** When the reason was last written to the tasks, in milliseconds. */
  explainedAtMs: number;
  /** Whether the group, in the last round, reserved room that preempted or stopping tasks will free. */
  holdsRoom: boolean;
}

/**
 * The tasks that need a placement: those ready for a decision, and those that are blocked until a suitable node opens,
 * which means that it changes or gets more room. Tasks that already have a node (global services) wait only for that
 * node.
 */
export class PendingTasks {
  /** By service, then by {@link keyWithin}. */
  readonly #groups = new Map<string, Map<string | number, Group>>();
  readonly #ready = new Set<Group>();
  readonly #blocked = new Set<Group>();
  readonly #givenReady = new Map<string, Task>();
  /** By node. */
  readonly #givenWaiting = new Map<string, Map<string, Task>>();

  /** Adds or updates a task. An update does not unblock it. */
  put(task: Task): void {
    if (task.nodeId !== "") {
      const waiting = this.#givenWaiting.get(task.nodeId);
      if (waiting?.has(task.id)) waiting.set(task.id, task);
      else this.#givenReady.set(task.id, task);
      return;
    }
    const group = this.#groupOf(task) ?? this.#newGroup(task);
    const before = group.tasks.size;
    group.tasks.set(task.id, task);
    if (group.tasks.size > before) this.#ready.add(group);
  }

  #groupOf(task: Task): Group | undefined {
    return this.#groups.get(task.serviceId)?.get(keyWithin(task));
  }

  #newGroup(task: Task): Group {
    const { serviceId } = task;
    const key = keyWithin(task);
    const tasks = new Map<string, Task>();
    const group = {
      serviceId,
      key,
      tasks,
      blocked: undefined,
      explainedAtMs: -Infinity,
      holdsRoom: false,
    };
    const groups = this.#groups.get(serviceId);
    if (groups) groups.set(key, group);
    else this.#groups.set(serviceId, new Map([[key, group]]));
    return group;
  }

  remove(task: Task): void {
    if (task.nodeId !== "") {
      this.#givenReady.delete(task.id);
      deleteFrom(this.#givenWaiting, task.nodeId, task.id);
    }
    const group = this.#groupOf(task);
    if (group?.tasks.delete(task.id)) this.dropIfEmpty(group);
  }

  /** Takes the ready tasks that already have a node. */
  *takeGiven(): Iterable<Task> {
    for (const [id, task] of this.#givenReady) {
      this.#givenReady.delete(id);
      yield task;
    }
  }

  /** Takes the ready groups: by priority, then those that hold room. Their tasks stay in them until they are placed. */
  *takeReady(nodes: NodeSet): Iterable<Group> {
    const ordered = [...this.#ready].sort(
      (a, b) =>
        nodes.priorityOf(b) - nodes.priorityOf(a) || Number(b.holdsRoom) - Number(a.holdsRoom),
    );
    for (const group of ordered) {
      if (!this.#ready.delete(group)) continue;
      group.holdsRoom = false;
      this.#blocked.delete(group);
      yield group;
    }
  }

  /** Blocks `group` until a node opens that `pipeline` accepts. */
  block(group: Group, pipeline: Pipeline, explanation: Explanation, generation: number): void {
    group.blocked = { pipeline, explanation, generation };
    this.#blocked.add(group);
  }

  /** Blocks `task` until its node opens. */
  waitForNode(task: Task): void {
    const waiting = this.#givenWaiting.get(task.nodeId);
    if (waiting) waiting.set(task.id, task);
    else this.#givenWaiting.set(task.nodeId, new Map([[task.id, task]]));
  }

  /** The blocked groups whose reason was found before the last change of the nodes. */
  *needingRecheck({ generation }: NodeSet): Iterable<Group> {
    for (const group of this.#blocked) if (group.blocked?.generation !== generation) yield group;
  }

  /** Makes a blocked group ready, so that its tasks get the latest reason. */
  wake(group: Group): void {
    if (this.#blocked.has(group)) this.#ready.add(group);
  }

  dropIfEmpty(group: Group): void {
    if (group.tasks.size > 0) return;
    deleteFrom(this.#groups, group.serviceId, group.key);
    this.#ready.delete(group);
    this.#blocked.delete(group);
  }

  /** Makes the tasks ready that one of the opened nodes may accept. Yields after each group. */
  *open(openings: ReadonlyMap<string, Opening>, nodes: NodeSet): Iterable<null> {
    for (const nodeId of openings.keys()) {
      for (const task of this.#givenWaiting.get(nodeId)?.values() ?? [])
        this.#givenReady.set(task.id, task);
      this.#givenWaiting.delete(nodeId);
    }
    for (const group of this.#blocked) {
      // A group with a priority can preempt tasks, so even a node that is still full may have become an option.
      if (group.holdsRoom || (openings.size > 0 && nodes.priorityOf(group) > 0))
        this.#ready.add(group);
      if (!this.#ready.has(group) && isOpen(group.blocked, openings, nodes)) this.#ready.add(group);
      yield null;
    }
  }
}

function isOpen(
  blocked: Blocked | undefined,
  openings: ReadonlyMap<string, Opening>,
  nodes: NodeSet,
): boolean {
  if (!blocked) return true;
  const { pipeline, explanation } = blocked;
  for (const [nodeId, opening] of openings) {
    if (opening === "room" && !explanation.needsRoom) continue;
    const info = nodes.get(nodeId);
    if (!info) continue;
    const refusal = pipeline.refusalOf(info);
    // If that node now lacks only room, the group must record it, or it would not wake when room is freed.
    if (!refusal || (refusal.about === "room" && !explanation.needsRoom)) return true;
  }
  return false;
}
