/** Generates histories with fast-check, and runs them. */
import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import type { Tally } from "./tally.ts";
import { BACKUP_FAULTS, BACKUP_OPERATIONS } from "./backups.ts";
import { CONSTRAINTS, DATABASES, MOUNTS, type Database } from "./defaults/application.ts";
import { DefaultsHistory, type DefaultsSetup } from "./defaults/history.ts";
import {
  BESIDE_DEFAULTS,
  DEFAULT_OPERATIONS,
  type DefaultOperation,
} from "./defaults/operations.ts";
import { WAYS } from "./defaults/ways.ts";
import { EDITS, type EditName } from "./edits.ts";
import { BESIDE_GOING_BACK, GOING_BACK } from "./going-back.ts";
import { History, type Setup, type Step, type StepName } from "./history.ts";
import { FAULTS, OPERATIONS } from "./operations.ts";
import { ProjectHistory } from "./project-history.ts";
import { logged, searchFor, type Search } from "./search.ts";
import { goesBack, hasBackups, SHAPES, type ShapeName } from "./shapes.ts";

const STEPS_MAX = 10;
/** A step of a project changes several services, and takes about twice the time to simulate. */
const PROJECT_STEPS_MAX = 7;

export type AnySetup = Setup<ShapeName | "project"> | DefaultsSetup;
export type AnyStep = Step<StepName | EditName | DefaultOperation>;

/** The names in a table. */
export function namesIn<T extends object>(table: T): (keyof T)[] {
  return Object.keys(table) as (keyof T)[];
}

const choices = {
  pick: fc.nat(59),
  // On either side of the grace periods of 3 s and 20 s.
  lastsMs: fc.constantFrom(40_000, 25_000, 10_000, 2_000, 70_000),
  pauseMs: fc.constantFrom(30_000, 12_000, 6_000, 3_000, 1_500, 500, 20),
};

const usualSteps: fc.Arbitrary<Step> = fc.record({
  name: fc.oneof(
    { arbitrary: fc.constantFrom(...namesIn(OPERATIONS)), weight: 2 },
    { arbitrary: fc.constantFrom(...namesIn(FAULTS)), weight: 1 },
  ),
  ...choices,
});

const interruptions = fc.record({
  name: fc.oneof(fc.constantFrom(...namesIn(FAULTS)), fc.constantFrom(...namesIn(BACKUP_FAULTS))),
  // The backup of one volume has about 15 moments, and work on four about 90.
  moment: fc.oneof(fc.nat(15), fc.nat(90)),
});

const backupSteps: fc.Arbitrary<Step> = fc.record({
  name: fc.oneof(
    { arbitrary: fc.constantFrom(...namesIn(BACKUP_OPERATIONS)), weight: 5 },
    { arbitrary: fc.constantFrom(...namesIn(BACKUP_FAULTS)), weight: 1 },
  ),
  ...choices,
  interruption: fc.option(interruptions, { nil: undefined }),
});

const goingBackSteps: fc.Arbitrary<Step> = fc.record({
  name: fc.oneof(
    { arbitrary: fc.constantFrom(...namesIn(GOING_BACK)), weight: 4 },
    { arbitrary: fc.constantFrom("move", "volume prune"), weight: 4 },
    { arbitrary: fc.constantFrom(...BESIDE_GOING_BACK), weight: 2 },
    { arbitrary: fc.constantFrom(...namesIn(FAULTS)), weight: 2 },
  ),
  ...choices,
});

const projectSteps: fc.Arbitrary<AnyStep> = fc.record({
  name: fc.oneof(
    { arbitrary: fc.constantFrom(...namesIn(EDITS)), weight: 4 },
    { arbitrary: fc.constantFrom(...namesIn(OPERATIONS)), weight: 2 },
    { arbitrary: fc.constantFrom(...namesIn(FAULTS)), weight: 1 },
  ),
  ...choices,
});

const defaultSteps: fc.Arbitrary<AnyStep> = fc.record({
  name: fc.oneof(
    fc.constantFrom(...namesIn(DEFAULT_OPERATIONS)),
    fc.constantFrom(...BESIDE_DEFAULTS),
    fc.constantFrom(...namesIn(FAULTS)),
  ),
  ...choices,
});

function listsFor(setup: AnySetup, onlyGoingBack: boolean): fc.Arbitrary<AnyStep[]> {
  if ("way" in setup)
    return fc.array(defaultSteps, { minLength: 1, maxLength: STEPS_MAX, size: "max" });
  const { shape } = setup;
  if (shape === "project")
    return fc
      .array(projectSteps, { minLength: 1, maxLength: PROJECT_STEPS_MAX, size: "max" })
      .filter((list) => list.some(({ name }) => name in EDITS));
  const listOf = (steps: fc.Arbitrary<Step>): fc.Arbitrary<Step[]> =>
    fc.array(steps, { minLength: 1, maxLength: STEPS_MAX, size: "max" });
  if (hasBackups(SHAPES[shape])) return listOf(fc.oneof(usualSteps, backupSteps));
  if (!goesBack(shape)) return listOf(usualSteps);
  return onlyGoingBack
    ? listOf(goingBackSteps)
    : fc.oneof(listOf(usualSteps), listOf(goingBackSteps));
}

function historyOf(setup: AnySetup, tally: Tally): History {
  if ("way" in setup) return new DefaultsHistory(setup, tally);
  if (setup.shape === "project") return new ProjectHistory(setup, tally);
  return new History(setup, SHAPES[setup.shape], tally);
}

/** Runs one history. @throws Violation with its log */
export async function play(
  setup: AnySetup,
  list: readonly AnyStep[],
  tally: Tally,
): Promise<History> {
  const history = historyOf(setup, tally);
  await logged(
    () => history.run(list),
    () => [JSON.stringify([setup, list]), ...history.lines],
  );
  tally.add("history");
  // A history never returns to the event loop. Work that it has given to Node.js's threads, such as the key of the proxy's
  // account, would keep the whole cluster in memory until the last history has ended.
  await setImmediate();
  return history;
}

/** Without its seed. */
export type Unseeded = Omit<Setup<ShapeName | "project">, "seed"> | Omit<DefaultsSetup, "seed">;

/** Every database of defaults/, with each way of creating it, each kind of mount and each constraint. */
export const DATABASE_SETUPS: readonly Unseeded[] = namesIn(DATABASES).flatMap((shape) => {
  const { fits = () => true }: Database = DATABASES[shape];
  const mounts = namesIn(MOUNTS).filter((mount) => fits(MOUNTS[mount]));
  return mounts.flatMap((mount) =>
    namesIn(WAYS).flatMap((way) =>
      Object.keys(CONSTRAINTS)
        // On the manager, a database meets few faults. That constraint is about backups.
        .filter((one) => !one.includes("manager") || "isVolume" in MOUNTS[mount])
        .map((constraint) => ({ shape, policy: "wait" as const, way, mount, constraint })),
    ),
  );
});

export interface Exploration extends Search {
  /** Each history has one of them. */
  readonly setups: readonly Unseeded[];
  /** Whether every history has steps of going-back.ts to choose from. @default half of those whose shape can */
  readonly onlyGoingBack?: boolean;
}

/** Runs random histories. @throws Violation with the log of the one that has failed */
export async function explore(
  { setups, onlyGoingBack = false, ...search }: Exploration,
  tally: Tally,
): Promise<void> {
  const seeded = fc
    .tuple(fc.constantFrom(...setups), fc.nat())
    .map(([setup, seed]): AnySetup => ({ ...setup, seed }));
  const cases = fc
    .noShrink(seeded)
    .chain((setup) => fc.tuple(fc.constant(setup), listsFor(setup, onlyGoingBack)));
  const property = fc.property(cases, async ([setup, list]) => {
    await play(setup, list, tally);
  });
  await searchFor(property, search);
}
