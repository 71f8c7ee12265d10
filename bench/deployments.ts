import { sleep } from "../lib/clock.ts";
import { blocksIn } from "../test/blocks.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { loopback } from "./site.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";
import { skepDaemons } from "./writes/skep-daemon.ts";
import { Swarm } from "./writes/swarm.ts";

const SIZES = [100, 1_000];
/** How long the controllers are watched after a request. */
const AFTER_MS = 2_000;

/** The requests of a round, in order: the case, the end of the path, and the value of each service's variable. */
const STEPS = [
  ["plan/new", "/plan", "1"],
  ["deploy/new", "", "1"],
  ["plan/changed", "/plan", "2"],
  ["deploy/changed", "", "2"],
] as const;

/** The tasks fit on no node, so that they cost no process. */
function project(size: number, release: string): object {
  const service = {
    image: "process",
    command: ["sleep", "86400"],
    environment: { RELEASE: release },
    networks: ["host"],
    deploy: {
      labels: { "skep.runtime": "process" },
      placement: { constraints: ["node.hostname==none"] },
    },
  };
  const services = Object.fromEntries(Array.from({ length: size }, (_, n) => [`s${n}`, service]));
  const file = JSON.stringify({ services, networks: { host: { external: true } } });
  return {
    Files: [{ Path: "compose.json", Data: Buffer.from(file).toString("base64") }],
    ComposeFiles: ["compose.json"],
    ResolveImage: "never",
  };
}

/** The most CPU time that a leader uses between two pings while it plans or deploys a large stack. Each round has a new swarm. */
export async function deploymentsSuite(
  options: BenchOptions,
  { clock, directory, say, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  const blocks = new Map<string, readonly number[]>();
  for (const size of SIZES) {
    if (!STEPS.some(([step]) => isWanted(options, `${size}/${step}`))) continue;
    for (let round = 0; round < options.rounds; round++) {
      const home = `${directory}/${size}-${round}`;
      const begin = skepDaemons(home, loopback(1));
      await using swarm = await Swarm.form(begin, 0, signal);
      await swarm.add("Manager");
      for (const [step, path, release] of STEPS) {
        const name = `${size}/${step}`;
        const longest = blocksIn();
        await swarm.client.call("POST", `/skep/v1/stacks/big${path}`, project(size, release));
        await sleep(clock, AFTER_MS, signal);
        const ms = longest() ?? 0;
        say(`${name}: blocked for ${ms.toFixed(0)} ms`);
        blocks.set(name, [...(blocks.get(name) ?? []), ms]);
      }
    }
  }
  return [...blocks]
    .filter(([name]) => isWanted(options, name))
    .map(([name, ours]) => resultOf({ case: name, unit: "ms", better: "lower", ours }));
}
