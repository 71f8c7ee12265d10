/** Reads the log of a service as lines, with or without a terminal. */
import type { Readable } from "node:stream";
import { callTo, ifFound, type Api } from "../../client/api.ts";
import { parseLogLine, type LogLine } from "../../client/logs/line.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { LOG_LABEL } from "../../contract/sites/site-option.ts";
import { onAbort } from "../../lib/abort.ts";
import { FrameReader, type LogFrame } from "./frames.ts";

export interface ServiceLine extends LogLine {
  /** RFC 3339 in UTC, of a fixed length, so that times compare as texts. */
  readonly timestamp: string;
  readonly stream: "stdout" | "stderr";
}

export interface LineQuery {
  readonly follow?: true | undefined;
  readonly since?: string | undefined;
  readonly tail?: string | undefined;
}

type Texts = AsyncIterable<readonly [LogFrame["stream"], string]>;

async function* framed(source: Readable): Texts {
  const reader = new FrameReader();
  for await (const chunk of source)
    for (const { stream, payload } of reader.push(chunk as Buffer))
      yield [stream, payload.toString()];
}

/** With a terminal there are no frames. Lines end with CR LF, and a message of the server comes last. */
async function* unframed(source: Readable): Texts {
  let rest = "";
  for await (const chunk of source.setEncoding("utf8")) {
    const lines = `${rest}${chunk as string}`.split("\r\n");
    rest = lines.pop() ?? "";
    for (const line of lines) yield ["stdout", `${line}\n`];
  }
  if (rest !== "") yield ["error", rest];
}

/** Yields lines, and as texts what the server says about missing ones. Ends quietly when `signal` aborts, or if the service has been removed. */
export async function* serviceLines(
  api: Api,
  { ID, Spec }: Service,
  asked: LineQuery,
  signal: AbortSignal,
): AsyncIterable<ServiceLine | string> {
  const requests = Spec.Labels?.[LOG_LABEL] ? 1 : undefined;
  const query = {
    ...asked,
    requests,
    details: 1,
    timestamps: 1,
    stdout: 1,
    stderr: 1,
    warnings: 1,
  } as const;
  const source = await ifFound(api.stream(callTo("GET /services/:id/logs", { id: ID, query })));
  if (!source) return;
  const release = onAbort(signal, () => source.destroy());
  try {
    const texts = Spec.TaskTemplate.ContainerSpec?.TTY ? unframed(source) : framed(source);
    for await (const [stream, text] of texts) {
      if (signal.aborted) return;
      if (stream === "error") yield text.trim();
      else {
        const line = parseLogLine(text, true);
        yield { ...line, timestamp: line.timestamp ?? "", stream };
      }
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    release();
    source.destroy();
  }
}
