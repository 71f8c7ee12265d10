import { yieldsTo } from "../../model/priority.ts";
import { asAssigned, asRefused, isBlocked, mayHaveStarted } from "../../model/replacement-phase.ts";
import { codec } from "../../proto/codec.ts";
import { TaskState, type Task, type TaskSpec } from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";
import { isActive, isDatabaseServer } from "./node-info.ts";
import { type Placement } from "./node-set.ts";

/** The decision about one task: where it runs, or why it waits. */
export type Decision = Placement | Refusal;

/** Why no node was found for a task. */
export interface Refusal {
  readonly task: Task;
  readonly err: string;
  /** The filter that refuses most nodes. @default none */
  readonly filter?: string;
  /**
   * Whether the task finds no node only because its predecessor has the place, port or memory that it needs. See
   * {@link isBlocked}.
   */
  readonly isBlocked: boolean;
  /** The tasks to preempt, so that there is room for this one. */
  readonly victims?: readonly Task[];
}

/** Maximum number of decisions per transaction, so that applying it does not block the event loop for long. */
const DECISIONS_PER_TRANSACTION_MAX = 128;

/** Size in bytes at which a transaction is full, well below what the store refuses. */
const TRANSACTION_BYTES_TARGET = 1 << 20;

export class DecisionBatch {
  #decisions: Decision[] = [];
  #bytes = 0;
  #spec: TaskSpec | null = null;
  #bytesEach = 0;

  get isEmpty(): boolean {
    return this.#decisions.length === 0;
  }

  /** Adds a decision; returns whether the batch is full. */
  add(decision: Decision): boolean {
    const { task } = decision;
    // Tasks of one group are similar and follow each other, so one of them is enough to estimate the size.
    if (this.#bytesEach === 0 || task.spec !== this.#spec) {
      this.#spec = task.spec;
      this.#bytesEach = codec("Task").encode(task).length;
    }
    this.#bytes += this.#bytesEach;
    if ("err" in decision)
      for (const victim of decision.victims ?? [])
        this.#bytes += codec("Task").encode(victim).length;
    this.#decisions.push(decision);
    return (
      this.#decisions.length >= DECISIONS_PER_TRANSACTION_MAX ||
      this.#bytes >= TRANSACTION_BYTES_TARGET
    );
  }

  take(): readonly Decision[] {
    const decisions = this.#decisions;
    this.#decisions = [];
    this.#bytes = 0;
    return decisions;
  }
}

/** Whether `task` needs a node from a scheduler. */
export function isPending(task: Task): boolean {
  return task.status?.state === TaskState.PENDING && task.desiredState <= TaskState.COMPLETE;
}

/** Name of the external scheduler that places `task`; empty = the built-in one. */
export function schedulerOf(task: Task): string {
  return task.spec?.placement?.scheduler ?? "";
}

export function waitingForScheduler(task: Task): string {
  return `waiting for the scheduler "${schedulerOf(task)}"`;
}

/**
 * Writes the decisions on tasks that still need one, and ignores the others.
 * @returns the placements that were written
 */
export function writeDecisions(
  tx: Transaction,
  decisions: readonly Decision[],
  nowMs: number,
): ReadonlySet<Decision> {
  const placed = new Set<Decision>();
  for (const decision of decisions) {
    const current = tx.view.task.get(decision.task.id);
    if (!current || !isPending(current) || current.nodeId !== decision.task.nodeId) continue;
    if ("err" in decision && decision.victims) markVictims(tx, current, decision.victims);
    if (!("err" in decision)) {
      // The node may have been removed in the meantime.
      if (!tx.view.node.get(decision.nodeId)) continue;
      // The task was placed on a full node only to be prepared there. If it was told to start in the meantime, it needs
      // real room.
      if (decision.takesNoRoom && mayHaveStarted(current)) continue;
      // A database server may be placed beside another one only before it is told to start. So drop the decision if its
      // desired state has changed since.
      if (current.desiredState !== decision.task.desiredState && isDatabaseServer(current))
        continue;
      tx.update("task", assigned(current, decision, nowMs));
      placed.add(decision);
    } else if (current.status && isNews(current, decision)) {
      const { err, filter: refusingFilter = "" } = decision;
      const status = { ...current.status, err, refusingFilter };
      tx.update("task", asRefused(current, status, decision.isBlocked));
    }
  }
  return placed;
}

/** Marks all `victims` as preempted for `task`, or none if their services' current specs do not allow it. */
function markVictims(tx: Transaction, task: Task, victims: readonly Task[]): void {
  const { service } = tx.view;
  const priority = service.get(task.serviceId)?.spec?.priority ?? 0;
  const current = victims.flatMap(({ id }) => tx.view.task.get(id) ?? []).filter(isActive);
  if (!current.every((one) => yieldsTo(priority, one, service.get(one.serviceId)?.spec))) return;
  for (const one of current)
    tx.update("task", { ...one, preemption: { taskId: task.id, priority } });
}

/** Whether this reason differs from the one in the task's status. */
export function isNews(task: Task, refusal: Omit<Refusal, "task">): boolean {
  return task.status?.err !== refusal.err || isBlocked(task) !== refusal.isBlocked;
}

const ASSIGNED = "scheduler assigned task to node";
const CONFIRMED = "scheduler confirmed task can run on preassigned node";

function assigned(task: Task, placement: Placement, nowMs: number): Task {
  const status = task.status && {
    ...task.status,
    state: TaskState.ASSIGNED,
    message: task.nodeId === "" ? ASSIGNED : CONFIRMED,
    err: "",
    refusingFilter: "",
    timestampMs: nowMs,
  };
  return asAssigned(task, status, placement);
}
