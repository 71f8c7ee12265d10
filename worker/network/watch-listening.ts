import { readlink } from "node:fs/promises";
import { abortable } from "../../lib/abort.ts";
import { sleep, type Clock } from "../../lib/clock.ts";
import { taskName } from "../../model/task-name.ts";
import { PortProtocol, PublishMode, TaskState } from "../../proto/generated.ts";
import type { PortConfig, Task, TaskStatus } from "../../proto/generated.ts";
import { portName } from "../../model/port-name.ts";
import { listenedPortsOf } from "../runtime/listened-ports.ts";
import type { PortTroubles } from "./port-troubles.ts";

/** Interval between checks of tasks that were not yet seen to listen, milliseconds. */
const LOOK_MS = 1_000;
/** Time allowed for a program to start listening, milliseconds; less than a client waits for a stable service. */
const START_MS = 3_000;
/** Tasks that are checked in one round. */
const TASKS_MAX = 100;

export interface RunningTask {
  readonly task: Task;
  readonly status: TaskStatus;
}

export interface RunningTasks {
  runners(): readonly RunningTask[];
  /** Calls `listener` for every new task; returns the unsubscriber. */
  onTask(listener: (task: RunningTask) => void): () => void;
}

/** TCP ports on which the network namespace of a process listens; null if it is this node's own, or cannot be read. */
async function portsOf(pid: number): Promise<ReadonlySet<number> | null> {
  try {
    const [own, theirs] = await Promise.all(
      ["self", pid].map((of) => readlink(`/proc/${of}/ns/net`)),
    );
    return own === theirs ? null : await listenedPortsOf(pid);
  } catch {
    return null;
  }
}

/** Whether the program of a task with published ports has had enough time to listen. */
function isDue(task: Task, { state, timestampMs }: TaskStatus, nowMs: number): boolean {
  // A start time in the future means that the clock was set back.
  const isUp = state === TaskState.RUNNING && Math.abs(nowMs - timestampMs) >= START_MS;
  return isUp && publishedPorts(task).length > 0;
}

function publishedPorts({ endpoint }: Task): readonly PortConfig[] {
  return (endpoint?.ports ?? []).filter(
    ({ protocol, publishMode }) =>
      protocol === PortProtocol.TCP && publishMode === PublishMode.INGRESS,
  );
}

/** Returns when a task with published ports has neither ended nor been seen to listen. */
async function untilUnchecked(
  tasks: RunningTasks,
  listens: (taskId: string) => boolean,
  signal: AbortSignal,
): Promise<void> {
  const isUnchecked = ({ task, status }: RunningTask): boolean =>
    status.state <= TaskState.RUNNING && publishedPorts(task).length > 0 && !listens(task.id);
  if (tasks.runners().some(isUnchecked)) return;
  let release = (): void => {};
  const found = new Promise<void>((resolve) => {
    release = tasks.onTask((one) => isUnchecked(one) && resolve());
  });
  await abortable(found, signal).finally(release);
}

/** Why clients of the task's published ports are refused, by port. Empty if they are not, or if that is unknown. */
function reasonsOf(task: Task, ports: ReadonlySet<number> | null): ReadonlyMap<string, string> {
  const silent = publishedPorts(task).filter((port) => ports?.has(port.targetPort) === false);
  return new Map(
    silent.map(({ protocol, publishedPort: port, targetPort }) => [
      portName({ protocol, port }),
      `nothing listens on port ${targetPort} in ${taskName(task)}: its program may use another port, or 127.0.0.1 alone`,
    ]),
  );
}

/**
 * Reports published ports whose task is not listening. Runs until `signal` aborts. A task that was once seen to listen
 * is not checked again.
 */
export async function watchListening(
  running: RunningTasks,
  troubles: PortTroubles,
  clock: Clock,
  signal: AbortSignal,
  listening: (pid: number) => Promise<ReadonlySet<number> | null> = portsOf,
): Promise<void> {
  /** Findings by task; the task checked last comes last. */
  const found = new Map<string, ReadonlyMap<string, string>>();
  let reported: ReadonlyMap<string, string> = new Map();
  const listens = (taskId: string): boolean => found.get(taskId)?.size === 0;
  for (;;) {
    if (reported.size === 0) await untilUnchecked(running, listens, signal);
    await sleep(clock, LOOK_MS, signal);
    const tasks = new Map(
      running
        .runners()
        .filter(({ task, status }) => isDue(task, status, clock.now()))
        .map((one) => [one.task.id, one]),
    );
    for (const id of found.keys()) if (!tasks.has(id)) found.delete(id);
    const fresh = [...tasks.keys()].filter((id) => !found.has(id));
    const silent = [...found].flatMap(([id, reasons]) => (reasons.size > 0 ? [id] : []));
    for (const id of [...fresh, ...silent].slice(0, TASKS_MAX)) {
      const { task, status } = tasks.get(id) as RunningTask;
      found.delete(id);
      found.set(id, reasonsOf(task, await listening(status.container?.pid ?? 0)));
    }
    const reasons = new Map([...found.values()].flatMap((one) => [...one]));
    for (const port of reported.keys())
      if (!reasons.has(port)) troubles.note(port, "", "listening");
    for (const [port, reason] of reasons) troubles.note(port, reason, "listening");
    reported = reasons;
  }
}
