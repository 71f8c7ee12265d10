import { sleep } from "../../lib/clock.ts";
import type { BenchModules } from "../suite.ts";
import { until } from "../waiting.ts";
import type { Daemon, Swarm } from "./swarm.ts";

/** Time after which a frozen worker sends nothing more, but is not yet down. */
const FREEZE_MS = 100;

/** Delay before polling after a service was created, plus a millisecond per task. */
const CALM_MS = 500;

/** Docker takes tens of seconds for a thousand tasks. */
const GONE_MS = 120_000;

interface TaskInfo {
  readonly Status: { readonly State: string; readonly Timestamp: string };
}

/** States of tasks that the scheduler has assigned. */
const PLACED = new Set(["assigned", "accepted", "preparing", "ready", "starting", "running"]);

/**
 * Milliseconds from the request to create a service of `replicas` until the last of its tasks is assigned, by the
 * scheduler's timestamps. The worker is frozen, so that only the scheduler works.
 */
export async function timeToAssigned(
  { swarm, worker }: { readonly swarm: Swarm; readonly worker: Daemon },
  { name, replicas }: { readonly name: string; readonly replicas: number },
  { clock, signal }: BenchModules,
): Promise<number> {
  send(worker, "SIGSTOP");
  try {
    await sleep(clock, FREEZE_MS, signal);
    const began = clock.now();
    await swarm.client.call("POST", "/services/create", serviceSpec(name, replicas));
    // The result comes from the timestamps. Polling would add load while the scheduler works.
    await sleep(clock, CALM_MS + replicas, signal);
    const filters = encodeURIComponent(JSON.stringify({ service: [name] }));
    const last = await until(
      `${replicas} tasks are assigned`,
      async () => {
        const path = `/tasks?filters=${filters}`;
        const tasks = (await swarm.client.call("GET", path)) as readonly TaskInfo[];
        const placed = tasks.filter(({ Status }) => PLACED.has(Status.State));
        if (placed.length < replicas) return undefined;
        return Math.max(...placed.map(({ Status }) => Date.parse(Status.Timestamp)));
      },
      signal,
    );
    return Math.max(1, last - began);
  } finally {
    await swarm.client.call("DELETE", `/services/${name}`);
    send(worker, "SIGCONT");
    await gone(swarm, signal);
  }
}

/** Signals the daemon itself. An engine's `process` only waits for it. */
function send(daemon: Daemon, signal: NodeJS.Signals): void {
  if (daemon.pids) for (const pid of daemon.pids()) process.kill(pid, signal);
  else daemon.process.kill(signal);
}

/** Waits until there are no tasks. */
async function gone(swarm: Swarm, signal: AbortSignal): Promise<void> {
  await until(
    "the tasks are gone",
    async () => {
      const tasks = (await swarm.client.call("GET", "/tasks")) as readonly unknown[];
      return tasks.length === 0 ? true : undefined;
    },
    signal,
    GONE_MS,
  );
}

function serviceSpec(name: string, replicas: number): unknown {
  return {
    Name: name,
    // Selects Skep's process runtime. Docker ignores it and never looks for the image, because the tasks never
    // start.
    Labels: { "skep.runtime": "process" },
    TaskTemplate: {
      ContainerSpec: { Image: "process", Args: ["sleep", "1000"] },
      Placement: { Constraints: ["node.role==worker"] },
    },
    Mode: { Replicated: { Replicas: replicas } },
  };
}
