import { waitsForDependency, replacementPhase } from "../../model/replacement-phase.ts";
import { commonSourcesOf } from "../../model/data/shared-data.ts";
import { PREEMPTION } from "../../model/wait-reason.ts";
import type { Task } from "../../proto/generated.ts";
import { NO_FACTS, type ClusterFacts } from "./cluster-facts.ts";
import { isNews, isPending, schedulerOf, waitingForScheduler, type Decision } from "./decision.ts";
import { assign, GroupPass, placeOnNode, type PlaceOptions } from "./group-pass.ts";
import { groupKey, type NodeInfo } from "./node-info.ts";
import { NodeSet, type Placement } from "./node-set.ts";
import { PendingTasks, type Group } from "./pending-tasks.ts";
import { Pipeline } from "./pipeline.ts";
import { nameOf } from "./filters/filter.ts";
import { Preemptor } from "./preempt.ts";
import { needsRoomOfPredecessor, opensSoon, placeOverPredecessor } from "./predecessor.ts";

/** Shortest time between two updates of the reason why a task waits. */
const EXPLAIN_PERIOD_MS = 1_000;

/**
 * A node can change and still refuse a group, for another reason. While nodes change, blocked groups are checked
 * this often. Each costs a pass over the nodes.
 */
const RECHECK_PERIOD_MS = 10_000;

/** How many tasks of a group preempt at the same time. Each costs a pass over the nodes in every round. */
const CLAIMS_PER_GROUP_MAX = 32;

/**
 * Places tasks on a mirror of the nodes. It decides step by step, so that the caller may pause between any two
 * steps to write the decisions and to apply changes.
 */
export class Placer {
  readonly nodes: NodeSet;
  readonly #preemptor: Preemptor;
  readonly #pending = new PendingTasks();
  /** Placements that are being written to the store, by task. */
  readonly #deciding = new Map<string, Placement>();
  /** Tasks of external schedulers whose status does not name the scheduler yet. */
  readonly #unlabelled = new Map<string, Task>();
  /** Blocked groups whose latest reason is not yet written to all their tasks. */
  readonly #awaitingReason = new Set<Group>();
  #recheckAtMs = -Infinity;
  readonly #isSetAside: (serviceId: string) => boolean;
  /**
   * The service whose tasks {@link decide} is placing; otherwise empty. If placing them throws, this mirror of the
   * nodes may be half changed, and must be replaced.
   */
  currentServiceId = "";

  /** @param isSetAside whether the tasks of a service are left pending */
  constructor(
    facts: ClusterFacts = NO_FACTS,
    isSetAside: (serviceId: string) => boolean = () => false,
  ) {
    this.#isSetAside = isSetAside;
    this.nodes = new NodeSet(facts);
    this.#preemptor = new Preemptor(this.nodes);
  }

  change(task: Task, old: Task | undefined): void {
    // Other replicas that share data with this one may be waiting to follow it to its node.
    if (task.nodeId !== old?.nodeId && commonSourcesOf(task).length > 0)
      this.nodes.open(task.nodeId);
    const placement = this.#deciding.get(task.id);
    if (placement && isWritten(placement, task)) {
      this.#deciding.delete(task.id);
      this.nodes.confirm(placement, task);
      return;
    }
    this.nodes.putTask(task, old);
    this.note(task);
  }

  /**
   * Adds a task to the pending ones if it needs a node. A task of an external scheduler only gets a status that
   * says so.
   */
  note(task: Task): void {
    if (this.#deciding.has(task.id)) return;
    if (!isPending(task) || this.#isSetAside(task.serviceId)) this.#pending.remove(task);
    else if (schedulerOf(task) === "") this.#pending.put(task);
    else if (task.status?.err === "") this.#unlabelled.set(task.id, task);
  }

  /** Places a task on the node that an external scheduler has chosen, if all filters accept it. */
  placeAt(task: Task, info: NodeInfo): Decision {
    // The task no longer waits for its scheduler. Besides, one transaction can change a task only once.
    this.#unlabelled.delete(task.id);
    const pipeline = new Pipeline(task);
    const isCounted = info.remove(task) !== "none";
    if (pipeline.fits(info)) {
      return this.#decided(assign(task, info));
    }
    if (isCounted) info.add(task);
    const there = { ...task, nodeId: info.id };
    const isBlocked = needsRoomOfPredecessor(there, pipeline, this.nodes);
    const { text: err, filter } = pipeline.explain([info]);
    return { task, err, filter, isBlocked };
  }

  /** Whether a decision on the task is being written to the store. */
  isDeciding(taskId: string): boolean {
    return this.#deciding.has(taskId);
  }

  remove(task: Task): void {
    this.nodes.forget(task);
    this.#pending.remove(task);
  }

  /** Decides on all tasks that are ready. Null is a step without a decision. */
  *decide(options: PlaceOptions): Iterable<Decision | null> {
    this.#preemptor.release();
    for (const group of this.#awaitingReason) {
      // The tasks that waited are gone.
      if (group.tasks.size === 0) this.#awaitingReason.delete(group);
      else this.#pending.wake(group);
    }
    if (options.nowMs >= this.#recheckAtMs) {
      this.#recheckAtMs = options.nowMs + RECHECK_PERIOD_MS;
      for (const group of this.#pending.needingRecheck(this.nodes)) this.#pending.wake(group);
    }
    yield* this.#pending.open(this.nodes.takeOpenings(), this.nodes);
    const pipelines = new Map<string, Pipeline>();
    for (const [id, task] of this.#unlabelled) {
      this.#unlabelled.delete(id);
      yield { task, err: waitingForScheduler(task), isBlocked: false };
    }
    for (const task of this.#pending.takeGiven()) {
      this.currentServiceId = task.serviceId;
      yield* this.#decideGiven(task, pipelines);
    }
    this.currentServiceId = "";
    for (const group of this.#pending.takeReady(this.nodes)) {
      this.currentServiceId = group.serviceId;
      yield* this.#decideGroup(group, options);
    }
    this.currentServiceId = "";
  }

  /**
   * Called after the attempt to write a decision. Releases the resources of a placement that was not written;
   * `currentOf` returns the stored state of a task. Written placements were already handled by {@link change}.
   */
  settle(decision: Decision, currentOf: (taskId: string) => Task | undefined): void {
    const { task } = decision;
    if ("err" in decision || this.#deciding.get(task.id) !== decision) return;
    this.#deciding.delete(task.id);
    const { nodeId } = decision;
    const current = currentOf(task.id);
    if (current?.nodeId === nodeId) this.nodes.putTask(current, decision.counted);
    else this.nodes.forget(decision.counted, nodeId);
    if (current) this.note(current);
  }

  /** When the wait reason of blocked tasks is due for an update; undefined if all are current. */
  get explainAtMs(): number | undefined {
    const [unchecked] = this.#pending.needingRecheck(this.nodes);
    let earliest = unchecked ? this.#recheckAtMs : undefined;
    for (const { explainedAtMs } of this.#awaitingReason)
      earliest = Math.min(earliest ?? Infinity, explainedAtMs + EXPLAIN_PERIOD_MS);
    return earliest;
  }

  *#decideGiven(task: Task, pipelines: Map<string, Pipeline>): Iterable<Decision | null> {
    const key = groupKey(task);
    const pipeline = pipelines.get(key) ?? new Pipeline(task);
    pipelines.set(key, pipeline);
    const placed = placeOnNode(task, this.nodes, pipeline);
    if ("nodeId" in placed) {
      yield this.#decided(placed);
      return;
    }
    const prepared = placeOverPredecessor(task, pipeline, this.nodes);
    if (prepared) {
      yield this.#decided(prepared);
      return;
    }
    this.#pending.waitForNode(task);
    const isBlocked =
      needsRoomOfPredecessor(task, pipeline, this.nodes) &&
      !(yield* opensSoon(task, pipeline, this.nodes));
    yield { task, err: placed.text, filter: placed.filter, isBlocked };
  }

  #decided(placement: Placement): Placement {
    this.#deciding.set(placement.task.id, placement);
    return placement;
  }

  *#decideGroup(group: Group, options: PlaceOptions): Iterable<Decision | null> {
    let pass: GroupPass | undefined;
    for (const task of group.tasks.values()) {
      if (!pass) {
        pass = new GroupPass(task, this.nodes, options);
        yield null;
      }
      const placement = pass.place(task);
      if (!placement) {
        yield* this.#block(group, pass, options);
        return;
      }
      group.tasks.delete(task.id);
      yield this.#decided(placement);
    }
    this.#awaitingReason.delete(group);
    this.#pending.dropIfEmpty(group);
  }

  /** Sets the wait reason on the group's tasks: on new tasks at once, on the others periodically. */
  *#block(group: Group, pass: GroupPass, options: PlaceOptions): Iterable<Decision | null> {
    const { nowMs } = options;
    const explanation = pass.explain();
    this.#pending.block(group, pass.pipeline, explanation, this.nodes.generation);
    const isDue = nowMs - group.explainedAtMs >= EXPLAIN_PERIOD_MS;
    if (isDue) {
      group.explainedAtMs = nowMs;
      this.#awaitingReason.delete(group);
    }
    let claimsLeft = this.nodes.priorityOf(group) > 0 ? CLAIMS_PER_GROUP_MAX : 0;
    let waits: boolean | undefined;
    for (const task of group.tasks.values()) {
      const { pipeline } = pass;
      const prepared = placeOverPredecessor(task, pipeline, this.nodes);
      if (prepared) {
        group.tasks.delete(task.id);
        yield this.#decided(prepared);
        continue;
      }
      let isBlocked = needsRoomOfPredecessor(task, pipeline, this.nodes);
      const phase = replacementPhase(task);
      // A preflight task is one with a priority that must first show that it can be prepared, before it may preempt
      // others. It need not wait for its dependencies, because it takes no room.
      if (claimsLeft > 0 && !isBlocked && (phase === "preflight" || !waitsForDependency(task))) {
        const claim = yield* this.#preemptor.claim(task, pass);
        claimsLeft = claim ? claimsLeft - 1 : 0;
        if (claim) {
          group.holdsRoom = true;
          const { victims, info } = claim;
          // A preflight task displaces nothing. The orchestrator replaces it with a task that does, if the node can prepare it.
          if (phase === "preflight" && victims.length > 0) {
            group.tasks.delete(task.id);
            yield this.#decided({ ...assign(task, info), takesNoRoom: true });
            continue;
          }
          const err = `preempting: room is held on node ${nameOf(info)} until tasks there have stopped`;
          const wait = { task, err, filter: PREEMPTION, isBlocked, victims };
          if (victims.length > 0 || isNews(task, wait)) yield wait;
          continue;
        }
      }
      if (isBlocked && (waits ??= yield* opensSoon(task, pipeline, this.nodes))) {
        // A node will have room soon. The group is checked again then.
        isBlocked = false;
        this.#awaitingReason.add(group);
      }
      const reason = { err: explanation.text, filter: explanation.filter, isBlocked };
      if (!isNews(task, reason)) yield null;
      else if (task.status?.err === "" || isDue) yield { task, ...reason };
      else this.#awaitingReason.add(group);
    }
    // Keep a group that has reserved room, even if it is empty: the next round gives that room back.
    if (!group.holdsRoom) this.#pending.dropIfEmpty(group);
  }
}

function isWritten({ nodeId }: Placement, task: Task): boolean {
  return task.nodeId === nodeId && !isPending(task);
}
