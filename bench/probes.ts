import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { once, setMaxListeners } from "node:events";
import { every, sleep } from "../lib/clock.ts";
import { textOf } from "../worker/runtime/proc.ts";
import { make } from "../proto/codec.ts";
import { Prober } from "../worker/runtime/probes/prober.ts";
import { planProbe } from "../worker/runtime/probes/probe-state.ts";
import { cpuSeconds, cpuSecondsOfEnded } from "./cpu-time.ts";
import { resultOf, type CaseResult } from "./report.ts";
import type { BenchModules, BenchOptions } from "./suite.ts";

const TASKS = 50;
/** Enough for every task to use up its spare sockets, so that the helpers count in full. */
const PROBES_PER_TASK = 128;
/** Shorter than in reality, but the process still goes idle between probes. */
const PAUSE_MS = 10;
const SERVE = 'busybox ip link set lo up; echo; exec busybox httpd -f -p 127.0.0.1:80 -h "$0"';

const cpu = (): number => cpuSeconds([process.pid]) + cpuSecondsOfEnded();
const children = (): number => textOf(`/proc/self/task/${process.pid}/children`).split(" ").length;

/** The cost of HTTP probes of servers that each have a network namespace. Needs root and busybox. */
export async function probesSuite(
  { rounds }: BenchOptions,
  { clock, directory, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  setMaxListeners(0, signal);
  await writeFile(`${directory}/index.html`, "ok");
  const servers = Array.from({ length: TASKS }, () =>
    spawn("unshare", ["--net", "sh", "-ec", SERVE, directory]),
  );
  const prober = new Prober(clock);
  const tasks = servers.map(({ pid = 0 }) => prober.of(async () => ({ pid })));
  const plan = planProbe("readiness", make("Probe", { target: "http:80/" }));
  const shares: number[] = [];
  let helpers = 0;
  const idle = children();
  const stopCounting = every(
    clock,
    PAUSE_MS,
    () => (helpers = Math.max(helpers, children() - idle)),
  );
  try {
    await Promise.all(servers.map(({ stdout }) => once(stdout, "data", { signal })));
    await Promise.all(tasks.map((task) => task.probe(plan, signal)));
    stopCounting();
    for (let round = 0; round < rounds; round++) {
      const before = cpu();
      for (let turn = 0; turn < PROBES_PER_TASK; turn++)
        for (const task of tasks) {
          await sleep(clock, PAUSE_MS, signal);
          const result = await task.probe(plan, signal);
          assert.deepEqual(result, { kind: "passed" });
        }
      shares.push((100 * (cpu() - before)) / ((PROBES_PER_TASK * plan.intervalMs) / 1_000));
    }
  } finally {
    stopCounting();
    for (const task of tasks) task.release();
    for (const server of servers) server.kill("SIGKILL");
  }
  return [
    resultOf({ case: "cpu", unit: "% of a core", better: "lower", ours: shares }),
    resultOf({ case: "helpers", unit: "processes", better: "lower", ours: [helpers] }),
  ];
}
