import { CONDITIONS, type ConditionReason } from "../../contract/node-conditions.ts";

/** A condition that returns within this time of its end is flapping. */
export const FLAP_WINDOW_MS = 60_000;

/** A flapping condition must be gone for at least this long before it is withdrawn. */
export const FLAP_HOLD_MS = 10_000;

/** Something that is wrong with the node right now. */
export interface Observation {
  readonly reason: ConditionReason;
  /** The affected object, such as a path or an address. With the reason, it identifies the condition. @default none */
  readonly subject?: string;
  /** Human-readable evidence. The value at the time the condition is raised is kept. @default none */
  readonly detail?: string;
}

interface Entry {
  observation: Observation;
  isObserved: boolean;
  isRaised: boolean;
  isFlapping: boolean;
  /** When `isObserved` changed last. */
  changedAtMs: number;
  withdrawnAtMs: number;
}

export function keyOf({ reason, subject = "" }: Observation): string {
  return `${reason} ${subject}`;
}

/** When the entry will be raised or withdrawn if nothing else is observed. */
function dueAtMs({ observation, isObserved, isRaised, isFlapping, changedAtMs }: Entry): number {
  if (isObserved === isRaised) return Infinity;
  const { raiseMs, clearMs } = CONDITIONS[observation.reason];
  return changedAtMs + (isObserved ? raiseMs : Math.max(clearMs, isFlapping ? FLAP_HOLD_MS : 0));
}

/** Turns observations into conditions that do not flap. Pure; times are monotonic milliseconds. */
export class Damper {
  readonly #entries = new Map<string, Entry>();

  /** The conditions that are raised, in the order of their keys. */
  get raised(): readonly Observation[] {
    return [...this.#entries]
      .filter(([, { isRaised }]) => isRaised)
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([, { observation }]) => observation);
  }

  /** When {@link update} will next change something without a new observation; Infinity if never. */
  get dueAtMs(): number {
    return Math.min(...[...this.#entries.values()].map(dueAtMs));
  }

  /** Takes the complete set of current observations. */
  update(observations: readonly Observation[], nowMs: number): void {
    const observed = new Map(observations.map((one) => [keyOf(one), one]));
    for (const [key, observation] of observed) {
      const unseen = { isObserved: false, isRaised: false, isFlapping: false };
      const entry = this.#entries.get(key) ?? {
        observation,
        ...unseen,
        changedAtMs: nowMs,
        withdrawnAtMs: -Infinity,
      };
      if (!entry.isRaised) entry.observation = observation;
      this.#entries.set(key, entry);
    }
    for (const [key, entry] of this.#entries) {
      if (entry.isObserved !== observed.has(key)) entry.changedAtMs = nowMs;
      entry.isObserved = observed.has(key);
      const isRecent = nowMs - entry.withdrawnAtMs < FLAP_WINDOW_MS;
      if (nowMs >= dueAtMs(entry)) {
        entry.isRaised = entry.isObserved;
        if (entry.isRaised) entry.isFlapping = isRecent;
        else entry.withdrawnAtMs = nowMs;
      } else if (!entry.isObserved && !entry.isRaised && !isRecent) this.#entries.delete(key);
    }
  }
}
