/**
 * A fault is an unexpected error that keeps recurring in some work of swarmd. Managers report their faults when they
 * are asked. A worker cannot be asked, so it reports them as conditions of its node.
 */
import { onAbort } from "../lib/abort.ts";
import { sleep } from "../lib/clock.ts";
import type { Fault, Faults } from "../lib/faults.ts";
import type { Observation } from "../worker/conditions/damper.ts";

const LOOK_MS = 5_000;

export interface FaultConditionModules {
  readonly faults: Faults;
  readonly isManager: () => boolean;
  readonly observe: (found: readonly Observation[]) => void;
}

/**
 * The condition for a fault. Users of every role can read conditions, so it quotes only JavaScript's own errors, which
 * are about code. Other errors may name a team's objects.
 */
function observationOf({ loop, error }: Fault): Observation {
  const isAboutCode = /^(?:Type|Range|Reference)Error: /.test(error);
  const detail = isAboutCode ? error : "the log has the error";
  return { reason: "loop-failing", subject: loop, detail };
}

export async function reportFaults(
  { faults, isManager, observe }: FaultConditionModules,
  signal: AbortSignal,
): Promise<void> {
  const release = onAbort(signal, () => faults.repeated.set());
  try {
    while (!signal.aborted) {
      const { list } = faults;
      observe(isManager() ? [] : list.map(observationOf));
      await (list.length > 0 ? sleep(faults.clock, LOOK_MS, signal) : faults.repeated.wait());
    }
  } finally {
    release();
  }
}
