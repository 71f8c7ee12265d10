import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { silentLog } from "../lib/log.ts";
import { systemRandom } from "../lib/random.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { UsageHistory } from "../manager/usage/usage-history.ts";
import { Autoscaler } from "../manager/autoscale/autoscaler.ts";
import { SAMPLE_PERIOD_MS } from "../manager/autoscale/samples.ts";
import { Store } from "../manager/store/store.ts";
import { codec, make } from "../proto/codec.ts";
import { NodeState, type HeartbeatRequest } from "../proto/generated.ts";
import { LocalRaft } from "../test/fakes/local-raft.ts";
import { SimClock } from "../test/fakes/sim-clock.ts";
import { processUsage } from "../worker/runtime/process/process-usage.ts";
import { watchLoop } from "./loop-delay.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { fillStore, inBatches } from "./store/tasks.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";

/** Tasks on the measured node: the maximum number that a node measures. */
const NODE_TASKS = 200;
/** Services that receive clients on each node. */
const NODE_SERVICES = 20;
/** Simulated time of one round of `history`. */
const HISTORY_MS = 300_000;
const TASKS = 10_000;
const SERVICES = 1_000;

function cpuMs(before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

/** CPU time of a node to measure its tasks once. They are processes. */
async function measureNode(rounds: number): Promise<readonly number[]> {
  const tasks: ChildProcess[] = [];
  try {
    for (let i = 0; i < NODE_TASKS; i++) {
      const task = spawn("sleep", ["1000"], { stdio: "ignore" });
      tasks.push(task);
      await once(task, "spawn");
    }
    const times: number[] = [];
    // The first round compiles the code.
    for (let round = 0; round <= rounds; round++) {
      const before = process.cpuUsage();
      for (const { pid = 0 } of tasks) processUsage(pid, 0);
      times.push(cpuMs(before));
    }
    return times.slice(1);
  } finally {
    for (const task of tasks) task.kill("SIGKILL");
  }
}

/** A node's report of its tasks, and of the connections that it routes to these services. */
function heartbeat(taskIds: readonly string[], serviceIds: readonly string[], atMs: number) {
  const cpuNs = atMs * 5e5;
  return make("HeartbeatRequest", {
    samples: taskIds.map((taskId) => ({ taskId, atMs, cpuNs, memoryBytes: 1 << 28 })),
    connections: {
      services: serviceIds.map((serviceId) => ({ serviceId, count: atMs })),
      unknownServiceIds: [],
    },
  });
}

/** CPU time of a leader per period, for the heartbeats of 1,000 nodes and the plans of 1,000 services. */
async function measureLeader(
  rounds: number,
  { clock: realClock, say }: BenchModules,
): Promise<readonly number[]> {
  const clock = new SimClock();
  const store = new Store({ clock, random: systemRandom });
  store.attach(new LocalRaft(store));
  await fillStore(store, TASKS, SERVICES);
  const limits = { replicasMin: 1, replicasMax: 2_000, cpuPerCent: 70, connectionsPerTask: 50 };
  const autoscale = make("Autoscale", { ...limits, dryRun: true });
  const services = [...store.view.service.all()];
  await inBatches(store, SERVICES, (tx, i) =>
    tx.update("service", { ...services[i]!, spec: { ...services[i]!.spec!, autoscale } }),
  );
  const status = make("NodeStatus", { state: NodeState.READY });
  const nodes = [...store.view.node.all()];
  await inBatches(store, nodes.length, (tx, i) => tx.update("node", { ...nodes[i]!, status }));
  const asked = services.slice(0, NODE_SERVICES).map(({ id }) => id);
  const readMetric = (): Promise<string> => Promise.resolve("0");
  const autoscaler = new Autoscaler({ store, clock, log: silentLog, readMetric });
  const ended = new AbortController();
  const running = autoscaler.run(ended.signal);
  const reports = new Map<string, HeartbeatRequest>();
  const times: number[] = [];
  const watched = watchLoop(realClock);
  for (let round = 0; round <= rounds + 1; round++) {
    const before = process.cpuUsage();
    for (const { id } of nodes) {
      const report = reports.get(id) ?? make("HeartbeatRequest");
      const { measuredTaskIds } = autoscaler.exchange(id, report);
      reports.set(id, heartbeat(measuredTaskIds, asked, clock.now()));
    }
    await clock.advance(SAMPLE_PERIOD_MS);
    times.push(cpuMs(before));
  }
  say(`the longest stretch of the event loop took ${watched().cpuMax.toFixed(1)} ms`);
  ended.abort();
  await running;
  store.close();
  return times.slice(2);
}

/** The share of a core that a leader needs to decode and keep the samples of the dashboard's charts. */
async function measureHistory(rounds: number): Promise<readonly number[]> {
  const clock = new SimClock();
  const store = new Store({ clock, random: systemRandom });
  store.attach(new LocalRaft(store));
  await fillStore(store, TASKS, SERVICES);
  const status = make("NodeStatus", { state: NodeState.READY });
  const nodes = [...store.view.node.all()];
  await inBatches(store, nodes.length, (tx, i) => tx.update("node", { ...nodes[i]!, status }));
  const history = new UsageHistory({ store, clock });
  const ended = new AbortController();
  const running = history.run(ended.signal).catch(() => {});
  const kind = codec("HeartbeatRequest");
  const shares: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const before = process.cpuUsage();
    for (let passedMs = 0; passedMs < HISTORY_MS; passedMs += DEFAULTS.heartbeatPeriodMs) {
      for (const { id } of nodes) {
        const asked = history.exchange(id, []);
        if (asked.length > 0)
          history.exchange(id, kind.decode(kind.encode(heartbeat(asked, [], clock.now()))).samples);
      }
      await clock.advance(DEFAULTS.heartbeatPeriodMs);
    }
    shares.push((100 * cpuMs(before)) / HISTORY_MS);
  }
  if (!history.report({ id: "" }).points.at(-1)?.cpus) throw new Error("nothing was measured");
  ended.abort();
  await running;
  store.close();
  return shares;
}

/** The cost of autoscaling for the nodes and the leader, per 15-second period. */
export async function autoscaleSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  const cost = { unit: "ms", better: "lower" } as const;
  if (isWanted(options, "node/200"))
    results.push(resultOf({ case: "node/200", ...cost, ours: await measureNode(options.rounds) }));
  if (isWanted(options, "heartbeat/200")) {
    const ids = Array.from({ length: NODE_TASKS }, (_, i) => `${i}`.padStart(25, "t"));
    const bytes = codec("HeartbeatRequest").encode(heartbeat(ids, [], 1_700_000_000_000)).length;
    results.push(
      resultOf({ case: "heartbeat/200", unit: "bytes", better: "lower", ours: [bytes] }),
    );
  }
  if (isWanted(options, "history/10k")) {
    const ours = await measureHistory(options.rounds);
    results.push(resultOf({ case: "history/10k", unit: "% of a core", better: "lower", ours }));
  }
  if (isWanted(options, "leader/10k"))
    results.push(
      resultOf({ case: "leader/10k", ...cost, ours: await measureLeader(options.rounds, modules) }),
    );
  return results;
}
