/** Long operations on images and volumes. Each lasts as long as its connection. */
import type { Duplex } from "node:stream";
import { linked, onAbort } from "../../lib/abort.ts";
import type { WorkProgress } from "../../contract/api/data-types.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import { SwarmError } from "../../lib/errors.ts";
import { encodeFrame, EXEC_FRAMES, EXEC_PAYLOAD_BYTES_MAX } from "../../lib/frames.ts";
import { write } from "../../lib/stream-write.ts";
import { callTo, type Api, type Call, type Input } from "../api.ts";
import type { Work } from "../work.ts";
import { framesOf } from "./exec.ts";
import type { RouteKey } from "../../contract/routes/table.ts";

export interface DataWork extends Pick<Work, "signal" | "onWarning"> {
  readonly api: Pick<Api, "upgrade">;
  /** The caller, for the audit log. */
  readonly client: string;
  readonly onProgress: (progress: WorkProgress) => void;
}

export interface Uploads {
  /** Sent at once. */
  readonly bytes?: AsyncIterable<Uint8Array>;
  /** Sent when the node has said how many of the image's lowest layers it has. */
  readonly image?: (knownLayers: number, signal: AbortSignal) => AsyncIterable<Uint8Array>;
}

async function sendFrames(
  socket: Duplex,
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length; at += EXEC_PAYLOAD_BYTES_MAX) {
      const part = chunk.subarray(at, at + EXEC_PAYLOAD_BYTES_MAX);
      await write(socket, encodeFrame(EXEC_FRAMES.stdin, part), signal);
    }
  await write(socket, encodeFrame(EXEC_FRAMES.end, Buffer.alloc(0)), signal);
}

/** Runs an operation and yields the bytes that it sends. It is cancelled when the reader stops, or an upload fails. */
export async function* operation(
  { api, signal, client, onProgress, onWarning }: DataWork,
  call: Call,
  { bytes, image }: Uploads = {},
): AsyncIterable<Uint8Array> {
  const headers = { [CLIENT_HEADER]: client };
  const socket = await api.upgrade({ ...call, headers });
  using link = linked(signal);
  onAbort(link.signal, () => socket.destroy());
  const upload = (chunks: AsyncIterable<Uint8Array> | undefined): void => {
    if (chunks)
      sendFrames(socket, chunks, link.signal).catch((error: unknown) => link.abort(error));
  };
  try {
    upload(bytes);
    for await (const { type, payload } of framesOf(socket)) {
      if (type === EXEC_FRAMES.exit) return;
      if (type === EXEC_FRAMES.error) throw new SwarmError("aborted", payload.toString());
      if (type === EXEC_FRAMES.stdout) yield payload;
      else if (type === EXEC_FRAMES.stderr) onWarning(payload.toString().trimEnd());
      else if (type === EXEC_FRAMES.knownLayers) upload(image?.(Number(payload), link.signal));
      else if (type === EXEC_FRAMES.progress) {
        const progress = JSON.parse(payload.toString()) as WorkProgress;
        if (progress.Step === "warning") onWarning(progress.Message);
        else onProgress(progress);
      }
    }
  } catch (error) {
    link.signal.throwIfAborted();
    throw error;
  } finally {
    link.abort();
  }
}

/** Waits for the end of an operation that sends no bytes. */
export async function finish(outputs: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const _ of outputs);
}

/** Runs the operation of a route until it ends. */
export function operate<K extends RouteKey>(
  work: DataWork,
  key: K,
  input: Input<K>,
  uploads?: Uploads,
): Promise<void> {
  return finish(operation(work, callTo(key, input), uploads));
}
