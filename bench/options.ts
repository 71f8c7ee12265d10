import { Command, InvalidArgumentError, Option } from "commander";
import type { BenchOptions } from "./suite.ts";

/** The command line, parsed. */
export interface CommandLine extends BenchOptions {
  readonly name: string;
  readonly json: boolean;
  /** The commits to compare with. */
  readonly against: readonly string[];
  /** Whether they are compared in CPU time. */
  readonly cpu: boolean;
  /** The flags for the suite that were given. An older commit may not know the others. */
  readonly given: readonly string[];
}

const RUNS_MAX = 1000;
const NODES_MAX = 10_000;
const TASKS_MAX = 1_000_000;
const FILES_MAX = 10_000_000;
const MEGABYTES_MAX = 10_000;
/** Some releases lack these suites, which need only their swarmd. */
export const TAKES_CHECKOUT: readonly string[] = ["failover", "sets", "footprint"];
/** The files of the suites whose work is all in their own process, so that its CPU time can stand for their time. */
export const TAKES_CPU: Readonly<Record<string, string>> = {
  orchestrator: "bench/orchestrator/suite.ts",
  scheduler: "bench/scheduler.ts",
};
const STORES: readonly string[] = ["classic", "containerd", "mixed"];

function upTo(most: number, least = 0): (value: string) => number {
  return (value) => {
    const parsed = Number(value);
    if (!Number.isInteger(parsed) || parsed < least || parsed > most)
      throw new InvalidArgumentError(`use a whole number from ${least} to ${most}.`);
    return parsed;
  };
}

const count = upTo(RUNS_MAX);

function collect(value: string, before: readonly string[]): readonly string[] {
  return [...before, ...value.split(",")];
}

function storesIn(value: string): readonly string[] {
  const stores = value.split(",");
  if (stores.every((store) => STORES.includes(store))) return stores;
  throw new InvalidArgumentError(`use ${STORES.join(", ")}.`);
}

/** Parses the arguments of `npm run bench -- …`. Prints help or an error, and exits, if necessary. */
export function parseCommandLine(argv: readonly string[], names: readonly string[]): CommandLine {
  const command = new Command("npm run bench --")
    .description("Measures one part of Skep, beside its peers where they are installed.")
    .argument("<name>", `one of ${names.join(", ")}`)
    .addOption(new Option("--json", "end with one line of JSON").default(false))
    .addOption(
      new Option("--only <case>", "cases that begin so; may be repeated")
        .argParser(collect)
        .default([]),
    )
    .addOption(new Option("--rounds <n>", "rounds of throughput").argParser(count).default(3))
    .addOption(new Option("--runs <n>", "fail-overs of each kind").argParser(count).default(5))
    .addOption(
      new Option("--kills <n>", "kill members this often and check every write")
        .argParser(count)
        .default(0),
    )
    .addOption(
      new Option("--nodes <n>", "cluster: hollow nodes").argParser(upTo(NODES_MAX)).default(1_000),
    )
    .addOption(
      new Option("--tasks <n>", "cluster: their tasks").argParser(upTo(TASKS_MAX)).default(30_000),
    )
    .addOption(
      new Option("--replicas <n>", "cluster: of each service")
        .argParser(upTo(TASKS_MAX, 1))
        .default(15_000),
    )
    .addOption(new Option("--minutes <n>", "cluster: of churn").argParser(count).default(0))
    .addOption(new Option("--profile <dir>", "cluster: write CPU profiles there").default(""))
    .addOption(
      new Option("--checkout <dir>", "failover, sets, footprint: measure its swarmd").default(""),
    )
    .addOption(
      new Option("--stores <list>", "release: image stores")
        .argParser(storesIn)
        .default(["classic", "containerd"]),
    )
    .addOption(
      new Option("--megabytes <list>", "release: sizes of the image")
        .argParser((value) => value.split(",").map(upTo(MEGABYTES_MAX)))
        .default([200, 1_000]),
    )
    .addOption(
      new Option("--percent <n>", "sets: of 10 GB in files, and of a database of 2 GB")
        .argParser(upTo(100))
        .default(100),
    )
    .addOption(
      new Option("--files <n>", "many-files: in the volume")
        .argParser(upTo(FILES_MAX))
        .default(100_000),
    )
    .addOption(
      new Option("--against <commits>", "alternate with their builds, and compare with the best")
        .argParser(collect)
        .default([])
        .conflicts(["profile", "checkout"]),
    )
    .addOption(new Option("--cpu", "with --against: count CPU time as time").default(false))
    .parse(argv as string[], { from: "user" });
  const [name] = command.args;
  if (!name || !names.includes(name))
    command.error(`there is no benchmark "${name}": use one of ${names.join(", ")}`);
  const options = command.opts<Omit<CommandLine, "name" | "given">>();
  if (options.checkout !== "" && !TAKES_CHECKOUT.includes(name ?? ""))
    command.error(`--checkout is for the suites ${TAKES_CHECKOUT.join(", ")}`);
  if (options.cpu && !(options.against.length > 0 && (name ?? "") in TAKES_CPU))
    command.error(`--cpu is for ${Object.keys(TAKES_CPU).join(" and ")}, with --against`);
  const given = Object.entries(options)
    .filter(
      ([key]) =>
        command.getOptionValueSource(key) === "cli" && !["json", "against", "cpu"].includes(key),
    )
    .map(([key, value]) => `--${key}=${String(value)}`);
  return { ...options, name: name as string, given };
}
