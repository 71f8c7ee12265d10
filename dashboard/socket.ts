/** The page's half of `server/streams.ts`. */
import type { Call } from "../client/api.ts";
import { SwarmError, unavailable } from "../lib/errors.ts";
import { withoutBidi } from "./core/text.ts";
import { STREAM, type StreamMessage } from "./server/stream-messages.ts";
import { chosenTeam, sessionPath, UNAUTHENTICATED } from "./session.ts";

/** The message shown when the server does not respond. */
export const ENDED = "The program that serves this page has stopped, or cannot be reached.";

export function searchOf({ query = {} }: Pick<Call, "query">): string {
  const pairs = Object.entries(query).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, String(value)]],
  );
  return new URLSearchParams(pairs).toString();
}

/** The chunks of an answer, as they arrive. */
export async function* chunksOf({
  body,
}: {
  readonly body: ReadableStream<Uint8Array> | null;
}): AsyncGenerator<Uint8Array> {
  const reader = body?.getReader();
  try {
    for (;;) {
      const part = await reader?.read();
      if (!part || part.done) return;
      yield part.value;
    }
  } finally {
    // The stream may be broken already.
    await reader?.cancel().catch(() => {});
  }
}

/** Opens an answer that has no end. Rejects if the server refuses it. */
export function openStream(
  call: Pick<Call, "path" | "query">,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const search = `${searchOf(call)}&team=${chosenTeam()}`;
    const socket = new WebSocket(sessionPath(`${STREAM}${call.path}?${search}`));
    socket.binaryType = "arraybuffer";
    const listening = new AbortController();
    const close = (): void => {
      listening.abort();
      socket.close();
    };
    const body = new ReadableStream<Uint8Array>({
      cancel: close,
      start(chunks) {
        const fail = (error: Error): void => {
          reject(error);
          chunks.error(error);
          close();
        };
        const receive = ({ data }: MessageEvent<string | ArrayBuffer>): void => {
          if (typeof data !== "string") return chunks.enqueue(new Uint8Array(data));
          const message = JSON.parse(data) as StreamMessage;
          if (message.kind === "error") {
            if (message.code === "unauthenticated") dispatchEvent(new Event(UNAUTHENTICATED));
            return fail(new SwarmError(message.code, withoutBidi(message.message)));
          }
          resolve(chunksOf({ body }));
          if (message.kind === "open") return;
          chunks.close();
          close();
        };
        const options = { signal: listening.signal };
        socket.addEventListener("message", receive, options);
        socket.addEventListener("close", () => fail(unavailable(ENDED)), options);
        signal.addEventListener("abort", () => fail(signal.reason as Error), options);
      },
    });
  });
}
