import type { Autoscale } from "../../proto/generated.ts";
import type { Load } from "./load.ts";

/** How far the load may be from its target, as a fraction, before the number of tasks changes. */
const TOLERANCE = 0.1;
/** A step at most doubles the tasks, or halves them. */
const STEP_FACTOR_MAX = 2;
/**
 * Minimum time between a change of the replica count and the next scale-up, unless the cool-down is shorter. It lets
 * new tasks take over their share of the load.
 */
export const ADDING_PAUSE_MS = 30_000;

/** The replica count that a service needs now, and why. */
interface Need {
  readonly replicas: number;
  readonly reason: string;
}

/** A service's history since its replica count last changed. */
export interface Course {
  readonly replicas: number;
  readonly sinceMs: number;
  /** The replica counts that the load required during the cool-down, oldest first. */
  readonly needs: readonly { readonly atMs: number; readonly replicas: number }[];
}

export interface Situation {
  readonly limits: Pick<Autoscale, "replicasMin" | "replicasMax">;
  /** How long fewer tasks must have been enough before scaling down. */
  readonly coolDownMs: number;
  readonly replicas: number;
  /** Whether a user has scaled the service to 0. */
  readonly isStoppedOrAtZero: boolean;
  readonly loads: readonly Load[];
  /** The time on any monotonic clock. */
  readonly nowMs: number;
}

/** A service's new replica count, and why; equal to the current count if nothing changes. */
export interface ScalePlan extends Need {
  readonly course: Course;
}

function needFor({ tasks, reason, missing }: Load, replicas: number): Need {
  if (tasks === undefined) return { replicas, reason };
  const isNear = Math.abs(tasks / replicas - 1) <= TOLERANCE;
  const needed = isNear ? replicas : Math.max(1, Math.ceil(tasks));
  if (missing === "" || needed > replicas) return { replicas: needed, reason };
  return { replicas, reason: `${reason}; ${missing}` };
}

/** The highest need among the loads. It is zero if all external demand is zero. */
function greatestNeed({ limits, loads, replicas }: Situation): Need {
  const demands = loads.filter(({ isDemand }) => isDemand);
  const [idle] = demands;
  if (limits.replicasMin === 0 && idle && demands.every(isNothing))
    return { replicas: 0, reason: idle.reason };
  const needs = loads.map((load) => needFor(load, replicas));
  const [first = { replicas, reason: "nothing is measured" }] = needs.toSorted(
    (a, b) => b.replicas - a.replicas,
  );
  return first;
}

const isNothing = ({ tasks, missing }: Load): boolean => tasks === 0 && missing === "";

const seconds = (ms: number): string => `${Math.ceil(ms / 1_000)}s`;

function more(need: Need, situation: Situation, steadyMs: number): Need {
  const { limits, replicas, coolDownMs } = situation;
  const { reason } = need;
  if (replicas === limits.replicasMax)
    return { replicas, reason: `${reason}; it has its maximum of ${replicas} tasks` };
  const pauseMs = Math.min(ADDING_PAUSE_MS, coolDownMs);
  if (steadyMs < pauseMs) {
    const wait = seconds(pauseMs - steadyMs);
    return { replicas, reason: `${reason}; it can scale up again in ${wait}` };
  }
  const most = Math.min(limits.replicasMax, replicas * STEP_FACTOR_MAX);
  return { replicas: Math.min(need.replicas, most), reason };
}

function fewer(need: Need, situation: Situation, steadyMs: number, peak: number): Need {
  const { limits, replicas, coolDownMs } = situation;
  const { reason } = need;
  if (replicas === limits.replicasMin)
    return { replicas, reason: `${reason}; it has its minimum of ${replicas} tasks` };
  if (steadyMs < coolDownMs || peak >= replicas)
    return {
      replicas,
      reason: `${reason}; it scales down once the load has been low for ${seconds(coolDownMs)}`,
    };
  if (peak === 0) return { replicas: 0, reason };
  const least = Math.max(limits.replicasMin, Math.ceil(replicas / STEP_FACTOR_MAX));
  return { replicas: Math.max(peak, least), reason };
}

/** The first task starts at once; more follow once it has taken over its share of the load. */
function first({ loads }: Situation): Need {
  const demands = loads.filter(({ isDemand }) => isDemand);
  const call = demands.find(({ tasks = 0 }) => tasks > 0);
  if (call) return { replicas: 1, reason: call.reason };
  return { replicas: 0, reason: demands[0]?.reason ?? "nothing is measured" };
}

function choose(situation: Situation, need: Need, { sinceMs, needs }: Course): Need {
  const { limits, replicas, nowMs } = situation;
  const { replicasMin: min, replicasMax: max } = limits;
  if (situation.isStoppedOrAtZero)
    return { replicas, reason: "a user has scaled it to 0, where it stays" };
  if (replicas < min || replicas > max)
    return {
      replicas: Math.min(Math.max(replicas, min), max),
      reason: `it should have ${min} to ${max} tasks`,
    };
  if (replicas === 0) return first(situation);
  const steadyMs = nowMs - sinceMs;
  if (need.replicas > replicas) return more(need, situation, steadyMs);
  if (need.replicas === replicas) return need;
  return fewer(need, situation, steadyMs, Math.max(...needs.map((one) => one.replicas)));
}

/**
 * Plans a service's replica count from its loads. Missing measurements never cause a scale-down.
 * @param before the history from the previous plan; undefined for a service that was not observed yet
 */
export function planReplicas(situation: Situation, before: Course | undefined): ScalePlan {
  const { replicas, nowMs, coolDownMs } = situation;
  const isSteady = before?.replicas === replicas;
  const need = greatestNeed(situation);
  const recent = isSteady ? before.needs.filter(({ atMs }) => nowMs - atMs <= coolDownMs) : [];
  const course = {
    replicas,
    sinceMs: isSteady ? before.sinceMs : nowMs,
    needs: [...recent, { atMs: nowMs, replicas: need.replicas }],
  };
  return { ...choose(situation, need, course), course };
}
