import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { systemClock } from "../../lib/clock.ts";
import { SeededRandom } from "../../lib/random.ts";
import { until, useCluster, type SystemTask } from "../system/cluster.ts";
import { SEED } from "../seed.ts";

/** A release must pass with SKEP_KILLS=50; fewer are enough between two commits. */
const KILLS = Number(process.env["SKEP_KILLS"] ?? 5);
const STEADY = 10;
const LIMIT_MS = 60_000;
/** Longest wait for running tasks before everything is checked again. */
const GLANCE_MS = 1_000;
/** Random, so that a kill hits the worker while it starts, watches or removes tasks. */
const KILL_WITHIN_MS = 400;

/** Describes what is wrong with the processes of wanted tasks; empty if each has exactly one. */
function processMismatches(
  tasks: readonly SystemTask[],
  processes: readonly number[],
): readonly string[] {
  const owned = new Map(pids(tasks));
  const known = new Set(owned.values());
  const lost = [...owned].filter(([, pid]) => !processes.includes(pid));
  const others = processes.filter((pid) => !known.has(pid));
  return [
    ...lost.map(([id, pid]) => `lost: process ${pid} of task ${id}`),
    ...others.map((pid) => `doubled or left behind: process ${pid}, ${taskOf(pid)}`),
  ];
}

/** The task that a process was started for, according to its environment. */
function taskOf(pid: number): string {
  try {
    const entries = fs.readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    return entries.filter((entry) => /^SKEP_(TASK|WORKER)/.test(entry)).join(" ");
  } catch {
    return "which has ended meanwhile";
  }
}

const pids = (tasks: readonly SystemTask[]): ReadonlyMap<string, number> =>
  new Map(tasks.map((task) => [task.ID, task.Status.ContainerStatus?.PID ?? 0]));

describe(`swarmd killed ${KILLS} times under processes`, function () {
  this.timeout(KILLS * LIMIT_MS);
  const cluster = useCluster(1, 1);
  const random = new SeededRandom(String(SEED));
  /** Tasks cannot move to another node, even if a slow machine makes the worker look lost. */
  const template = { Placement: { Constraints: ["node.role==worker"] } };

  /** The tasks of `wanted` (number by service) once each has its own process, and no other is running. */
  const settled = (wanted: Readonly<Record<string, number>>): Promise<readonly SystemTask[]> =>
    until(
      "one process runs for each task",
      async () => {
        const tasks: SystemTask[] = [];
        for (const [name, count] of Object.entries(wanted))
          tasks.push(...(await cluster.running(name, count, GLANCE_MS)));
        assert.deepEqual(processMismatches(tasks, cluster.processes()), []);
        return tasks;
      },
      LIMIT_MS,
    );

  it(`loses, duplicates and leaks no task (SKEP_SEED=${SEED})`, async () => {
    const worker = cluster.node("w1");
    await cluster.create("steady", { script: "exec sleep 3600", replicas: STEADY, template });
    const known = pids(await settled({ steady: STEADY }));
    for (let kill = 0; kill < KILLS; kill++) {
      const name = `passing-${kill}`;
      // Half of the kills happen while tasks start, the others while they are stopped.
      await cluster.create(name, { script: "exec sleep 3600", replicas: 5, template });
      if (kill % 2 === 1) {
        await cluster.running(name, 5, LIMIT_MS);
        await cluster.removeService(name);
      }
      const wait = new AbortController();
      systemClock.after(random.int(KILL_WITHIN_MS), () => wait.abort());
      await once(wait.signal, "abort");
      await worker.stop("SIGKILL");
      worker.start();
      await cluster.allReady();
      if (kill % 2 === 0) {
        await settled({ steady: STEADY, [name]: 5 });
        await cluster.removeService(name);
      }
      const now = pids(await settled({ steady: STEADY }));
      assert.deepEqual(now, known, `processes by task after kill ${kill}`);
      const failed = (await cluster.tasks("steady")).filter((t) => t.Status.State === "failed");
      assert.deepEqual(failed, []);
    }
    await cluster.removeService("steady");
    await cluster.noProcesses();
  });
});
