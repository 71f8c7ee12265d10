import { systemClock } from "../../../lib/clock.ts";
import { runPool } from "../cli/pool.ts";
import { runTask, type Task, type TaskResult } from "../cli/worker.ts";
import { PROFILES } from "../raft/profiles.ts";
import type { SwarmPlan } from "../swarm/plan.ts";
import { ADDRESS_MUTANTS } from "./address-mutants.ts";
import { ELECTION_MUTANTS } from "./election-mutants.ts";
import { LOG_MUTANTS } from "./log-mutants.ts";
import { MANAGER_MUTANTS } from "./manager-mutants.ts";
import { MOVE_MUTANTS } from "./move-mutants.ts";
import { partOf, type Mutant, type Part } from "./mutant.ts";
import { RELEASE_MUTANTS } from "./release-mutants.ts";
import { SERVICE_MUTANTS } from "./service-mutants.ts";
import { plant } from "./workshop.ts";

/** Every planted bug. */
export const MUTANTS: readonly Mutant[] = [
  ...ELECTION_MUTANTS,
  ...LOG_MUTANTS,
  ...SERVICE_MUTANTS,
  ...MANAGER_MUTANTS,
  ...MOVE_MUTANTS,
  ...ADDRESS_MUTANTS,
  ...RELEASE_MUTANTS,
];

/**
 * Where the search starts for mutants that few seeds detect, by base and name. After a change to a simulator another
 * seed may be needed: the search goes on from there, and prints the one that it finds.
 */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  "release lease-during-transfer": 129,
  "release demoted-leader-in-the-way": 137,
  "release snapshot-of-later-members": 78,
  "release promise-broken": 68,
};

/** With one manager, a run takes a fraction of the time, and no election interrupts the controllers. */
const ALONE = { managers: 1, recruits: 0 } as const;
const CALM = { ...ALONE, gapMs: 20_000 } as const;

/** Additions to the plans of the manager's mutants that one usual run in a hundred detects. */
const RARE: Readonly<Record<string, Partial<SwarmPlan>>> = {
  "crash-loop-without-backoff": { ...CALM, thinkMs: 4_000, faultMs: 120_000, image: "crashes" },
  "update-forgets-failures": {
    ...CALM,
    thinkMs: 1_500,
    faultMs: 90_000,
    image: "flaky",
    releases: false,
  },
  "grace-ignored": { ...ALONE, gapMs: 3_000 },
  "drain-stops-first": CALM,
  "global-job-gives-up": { ...CALM, image: "flaky" },
  "budget-unlimited": ALONE,
  "move-stops-first": ALONE,
  "address-not-awaited": ALONE,
  "moved-to-the-cold": ALONE,
  "orphans-forgotten": CALM,
};

/** Number of mutants tested in parallel. */
const HUNTERS = 2;

export interface HuntOptions {
  /** The simulator whose mutants are tested. */
  readonly part: Part;
  /** Only mutants whose names contain one of these texts, separated by commas. */
  readonly only: string | undefined;
  /** Maximum time for one mutant, ms. */
  readonly limitMs: number;
  /** Prefix of the seeds: `base-0`, `base-1`, … */
  readonly base: string;
}

/** The result for one mutant. */
interface Catch {
  readonly mutant: Mutant;
  /** The run that detected the mutant; null when none did. */
  readonly by: TaskResult | null;
  /** The runs that also fail without the mutant: a fault of the product or of a check. */
  readonly others: readonly TaskResult[];
  readonly seeds: number;
  readonly seconds: number;
}

/** Plants each mutant and runs seeds until one fails. Prints a line for each mutant, and the count. */
export async function huntMutants(
  { part, only, limitMs, base }: HuntOptions,
  print: (text: string) => void,
): Promise<boolean> {
  const waiting = MUTANTS.filter((mutant) => partOf(mutant) === part).filter(
    ({ name }) => only === undefined || only.split(",").some((part) => name.includes(part)),
  );
  const tally = { passed: 0, failed: 0 };
  const hunter = async (): Promise<void> => {
    for (let mutant = waiting.shift(); mutant; mutant = waiting.shift()) {
      const caught = await hunt(mutant, base, limitMs);
      if (caught.by && caught.others.length === 0) tally.passed++;
      else tally.failed++;
      print(lineOf(caught));
      for (const { summary, task } of caught.others)
        print(`FAILED without the mutant, with ${JSON.stringify(task.plan ?? {})}: ${summary}`);
    }
  };
  await Promise.all(Array.from({ length: HUNTERS }, hunter));
  print(`${tally.passed} passed, ${tally.failed} failed`);
  return tally.failed === 0;
}

async function hunt(mutant: Mutant, base: string, limitMs: number): Promise<Catch> {
  const began = systemClock.monotonic();
  const elapsed = (): number => systemClock.monotonic() - began;
  const workshop = plant(mutant);
  let by: TaskResult | null = null;
  let seeds = 0;
  const next = (): Task | undefined => {
    if (by || elapsed() > limitMs) return undefined;
    // Runs with steps of clocks lack the checks of delays and periods.
    const plan = { clockSteps: false, ...mutant.plan, ...RARE[mutant.name] };
    const number = (FIRST_SEEDS[`${base} ${mutant.name}`] ?? 0) + seeds++;
    const seed = `${base}-${number}`;
    return { seed, profile: profileFor(mutant, number), twice: false, plan };
  };
  const onResult = (result: TaskResult): void => {
    if (result.invariant !== null) by = result;
  };
  const others: TaskResult[] = [];
  const failsAnyway = async ({ task }: TaskResult): Promise<boolean> => {
    const result = await runTask(task);
    if (result.invariant !== null) others.push(result);
    return result.invariant !== null;
  };
  try {
    do {
      by = null;
      await runPool({ main: workshop.main, workers: 1, next, onResult });
    } while (by && (await failsAnyway(by)));
  } finally {
    workshop.remove();
  }
  return { mutant, by, others, seeds, seconds: elapsed() / 1000 };
}

/** Two of three seeds use the mutant's own profile; the others cycle through the general ones. */
function profileFor({ part, profile }: Mutant, seed: number): string {
  if (part === "manager") return profile;
  const general = PROFILES.filter(({ name }) => name !== "roll-back");
  return seed % 3 < 2 ? profile : general[Math.floor(seed / 3) % general.length]!.name;
}

function lineOf({ mutant, by, seeds, seconds }: Catch): string {
  const effort = `${seeds} seeds, ${seconds.toFixed(1)} s`;
  if (!by) return `MISSED ${mutant.name} (${effort}): ${mutant.about}`;
  const { seed, profile } = by.task;
  return `found  ${mutant.name} by ${by.invariant} at ${profile} ${seed} (${effort})`;
}
