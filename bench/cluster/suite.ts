import { sleep } from "../../lib/clock.ts";
import type { CaseResult } from "../report.ts";
import { residentMb } from "../resident.ts";
import { wantsAny, type BenchModules, type BenchOptions } from "../suite.ts";
import { isBuilt } from "../writes/skep-daemon.ts";
import { churn } from "./churn.ts";
import { freezeLeader, killLeader, loseNodes, restartManagers } from "./failures.ts";
import { HollowNodes } from "./hollow-nodes.ts";
import { Managers } from "./managers.ts";
import { figure, measure, measureStep, stepResults, type Cluster } from "./meter.ts";
import { command, download, EVERYDAY, probing, WRITE } from "./probes.ts";
import { specOf, untilCounted, untilRunning, untilTold } from "./services.ts";

/** Time for all nodes to learn how large the swarm has become, and for the leader to collect the garbage of the joins. */
const SETTLE_MS = 30_000;
const IDLE_MS = 30_000;
/** Replicas of each service that has an overlay of its own. */
const OVERLAY_REPLICAS = 50;
/** The first of the services, which `update` changes. */
const MAIN_SERVICE = "large-0";

type Case = (cluster: Cluster) => Promise<readonly CaseResult[]>;

async function join(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { managers, hollow, options } = cluster;
  const leader = await managers.leader();
  const { JoinTokens } = (await leader.client.call("GET", "/swarm")) as {
    JoinTokens: { Worker: string };
  };
  const addrs = [...new Set([leader, ...managers.all].map(({ addr }) => addr))];
  const step = await measureStep(cluster, { name: "join", candidates: [leader] }, async () => {
    await hollow.start(options.nodes, { token: JoinTokens.Worker, managers: addrs });
    const isDone = (): boolean => hollow.count("nodes") === options.nodes;
    await untilCounted(cluster, "all nodes have joined", isDone);
  });
  return [
    figure("join", (step.main * 1000) / options.nodes, "ms of main thread a node"),
    ...stepResults("join", step),
  ];
}

async function idle(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { clock, signal } = cluster.modules;
  await sleep(clock, SETTLE_MS, signal);
  const usage = await measure(cluster, "idle", () => sleep(clock, IDLE_MS, signal));
  const { process } = await cluster.managers.leader();
  return [
    figure("idle", (usage.leader * 100) / usage.seconds, "% of a core"),
    figure("idle/main", (usage.main * 100) / usage.seconds, "% of a core"),
    figure("idle/memory", residentMb(process.pid ?? 0), "MB"),
  ];
}

/** Measures `work`, which starts `tasks` tasks, while typical user requests go to the leader. */
async function starting(
  cluster: Cluster,
  { name, tasks }: { readonly name: string; readonly tasks: number },
  work: () => Promise<void>,
): Promise<readonly CaseResult[]> {
  const leader = await cluster.managers.leader();
  let latencies: readonly CaseResult[] = [];
  const step = await measureStep(
    cluster,
    { name, starts: tasks, candidates: [leader] },
    async () => {
      latencies = await probing({ name, probes: EVERYDAY }, leader, cluster.modules, work);
    },
  );
  return [
    figure(name, tasks / step.main, "tasks a second of main thread", "higher"),
    ...stepResults(name, step),
    ...latencies,
    figure(`${name}/memory`, residentMb(leader.process.pid ?? 0), "MB"),
  ];
}

async function create(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { tasks, replicas } = cluster.options;
  const leader = await cluster.managers.leader();
  return starting(cluster, { name: "create", tasks }, async () => {
    for (let i = 0; i * replicas < tasks; i++) {
      const spec = specOf({
        name: `large-${i}`,
        replicas: Math.min(replicas, tasks - i * replicas),
      });
      await leader.client.call("POST", "/services/create", spec);
    }
    await untilRunning(cluster, leader, tasks);
  });
}

/** The largest lists, and the writes that wait for them. */
async function lists(cluster: Cluster): Promise<readonly CaseResult[]> {
  const leader = await cluster.managers.leader();
  const requests = {
    "lists/tasks": () => download(leader, "/tasks"),
    "lists/node-ls": () => command(leader, "node", "ls"),
    "lists/service-ls": () => command(leader, "service", "ls"),
    "lists/top": () => command(leader, "top"),
  };
  const results: CaseResult[] = [];
  for (const [name, ask] of Object.entries(requests)) {
    const probes = { write: WRITE };
    const options = { name: name.replace("/", "-"), candidates: [leader] };
    const { seconds, main, blockMs } = await measureStep(cluster, options, async () => {
      results.push(...(await probing({ name, probes }, leader, cluster.modules, ask)));
    });
    results.push(
      figure(name, seconds, "s"),
      figure(`${name}/cpu/main`, main, "CPU s"),
      figure(`${name}/block`, blockMs, "CPU ms"),
    );
  }
  return results;
}

async function update(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { hollow, options } = cluster;
  const { client } = await cluster.managers.leader();
  const inspect = async () =>
    (await client.call("GET", `/services/${MAIN_SERVICE}`)) as {
      Version: { Index: number };
      UpdateStatus?: { State: string };
    };
  const replicas = Math.min(options.tasks, options.replicas);
  const goal = hollow.count("started") + replicas;
  return starting(cluster, { name: "update", tasks: replicas }, async () => {
    const path = `/services/${MAIN_SERVICE}/update?version=${(await inspect()).Version.Index}`;
    const spec = specOf({ name: MAIN_SERVICE, replicas, revision: 1 });
    await client.call("POST", path, spec);
    await untilCounted(cluster, "all tasks are replaced", () => hollow.count("started") >= goal);
    const isComplete = async (): Promise<boolean> =>
      (await inspect()).UpdateStatus?.State === "completed";
    await untilTold(cluster, "the update is complete", isComplete);
  });
}

/** Two more tasks for each node, in services that each have their own overlay. */
async function overlays(cluster: Cluster): Promise<readonly CaseResult[]> {
  const leader = await cluster.managers.leader();
  const services = Math.ceil((2 * cluster.options.nodes) / OVERLAY_REPLICAS);
  const tasks = services * OVERLAY_REPLICAS;
  const goal = cluster.hollow.running + tasks;
  return starting(cluster, { name: "overlays", tasks }, async () => {
    for (let i = 0; i < services; i++) {
      const name = `overlay-${i}`;
      await leader.client.call("POST", "/networks/create", { Name: name, Driver: "overlay" });
      const spec = specOf({ name, replicas: OVERLAY_REPLICAS, networks: [name] });
      await leader.client.call("POST", "/services/create", spec);
    }
    await untilRunning(cluster, leader, goal);
  });
}

/** The cases that need the tasks of `create`, in the order in which they run. */
const WITH_TASKS: Readonly<Record<string, Case>> = {
  lists,
  update,
  overlays,
  freeze: freezeLeader,
  kill: killLeader,
  restart: restartManagers,
  lose: loseNodes,
};

/** Three managers and hollow nodes, over Raft, gRPC and mutual TLS. Each case runs once. */
export async function clusterSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  if (!isBuilt()) throw new Error("this suite measures the built swarmd: run `npm run build`");
  await using hollow = await HollowNodes.build();
  await using managers = await Managers.form(modules);
  const cluster: Cluster = { managers, hollow, options, modules };
  const later = Object.entries(WITH_TASKS).filter(([name]) => wantsAny(options, name));
  const cases = [
    join,
    ...(wantsAny(options, "idle") ? [idle] : []),
    ...(options.minutes > 0 ? [churn] : []),
    ...(wantsAny(options, "create") || later.length > 0 ? [create] : []),
    ...later.map(([, run]) => run),
  ];
  const results: CaseResult[] = [];
  for (const run of cases) {
    const ofCase = await run(cluster);
    // A large swarm takes long to build, and a later case may fail.
    modules.say(ofCase.map((one) => `${one.case} ${one.ours?.toPrecision(4)}`).join(", "));
    results.push(...ofCase);
  }
  return results;
}
