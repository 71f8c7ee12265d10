import { PassThrough, pipeline, type Readable } from "node:stream";

/** Size of the pieces in which bulk data travels. Each message costs as much as many kilobytes of its content. */
export const CHUNK_BYTES = 256 << 10;

/** The bytes of `source` in pieces of at most {@link CHUNK_BYTES}. They grow while the reader is busy; none waits to be filled. */
export async function* chunksOf(source: Readable): AsyncIterable<Uint8Array> {
  // Its errors are thrown by the loop.
  const collected = pipeline(source, new PassThrough({ highWaterMark: CHUNK_BYTES }), () => {});
  for await (const data of collected as AsyncIterable<Buffer>)
    for (let at = 0; at < data.length; at += CHUNK_BYTES) yield data.subarray(at, at + CHUNK_BYTES);
}
