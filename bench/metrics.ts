import { get } from "node:http";
import { once } from "node:events";
import { Histogram, SHORT_SECONDS } from "../lib/histogram.ts";
import { systemRandom } from "../lib/random.ts";
import { ClusterCounts } from "../manager/cluster-counts.ts";
import { Store } from "../manager/store/store.ts";
import type { LocalNode } from "../node/local-node.ts";
import { openMetrics } from "../node/metrics/endpoint.ts";
import { make } from "../proto/codec.ts";
import { TaskState } from "../proto/generated.ts";
import { LocalRaft } from "../test/fakes/local-raft.ts";
import { liveBytes } from "./heap.ts";
import { watchLoop } from "./loop-delay.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { fillStore, inBatches } from "./store/tasks.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";
import { reservePort } from "../test/fakes/reserve-port.ts";

const TASKS = 10_000;
const SERVICES = 1_000;
const SCRAPES_PER_ROUND = 10;
const HOST = "127.0.0.1";
const NETWORK = "back";
const REFUSAL = "no suitable node (insufficient resources on 997 nodes; 3 nodes not available)";

/** Scrapes once; returns the CPU time of this process in milliseconds, including that of the client. */
async function scrape(port: number): Promise<number> {
  const before = process.cpuUsage();
  const request = get({ host: HOST, port, path: "/metrics" });
  const [response] = await once(request, "response");
  response.resume();
  await once(response, "end");
  const { user, system } = process.cpuUsage(before);
  if (response.statusCode !== 200) throw new Error(`the scrape ended with ${response.statusCode}`);
  return (user + system) / 1000;
}

/** Gives every task an address on one overlay. */
async function connect(store: Store): Promise<void> {
  const configs = [make("IpamConfig", { subnet: "10.1.0.0/16", gateway: "10.1.0.1" })];
  const ipam = make("IpamOptions", { configs });
  await store.update((tx) => tx.create("network", make("Network", { id: NETWORK, ipam })));
  const tasks = [...store.view.task.all()];
  await inBatches(store, tasks.length, (tx, i) => {
    const addresses = [`10.1.${(i >> 8) + 1}.${i & 255}/16`];
    const networks = [make("NetworkAttachment", { networkId: NETWORK, addresses })];
    tx.update("task", { ...tasks[i]!, networks });
  });
}

/** Unassigns every task from its node, as if the cluster had no capacity. */
async function strand(store: Store): Promise<void> {
  const tasks = [...store.view.task.all()];
  await inBatches(store, tasks.length, (tx, i) => {
    const task = tasks[i]!;
    const status = task.status && { ...task.status, state: TaskState.PENDING, err: REFUSAL };
    tx.update("task", { ...task, nodeId: "", status });
  });
}

/** CPU time of a manager for one scrape of a cluster with 10,000 tasks of 1,000 services. */
export async function metricsSuite(
  options: BenchOptions,
  { clock, say }: BenchModules,
): Promise<readonly CaseResult[]> {
  const store = new Store({ clock, random: systemRandom });
  const raft = new LocalRaft(store);
  store.attach(raft);
  await fillStore(store, TASKS, SERVICES);
  await connect(store);
  const times = new Histogram(SHORT_SECONDS).read();
  const latencies = () => Promise.resolve({ commit: times, logWrite: times, snapshot: times });
  const manager = {
    store,
    counts: new ClusterCounts(() => true),
    raft: { status: () => raft.status(), latencies },
  };
  const measureTasks = () => Promise.resolve({ measured: [], unmeasured: 0 });
  const member = { manager, worker: { measureTasks }, saved: { clusterId: "c1", nodeId: "n1" } };
  const port = await reservePort();
  const node = { member } as unknown as LocalNode;
  const metrics = await openMetrics({ host: HOST, port }, node, { clock });
  const results: CaseResult[] = [];
  try {
    for (const state of ["running", "waiting"]) {
      const name = `scrape/10k/${state}`;
      if (!isWanted(options, name)) continue;
      if (state === "waiting") await strand(store);
      liveBytes(); // garbage from filling the store must not count towards the scrape
      const first = await scrape(port);
      const ours: number[] = [];
      const watched = watchLoop(clock);
      for (let i = 0; i < options.rounds * SCRAPES_PER_ROUND; i++) ours.push(await scrape(port));
      const { cpuP99, cpuMax } = watched();
      say(`${name}: stretches of ${cpuP99.toFixed(1)} ms at p99, ${cpuMax.toFixed(1)} ms at most`);
      say(`${name}: first ${first.toFixed(1)} ms, longest ${Math.max(...ours).toFixed(1)} ms`);
      results.push(resultOf({ case: name, unit: "ms", better: "lower", ours }));
      const shape = { unit: "ms", better: "lower" } as const;
      results.push(resultOf({ case: `${name}/first`, ...shape, ours: [first] }));
      results.push(resultOf({ case: `${name}/stretch`, ...shape, ours: [cpuP99] }));
    }
  } finally {
    await metrics.close();
    store.close();
  }
  return results;
}
