import { yieldsTo } from "../../model/priority.ts";
import { isStoppingFirst } from "../../model/replacement-phase.ts";
import { decide, type RuleContext } from "../../model/stop-rule.ts";
import { stateOf } from "../../model/task-state.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { resourceFilter } from "./filters/resources.ts";
import { assign, type GroupPass } from "./group-pass.ts";
import { isActive, type NodeInfo } from "./node-info.ts";
import type { NodeSet, Placement } from "./node-set.ts";
import type { Pipeline } from "./pipeline.ts";
import { without } from "./predecessor.ts";

/** A node that has room for a task once its stopping tasks and `victims` have ended. */
export interface Claim {
  readonly info: NodeInfo;
  readonly victims: readonly Task[];
  /** Lower is better. */
  readonly cost: number;
}

/**
 * Chooses the tasks to displace, and reserves ("holds") their room for the preempting task. Holds are not stored: each
 * round derives them again from the stopping tasks before it places anything of a lower priority, and so does a new
 * leader.
 */
export class Preemptor {
  readonly #nodes: NodeSet;
  readonly #holds: Placement[] = [];
  /** The victims of this round, which the store does not show yet. */
  readonly #chosen = new Map<string, Task>();
  /**
   * By service, the context in which the stop rule (model/stop-rule.ts) checks `min_available`. Kept for a round,
   * because each reads all tasks of its service.
   */
  readonly #limits = new Map<string, RuleContext | undefined>();

  constructor(nodes: NodeSet) {
    this.#nodes = nodes;
  }

  /** Begins a round: gives back the room that the last one held, and forgets its victims. */
  release(): void {
    for (const { counted, nodeId } of this.#holds.splice(0)) this.#nodes.forget(counted, nodeId);
    this.#chosen.clear();
    this.#limits.clear();
  }

  /** Holds room for a task that fits nowhere now. Undefined if no preemption would let it fit. */
  *claim(task: Task, pass: GroupPass): Generator<null, Claim | undefined, void> {
    if (this.#nodes.priorityOf(task) === 0) return undefined;
    let [least, best]: [number, NodeInfo[]] = [Infinity, []];
    for (const info of this.#nodes.all()) {
      const cost = this.#offer(task, pass.pipeline, info)?.cost;
      if (cost === least) best.push(info);
      else if (cost !== undefined && cost < least) [least, best] = [cost, [info]];
      yield null;
    }
    const info = best.length > 0 ? pass.choose(best) : undefined;
    // The node may have changed during a pause.
    const claim = info && this.#offer(task, pass.pipeline, info);
    if (!claim) return undefined;
    for (const victim of claim.victims) this.#chosen.set(victim.id, victim);
    const held = { ...task, id: `held-${task.id}` };
    this.#holds.push(this.#afterStops(task, info, () => assign(held, info)));
    return claim;
  }

  #afterStops<T>(claimant: Task, info: NodeInfo, ask: () => T): T {
    const isPredecessor = (task: Task): boolean =>
      isStoppingFirst(task) && task.serviceId === claimant.serviceId && task.slot === claimant.slot;
    const stopping = info.tasks.filter(
      (task) =>
        !isActive(task) || task.preemption || this.#chosen.has(task.id) || isPredecessor(task),
    );
    return without(stopping, new Set([info]), ask);
  }

  #offer(task: Task, pipeline: Pipeline, info: NodeInfo): Claim | undefined {
    const nodes = this.#nodes;
    const priority = nodes.priorityOf(task);
    const isPrepared = info.tasks.some(({ preemption }) => preemption?.taskId === task.id);
    return this.#afterStops(task, info, () => {
      if (pipeline.fits(info)) return { info, victims: [], cost: isPrepared ? -2 : -1 };
      if (!pipeline.fitsApartFrom(resourceFilter, info)) return undefined;
      const candidates = info.tasks
        .filter(
          (one) =>
            stateOf(one) >= TaskState.ASSIGNED &&
            yieldsTo(priority, one, nodes.facts.serviceSpec(one.serviceId)),
        )
        .sort((a, b) => nodes.priorityOf(b) - nodes.priorityOf(a) || a.slot - b.slot);
      const victims = neededOf(this.#stoppable(candidates), pipeline, info);
      // The highest priority among the victims decides, then their number.
      return (
        victims[0] && { info, victims, cost: nodes.priorityOf(victims[0]) + 1 - 1 / victims.length }
      );
    });
  }

  /**
   * The candidates that may all be stopped, in addition to the victims that were chosen already, without taking a
   * service below its `min_available`. Those at the end of the list are taken first.
   */
  #stoppable(candidates: readonly Task[]): readonly Task[] {
    const going = [...this.#chosen.values()];
    const allowed: Task[] = [];
    for (const task of candidates.toReversed()) {
      if (!this.#mayStop(task, going)) continue;
      going.push(task);
      allowed.push(task);
    }
    return allowed.reverse();
  }

  #mayStop(task: Task, going: readonly Task[]): boolean {
    const { serviceId } = task;
    if (!this.#limits.has(serviceId))
      this.#limits.set(serviceId, this.#nodes.facts.limitOf(serviceId));
    const ctx = this.#limits.get(serviceId);
    if (!ctx) return true;
    const lost = going.filter(
      (one) => one.serviceId === serviceId && ctx.available().has(one.slot),
    );
    const minimum = (ctx.service.spec?.minAvailable ?? 0) + lost.length;
    return decide(ctx, { kind: "stop", cause: "preemption", task, minimum }).isAllowed;
  }
}

/** Spares each candidate in turn if the task still fits, and returns the others; none if it cannot fit at all. */
function neededOf(
  candidates: readonly Task[],
  pipeline: Pipeline,
  info: NodeInfo,
): readonly Task[] {
  for (const task of candidates) info.remove(task);
  const canFit = pipeline.fits(info);
  const victims: Task[] = [];
  for (const task of candidates) {
    info.add(task);
    if (!canFit || pipeline.hasRoom(info)) continue;
    info.remove(task);
    victims.push(task);
  }
  for (const task of victims) info.add(task);
  return victims;
}
