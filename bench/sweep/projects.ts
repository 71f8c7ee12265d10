/** Skep's own commands and the dashboard's first view, on a swarm whose projects each run a process with a volume. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { cpuSeconds } from "../cpu-time.ts";
import type { CaseResult } from "../report.ts";
import { loopback } from "../site.ts";
import { wantsAny, type BenchModules, type BenchOptions } from "../suite.ts";
import { until } from "../waiting.ts";
import { skepDaemons, SWARM } from "../writes/skep-daemon.ts";
import { Swarm } from "../writes/swarm.ts";
import { command } from "./commands.ts";
import { atRest, measure, type Operation, type Series, type Target } from "./measure.ts";
import { call, filtered } from "./objects.ts";

const PROJECTS = [20, 200];
const POLL_MS = 500;

/** The requests of the dashboard's overview. Those in one list are made side by side. */
const FIRST_VIEW = [
  [
    "/skep/v1/whoami",
    "/info",
    "/skep/v1/health?grouped=true",
    "/nodes?consistency=local",
    "/services?consistency=local&status=true",
    `${filtered("/nodes", { role: ["manager"] })}&consistency=local`,
  ],
  ["/tasks?consistency=local"],
  ["/skep/v1/sites", "/skep/v1/stacks", "/skep/v1/offsite/contents", "/skep/v1/usage"],
];

const firstView: Operation =
  ({ client }) =>
  async () => {
    for (const paths of FIRST_VIEW)
      await Promise.all(paths.map((path) => client.read("GET", path)));
  };

/** `status` and `doctor` exit with 1 for a warning, and a single node without off-site backups has some. */
function withWarnings(operation: Operation): Operation {
  return async (target, n) => {
    const timed = await operation(target, n);
    return () =>
      timed().catch((error: { readonly code?: unknown; readonly stderr?: string }) => {
        if (error.code !== 1 || error.stderr) throw error;
      });
  };
}

function projectFile(release: string): string {
  const web = {
    image: "process",
    command: ["sleep", "86400"],
    environment: { RELEASE: release },
    networks: ["host"],
    volumes: ["data:/mnt"],
    deploy: { labels: { "skep.runtime": "process" } },
  };
  const networks = { host: { external: true } };
  return JSON.stringify({ services: { web }, networks, volumes: { data: {} } });
}

async function seriesIn(directory: string): Promise<readonly Series[]> {
  const inProject = async (release: string, line: string): Promise<Operation> => {
    const file = join(directory, `compose${release}.json`);
    await writeFile(file, projectFile(release));
    return command(`${line} -p new -f`, file);
  };
  return [
    {
      count: 1,
      operations: {
        dashboard: firstView,
        status: withWarnings(command("status")),
        doctor: withWarnings(command("doctor")),
        ps: command("ps"),
        "services/list": command("service ls"),
        "stacks/list": command("stack ls"),
        "volumes/list": command("volume ls"),
        "backups/list": command("backup ls"),
        history: command("history"),
      },
    },
    {
      changes: true,
      count: 1,
      operations: {
        up: await inProject("1", "up --detach"),
        "up-unchanged": await inProject("1", "up --detach"),
        plan: await inProject("2", "up --plan"),
        down: await inProject("1", "down"),
      },
    },
  ];
}

export async function projectCases(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const { directory, say, signal } = modules;
  const counts = PROJECTS.filter((count) => wantsAny(options, `projects/${count}/`));
  if (counts.length === 0) return [];
  await using swarm = await Swarm.form(skepDaemons(directory, loopback(1)), 0, signal);
  const { socketPath } = await swarm.add("Manager");
  const { client, pids } = swarm;
  const daemon = { client, socketPath, cpu: () => cpuSeconds(pids) };
  const ours: Target = { ...daemon, version: "1.41", program: SWARM, image: "process" };
  const project = {
    Files: [{ Path: "compose.json", Data: Buffer.from(projectFile("1")).toString("base64") }],
    ComposeFiles: ["compose.json"],
    ResolveImage: "never",
  };
  const untilRunning = async (count: number): Promise<void> => {
    const areAll = async (): Promise<true | undefined> => {
      const tasks = (await call(ours, "GET", "/tasks")) as readonly { Status: { State: string } }[];
      return tasks.filter(({ Status }) => Status.State === "running").length === count || undefined;
    };
    await until(`${count} tasks run`, areAll, signal, undefined, POLL_MS);
  };
  const series = await seriesIn(directory);
  const results: CaseResult[] = [];
  let made = 0;
  try {
    for (const count of counts) {
      while (made < count) await call(ours, "POST", `/skep/v1/stacks/p${made++}`, project);
      await untilRunning(count);
      await atRest(ours, modules);
      say(`${count} projects run`);
      results.push(...(await measure(`projects/${count}`, series, { ours }, options, modules)));
    }
  } finally {
    // Processes outlive swarmd, but not the node's membership.
    await call(ours, "POST", "/swarm/leave?force=true");
  }
  return results;
}
