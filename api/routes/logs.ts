import { make } from "../../proto/codec.ts";
import {
  LogStream,
  type LogOptions,
  type LogSelector,
  type SubscribeLogsMessage,
  type TaskSpec,
} from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { looseFlag, sinceOf } from "../query.ts";
import { badRequest, toHttpError } from "../request-error.ts";
import { param, type Reply, type Handlers, type ReplyTo } from "../route.ts";
import { optional } from "../translate/common.ts";
import { selectedContainer } from "../translate/extra-containers.ts";
import { logError, logLines, type LogFormat } from "../translate/log-lines.ts";
import { findService } from "./services.ts";
import { findTask } from "./tasks.ts";
import { can } from "../version-changes.ts";

function readTail(text: string): number | undefined {
  if (text === "" || text === "all") return undefined;
  const tail = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(tail))
    throw badRequest(`tail value must be a positive integer or "all"`);
  return tail;
}

function readStreams(query: URLSearchParams): readonly LogStream[] {
  const streams = [
    ...(looseFlag(query, "stdout") ? [LogStream.STDOUT] : []),
    ...(looseFlag(query, "stderr") ? [LogStream.STDERR] : []),
  ];
  if (streams.length === 0) throw badRequest("Bad parameters: you must choose at least one stream");
  return streams;
}

function readOptions(query: URLSearchParams, task: TaskSpec | null): LogOptions {
  const container = query.get("container");
  return make("LogOptions", {
    containers: container ? [selectedContainer(task, container)] : [],
    streams: readStreams(query),
    follow: looseFlag(query, "follow"),
    tail: optional(readTail(query.get("tail") ?? "")),
    sinceMs: sinceOf(query),
  });
}

/**
 * Yields the log as chunks. Errors are reported inside the log, because the headers have been sent. Docker's
 * clients stop at the first error frame, so it is sent last. A client that continues after errors says so with
 * `warnings=1` and gets warnings immediately; when following a log, it would otherwise never get them.
 */
async function* print(
  source: AsyncIterable<SubscribeLogsMessage>,
  format: LogFormat,
  { query, call }: ApiRequest,
): AsyncGenerator<Buffer> {
  const readsOn = looseFlag(query, "warnings") && !format.raw;
  let warning = "";
  try {
    for await (const batch of source) {
      if (batch.messages.length > 0) yield logLines(batch.messages, format);
      if (batch.warning !== "" && readsOn) yield logError(batch.warning, format);
      else warning ||= batch.warning;
    }
  } catch (error) {
    if (call.signal.aborted) throw error;
    warning = toHttpError(error).message;
  }
  if (warning) yield logError(warning, format);
}

function follow(request: ApiRequest, selector: LogSelector, task: TaskSpec | null): Reply<never> {
  const { query, call } = request;
  const raw = task?.runtime === "container" && task.container.tty;
  const format: LogFormat = {
    timestamps: looseFlag(query, "timestamps"),
    details: looseFlag(query, "details"),
    raw,
  };
  const options = readOptions(query, task);
  // The HTTPS proxy's request lines are included only on request: Docker's client looks up the task of each line, and a
  // team may not see the proxy's tasks.
  const withRequests = looseFlag(query, "requests") && options.containers.length === 0;
  const source = request.logs().subscribeLogs({ selector, options, withRequests }, call);
  const isTyped = can(request.version, "log types");
  const type = raw || !isTyped ? "raw-stream" : "multiplexed-stream";
  return {
    kind: "stream",
    headers: { "Content-Type": `application/vnd.docker.${type}` },
    chunks: print(source, format, request),
  };
}

async function serviceLogs(request: ApiRequest): Promise<ReplyTo<"GET /services/:id/logs">> {
  readStreams(request.query);
  const { id, spec } = await findService(request, param(request, "id"));
  return follow(request, make("LogSelector", { serviceIds: [id] }), spec?.task ?? null);
}

async function taskLogs(request: ApiRequest): Promise<ReplyTo<"GET /tasks/:id/logs">> {
  readStreams(request.query);
  const { id, spec } = await findTask(request, param(request, "id"));
  return follow(request, make("LogSelector", { taskIds: [id] }), spec);
}

export const logRoutes = {
  "GET /services/:id/logs": serviceLogs,
  "GET /tasks/:id/logs": taskLogs,
} satisfies Handlers;
