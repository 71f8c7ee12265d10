import { Command, InvalidArgumentError, Option } from "commander";

/** The options of `npm start`. */
export interface DemoOptions {
  /** Run all steps without user input and measure them. */
  readonly check: boolean;
  readonly managers: number;
  readonly workers: number;
  readonly replicas: number;
  readonly runtime: "process" | "docker";
  /** Port that all nodes publish; the next free one if it is taken. */
  readonly port: number;
}

/** Upper limits: a larger demo on one machine would show nothing new. */
const NODES_MAX = 9;
const REPLICAS_MAX = 500;
/** Lower ports need a privilege that ordinary users do not have. */
const PORT_MIN = 1_024;
const PORT_MAX = 65_535;

const count =
  (min: number, max: number) =>
  (value: string): number => {
    const parsed = Number(value);
    if (!Number.isInteger(parsed) || parsed < min || parsed > max)
      throw new InvalidArgumentError(`use a whole number from ${min} to ${max}.`);
    return parsed;
  };

/** Parses the command line. For help and after an error, prints the text and exits. */
export function parseOptions(argv: readonly string[]): DemoOptions {
  return new Command("npm start --")
    .description("Runs a swarm of several nodes on this machine, with a service on it.")
    .addOption(new Option("--check", "run and measure every step, then exit").default(false))
    .addOption(new Option("--managers <n>").argParser(count(1, NODES_MAX)).default(3))
    .addOption(new Option("--workers <n>").argParser(count(0, NODES_MAX)).default(2))
    .addOption(new Option("--replicas <n>").argParser(count(1, REPLICAS_MAX)).default(6))
    .addOption(new Option("--runtime <name>").choices(["process", "docker"]).default("process"))
    .addOption(
      new Option("--port <n>", "port that every node publishes, or the next free one")
        .argParser(count(PORT_MIN, PORT_MAX))
        .default(8080),
    )
    .parse(argv as string[], { from: "user" })
    .opts<DemoOptions>();
}
