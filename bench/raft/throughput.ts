import { join } from "node:path";
import { Journal } from "../../raft/shell/log/journal.ts";
import { cpuSeconds } from "../cpu-time.ts";
import { closedLoop, type LoadResult } from "../load.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";
import type { Cluster } from "./cluster.ts";
import { DISCARD_PATH } from "./propose-service.ts";
import type { PutClient } from "./put-client.ts";
import { ENTRY_BYTES, type SkepCluster } from "./skep-cluster.ts";

const IN_FLIGHT = [1, 16, 64, 256];

const LOAD_MS = 1500;

/** Limit for repetitions: on an overloaded machine, the leader may change. */
const ATTEMPTS_MAX = 3;

const MICROSECONDS = 1e6;

const ENTRY = Buffer.alloc(ENTRY_BYTES);

const JOURNAL_SIZES = { size: 1024 * 1024, overflow: 0 };

type Call = (client: PutClient, caller: number) => Promise<unknown>;

const put: Call = (client, caller) => client.put(caller);
const discard: Call = (client) => client.call(DISCARD_PATH, ENTRY);

/** The result of a load, and its cost. */
interface Costed extends LoadResult {
  /** CPU time of all members per commit, in microseconds. */
  readonly cpu: number;
}

/** The value that a case reports, its name, and how it is compared. */
const MEASURES = [
  { suffix: "", key: "rate", unit: "commits/s", better: "higher" },
  { suffix: "/p50", key: "p50", unit: "ms", better: "lower" },
  { suffix: "/p99", key: "p99", unit: "ms", better: "lower" },
  { suffix: "/cpu", key: "cpu", unit: "us/commit", better: "lower" },
] as const;

/** Commits with proposers in the leader's process, and over gRPC in comparison with etcd. */
export async function throughputCases(
  skep: SkepCluster,
  etcd: Cluster | undefined,
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  await warmUp(skep, etcd, modules);
  for (const inFlight of IN_FLIGHT) {
    const name = `commit/local/${inFlight}`;
    if (!isWanted(options, name)) continue;
    const ours = await rounds(options, () => localLoad(skep, inFlight));
    results.push(...casesOf(name, ours, []));
    modules.say(`${name}: ${summary(ours)}`);
  }
  for (const inFlight of IN_FLIGHT) {
    const name = `commit/grpc/${inFlight}`;
    if (!isWanted(options, name)) continue;
    const ours: Costed[] = [];
    const peer: Costed[] = [];
    const bare: number[] = [];
    for (let round = 0; round < options.rounds; round++) {
      ours.push(await remoteLoad(skep, inFlight, modules));
      if (etcd) peer.push(await remoteLoad(etcd, inFlight, modules));
      bare.push((await remoteLoad(skep, inFlight, modules, discard)).rate);
    }
    results.push(
      ...casesOf(name, ours, peer),
      resultOf({
        case: `${name}/floor`,
        unit: "calls/s",
        better: "higher",
        ours: bare,
        peer: peer.map(({ rate }) => rate),
      }),
    );
    modules.say(`${name}: ${summary(ours)}; peer: ${summary(peer)}`);
  }
  if (isWanted(options, "commit/sync")) {
    const ours = await rounds(options, () => syncedWriteMs(modules));
    results.push(resultOf({ case: "commit/sync", unit: "ms", better: "lower", ours }));
  }
  return results;
}

/** The median time to write and sync one entry. */
async function syncedWriteMs({ directory, clock }: BenchModules): Promise<number> {
  const { journal } = Journal.open(join(directory, "journal"), JOURNAL_SIZES, clock);
  try {
    const { p50 } = await closedLoop({ inFlight: 1, ms: LOAD_MS }, clock, () => {
      if (!journal.fits(ENTRY.length)) journal.rewind();
      return journal.append(ENTRY);
    });
    return p50;
  } finally {
    journal.close();
  }
}

/** Warm-up rounds of each load. */
const WARM_UP_ROUNDS = 6;

/**
 * The result should not include compilation. Single writes and parallel ones run different code, so both are warmed
 * up.
 */
async function warmUp(
  skep: SkepCluster,
  etcd: Cluster | undefined,
  modules: BenchModules,
): Promise<void> {
  modules.say("warming up");
  for (let i = 0; i < WARM_UP_ROUNDS; i++) {
    await localLoad(skep, 64);
    for (const inFlight of [64, 8, 1]) {
      await remoteLoad(skep, inFlight, modules);
      if (etcd) await remoteLoad(etcd, inFlight, modules);
    }
  }
}

async function rounds<T>({ rounds: count }: BenchOptions, round: () => Promise<T>): Promise<T[]> {
  const found: T[] = [];
  for (let i = 0; i < count; i++) found.push(await round());
  return found;
}

async function localLoad(skep: SkepCluster, inFlight: number): Promise<Costed> {
  return costed(skep, async () => {
    const leader = skep.process(await skep.leader());
    return leader.call("load", { inFlight, ms: LOAD_MS });
  });
}

async function remoteLoad(
  cluster: Cluster,
  inFlight: number,
  { clock }: BenchModules,
  call: Call = put,
): Promise<Costed> {
  return costed(cluster, async () => {
    const client = cluster.clients[await cluster.leader()];
    if (!client) throw new Error("the leader has no client");
    return closedLoop({ inFlight, ms: LOAD_MS }, clock, (caller) => call(client, caller));
  });
}

/** Runs a load and measures its cost. Repeats it when a change of leader interrupts it. */
async function costed(cluster: Cluster, load: () => Promise<LoadResult>): Promise<Costed> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await costedOnce(cluster, load);
    } catch (error) {
      if (attempt >= ATTEMPTS_MAX) throw error;
      await cluster.whole();
    }
  }
}

async function costedOnce(cluster: Cluster, load: () => Promise<LoadResult>): Promise<Costed> {
  const before = cpuSeconds(cluster.pids());
  const result = await load();
  const used = cpuSeconds(cluster.pids()) - before;
  // The cost includes the warm-up, so the commits do too.
  const commits = (result.rate * LOAD_MS * 1.2) / 1000;
  return { ...result, cpu: (used * MICROSECONDS) / commits };
}

function casesOf(
  name: string,
  ours: readonly Costed[],
  peer: readonly Costed[],
): readonly CaseResult[] {
  return MEASURES.map(({ suffix, key, unit, better }) =>
    resultOf({
      case: `${name}${suffix}`,
      unit,
      better,
      ours: ours.map((round) => round[key]),
      peer: peer.map((round) => round[key]),
    }),
  );
}

function summary(loads: readonly LoadResult[]): string {
  return loads.map(({ rate, p50 }) => `${rate.toFixed(0)}/s p50 ${p50.toFixed(1)}`).join(", ");
}
