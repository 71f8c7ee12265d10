import { join } from "node:path";
import { sleep } from "../../lib/clock.ts";
import { BenchImage, hasEngines, killEngine, startEngine } from "../containers/engine.ts";
import { Side } from "../containers/side.ts";
import { PROGRAM, running, serviceSpec } from "../containers/tasks.ts";
import { BenchNetwork } from "../network.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { treeMb } from "../resident.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";
import { until } from "../waiting.ts";
import { Nomad, type NomadTask } from "./agent.ts";

const REPLICAS = 20;
const SETTLE_MS = 5_000;
const SLEEP = ["/bin/sleep", "86400"];

/** One of the two systems, for one kind of task. */
interface Runner {
  run(name: string): Promise<unknown>;
  remove(name: string): Promise<unknown>;
  /** Memory of the daemon and everything that it has started, in megabytes. */
  memory(): number;
}

function skepRunner(side: Side, kind: "processes" | "containers", signal: AbortSignal): Runner {
  const { client } = side.swarm;
  const asProcess = {
    spec: { Labels: { "skep.runtime": "process" } },
    template: { ContainerSpec: { Image: "process", Args: SLEEP } },
  };
  const noTask = async (): Promise<true | undefined> =>
    ((await client.call("GET", "/tasks")) as unknown[]).length === 0 || undefined;
  return {
    run: async (name) => {
      const shape = { name, replicas: REPLICAS, ...(kind === "processes" && asProcess) };
      await client.call("POST", "/services/create", serviceSpec(side.image.id, shape));
      await running(side, { name, count: REPLICAS }, signal);
    },
    remove: async (name) => {
      await client.call("DELETE", `/services/${name}`);
      await until("no task is left", noTask, signal);
    },
    memory: () => treeMb(side.pidsOf("swarmd", "fabric")),
  };
}

function nomadRunner(nomad: Nomad, task: NomadTask): Runner {
  return {
    run: (name) => nomad.run(name, REPLICAS, task),
    remove: (name) => nomad.remove(name),
    memory: () => treeMb([nomad.process.pid ?? 0]),
  };
}

async function compare(
  kind: string,
  runners: readonly [Runner, Runner],
  { rounds }: BenchOptions,
  { clock, say }: BenchModules,
): Promise<readonly CaseResult[]> {
  const seconds: [number[], number[]] = [[], []];
  const memory: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++)
    for (const i of [0, 1] as const) {
      const began = clock.monotonic();
      await runners[i].run(`${kind}-${round}`);
      seconds[i].push((clock.monotonic() - began) / 1000);
      memory[i].push(runners[i].memory());
      await runners[i].remove(`${kind}-${round}`);
    }
  say(`${kind}: ${seconds.map((side) => side.join(", ")).join(" s; Nomad ")} s`);
  const name = `${kind}/${REPLICAS}`;
  const better = "lower";
  return [
    resultOf({ case: name, unit: "s", better, ours: seconds[0], peer: seconds[1] }),
    resultOf({ case: `${name}/memory`, unit: "MB", better, ours: memory[0], peer: memory[1] }),
  ];
}

/** One node of Skep and one of Nomad, each with an engine of its own. */
export async function nomadSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const program = process.env["SKEP_NOMAD"];
  if (!program || !BenchNetwork.isPossible() || !hasEngines())
    throw new Error("this benchmark needs what `containers` does, and Nomad's path in SKEP_NOMAD");
  const { clock, directory, signal } = modules;
  await using network = await BenchNetwork.create(2);
  const image = new BenchImage(directory);
  await using side = await Side.form("skep", { site: network.site, image }, modules);
  const namespace = network.site.namespaces[1] ?? "";
  const engine = await startEngine(join(directory, "engine"), namespace, signal);
  await using _ = {
    [Symbol.asyncDispose]: () => killEngine(engine, namespace, new AbortController().signal),
  };
  await image.give(engine);
  const place = { program, directory: join(directory, "nomad"), engineSocket: engine.socketPath };
  await using nomad = await Nomad.start(place, signal);
  const tasks: Readonly<Record<"processes" | "containers", NomadTask>> = {
    processes: { Driver: "raw_exec", Config: { command: SLEEP[0], args: SLEEP.slice(1) } },
    containers: { Driver: "docker", Config: { image: image.id, entrypoint: PROGRAM } },
  };
  const results: CaseResult[] = [];
  for (const kind of ["processes", "containers"] as const) {
    const runners = [skepRunner(side, kind, signal), nomadRunner(nomad, tasks[kind])] as const;
    if (kind === "processes" && isWanted(options, "idle/memory")) {
      await sleep(clock, SETTLE_MS, signal);
      const [ours, peer] = [[runners[0].memory()], [runners[1].memory()]];
      results.push(resultOf({ case: "idle/memory", unit: "MB", better: "lower", ours, peer }));
    }
    if (isWanted(options, kind)) results.push(...(await compare(kind, runners, options, modules)));
  }
  return results;
}
