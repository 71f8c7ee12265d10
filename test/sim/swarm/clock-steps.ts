/** Steps of wall clocks: forwards and backwards, by hours and by years, on one machine and on all. */
import type { SeededRandom } from "../../../lib/random.ts";
import { drawFaults, type Fault } from "../raft/faults.ts";
import type { SimClock } from "../raft/lane.ts";
import type { Scheduler } from "../scheduler.ts";
import { EPOCH_MS } from "./plan.ts";

/** Every step is a multiple of this, and no run lasts half as long. So the checks can tell the true time of a stored one. */
const UNIT_MS = 3 * 3_600_000;
const YEAR_MS = 365 * 8 * UNIT_MS;
const STEPS_MS = [UNIT_MS, 3 * UNIT_MS, YEAR_MS, 2 * YEAR_MS].flatMap((ms) => [ms, -ms]);

const GAP_MS = 6_000;
const LONGEST_US = 30_000_000;

export type ClockStep = Omit<Fault, "kind"> & { readonly kind: "clock-step" };

/** What a clock without steps showed when another showed `storedMs`. A time that is not set stays 0. */
export function trueMs(storedMs: number = 0): number {
  return storedMs && storedMs - Math.round((storedMs - EPOCH_MS) / UNIT_MS) * UNIT_MS;
}

export function drawClockSteps(random: SeededRandom, faultMs: number): readonly ClockStep[] {
  return drawFaults(random, { kinds: ["burst"], gapMs: GAP_MS, faultMs }).map(({ at, draws }) => ({
    at,
    kind: "clock-step",
    draws,
    lasts: draws[1]! % LONGEST_US,
  }));
}

/** Two in three steps are corrected. The others stay, so the swarm must also converge while clocks are wrong. */
export function stepClocks(
  { draws, lasts }: ClockStep,
  clocks: readonly SimClock[],
  scheduler: Scheduler,
): void {
  const stepMs = STEPS_MS[draws[0]! % STEPS_MS.length]!;
  const stepped = draws[3]! % 3 === 0 ? clocks : [clocks[draws[2]! % clocks.length]!];
  for (const clock of stepped) clock.advanceWall(stepMs);
  if (draws[4]! % 3 === 0) return;
  scheduler.after(lasts, ["fault", "clocks are corrected"], () => {
    for (const clock of stepped) clock.advanceWall(-stepMs);
  });
}
