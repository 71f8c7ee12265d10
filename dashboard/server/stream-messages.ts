/** What the page and its server agree on about streams. The data of a stream is binary, and the rest is JSON text. */
import type { ErrorCode } from "../../lib/errors.ts";

/** Below the path of a session: WebSockets for answers without an end, followed by the path of the request. */
export const STREAM = "stream";

/** The path of the stream that repeats swarmd's answer to `whoami`, one line for each. */
export const HEARTBEAT_PATH = "/heartbeat";
export const HEARTBEAT_MS = 1_500;

/** A stream that closes without `end` or `error` has been cut off. */
export type StreamMessage =
  | { readonly kind: "open" | "end" }
  | { readonly kind: "error"; readonly code: ErrorCode; readonly message: string };
