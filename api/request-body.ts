import type { IncomingMessage } from "node:http";
import type { Clock } from "../lib/clock.ts";
import { afterAwake } from "../lib/stalls.ts";
import { JsonObject } from "./json-object.ts";
import { checkShape } from "./json-shape.ts";
import { badRequest, RequestError } from "./request-error.ts";

/** Maximum body size. The largest config is 1,000 KiB, which grows by a third in base64. */
const BODY_BYTES_MAX = 4 * 1024 * 1024;
/**
 * A body may be this much larger for its field `Project`: a Compose project that the client has parsed. That may have
 * 32 MiB of files, and a worker thread reads it.
 */
const PROJECT_BYTES_MAX = 60 * 1024 * 1024;
const PROJECT_FIELD = '"Project":"';
/** Timeout for receiving a body. */
const BODY_TIME_MS = 60_000;

const tooLarge = (bytes: number): RequestError =>
  new RequestError(413, `request body larger than ${bytes} bytes`);

/** The length of the text in the field `Project`, up to its first quote. Such a text costs little to parse. */
function projectBytes(body: Buffer): number {
  const start = body.indexOf(PROJECT_FIELD) + PROJECT_FIELD.length;
  return start < PROJECT_FIELD.length ? 0 : Math.max(0, body.indexOf('"', start) - start);
}

// Uses events, because an async iterator costs more than parsing a small body.
function readBytes(request: IncomingMessage, clock: Clock, bytesMax: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const cancel = afterAwake(clock, BODY_TIME_MS, () => {
      reject(new RequestError(408, `the request body took longer than ${BODY_TIME_MS / 1000} s`));
    });
    const chunks: Buffer[] = [];
    let size = 0;
    request.on("data", (chunk: Buffer) => {
      size += chunk.byteLength;
      if (size <= bytesMax) chunks.push(chunk);
      else reject(tooLarge(bytesMax));
    });
    request.once("end", () => {
      cancel();
      resolve(Buffer.concat(chunks));
    });
    request.once("error", reject);
    request.once("close", () => {
      cancel();
      if (!request.complete) reject(badRequest("the body ended too early"));
    });
  });
}

/** The most bytes that are kept of a body with a project, as far as its headers tell. */
export function projectBodyBytes({ headers }: IncomingMessage): number {
  return Math.min(
    Number(headers["content-length"] ?? Infinity),
    BODY_BYTES_MAX + PROJECT_BYTES_MAX,
  );
}

/**
 * Reads and parses a request's JSON body; an empty body is an empty object. Throws 400 on another content type and
 * on invalid JSON, 413 when it is too large, 408 on a timeout.
 */
export async function readJsonBody(
  request: IncomingMessage,
  clock: Clock,
  hasProject: boolean = false,
): Promise<JsonObject> {
  const bytesMax = BODY_BYTES_MAX + (hasProject ? PROJECT_BYTES_MAX : 0);
  const bytes = await readBytes(request, clock, bytesMax);
  if (bytes.byteLength > BODY_BYTES_MAX && bytes.byteLength - projectBytes(bytes) > BODY_BYTES_MAX)
    throw tooLarge(BODY_BYTES_MAX);
  if (bytes.byteLength === 0) return new JsonObject({});
  const type = request.headers["content-type"] ?? "";
  if (!/^application\/json\s*(;|$)/i.test(type))
    throw badRequest(`unsupported Content-Type header (${type}): must be 'application/json'`);
  checkShape(bytes);
  return JsonObject.parse(bytes.toString("utf8"));
}
