import { nodeFits } from "../../../model/constraint.ts";
import { isStoppingFirst } from "../../../model/replacement-phase.ts";
import { isBound } from "../../../model/data/task-notes.ts";
import {
  indexOf,
  isMoving,
  isSilent,
  isProvisional,
  isStranded,
  isUnready,
  isVacated,
  stateOf,
  type NodeLookup,
} from "../../../model/task-state.ts";
import { TaskState } from "../../../proto/generated.ts";
import type { Slot, Slots, Steady, SteadyGroup } from "./slot.ts";

/**
 * Slots of a service, with the steady ones grouped, so that a plan checks each group only once. A slot is steady if its
 * only task is starting or running, and needs no action.
 */
export interface SortedSlots {
  readonly all: readonly Slot[];
  readonly groups: Iterable<SteadyGroup>;
  readonly others: Iterable<Slot>;
  /**
   * Additional slots that count towards the share of updated slots in an update in steps, but are not changed: those of
   * a global service on paused nodes.
   */
  readonly resting?: readonly Slot[];
  /** Additional slots that keep the last good spec during a release in steps: those of a global service on nodes that the new spec excludes. */
  readonly excluded?: readonly Slot[];
}

export interface ServiceSlots extends SortedSlots {
  readonly slots: Slots;
  /** The lowest number, counting from 1, without a slot. */
  readonly firstGap: number;
}

/** Wraps slots that have not been grouped. */
export function unsorted(slots: readonly Slot[]): SortedSlots {
  return { all: slots, groups: [], others: slots };
}

/** The properties of a steady slot; undefined if it is not steady. */
export function steadyOf({ wanted, past }: Slot, node: NodeLookup): Steady | undefined {
  const [task] = wanted;
  if (!task || wanted.length > 1 || task.preemption || isStoppingFirst(task)) return undefined;
  if (task.desiredState !== TaskState.RUNNING || stateOf(task) > TaskState.RUNNING)
    return undefined;
  if (isMoving(task) || isStranded(task) || isProvisional(task) || isUnready(task))
    return undefined;
  if (task.nodeId !== "") {
    const host = node(task.nodeId);
    if (!host || isSilent(host) || isVacated(host)) return undefined;
    const constraints = task.spec?.placement?.constraints;
    if (constraints?.length && !nodeFits(host, constraints)) return undefined;
  } else if (isBound(task)) return undefined;
  const { origin } = task;
  return {
    version: indexOf(task.specVersion),
    update: origin?.updateStartedAtMs ?? 0,
    settledAtMs: origin && origin.updateFailedTask === "" ? origin.settledAtMs : 0,
    hasPast: past.length > 0,
    isRunning: stateOf(task) === TaskState.RUNNING,
  };
}

/** Whether two slots have the same properties. */
export function isAlike(a: Steady, b: Steady): boolean {
  return (
    a.version === b.version &&
    a.update === b.update &&
    a.settledAtMs === b.settledAtMs &&
    a.hasPast === b.hasPast &&
    a.isRunning === b.isRunning
  );
}
