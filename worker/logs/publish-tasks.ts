import { sleep, type Clock } from "../../lib/clock.ts";
import { containerKey } from "../../contract/api/extra-containers.ts";
import { messageOf } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { containerNames } from "../../model/containers.ts";
import { selectsTask } from "../../model/log-selector.ts";
import { make } from "../../proto/codec.ts";
import { LogStream, TaskState } from "../../proto/generated.ts";
import type {
  LogMessage,
  LogOptions,
  PublishLogsMessage,
  SubscriptionMessage,
} from "../../proto/generated.ts";
import type { TaskRunner } from "../agent/task-runner.ts";
import { NO_ATTRS, type LogRead } from "../runtime/runtime.ts";
import { BATCH_MAX, LineQueue } from "./line-queue.ts";
import { LineRate } from "./line-rate.ts";

/** Counted for each line, so that empty lines are not free. */
const NEWLINE_BYTES = 1;

export interface LogTasks {
  runners(): readonly TaskRunner[];
  /** Calls the listener for every task that is assigned to this node from now on; returns the unsubscriber. */
  onTask(listener: (runner: TaskRunner) => void): () => void;
}

function readOf(options: LogOptions | null): LogRead {
  const streams = options?.streams ?? [];
  return {
    follow: options?.follow ?? false,
    tail: options?.tail?.value ?? null,
    sinceMs: options?.sinceMs ?? 0,
    stdout: streams.length === 0 || streams.includes(LogStream.STDOUT),
    stderr: streams.length === 0 || streams.includes(LogStream.STDERR),
  };
}

interface Modules {
  readonly clock: Clock;
  readonly tasks: LogTasks;
}

/**
 * Answers one subscription with the lines of every task that it selects, including later tasks if it follows. The
 * last message says that this node has sent everything.
 */
export async function* publishTasks(
  subscription: SubscriptionMessage,
  nodeId: string,
  { clock, tasks }: Modules,
  signal: AbortSignal,
): AsyncIterable<PublishLogsMessage> {
  const subscriptionId = subscription.id;
  const selector = subscription.selector ?? make("LogSelector");
  const read = readOf(subscription.options);
  const positions = new Map(
    subscription.options?.positions.map((at) => [
      containerKey(at.taskId, at.container),
      at.sinceMs,
    ]),
  );
  const queue = new LineQueue();
  const scope = new Scope(signal);
  let readers = 0;
  const addContainer = (runner: TaskRunner, container: string, tail: LogRead["tail"]): void => {
    const key = containerKey(runner.task.id, container);
    readers++;
    const sinceMs = positions.get(key);
    const own = sinceMs === undefined ? { ...read, tail } : { ...read, tail: null, sinceMs };
    scope.run(async (inner) => {
      try {
        await copy(
          runner,
          { ...own, ...(container && { container }) },
          { clock, queue, nodeId },
          inner,
        );
      } catch (error) {
        inner.throwIfAborted();
        queue.warn(`logs of task ${key} could not be read: ${messageOf(error)}`);
      }
      readers--;
      if (readers === 0 && !read.follow) queue.end();
    });
  };
  const wanted = subscription.options?.containers ?? [];
  const add = (runner: TaskRunner, { tail }: Pick<LogRead, "tail">): void => {
    if (!selectsTask(selector, runner.task)) return;
    for (const name of containerNames(runner.task.spec))
      if (wanted.length === 0 || wanted.includes(name)) addContainer(runner, name, tail);
  };
  const release = read.follow ? tasks.onTask((runner) => add(runner, { tail: null })) : null;
  try {
    for (const runner of tasks.runners()) add(runner, read);
    if (readers === 0 && !read.follow) queue.end();
    for (;;) {
      const batch = await queue.take(signal);
      if (!batch) break;
      const messages = withoutRepeats(batch.lines);
      yield make("PublishLogsMessage", { subscriptionId, messages, warning: batch.warning });
      // Otherwise this loop would keep pace with the readers, and send a message for every few lines.
      if (batch.lines.length < BATCH_MAX) await clock.turn();
    }
    yield make("PublishLogsMessage", { subscriptionId, close: true });
  } finally {
    release?.();
    await scope.close();
  }
}

/** The lines, omitting the context, attributes and timestamp where they repeat those of the previous line. */
export function withoutRepeats(lines: readonly LogMessage[]): readonly LogMessage[] {
  return lines.map((line, i) => {
    const before = lines[i - 1];
    if (before?.context !== line.context || before.attrs !== line.attrs) return line;
    const timestamp = before.timestamp === line.timestamp ? "" : line.timestamp;
    return { ...line, context: null, attrs: NO_ATTRS, timestamp };
  });
}

/**
 * When the task ended, if it has run and should still have a log (`LogRead.endedAtMs`). Undefined for a task that is
 * being removed, whose log is expected to be missing.
 */
function endOf({ task, status }: TaskRunner): number | undefined {
  const { state, container, timestampMs } = status;
  const hasRun = state === TaskState.FAILED || Boolean(container?.containerId);
  const isKept = state > TaskState.RUNNING && task.desiredState < TaskState.REMOVE;
  return hasRun && isKept ? timestampMs : undefined;
}

interface Copying {
  readonly clock: Clock;
  readonly queue: LineQueue;
  readonly nodeId: string;
}

async function copy(
  runner: TaskRunner,
  read: LogRead,
  { clock, queue, nodeId }: Copying,
  signal: AbortSignal,
): Promise<void> {
  const rate = new LineRate(clock);
  const { id: taskId, serviceId } = runner.task;
  const context = make("LogContext", {
    taskId,
    serviceId,
    nodeId,
    container: read.container ?? "",
  });
  for await (const line of runner
    .controller()
    .logs({ ...read, endedAtMs: endOf(runner) }, signal)) {
    const waitMs = rate.pass(line.data.length + NEWLINE_BYTES);
    if (waitMs > 0) await sleep(clock, waitMs, signal);
    const { timestamp, data, attrs } = line;
    const stream = line.stream === "stdout" ? LogStream.STDOUT : LogStream.STDERR;
    const room = queue.put({ context, timestamp, data, stream, attrs }, signal);
    if (room) await room;
  }
}
