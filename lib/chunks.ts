import { PassThrough, pipeline, type Readable } from "node:stream";

/** Size of the chunks in which bulk data is sent. Each message has an overhead equal to many kilobytes of content. */
export const CHUNK_BYTES = 256 << 10;

/** Chunks of `source` of at most {@link CHUNK_BYTES}. They grow while the reader is busy, but are never delayed. */
export async function* chunksOf(source: Readable): AsyncIterable<Uint8Array> {
  // Its errors are thrown by the loop.
  const collected = pipeline(source, new PassThrough({ highWaterMark: CHUNK_BYTES }), () => {});
  for await (const data of collected as AsyncIterable<Buffer>)
    for (let at = 0; at < data.length; at += CHUNK_BYTES) yield data.subarray(at, at + CHUNK_BYTES);
}
