import { blocksIn } from "../test/blocks.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { loopback } from "./site.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";
import { HttpClient } from "./writes/http-client.ts";
import { skepDaemons } from "./writes/skep-daemon.ts";
import { Swarm } from "./writes/swarm.ts";

const PROJECTS = 200;
const CALLERS = 500;

const HEALTH = "/skep/v1/health?fresh=true&grouped=true";

/** The requests of one caller. Those in one list are made side by side. */
const CASES: Readonly<Record<string, readonly (readonly string[])[]>> = {
  doctor: [[HEALTH]],
  status: [
    [HEALTH],
    ["/info"],
    [
      "/services?status=true&",
      "/nodes?",
      "/skep/v1/sites?",
      "/skep/v1/stacks?",
      "/skep/v1/offsite/contents?",
    ].map((path) => `${path}consistency=local`),
  ],
};

/** Its task fits on no node, so that every project has a finding and costs no process. */
const WEB = {
  image: "process",
  command: ["sleep", "86400"],
  networks: ["host"],
  deploy: {
    labels: { "skep.runtime": "process" },
    placement: { constraints: ["node.hostname==none"] },
  },
};
const FILE = JSON.stringify({ services: { web: WEB }, networks: { host: { external: true } } });
const PROJECT = {
  Files: [{ Path: "compose.json", Data: Buffer.from(FILE).toString("base64") }],
  ComposeFiles: ["compose.json"],
  ResolveImage: "never",
};

/** The longest block of a leader with 200 projects, while 500 callers ask for its health at once. */
export async function healthSuite(
  options: BenchOptions,
  { directory, say, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  const begin = skepDaemons(directory, loopback(1));
  await using swarm = await Swarm.form(begin, 0, signal);
  const daemon = await swarm.add("Manager");
  for (let n = 0; n < PROJECTS; n++)
    await swarm.client.call("POST", `/skep/v1/stacks/p${n}`, PROJECT);
  await swarm.client.call("GET", HEALTH);
  const results: CaseResult[] = [];
  for (const [name, steps] of Object.entries(CASES)) {
    if (!isWanted(options, name)) continue;
    // The first round opens the connections. In the others, all requests arrive in one round of the leader's event loop.
    const client = new HttpClient(daemon.socketPath, CALLERS);
    const ask = async (): Promise<void> => {
      for (const paths of steps) await Promise.all(paths.map((path) => client.call("GET", path)));
    };
    const ours: number[] = [];
    for (let round = 0; round < options.rounds; round++) {
      const longest = blocksIn();
      const answers = await Promise.allSettled(Array.from({ length: CALLERS }, ask));
      ours.push(longest() ?? 0);
      const failed = answers.filter(({ status }) => status === "rejected").length;
      say(`${name}: blocked for ${ours.at(-1)?.toFixed(0)} ms; ${failed} callers got an error`);
    }
    client.close();
    results.push(resultOf({ case: name, unit: "ms", better: "lower", ours }));
  }
  return results;
}
