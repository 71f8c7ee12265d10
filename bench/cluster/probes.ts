import { execFile } from "node:child_process";
import { get } from "node:http";
import { promisify } from "node:util";
import { sleep } from "../../lib/clock.ts";
import { percentile, type CaseResult } from "../report.ts";
import type { BenchModules } from "../suite.ts";
import { SWARM } from "../writes/skep-daemon.ts";
import type { Manager } from "./managers.ts";
import { figure } from "./meter.ts";

/** A request that is repeated, and the pause after each. */
interface Probe {
  readonly pauseMs: number;
  readonly ask: (manager: Manager) => Promise<unknown>;
}

/** A request that fails counts as if it had taken at least this long, so that a quick refusal improves no figure. */
const FAILED_MS = 30_000;

/** Numbers the configs of a run, so that their names are unique. */
let written = 0;

/** Reads a response to its end without parsing it, which would take CPU time from the managers. */
export function download({ socketPath }: Manager, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    get({ socketPath, path }, (response) => {
      if (response.statusCode !== 200) reject(new Error(`GET ${path}: ${response.statusCode}`));
      response.on("end", resolve).on("error", reject).resume();
    }).on("error", reject);
  });
}

/** Runs the built `swarm` command against a manager. */
export function command({ socketPath }: Manager, ...words: readonly string[]): Promise<unknown> {
  const args = [SWARM, "-H", `unix://${socketPath}`, ...words];
  return promisify(execFile)(process.execPath, args, { maxBuffer: Infinity });
}

/** One write of a user. */
export const WRITE: Probe = {
  pauseMs: 100,
  ask: ({ client }) =>
    client.call("POST", "/configs/create", { Name: `probe-${++written}`, Data: "eA==" }),
};

/** Typical user requests while a large service starts. */
export const EVERYDAY: Readonly<Record<string, Probe>> = {
  write: WRITE,
  "node-ls": { pauseMs: 4_000, ask: (manager) => download(manager, "/nodes") },
  "service-ls": { pauseMs: 2_000, ask: (manager) => download(manager, "/services?status=true") },
};

/** Repeats the probes while `work` runs. Returns the median, the 99th percentile, the maximum and the failures of each. */
export async function probing(
  { name, probes }: { readonly name: string; readonly probes: Readonly<Record<string, Probe>> },
  manager: Manager,
  { clock, signal, say }: BenchModules,
  work: () => Promise<unknown>,
): Promise<readonly CaseResult[]> {
  const state = { isOver: false };
  const repeat = async ([what, { pauseMs, ask }]: [string, Probe]): Promise<CaseResult[]> => {
    const times: number[] = [];
    let failures = 0;
    await sleep(clock, pauseMs / 4, signal);
    do {
      const began = clock.monotonic();
      let leastMs = 0;
      await ask(manager).catch((error: unknown) => {
        failures++;
        leastMs = FAILED_MS;
        say(`${name}/${what} failed: ${String(error)}`);
      });
      times.push(Math.max(leastMs, clock.monotonic() - began));
      for (let ms = 0; ms < pauseMs && !state.isOver; ms += WRITE.pauseMs)
        await sleep(clock, WRITE.pauseMs, signal);
    } while (!state.isOver);
    return [
      ...[50, 99].map((p) => figure(`${name}/${what}/p${p}`, percentile(times, p) ?? NaN, "ms")),
      figure(`${name}/${what}/max`, Math.max(...times), "ms"),
      figure(`${name}/${what}/failed`, failures, "requests"),
    ];
  };
  const [results] = await Promise.all([
    Promise.all(Object.entries(probes).map(repeat)),
    work().finally(() => (state.isOver = true)),
  ]);
  return results.flat();
}
