import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { sleep } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { run } from "../child.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";
import type { HttpClient } from "../writes/http-client.ts";
import { skepDaemons } from "../writes/skep-daemon.ts";
import { Swarm, type Daemon } from "../writes/swarm.ts";
import { REQUESTS, type Requests } from "./requests.ts";

/** How long the controllers are watched after a request. */
const AFTER_MS = 500;
const REASON_CHARS_MAX = 150;

async function removeAll(client: HttpClient): Promise<void> {
  for (const kind of ["services", "configs", "secrets", "networks"]) {
    const all = (await client.call("GET", `/${kind}`)) as readonly Record<string, string>[];
    for (const { ID, Id, Name = "big" } of all)
      if (Name === "big") await client.call("DELETE", `/${kind}/${ID ?? Id}`);
  }
}

/** Sends the requests, waits for their effects and removes what they created. Returns their outcome. */
async function play(
  requests: Requests,
  client: HttpClient,
  { clock, signal }: BenchModules,
): Promise<string> {
  const outcome = await requests(client).then(
    () => "done",
    (error: unknown) => messageOf(error).slice(0, REASON_CHARS_MAX).trim(),
  );
  await sleep(clock, AFTER_MS, signal);
  await removeAll(client);
  await sleep(clock, AFTER_MS, signal);
  return outcome;
}

/** `longest` is the maximum CPU time of the daemon's main thread between two replies since its last call, in ms. */
export function startPings({
  socketPath,
  process: { pid },
}: Daemon): AsyncDisposable & { readonly longest: () => Promise<number> } {
  const entry = new URL("./ping-thread.ts", import.meta.url);
  const worker = new Worker(entry, { execArgv: [], workerData: { socketPath, pid } });
  return {
    async longest() {
      worker.postMessage(null);
      return ((await once(worker, "message")) as [number])[0];
    },
    async [Symbol.asyncDispose]() {
      await worker.terminate();
    },
  };
}

/** How long the most expensive requests block a manager. Needs root: it publishes ports in a network namespace. */
export async function blockCases(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const { directory, say, signal } = modules;
  const wanted = Object.entries(REQUESTS).filter(([name]) => isWanted(options, `block/${name}`));
  if (wanted.length === 0) return [];
  const namespace = `skep-parsers-${process.pid}`;
  await run("ip", ["netns", "add", namespace]);
  try {
    await run("ip", ["-n", namespace, "link", "set", "lo", "up"]);
    const begin = skepDaemons(directory, { hosts: ["127.0.0.1"], namespaces: [namespace] });
    await using swarm = await Swarm.form(begin, 0, signal);
    await using pings = startPings(await swarm.add("Manager"));
    await pings.longest();
    const results: CaseResult[] = [];
    for (const [name, requests] of wanted) {
      const ours: number[] = [];
      for (let round = 0; round < options.rounds; round++) {
        const outcome = await play(requests, swarm.client, modules);
        const ms = await pings.longest();
        say(`${name}: ${ms.toFixed(0)} ms; ${outcome}`);
        ours.push(ms);
      }
      results.push(resultOf({ case: `block/${name}`, unit: "ms", better: "lower", ours }));
    }
    return results;
  } finally {
    await run("ip", ["netns", "delete", namespace]);
  }
}
