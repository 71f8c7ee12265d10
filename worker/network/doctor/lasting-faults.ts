import type { ConditionReason } from "../../../contract/node-conditions.ts";
import type { NetworkFinding } from "../../../proto/generated.ts";
import type { Observation } from "../../conditions/damper.ts";

/** A fault that clears sooner was part of a change, such as a task's start or an engine restart. */
const LASTS_MS = 5_000;

/** Selects the findings that become node conditions: those whose reason every check has found for a while. Pure. */
export class LastingFaults {
  /** When each fault was first found, by its cause. */
  #sinceMs: ReadonlyMap<string, number> = new Map();

  /** Whether the last check found such a fault, persistent or not. */
  get isSuspect(): boolean {
    return this.#sinceMs.size > 0;
  }

  /** Records the result of a check at a monotonic time. Returns the first persistent fault of each kind. */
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
