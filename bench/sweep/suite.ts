import { BenchImage, describeEngine, hasEngines } from "../containers/engine.ts";
import { Side } from "../containers/side.ts";
import { isInstalled } from "../installed.ts";
import { BenchNetwork } from "../network.ts";
import type { CaseResult } from "../report.ts";
import { wantsAny, type BenchModules, type BenchOptions } from "../suite.ts";
import { isBuilt, SWARM } from "../writes/skep-daemon.ts";
import { commandsIn } from "./commands.ts";
import { measure, type Target } from "./measure.ts";
import { addFirst, EMPTY, grow, SIZES } from "./objects.ts";
import { projectCases } from "./projects.ts";
import { REQUESTS, WITH_ENGINE } from "./requests.ts";
import { summaryOf } from "./summary.ts";

/** The ways to reach Skep. Docker is reached through its API in the first, and with `docker` in the others. */
const WAYS = ["api", "docker", "swarm"] as const;

async function targetOf(side: Side): Promise<Target> {
  const { client } = side.swarm;
  const { ApiVersion: version } = await side.engine.docker.version();
  const daemon = { client, socketPath: client.socketPath, cpu: () => side.cpu() };
  return { ...daemon, version, program: "docker", image: side.image.id };
}

async function besideDocker(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const waysAt = (size: string): readonly string[] =>
    WAYS.filter((way) => wantsAny(options, `${way}/${size}/`));
  const sizes = Object.entries(SIZES).filter(([name]) => waysAt(name).length > 0);
  if (sizes.length === 0) return [];
  if (!BenchNetwork.isPossible() || !hasEngines() || !isInstalled("docker"))
    throw new Error("only the cases `projects` run without root, an engine and the docker command");
  modules.say(describeEngine());
  await using network = await BenchNetwork.create(2);
  const image = new BenchImage(modules.directory);
  const form = (system: "skep" | "docker", at: number): Promise<Side> => {
    const { hosts, namespaces } = network.site;
    const site = { hosts: hosts.slice(at), namespaces: namespaces.slice(at) };
    return Side.form(system, { site, image }, modules);
  };
  await using skep = await form("skep", 0);
  await using docker = await form("docker", 1);
  const ours = await targetOf(skep);
  const peer = await targetOf(docker);
  await Promise.all([ours, peer].map((target) => addFirst(target, modules)));
  const commands = await commandsIn(modules.directory, image.id);
  const results = new Map<string, CaseResult[]>();
  let before = EMPTY;
  for (const [name, size] of sizes) {
    await Promise.all([ours, peer].map((target) => grow(target, before, size, modules)));
    before = size;
    modules.say(`both swarms are ${name}`);
    for (const way of waysAt(name)) {
      const pair = { ours: way === "swarm" ? { ...ours, program: SWARM } : ours, peer };
      const series = way === "api" ? REQUESTS : commands;
      const found = await measure(`${way}/${name}`, series, pair, options, modules);
      results.getOrInsert(way, []).push(...found);
    }
  }
  const own = results.get("api")?.filter((one) => !WITH_ENGINE.test(one.case)) ?? [];
  return [
    ...[...results.values()].flat(),
    ...[...results].flatMap(([way, cases]) => summaryOf(way, cases)),
    ...summaryOf("api/without-engine", own),
  ];
}

/** Everyday operations beside Docker's swarm mode, and those that only Skep has. */
export async function sweepSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  if (!isBuilt()) throw new Error("this suite needs `npm run build`");
  return [...(await besideDocker(options, modules)), ...(await projectCases(options, modules))];
}
