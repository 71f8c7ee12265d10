/**
 * Runs a suite of the checkout in the working directory with a clock that counts this process's CPU time, and prints its report.
 * So earlier releases are measured in CPU time without a change. Only types are imported here, so that all checkouts load alike.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Clock } from "../lib/clock.ts";
import type { BenchOptions, Suite } from "./suite.ts";

const MICROS_PER_MS = 1_000;

const [, , name = "", file = "", options = ""] = process.argv;
const load = <T>(path: string): Promise<T> => import(pathToFileURL(path).href) as Promise<T>;
const { systemClock } = await load<{ readonly systemClock: Clock }>("lib/clock.ts");
const suite = (await load<Record<string, Suite>>(file))[`${name}Suite`] as Suite;

function monotonic(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / MICROS_PER_MS;
}

const directory = await mkdtemp(join(tmpdir(), "skep-bench-"));
const ended = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => ended.abort());
try {
  const results = await suite(JSON.parse(options) as BenchOptions, {
    clock: { ...systemClock, monotonic },
    directory,
    say: (text) => void process.stderr.write(`          ${text}\n`),
    signal: ended.signal,
  });
  process.stdout.write(`${JSON.stringify({ name, results })}\n`);
} finally {
  ended.abort();
  await rm(directory, { recursive: true });
}
