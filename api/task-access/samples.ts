import type * as Skep from "../../contract/api/skep-types.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { make } from "../../proto/codec.ts";
import type { Task, TaskSample, StatsAsk } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { merged } from "../local/merged.ts";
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

/**
 * The usage of the tasks as lines of JSON, in batches by node: once, or every `stats.periodMs` until the client
 * disconnects.
 */
export async function* sampleLines(
  request: ApiRequest,
  tasks: readonly Task[],
  stats: StatsAsk,
): AsyncIterable<string> {
  const nodes = [...groupBy(tasks, ({ nodeId }) => nodeId).values()].map((ofOneNode) => {
    const ids = ofOneNode.map(({ id }) => id);
    return () => ofNode(request, ids, stats);
  });
  for await (const batch of merged(nodes, request.call.signal))
    yield batch.map((sample) => `${JSON.stringify(sampleJson(sample))}\n`).join("");
}
