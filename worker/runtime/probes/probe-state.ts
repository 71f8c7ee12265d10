/** Turns the results of single probes into the state of the probe: passing or failing. */
import { DEFAULTS } from "../../../contract/defaults.ts";
import {
  parseProbeHeaders,
  parseProbeTarget,
  type ProbeHeader,
  type ProbeTarget,
} from "../../../contract/options/probe.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import type { Probe } from "../../../proto/generated.ts";

/** The most consecutive passes that a flapping task needs to recover. */
const PASSES_MAX = 8;
/** After this many consecutive passes, a task no longer counts as flapping. */
const STABLE_PASSES = 30;
/** The reason of a lasting failure is updated once in this many probes, because each change is a write to the store. */
const REASON_PROBES = 10;

export interface ProbePlan extends ProbeTarget {
  /** `readiness probe tcp:80` */
  readonly name: string;
  readonly headers: readonly ProbeHeader[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly retries: number;
  readonly startPeriodMs: number;
}

/** `unknown`: the node could not probe, which says nothing about the task. */
export type ProbeResult =
  | { readonly kind: "passed" }
  | { readonly kind: "failed" | "unknown"; readonly reason: string };

export interface ProbeState {
  /** Empty while the task counts as passing. */
  readonly failure: string;
  /** Lengths of the current streak. One of them is 0. */
  readonly passes: number;
  readonly failures: number;
  /** Consecutive passes that end a failure. Doubles with each recovery. */
  readonly needed: number;
}

export const PASSING: ProbeState = { failure: "", passes: 0, failures: 0, needed: 1 };

/** Applies the defaults. Throws `invalid` for a malformed target or header. */
export function planProbe(kind: "readiness" | "liveness", probe: Probe): ProbePlan {
  return {
    ...parseProbeTarget(probe.target),
    // The query may have a token, and the name appears in logs and notifications.
    name: `${kind} probe ${probe.target.split("?")[0]}`,
    headers: parseProbeHeaders(probe.headers),
    intervalMs: probe.intervalNs / NS_PER_MS || DEFAULTS.probeIntervalMs,
    timeoutMs: probe.timeoutNs / NS_PER_MS || DEFAULTS.probeTimeoutMs,
    retries: probe.retries || DEFAULTS.probeRetries,
    startPeriodMs: probe.startPeriodNs / NS_PER_MS,
  };
}

export function nextProbeState(
  before: ProbeState,
  result: ProbeResult,
  plan: ProbePlan,
): ProbeState {
  if (result.kind === "unknown") return before;
  if (result.kind === "failed") {
    const failures = before.failures + 1;
    const isDue = before.failure === "" ? failures >= plan.retries : failures % REASON_PROBES === 0;
    const failure = isDue ? `${plan.name}: ${result.reason}` : before.failure;
    return { ...before, failure, failures, passes: 0 };
  }
  const next = { ...before, passes: before.passes + 1, failures: 0 };
  if (next.failure === "") return next.passes < STABLE_PASSES ? next : { ...next, needed: 1 };
  if (next.passes < next.needed) return next;
  return { ...next, failure: "", needed: Math.min(2 * next.needed, PASSES_MAX) };
}
