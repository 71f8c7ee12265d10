import { once } from "node:events";
import type { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { STATUS_CODES, type ServerResponse } from "node:http";
import { unreachable } from "../lib/assert.ts";
import { hiddenReply } from "./access/hidden-replies.ts";
import { JsonText } from "./json-texts.ts";
import { errorHeader, GRPC_PREFIX, toHttpError } from "./request-error.ts";
import type { OwnReply, Reply } from "./route.ts";

type Headers = Readonly<Record<string, string | number>>;

export interface ResponderOptions {
  /** Returns the headers of every reply; called when a reply is sent. */
  readonly headers: () => Headers;
  readonly errors: "json" | "text";
  /** Aborts streams and lists. */
  readonly signal: AbortSignal;
}

export class Responder {
  readonly #response: ServerResponse;
  readonly #options: ResponderOptions;
  /**
   * Whether everything that may be a password is redacted in replies. Set to false for callers who may see such values.
   */
  hidesValues = true;

  constructor(response: ServerResponse, options: ResponderOptions) {
    this.#response = response;
    this.#options = options;
  }

  /**
   * Sends an error as `{"message": …}`, or as plain text to clients that expect it. If the response has already
   * started, closes the connection instead.
   */
  error(error: unknown): void {
    if (this.#response.writableEnded) return;
    if (this.#response.headersSent) {
      this.#response.destroy();
      return;
    }
    const { status, message } = toHttpError(error);
    if (this.#options.errors === "json") return this.#json(status, { message }, errorHeader(error));
    const text = message.replace(GRPC_PREFIX, "");
    this.#text(status, `${text}\n`, { "Content-Type": "text/plain; charset=utf-8" });
  }

  /**
   * Sends a route's reply and resolves when all of it has been passed to the connection. Calls `started` when the
   * first byte is sent. Rejects when the signal aborts or a source fails.
   */
  async reply(whole: OwnReply, started: () => void): Promise<void> {
    const reply = this.hidesValues ? hiddenReply(whole) : whole;
    if (reply.kind === "list") return this.#list(reply.slices, started);
    started();
    switch (reply.kind) {
      case "json":
        return this.#json(reply.status ?? 200, reply.value);
      case "text":
        return this.#text(200, reply.text, reply.headers);
      case "empty":
        return this.#text(reply.status ?? 200, "");
      case "stream":
        return this.#stream(reply);
      default:
        return unreachable(reply, "reply");
    }
  }

  #text(status: number, text: string | Uint8Array, headers?: Headers): void {
    const all: Record<string, string | number> = { ...this.#options.headers(), ...headers };
    if (status !== 204) all["Content-Length"] = Buffer.byteLength(text);
    this.#response.writeHead(status, all);
    this.#response.end(text);
  }

  /** JSON with a trailing newline, as Go's encoder writes it. */
  #json(status: number, value: unknown, headers?: Headers): void {
    const text = `${JSON.stringify(value)}\n`;
    this.#text(status, text, { ...headers, "Content-Type": "application/json" });
  }

  async #list(slices: AsyncIterable<readonly unknown[]>, started: () => void): Promise<void> {
    const iterator = elements(slices);
    const first = await iterator.next();
    const second = first.done ? first : await iterator.next();
    started();
    const head = first.done ? "" : first.value;
    const type = { "Content-Type": "application/json" };
    if (second.done) return this.#text(200, `[${head}]\n`, type);
    this.#response.writeHead(200, { ...this.#options.headers(), ...type });
    await this.#write(`[${head}`);
    let slice: IteratorResult<string> = second;
    while (!slice.done) {
      await this.#write(`,${slice.value}`);
      slice = await iterator.next();
    }
    this.#response.end("]\n");
  }

  async #stream({ headers, chunks }: Extract<Reply, { kind: "stream" }>): Promise<void> {
    this.#response.writeHead(200, { ...this.#options.headers(), ...headers });
    this.#response.flushHeaders();
    for await (const chunk of chunks) await this.#write(chunk);
    // A source may simply end when it is aborted. The client must not mistake that for the end of the stream.
    this.#options.signal.throwIfAborted();
    this.#response.end();
  }

  async #write(chunk: Uint8Array | string): Promise<void> {
    this.#options.signal.throwIfAborted();
    if (this.#response.write(chunk)) return;
    await once(this.#response, "drain", { signal: this.#options.signal });
  }
}

/** A slice of large objects is written in parts of about this size, so that other requests are answered in between. */
const PART_CHARS = 1 << 20;

/** The elements of a JSON array in parts, none of which is empty. */
async function* elements(slices: AsyncIterable<readonly unknown[]>): AsyncGenerator<string> {
  for await (const slice of slices) {
    let texts: string[] = [];
    let chars = 0;
    for (const item of slice) {
      if (chars >= PART_CHARS) {
        yield texts.join(",");
        texts = [];
        chars = 0;
        await setImmediate();
      }
      const text = item instanceof JsonText ? item.text : JSON.stringify(item);
      texts.push(text);
      chars += text.length;
    }
    if (texts.length > 0) yield texts.join(",");
  }
}

/** The start of a reply on a connection that Node no longer handles as HTTP. */
export function replyHead(status: number, headers: Headers): string {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const reason = status === 101 ? "UPGRADED" : (STATUS_CODES[status] ?? "");
  return `HTTP/1.1 ${status} ${reason}\r\n${lines.join("")}\r\n`;
}

/** Sends an error on a connection that has been taken over, and closes it. */
export function refuseUpgrade(socket: Duplex, error: unknown, headers: Headers = {}): void {
  const { status, message } = toHttpError(error);
  const body = `${JSON.stringify({ message })}\n`;
  const all = {
    ...headers,
    ...errorHeader(error),
    "Content-Type": "application/json",
    "Content-Length": String(Buffer.byteLength(body)),
    Connection: "close",
  };
  socket.end(replyHead(status, all) + body);
  socket.resume();
}
