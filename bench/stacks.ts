import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isInstalled } from "./installed.ts";
import { start } from "./child.ts";
import { loopback } from "./site.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";
import { until } from "./waiting.ts";
import { skepDaemons, SWARM } from "./writes/skep-daemon.ts";
import { Swarm, type Daemon } from "./writes/swarm.ts";
import { once } from "node:events";

const SERVICES = 20;
const STACK = "bench";

/** Processes, so that no engine's speed is measured. */
function stackFile(): string {
  const service = {
    image: "process",
    command: ["sleep", "86400"],
    networks: ["host"],
    deploy: { labels: { "skep.runtime": "process" } },
  };
  const names = Array.from({ length: SERVICES }, (_, i) => [`s${i}`, service] as const);
  return JSON.stringify({
    version: "3.8",
    services: Object.fromEntries(names),
    networks: { host: { external: true } },
  });
}

/** Runs a command at the daemon, and returns its seconds. */
async function timed(
  [program = "", ...args]: readonly string[],
  { clock }: BenchModules,
): Promise<number> {
  const from = clock.monotonic();
  const [code] = (await once(start({ command: program, args }), "exit")) as [number | null];
  if (code !== 0) throw new Error(`${program} ${args.join(" ")} ended with ${code}`);
  return (clock.monotonic() - from) / 1000;
}

/** Compares `swarm stack deploy` with the requests of `docker stack deploy`, on the same running swarm. */
export async function stacksSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const { directory, say, signal } = modules;
  const file = join(directory, "compose.json");
  await writeFile(file, stackFile());
  const daemons: Daemon[] = [];
  const begin = skepDaemons(directory, loopback(1));
  const keep = async (index: number): Promise<Daemon> => {
    const daemon = await begin(index);
    daemons.push(daemon);
    return daemon;
  };
  await using swarm = await Swarm.form(keep, 1, signal);
  const host = `unix://${daemons[0]?.socketPath ?? ""}`;
  const ours = [SWARM, "-H", host, "stack"];
  const peer = ["docker", "-H", host, "stack"];
  const deploy = ["deploy", "-c", file, "--resolve-image", "never"];
  const hasDocker = isInstalled("docker");
  if (!hasDocker) say("there is no docker command to compare with");

  const clear = async (): Promise<void> => {
    await timed([...ours, "rm", STACK], modules);
    const tasks = async (): Promise<true | undefined> =>
      ((await swarm.client.call("GET", "/tasks")) as readonly unknown[]).length === 0 || undefined;
    await until("no task is left", tasks, signal);
  };
  const measure = async (command: readonly string[]): Promise<number> => {
    const seconds = await timed([...command, STACK], modules);
    await clear();
    return seconds;
  };

  const [waiting, detached, docker]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < options.rounds; round++) {
    if (hasDocker) docker.push(await measure([...peer, ...deploy, "--detach"]));
    detached.push(await measure([...ours, ...deploy, "--detach"]));
    waiting.push(await measure([...ours, ...deploy]));
    say(
      `${SERVICES} services: requests ${detached.at(-1)?.toFixed(2)} s, by docker ${docker.at(-1)?.toFixed(2)} s; run after ${waiting.at(-1)?.toFixed(2)} s`,
    );
  }
  const name = `deploy/${SERVICES}`;
  const shape = { unit: "s", better: "lower" } as const;
  return [
    resultOf({ ...shape, case: `${name}/requests`, ours: detached, peer: docker }),
    resultOf({ ...shape, case: name, ours: waiting }),
  ].filter((result) => isWanted(options, result.case));
}
