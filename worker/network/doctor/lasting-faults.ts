import type { ConditionReason } from "../../../lib/node-conditions.ts";
import type { NetworkFinding } from "../../../proto/generated.ts";
import type { Observation } from "../../conditions/damper.ts";

/** A fault that is gone sooner was part of a change, such as a task's start or a restart of the engine. */
const LASTS_MS = 5_000;

/** Picks the findings that are conditions of the node: those with a reason that every examination has found for a while. Pure. */
export class LastingFaults {
  /** When each fault was first found, by its cause. */
  #sinceMs: ReadonlyMap<string, number> = new Map();

  /** Whether the last examination has found such a fault, lasting or not. */
  get isSuspect(): boolean {
    return this.#sinceMs.size > 0;
  }

  /** Takes the result of an examination at a monotonic time. Returns the first lasting fault of each kind. */
  take(findings: readonly NetworkFinding[], nowMs: number): readonly Observation[] {
    const faults = findings.filter(({ reason }) => reason !== "");
    const since = ({ cause }: NetworkFinding): number => this.#sinceMs.get(cause) ?? nowMs;
    const lasting = new Map<string, Observation>();
    for (const fault of faults) {
      const { reason, subject, cause, evidence } = fault;
      if (nowMs - since(fault) < LASTS_MS || lasting.has(reason)) continue;
      const detail = `${cause}; ${evidence}`;
      lasting.set(reason, { reason: reason as ConditionReason, subject, detail });
    }
    this.#sinceMs = new Map(faults.map((fault) => [fault.cause, since(fault)]));
    return [...lasting.values()];
  }
}
