import { join } from "node:path";
import { hasEngines } from "./containers/engine.ts";
import { cpuSeconds, cpuSecondsOfEnded } from "./cpu-time.ts";
import { isInstalled } from "./installed.ts";
import { BenchNetwork } from "./network.ts";
import { outputOf } from "./output.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { loopback } from "./site.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";
import { dockerDaemons } from "./writes/docker-daemon.ts";
import { skepDaemons, SWARM } from "./writes/skep-daemon.ts";
import { answering, Swarm, type Daemon, type StartDaemon } from "./writes/swarm.ts";

/** Runs of a command in each round: the kernel counts CPU time in steps of 10 ms. */
const RUNS = 10;

/** CPU seconds by case. */
type Round = Readonly<Record<(typeof CASES)[number], number>>;
const CASES = [
  "daemon/cpu",
  "init/cpu",
  "empty/cpu",
  "help/cpu",
  "node-ls/cpu",
  "service-ls/cpu",
] as const;

async function cpuOfCommand(command: readonly string[], signal: AbortSignal): Promise<number> {
  const before = cpuSecondsOfEnded();
  for (let run = 0; run < RUNS; run++) await outputOf(command, signal);
  return (cpuSecondsOfEnded() - before) / RUNS;
}

async function measure(start: StartDaemon, client: string, signal: AbortSignal): Promise<Round> {
  let [started, host] = [NaN, ""];
  const startAndWait = async (index: number): Promise<Daemon> => {
    const daemon = await start(index);
    await answering(daemon, signal);
    started = cpuSeconds(daemon.pids?.() ?? [daemon.process.pid ?? 0]);
    host = `unix://${daemon.socketPath}`;
    return daemon;
  };
  await using swarm = await Swarm.form(startAndWait, 1, signal);
  return {
    "daemon/cpu": started,
    "init/cpu": swarm.cpu() - started,
    // The floor: Node.js without a program, beside the least that `docker` does.
    "empty/cpu": await cpuOfCommand(
      client === SWARM ? ["node", "--", "/dev/null"] : [client, "--version"],
      signal,
    ),
    "help/cpu": await cpuOfCommand([client, "--help"], signal),
    "node-ls/cpu": await cpuOfCommand([client, "-H", host, "node", "ls"], signal),
    "service-ls/cpu": await cpuOfCommand([client, "-H", host, "service", "ls"], signal),
  };
}

/** What it costs to start the daemon, to make a swarm and to run a command, compared with Docker. */
export async function startupSuite(
  options: BenchOptions,
  { directory, say, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  // It slows down the start of a program that uses TLS, and most machines do not set it.
  delete process.env.NODE_EXTRA_CA_CERTS;
  const withDocker = BenchNetwork.isPossible() && hasEngines() && isInstalled("docker");
  if (!withDocker) say("without Docker: that needs root, dockerd and docker");
  await using network = withDocker ? await BenchNetwork.create(1) : null;
  const site = network?.site ?? loopback(1);
  const [ours, peer]: [Round[], Round[]] = [[], []];
  for (let round = 0; round < options.rounds; round++) {
    const home = join(directory, `${round}`);
    ours.push(await measure(skepDaemons(home, site), SWARM, signal));
    if (withDocker) peer.push(await measure(dockerDaemons(home, site, signal), "docker", signal));
    say(`round ${round + 1} of ${options.rounds}`);
  }
  return CASES.filter((name) => isWanted(options, name)).map((name) => {
    const of = (rounds: readonly Round[]): readonly number[] => rounds.map((round) => round[name]);
    return resultOf({ case: name, unit: "s", better: "lower", ours: of(ours), peer: of(peer) });
  });
}
