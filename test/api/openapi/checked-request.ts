import assert from "node:assert/strict";
import http from "node:http";
import { checkResponse } from "./check-response.ts";

/** A reply as it was received. */
export interface RawReply {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
  /** The parsed body. */
  json(): never;
  /** The message in the parsed error body. */
  message(): string;
}

function toReply(response: http.IncomingMessage, bytes: Buffer): RawReply {
  const text = bytes.toString("utf8");
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    bytes,
    text,
    json: () => JSON.parse(text) as never,
    message: () => {
      const body: unknown = JSON.parse(text);
      assert.deepEqual(Object.keys(body as object), ["message"]);
      return (body as { message: string }).message;
    },
  };
}

/** Sends a request, and checks the reply against the OpenAPI document. An upgraded connection is closed at once. */
export async function checkedRequest(
  socketPath: string,
  method: string,
  path: string,
  body?: unknown,
  headers: Record<string, string> = {},
): Promise<RawReply> {
  const payload = typeof body === "string" ? body : body && JSON.stringify(body);
  const type: Record<string, string> = payload ? { "Content-Type": "application/json" } : {};
  const reply = await new Promise<RawReply>((resolve, reject) => {
    const options = { socketPath, method, path, agent: false };
    // Otherwise the server may close the connection while Node still writes a large body.
    const all = { Connection: "keep-alive", ...type, ...headers };
    const request = http.request({ ...options, headers: all }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", reject);
      response.on("end", () => resolve(toReply(response, Buffer.concat(chunks))));
    });
    request.on("upgrade", (response, socket) => {
      socket.destroy();
      resolve(toReply(response, Buffer.alloc(0)));
    });
    request.on("error", reject);
    request.end(payload);
  });
  checkResponse(method, path, reply);
  return reply;
}
