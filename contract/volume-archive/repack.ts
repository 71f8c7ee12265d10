/** Writes a tar archive anew, entry by entry, as it streams by. */
import { pipeline, Readable, Transform } from "node:stream";
import { buffer } from "node:stream/consumers";
import tar, { type Headers } from "tar-stream";
import { isSwarmError, type SwarmError } from "../../lib/errors.ts";
import { TarReader } from "./tar-blocks.ts";

const BUFFER_BYTES = 1 << 20;

/** What becomes of an entry: it stays, is left out, or gets another content. */
export type Fate = "keep" | "drop" | ((content: Buffer) => string | Buffer);

/** Called with each entry that is written, and returns the function that sees its content. */
export type Tap = (header: Headers) => (chunk: Buffer) => void;

export interface Repacking {
  /** The header that is written for an entry. It may refuse the archive with a {@link SwarmError}. */
  readonly headerOf: (header: Headers) => Headers;
  readonly fateOf: (header: Headers) => Fate;
  readonly damaged: (cause: unknown) => SwarmError;
  readonly tap?: Tap | undefined;
}

function tapped(body: Readable, see: ReturnType<Tap> | undefined): Readable {
  if (!see) return body;
  const transform: Transform["_transform"] = (chunk: Buffer, _, next) => {
    see(chunk);
    next(null, chunk);
  };
  return body.pipe(new Transform({ transform }));
}

async function pass(given: Headers, body: Readable, how: Repacking, pack: tar.Pack): Promise<void> {
  if (given.size && given.type !== "file" && given.type !== "directory")
    throw how.damaged(undefined);
  const header = how.headerOf(given);
  const fate = how.fateOf(header);
  if (fate === "drop") return new Promise((resolve) => body.on("end", resolve).resume());
  const changed = fate === "keep" ? undefined : Buffer.from(fate(await buffer(body)));
  const see = how.tap?.(header);
  if (changed) see?.(changed);
  await new Promise<void>((resolve, reject) => {
    const done = (error?: Error | null): void => (error ? reject(error) : resolve());
    if (changed) pack.entry(header, changed, done);
    else if (header.type === "file" && header.size)
      tapped(body, see).pipe(pack.entry(header, done));
    // Only with a buffer does tar-stream wait for its reader.
    else pack.entry(header, Buffer.alloc(0), done);
  });
  body.resume();
}

/**
 * The members of an archive, after a check of its structure. tar-stream takes any size for a header, accepts an archive
 * without its end, and overflows the stack on a chunk with many headers.
 */
export async function* checked(archive: Readable): AsyncIterable<Buffer> {
  const reader = new TarReader(archive);
  yield* reader.members();
  await reader.skipRest();
}

export function repack(archive: Readable, how: Repacking): Readable {
  const extract = tar.extract();
  const pack = tar.pack();
  extract.on("entry", (header, body, next) => {
    pass(header, body, how, pack).then(
      () => next(),
      (error: Error) => extract.destroy(error),
    );
  });
  const result = new Readable({ highWaterMark: BUFFER_BYTES });
  // The reader starts later, and then finds the error.
  archive.on("error", () => {});
  const source = Readable.from(checked(archive), { objectMode: false });
  let isComplete = false;
  extract.on("error", (error) => {
    // An error of the source destroys it first, and is passed on as it is.
    const isKnown = isSwarmError(error) || (source.destroyed && !source.readableEnded);
    result.destroy(isKnown ? error : how.damaged(error));
  });
  // It closes without an error if an entry is not as long as its header says.
  pack.once("close", () => isComplete || result.destroy(how.damaged(undefined)));
  pipeline(source, extract, (error) => {
    isComplete = !error;
    if (!error) return pack.finalize();
    result.destroy(error);
    pack.destroy();
  });
  result.wrap(pack);
  return result.once("close", () => archive.destroy());
}
