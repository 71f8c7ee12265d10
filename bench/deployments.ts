import { sleep } from "../lib/clock.ts";
import { blocksIn } from "../test/blocks.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { loopback } from "./site.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";
import { skepDaemons } from "./writes/skep-daemon.ts";
import { Swarm } from "./writes/swarm.ts";

/** How long the controllers are watched after a request. */
const AFTER_MS = 2_000;

/** The requests of a round, in order: the case, the end of the path, and the value of each service's variable. */
const STEPS = [
  ["plan/new", "/plan", "1"],
  ["deploy/new", "", "1"],
  ["plan/changed", "/plan", "2"],
  ["deploy/changed", "", "2"],
] as const;

const TEAM = "red";
/** The tasks fit on no node, so that they cost no process. */
const placement = { constraints: ["node.hostname==none"] };

function each(size: number, prefix: string, of: (n: number) => object): object {
  return Object.fromEntries(Array.from({ length: size }, (_, n) => [`${prefix}${n}`, of(n)]));
}

function plain(size: number, release: string): object {
  const service = {
    image: "process",
    command: ["sleep", "86400"],
    environment: { RELEASE: release },
    networks: ["host"],
    deploy: { labels: { "skep.runtime": "process" }, placement },
  };
  return { services: each(size, "s", () => service) };
}

/** Each service has a volume, a secret, a port and a dependency, and counts towards a quota. */
function rich(size: number, release: string): object {
  const service = (n: number): object => ({
    image: "x:1",
    environment: { RELEASE: release },
    volumes: [`v${n}:/data`],
    secrets: [`k${n}`],
    depends_on: n > 0 ? [`s${n - 1}`] : [],
    networks: ["host"],
    ports: [{ target: 80, published: 10_000 + n, mode: "host" }],
    deploy: { labels: { "skep.team": TEAM }, placement },
  });
  return {
    services: each(size, "s", service),
    volumes: each(size, "v", () => ({})),
    secrets: each(size, "k", () => ({ file: "key" })),
  };
}

/** By the beginning of their cases' names. */
const STACKS: Readonly<Record<string, (release: string) => object>> = {
  100: (release) => plain(100, release),
  1000: (release) => plain(1_000, release),
  rich: (release) => rich(1_000, release),
};

function project(stack: object, release: string): object {
  const file = JSON.stringify({ ...stack, networks: { host: { external: true } } });
  return {
    Files: [
      { Path: "compose.json", Data: btoa(file) },
      { Path: "key", Data: btoa(release) },
    ],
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
  for (const [size, stack] of Object.entries(STACKS)) {
    if (!STEPS.some(([step]) => isWanted(options, `${size}/${step}`))) continue;
    for (let round = 0; round < options.rounds; round++) {
      const home = `${directory}/${size}-${round}`;
      const begin = skepDaemons(home, loopback(1));
      await using swarm = await Swarm.form(begin, 0, signal);
      await swarm.add("Manager");
      await swarm.client.call("POST", "/skep/v1/teams", { Name: TEAM, Quota: { tasks: "100000" } });
      for (const [step, path, release] of STEPS) {
        const name = `${size}/${step}`;
        const longest = blocksIn();
        await swarm.client.call(
          "POST",
          `/skep/v1/stacks/big${path}`,
          project(stack(release), release),
        );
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
