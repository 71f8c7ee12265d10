import type http from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "node:timers/promises";
import { createGzip } from "node:zlib";
import type { ApiStreams, Call } from "../../client/api.ts";
import { finish, operation } from "../../client/calls/operation.ts";
import { linked, onAbort } from "../../lib/abort.ts";
import { CLIENT_HEADER, TEAM_HEADER } from "../../contract/api/extensions.ts";
import { invalid, messageOf, SwarmError } from "../../lib/errors.ts";
import { readWhole } from "../../lib/read-whole.ts";
import { ROUTES } from "../../contract/routes/table.ts";
import { type OperationLine, pageRoute } from "./calls.ts";
import { isJoined, passJoinedLogs, type Sink } from "./joined-logs.ts";

/** The files of a stack have 1 MiB at most, and a third more in base64. */
const BODY_BYTES_MAX = 2 << 20;

/** For whom a request is passed on. */
export interface Asker {
  readonly api: ApiStreams;
  /** Who they are, for the audit log. */
  readonly client: string;
  /** Aborts when their session ends. */
  readonly signal: AbortSignal;
}

/** Makes the requests of `asker` act for `team`, if there is one. */
export function actingFor(asker: Asker, team: string | null | undefined): Asker {
  if (!team) return asker;
  const { api } = asker;
  const named = (call: Call): Call => ({
    ...call,
    headers: { ...call.headers, [TEAM_HEADER]: encodeURIComponent(team) },
  });
  return {
    ...asker,
    api: { stream: (call) => api.stream(named(call)), upgrade: (call) => api.upgrade(named(call)) },
  };
}

/** The JSON of a request. Throws `invalid`. */
export async function bodyOf(request: http.IncomingMessage, bytesMax: number): Promise<unknown> {
  const tooLarge = (): Error => invalid(`the request is larger than ${bytesMax >> 10} KiB`);
  const body = await readWhole(request.iterator({ destroyOnReturn: false }), bytesMax, tooLarge);
  try {
    return body.length === 0 ? undefined : JSON.parse(body.toString());
  } catch (cause) {
    throw invalid("the body of the request is not JSON", { cause });
  }
}

async function passAnswer(call: Call, response: http.ServerResponse, asker: Asker): Promise<void> {
  const body = await asker.api.stream({ ...call, headers: { [CLIENT_HEADER]: asker.client } });
  // The browser may have disconnected while waiting for swarmd's answer.
  if (response.destroyed) return void body.destroy();
  // Streams are not compressed, because that would delay their data. Other answers are, because lists are long.
  const isStream = /^\/events$|\/logs$/.test(call.path);
  response.writeHead(200, isStream ? {} : { "Content-Encoding": "gzip" });
  response.flushHeaders();
  const passed = isStream ? pipeline(body, response) : pipeline(body, createGzip(), response);
  // One side has hung up: the page notices, and connects again.
  await passed.catch(() => response.destroy());
}

/** Answers with a line of JSON for each step of an operation, and one for its end. */
async function passSteps(call: Call, response: http.ServerResponse, asker: Asker): Promise<void> {
  const tell = (line: OperationLine): void => void response.write(`${JSON.stringify(line)}\n`);
  const onWarning = (Warning: string): void => tell({ Warning });
  try {
    await finish(
      operation({ ...asker, onProgress: (Progress) => tell({ Progress }), onWarning }, call),
    );
    tell({ Done: true });
  } catch (error) {
    tell({ Error: messageOf(error) });
  }
  response.end();
}

/** Answers with the bytes of an operation. If it fails after the first, the answer is cut off. */
async function passBytes(call: Call, response: http.ServerResponse, asker: Asker): Promise<void> {
  const ignore = (): void => {};
  const work = { ...asker, onProgress: ignore, onWarning: ignore };
  const chunks = operation(work, call)[Symbol.asyncIterator]();
  const first = await chunks.next();
  response.writeHead(200, { "Content-Type": "application/x-tar" });
  if (!first.done) response.write(first.value);
  await pipeline(Readable.from({ [Symbol.asyncIterator]: () => chunks }), response);
}

/**
 * Whether the browser has given the request up. A server that was frozen finds the end of the connection right behind
 * the request, but reads it only in the next turn of the event loop.
 */
async function isAbandoned({ socket }: http.IncomingMessage): Promise<boolean> {
  await setImmediate();
  await setImmediate();
  return socket.readableEnded || socket.destroyed;
}

/** Sends the page's request to swarmd, and swarmd's answer to the page. Browsers cannot take over a connection, so that is done here. */
export async function passOn(
  request: http.IncomingMessage,
  { path, search }: { readonly path: string; readonly search: string },
  response: http.ServerResponse,
  asker: Asker,
): Promise<void> {
  const method = request.method as Call["method"];
  const key = pageRoute(method, path);
  if (!key) throw new SwarmError("denied", "the dashboard may not send this request");
  const query = Object.fromEntries(new URLSearchParams(search));
  const call = { method, path, query, body: await bodyOf(request, BODY_BYTES_MAX) };
  if (await isAbandoned(request)) return void response.destroy();
  using link = linked(asker.signal);
  const release = onAbort(asker.signal, () => response.destroy());
  response.once("close", () => {
    release();
    link.abort();
  });
  if (isJoined(key, call)) {
    const sink: Sink = {
      open: () => response.flushHeaders(),
      write: (data) => new Promise((resolve) => response.write(data, resolve)),
    };
    await passJoinedLogs(call, sink, { ...asker, signal: link.signal });
    return void response.end();
  }
  const isDownload = key === "POST /skep/v1/volumes/:name/backup";
  // A reload or a sleeping laptop must not cancel a backup, a restore or a move, so these end only with the session.
  if (ROUTES[key].traits.includes("upgrades") && !isDownload)
    return await passSteps(call, response, asker);
  const pass = isDownload ? passBytes : passAnswer;
  await pass(call, response, { ...asker, signal: link.signal });
}
