import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { sleep } from "../lib/clock.ts";
import { end } from "./child.ts";
import { describeEngine, hasEngines } from "./containers/engine.ts";
import { BenchNetwork } from "./network.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { loopback } from "./site.ts";
import type { BenchModules, BenchOptions } from "./suite.ts";
import { until } from "./waiting.ts";
import { dockerDaemons } from "./writes/docker-daemon.ts";
import { HttpClient } from "./writes/http-client.ts";
import { skepDaemons } from "./writes/skep-daemon.ts";
import { Swarm, type Daemon, type StartDaemon } from "./writes/swarm.ts";

const MANAGERS = 3;
const NODES = 5;
/** Time for the nodes to register, and for the daemons to finish starting. */
const SETTLE_MS = 3_000;
const WRITE_MS_MAX = 60_000;
const RETRY_MS = 10;

/** Forms a new swarm, so that each failure is its first. Returns the milliseconds from the kill to a write. */
async function failOver(
  startDaemon: StartDaemon,
  { clock, signal }: BenchModules,
): Promise<number> {
  const nodes: (Daemon & { readonly client: HttpClient })[] = [];
  const start = async (index: number): Promise<Daemon> => {
    const daemon = await startDaemon(index);
    nodes[index] = {
      ...daemon,
      endWith: "SIGKILL",
      client: new HttpClient(daemon.socketPath, 1),
    };
    return nodes[index];
  };
  try {
    await using swarm = await Swarm.form(start, MANAGERS, signal);
    while (nodes.length < NODES) await swarm.add("Worker");
    const [leader, follower] = [nodes[0]!, nodes[1]!];
    let written = 0;
    const write = (): Promise<unknown> =>
      follower.client.call("POST", "/configs/create", { Name: `c${++written}`, Data: "eA==" });
    await write();
    await sleep(clock, SETTLE_MS, signal);
    const info = (await leader.client.call("GET", "/info")) as { Swarm: { NodeID: string } };
    const first = (await leader.client.call("GET", `/nodes/${info.Swarm.NodeID}`)) as {
      ManagerStatus: { Leader?: boolean };
    };
    if (!first.ManagerStatus.Leader) throw new Error("the leader has changed by itself");
    const began = clock.monotonic();
    await end(leader.process, "SIGKILL");
    await until(
      "a write succeeds",
      () => write().catch(() => undefined),
      signal,
      WRITE_MS_MAX,
      RETRY_MS,
    );
    return clock.monotonic() - began;
  } finally {
    for (const { client } of nodes) client.close();
  }
}

/** Three managers and two workers: from the leader's SIGKILL to the first write through another manager. */
export async function failoverSuite(
  { rounds, checkout }: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const { directory, say, signal } = modules;
  // With a checkout, the peer is another build of Skep.
  const withDocker = checkout === "" && BenchNetwork.isPossible() && hasEngines();
  if (withDocker) say(describeEngine());
  const [ours, peer]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    await using network = withDocker ? await BenchNetwork.create(NODES) : null;
    const site = network?.site ?? loopback(NODES);
    const home = await mkdtemp(join(directory, "run-"));
    ours.push(await failOver(skepDaemons(home, site, undefined, {}, checkout), modules));
    if (withDocker) peer.push(await failOver(dockerDaemons(home, site, signal), modules));
    say(`first write after ${ours.at(-1)?.toFixed(0)} ms; ${peer.at(-1)?.toFixed(0) ?? "-"} ms`);
  }
  return [resultOf({ case: "first-write", unit: "ms", better: "lower", ours, peer })];
}
