import { setMaxListeners } from "node:events";
import { isSwarmError } from "../../lib/errors.ts";
import { SeededRandom } from "../../lib/random.ts";
import { NetworkMaps } from "../../manager/dispatcher/networks/network-maps.ts";
import { Store } from "../../manager/store/store.ts";
import type { Call } from "../../proto/call.ts";
import {
  NetworkMapsService,
  TaskState,
  type FollowNetworksRequest,
  type SettleResponse,
} from "../../proto/generated.ts";
import { LocalRaft } from "../../test/fakes/local-raft.ts";
import { anOverlay, anOverlayNode, anOverlayTask, on } from "../../test/fakes/overlays.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { inBatches } from "../store/tasks.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";

const NODES = 1_000;
const CASES = [
  ["map/1000nodes", 1_000],
  ["map/1000nodes/20k-tasks", 20_000],
] as const;
/** Warm-up changes, which are not measured because the code is still being compiled. */
const WARM_UP = 100;
const CHANGES = 400;

const idOf = (kind: string, number: number): string => `${kind}${number}`.padEnd(25, "x");
const host = (net: number, number: number): string => `10.${net}.${number >> 8}.${number & 255}`;

/**
 * The leader's cost of one task change in an overlay of 1,000 nodes: CPU time from the commit until every node has
 * acknowledged it, including everything except the work of the connections.
 */
export async function mapCases(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  for (const [name, tasks] of CASES) {
    if (!isWanted(options, name)) continue;
    const ours = await measure(tasks, modules);
    results.push(resultOf({ case: name, unit: "ms", better: "lower", ours }));
    modules.say(`${name}: ${results.at(-1)?.ours} ms`);
  }
  return results;
}

async function measure(tasks: number, { clock }: BenchModules): Promise<readonly number[]> {
  const store = new Store({ clock, random: new SeededRandom("map") });
  store.attach(new LocalRaft(store));
  await fill(store, tasks);
  const ended = new AbortController();
  const { signal } = ended;
  setMaxListeners(0, signal);
  const session = { id: "session", nodeId: "", signal };
  const sessions = { require: () => session };
  const maps = new NetworkMaps({ store, clock, random: new SeededRandom("maps"), sessions });
  const running = maps.run(signal);
  const callOf = (nodeId: string, own: AbortSignal): Call => ({
    signal: own,
    caller: { nodeId, role: "worker", clusterId: "bench", addr: "127.0.0.1" },
  });
  const agents = Array.from({ length: NODES }, (_, i) =>
    follow(maps, callOf(idOf("node", i), signal)),
  );
  const samples: number[] = [];
  for (let i = -WARM_UP; i < CHANGES; i++) {
    const at = (i + WARM_UP) % tasks;
    const taskId = idOf("task", at);
    const cpu = process.cpuUsage();
    await store.update((tx) => {
      const task = tx.view.task.get(taskId)!;
      const state =
        task.status?.state === TaskState.RUNNING ? TaskState.STARTING : TaskState.RUNNING;
      tx.update("task", { ...task, status: { ...task.status!, state } });
    });
    const request = { sessionId: session.id, taskId, version: store.version };
    // As in a real call, each stream has its own signal: a shared one would get two listeners per stream.
    const call = callOf(idOf("node", at % NODES), new AbortController().signal);
    while (!(await isSettled(maps.settle(request, call)))) await clock.turn();
    const { user, system } = process.cpuUsage(cpu);
    if (i >= 0) samples.push((user + system) / 1_000);
  }
  ended.abort();
  await Promise.all([running, ...agents]);
  return samples;
}

/** The timeout expires only at first, while the map is built and nodes receive all of it. */
async function isSettled(answer: Promise<SettleResponse>): Promise<boolean> {
  try {
    return (await answer).behind.length === 0;
  } catch (error) {
    if (isSwarmError(error, "deadline")) return false;
    throw error;
  }
}

async function fill(store: Store, tasks: number): Promise<void> {
  await store.update((tx) => tx.create("network", anOverlay("front", 1)));
  await inBatches(store, NODES, (tx, i) =>
    tx.create("node", anOverlayNode(idOf("node", i), [on("front", host(1, i + 1))])),
  );
  await inBatches(store, tasks, (tx, i) => {
    const networks = [on("front", host(1, i + NODES + 1))];
    tx.create("task", anOverlayTask(idOf("task", i), idOf("node", i % NODES), networks));
  });
}

/** An agent that only acknowledges. Its messages are encoded as for a connection. */
async function follow(maps: NetworkMaps, call: Call): Promise<void> {
  const requests = new Requests();
  const encode = NetworkMapsService.methods["follow"]!.responseSerialize;
  try {
    for await (const message of maps.follow(requests, call)) {
      encode(message);
      if (!message.more) requests.acknowledge(message.number);
    }
  } catch (error) {
    if (!call.signal.aborted) throw error;
  }
}

type RequestResult = IteratorResult<FollowNetworksRequest>;

/** The agent's side of its stream, which costs almost nothing: only the leader is measured. */
class Requests implements AsyncIterableIterator<FollowNetworksRequest> {
  #acknowledged: number | undefined = 0;
  #take: ((result: RequestResult) => void) | undefined;

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<RequestResult> {
    return new Promise((resolve) => {
      this.#take = resolve;
      if (this.#acknowledged !== undefined) this.acknowledge(this.#acknowledged);
    });
  }

  acknowledge(acknowledged: number): void {
    const take = this.#take;
    this.#acknowledged = take ? undefined : acknowledged;
    this.#take = undefined;
    take?.({ done: false, value: { sessionId: "session", acknowledged } });
  }
}
