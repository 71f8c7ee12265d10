/** Generates histories as fast-check commands, and runs them. */
import * as fc from "fast-check";
import { logged, searchFor, type Search } from "../search.ts";
import type { Tally } from "../tally.ts";
import { History, type Fault, type Model } from "./history.ts";
import { STEPS, type Choices, type StepName } from "./steps.ts";
import type { ServiceName, Setup, World } from "./world.ts";

/** Steps for one replica that only matter in sequence. Single steps are drawn too. */
const EPISODES: readonly (readonly StepName[])[] = [
  ["scaleDown", "removeUnused", "scaleUp"],
  ["scaleDown", "move", "prune", "scaleUp"],
  ["deploy", "rollback"],
  ["move", "removeStack", "deploy"],
  ["move", "move", "prune"],
  ["drain", "activate", "choose"],
  ["drainWithData", "activate", "removeUnused"],
  ["backup", "restore", "prune"],
  ["backup", "restoreDamaged"],
  ["powerOff", "bringBack", "removeUnused", "choose"],
  ["killSwarmd", "bringBack", "removeAny"],
  ["awaitBackup", "destroy", "recover", "replaceNode"],
];

/** These take minutes of real time. */
const SLOW_EPISODES: readonly (readonly StepName[])[] = [
  ["awaitBackup", "destroy", "awaitBackup", "awaitBackup", "replaceNode", "recover"],
  ["awaitBackup", "powerOff", "recover", "bringBack", "choose"],
];

class StepCommand implements fc.AsyncCommand<Model, History> {
  readonly #name: StepName;
  readonly #choices: Choices;
  /** Whether the next step follows before the cluster has settled. */
  readonly #isHasty: boolean;

  constructor(name: StepName, choices: Choices, isHasty: boolean) {
    this.#name = name;
    this.#choices = choices;
    this.#isHasty = isHasty;
  }

  /** What a step can do depends on the disks, so each step checks that itself. */
  check(): boolean {
    return true;
  }

  async run(model: Model, history: History): Promise<void> {
    const before = history.log.length;
    const { service } = this.#choices;
    const isMeant = this.#name === "deploy" || model.services.has(service) || service === "shard";
    await STEPS[this.#name](history, { ...this.#choices, service: isMeant ? service : "db" });
    if (history.log.length === before) return;
    history.audit();
    if (this.#isHasty) history.log.push("  (without a pause)");
    else await history.check();
  }

  toString(): string {
    return `${this.#name}(${this.#choices.service})`;
  }
}

const oneIn = (count: number): fc.Arbitrary<boolean> =>
  fc.nat(count - 1).map((n) => n === count - 1);

const faults: fc.Arbitrary<Fault> = fc.record({
  victim: fc.constantFrom("client", "leader", "client", "leader", "swarmd", "power", "disk"),
  pick: fc.nat(5),
  progress: fc.oneof(fc.nat(40), fc.nat(100)),
  afterMs: fc.nat(30),
});

const services = fc.constantFrom<ServiceName>("db", "db", "db", "shard", "shard", "side", "job");

/** The commands for `names`, all about the same replica. */
function episode(
  names: readonly StepName[],
  service = services,
): fc.Arbitrary<readonly StepCommand[]> {
  const each = fc.record({
    pick: fc.nat(59),
    flag: fc.boolean(),
    isHit: oneIn(2),
    fault: faults,
    isHasty: oneIn(6),
  });
  return fc
    .tuple(service, fc.constantFrom(1, 2), fc.tuple(...names.map(() => each)))
    .map(([name, slot, all]) =>
      all.map(({ isHit, fault, isHasty, ...rest }, at) => {
        const choices = { ...rest, service: name, slot, fault: isHit ? fault : undefined };
        return new StepCommand(names[at]!, choices, isHasty);
      }),
    );
}

export interface Exploration extends Search {
  /** How many episodes a history has. */
  readonly episodes: { readonly minLength: number; readonly maxLength: number };
  /** Whether time is simulated. */
  readonly isSimulated: boolean;
  /** Calls `use` with a cluster that has no services and no volumes. */
  readonly inWorld: (setup: Setup, use: (world: World) => Promise<void>) => Promise<void>;
}

/**
 * Runs histories, and counts what happens in them.
 * @throws Violation with the log of the history that has failed
 */
export async function explore(
  { episodes, isSimulated, inWorld, ...search }: Exploration,
  tally: Tally,
): Promise<void> {
  const setups: fc.Arbitrary<Setup> = fc.record({
    seed: fc.noShrink(fc.nat()),
    policy: fc.constantFrom("start-empty", "start-empty", "sticky", "wait"),
    schedule: fc.constantFrom("none", "live", "live", "live", "stop"),
  });
  const stories = [...EPISODES, ...(isSimulated ? SLOW_EPISODES : [])].map((names) =>
    episode(names),
  );
  const singles = (Object.keys(STEPS) as StepName[]).map((name) => episode([name]));
  const any = fc.oneof(
    { arbitrary: fc.oneof(...stories), weight: isSimulated ? 7 : 16 },
    { arbitrary: fc.oneof(...singles), weight: 4 },
    { arbitrary: episode(["deploy"]), weight: 1 },
  );
  const opening = fc.tuple(
    episode(["deploy"], fc.constant("db")),
    episode(["deploy"], fc.constant("shard")),
    episode(["deploy"], fc.constantFrom("db", "side", "job")),
  );
  const commands = fc
    .tuple(opening, fc.array(any, { ...episodes, size: "max" }))
    .map((parts) => parts.flat(2));
  const property = fc.property(setups, commands, async (setup, steps) => {
    let history: History | undefined;
    const play = async (world: World): Promise<void> => {
      const real = (history = new History(setup, world, tally));
      await fc.asyncModelRun(() => ({ model: real.model, real }), steps);
      await real.check();
    };
    await logged(
      () => inWorld(setup, play),
      () => [JSON.stringify(setup), ...(history?.log ?? [])],
    );
    tally.add("history");
    tally.add(`policy ${setup.policy}`);
  });
  await searchFor(property, search);
}
