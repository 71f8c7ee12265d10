import { abortable } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import type * as Skep from "../../contract/api/skep-types.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { make } from "../../proto/codec.ts";
import type { Task, TaskSample, StatsAsk } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { openAccess } from "./open.ts";

function known(value: number): number | undefined {
  return value < 0 ? undefined : value;
}

/** The usage of one task in our JSON format, without unknown values. */
function sampleJson(sample: TaskSample): Skep.Sample {
  if (sample.error !== "")
    return { TaskID: sample.taskId, Container: sample.container || undefined, Error: sample.error };
  return {
    TaskID: sample.taskId,
    Container: sample.container || undefined,
    Time: new Date(sample.atMs).toISOString(),
    CPUNanoseconds: sample.cpuNs,
    MemoryBytes: sample.memoryBytes,
    MemoryLimitBytes: sample.memoryLimitBytes,
    PIDs: known(sample.pids),
    NetworkReceivedBytes: known(sample.networkReceivedBytes),
    NetworkSentBytes: known(sample.networkSentBytes),
    BlockReadBytes: known(sample.blockReadBytes),
    BlockWrittenBytes: known(sample.blockWrittenBytes),
  };
}

/** Samples of one node's tasks. If the node cannot be asked, the reason for each task. */
async function* ofNode(
  request: ApiRequest,
  taskIds: readonly string[],
  stats: StatsAsk,
): AsyncIterable<readonly TaskSample[]> {
  const { call } = request;
  try {
    for await (const output of openAccess(request, { kind: "stats", stats, taskIds }).outputs)
      if (output.kind === "samples") yield output.samples.samples;
  } catch (error) {
    if (call.signal.aborted || !isSwarmError(error)) throw error;
    yield taskIds.map((taskId) => make("TaskSample", { taskId, error: messageOf(error) }));
  }
}

type Batch = readonly TaskSample[];

/** Merges several streams in the order of arrival. Each stream waits until its last item has been consumed. */
async function* merged(
  streams: readonly AsyncIterable<Batch>[],
  signal: AbortSignal,
): AsyncIterable<Batch> {
  const scope = new Scope(signal);
  const wakeup = new AutoResetEvent();
  const waiting: { readonly batch: Batch; readonly taken: () => void }[] = [];
  let open = streams.length;
  let failure: { readonly error: unknown } | undefined;
  for (const stream of streams)
    scope.run(async () => {
      try {
        for await (const batch of stream) {
          const taken = new Promise<void>((resolve) => {
            waiting.push({ batch, taken: resolve });
          });
          wakeup.set();
          await abortable(taken, scope.signal);
        }
      } catch (error) {
        failure ??= { error };
      }
      open--;
      wakeup.set();
    });
  try {
    for (;;) {
      const next = waiting.shift();
      if (next) {
        yield next.batch;
        next.taken();
        continue;
      }
      if (failure) throw failure.error;
      if (open === 0) return;
      await wakeup.wait();
    }
  } finally {
    await scope.close();
  }
}

/**
 * The usage of the tasks as lines of JSON, in batches by node: once, or every `stats.periodMs` until the client
 * disconnects.
 */
export async function* sampleLines(
  request: ApiRequest,
  tasks: readonly Task[],
  stats: StatsAsk,
): AsyncIterable<string> {
  const byNode = new Map<string, string[]>();
  for (const { id, nodeId } of tasks) byNode.set(nodeId, [...(byNode.get(nodeId) ?? []), id]);
  const nodes = [...byNode.values()].map((ids) => ofNode(request, ids, stats));
  for await (const batch of merged(nodes, request.call.signal))
    yield batch.map((sample) => `${JSON.stringify(sampleJson(sample))}\n`).join("");
}
