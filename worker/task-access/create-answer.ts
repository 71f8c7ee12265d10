import { sleep } from "../../lib/clock.ts";
import { failedPrecondition, messageOf, SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { AccessRequest, AccessOutput, TaskSample, StatsAsk } from "../../proto/generated.ts";
import { withActivity } from "../data/activity.ts";
import { dataAnswer } from "../data/data-answer.ts";
import { directOutputs } from "../data/direct/direct-work.ts";
import type { ExecRequest, ExecSession } from "../runtime/task-access.ts";
import { accessOf, type Answer, type AnswerModules } from "./answer.ts";
import { archiveAnswer } from "./archive-answer.ts";
import { DialAnswer } from "./dial-answer.ts";
import { ExecAnswer } from "./exec-answer.ts";

const PERIOD_MS_MIN = 100;
const UNKNOWN = -1;

/** Creates the answer to a request. Nothing happens before its outputs are read. */
export function createAnswer(
  ask: AccessRequest,
  modules: AnswerModules,
  signal: AbortSignal,
): Answer {
  const { tasks, data = { volumes: [] } } = modules;
  const [taskId = ""] = ask.taskIds;
  const reporting = (answer: Answer): Answer =>
    ask.reportsActivity
      ? { ...answer, outputs: () => withActivity(answer.outputs(), modules.clock, signal) }
      : answer;
  switch (ask.kind) {
    case "exec":
      return new ExecAnswer(
        ask.exec,
        (run) => accessOf(tasks, taskId, ask.container).exec(run, signal),
        signal,
      );
    case "attach":
      return new ExecAnswer(ask.attach, (run) => attach(taskId, run, modules, signal), signal);
    case "archive":
      return archiveAnswer(ask.archive, () => accessOf(tasks, taskId, ask.container), signal);
    case "nodeWork":
      return reporting(dataAnswer(ask.nodeWork, { ...modules, data }, signal));
    case "direct":
      return reporting(speaking(() => directOutputs(ask.direct, { ...modules, data }, signal)));
    case "dial":
      return new DialAnswer(ask.dial.port, () => accessOf(tasks, taskId), signal);
    case "top":
      return speaking(() => processes(taskId, ask.container, modules, signal));
    case "signal":
      return speaking(() => signalled(ask.signal.name, ask, modules, signal));
    case "stats":
      return speaking(() => samples(ask.taskIds, ask.stats, modules, signal));
    case "networks":
      return speaking(() => report(ask.networks.fix, modules, signal));
    default:
      return refusal(new SwarmError("unimplemented", "the node does not support this request"));
  }
}

export function refusal(error: SwarmError): Answer {
  return speaking(async function* () {
    yield await Promise.reject(error);
  });
}

/** An answer that takes no input. */
function speaking(outputs: () => AsyncIterable<AccessOutput>): Answer {
  return { outputs, take: () => Promise.resolve(), close: () => Promise.resolve() };
}

function attach(
  taskId: string,
  request: ExecRequest,
  { tasks }: AnswerModules,
  signal: AbortSignal,
): Promise<ExecSession> {
  const session = accessOf(tasks, taskId).attach?.(request, signal);
  if (session) return session;
  throw failedPrecondition(`task ${taskId} does not wait for a client`);
}

async function* report(
  isRepair: boolean,
  { network }: AnswerModules,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  yield { kind: "networks", networks: await network.examine(isRepair, signal) };
}

/** The leader has checked the name. */
async function* signalled(
  name: string,
  { taskIds: [taskId = ""], container }: AccessRequest,
  { tasks }: AnswerModules,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  await accessOf(tasks, taskId, container).kill(name as NodeJS.Signals, signal);
  yield { kind: "started", started: true };
}

async function* processes(
  taskId: string,
  container: string,
  { tasks }: AnswerModules,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const found = await accessOf(tasks, taskId, container).top(signal);
  const rows = found.processes.map((cells) => ({ cells }));
  yield { kind: "processes", processes: make("TaskProcesses", { titles: found.titles, rows }) };
}

async function sampleOf(
  taskId: string,
  container: string,
  { tasks, clock }: AnswerModules,
  signal: AbortSignal,
): Promise<TaskSample> {
  try {
    const usage = await accessOf(tasks, taskId, container).usage(signal);
    return make("TaskSample", {
      taskId,
      container,
      atMs: Math.round(usage.atMs),
      cpuNs: Math.round(usage.cpuNs),
      memoryBytes: usage.memoryBytes,
      memoryLimitBytes: usage.memoryLimitBytes,
      pids: usage.pids ?? UNKNOWN,
      networkReceivedBytes: usage.networkReceivedBytes ?? UNKNOWN,
      networkSentBytes: usage.networkSentBytes ?? UNKNOWN,
      blockReadBytes: usage.blockReadBytes ?? UNKNOWN,
      blockWrittenBytes: usage.blockWrittenBytes ?? UNKNOWN,
    });
  } catch (error) {
    signal.throwIfAborted();
    return make("TaskSample", { taskId, container, atMs: clock.now(), error: messageOf(error) });
  }
}

/**
 * Resource usage of the tasks, now and every `periodMs`; 0 = only now. For a task that has ended, the sample has an
 * error.
 */
async function* samples(
  taskIds: readonly string[],
  { periodMs, sidecars }: StatsAsk,
  modules: AnswerModules,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const containers = taskIds.flatMap((id) => {
    const more = (sidecars && modules.tasks.get(id)?.task.spec?.sidecars) || [];
    return [{ name: "" }, ...more].map(({ name }) => ({ id, name }));
  });
  for (;;) {
    const all = await Promise.all(
      containers.map(({ id, name }) => sampleOf(id, name, modules, signal)),
    );
    yield { kind: "samples", samples: { samples: all } };
    if (periodMs === 0) return;
    await sleep(modules.clock, Math.max(periodMs, PERIOD_MS_MIN), signal);
  }
}
