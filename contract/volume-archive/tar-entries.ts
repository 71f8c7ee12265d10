/** Tar archives as sequences of entries. The only user of tar-stream, whose streams are not those of Node.js. */
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import tar, { type Header } from "tar-stream";
import { END, TarReader } from "./tar-blocks.ts";

type Sequence<T> = AsyncIterable<T> | Iterable<T>;

export interface TarHeader extends Partial<Omit<Header, "pax">> {
  readonly name: string;
  /** The records of its extended header. */
  readonly pax?: Readonly<Record<string, string>> | null;
}

export interface TarEntry {
  readonly header: TarHeader;
  /** As many bytes as `header.size` says. */
  readonly content?: Sequence<Uint8Array>;
}

export interface ReadEntry extends TarEntry {
  /** Can be read only until the next entry is asked for. A reader that stops in its middle must ask for no further entry. */
  readonly content: AsyncIterable<Buffer>;
}

/** One entry, in a stream of its own: tar-stream would not wait for its reader between entries without content. */
function memberOf({ header, content = [] }: TarEntry): AsyncIterable<Buffer> {
  const pack = tar.pack();
  // The sink passes its errors on to `pack`.
  const sink = pack.entry({ ...header }).on("error", () => {});
  pipeline(content, sink as unknown as Writable).then(
    () => pack.push(null),
    (error: Error) => pack.destroy(error),
  );
  return pack as AsyncIterable<Buffer>;
}

/** An archive, written as it is read. If an entry fails or has the wrong size, it throws and has no end. */
export async function* packed(entries: Sequence<TarEntry>): AsyncIterable<Buffer> {
  for await (const entry of entries) yield* memberOf(entry);
  yield END;
}

/**
 * The members of an archive, after a check of its structure. tar-stream accepts an archive without its end, and loses
 * entries after an empty extended header.
 */
export async function* checked(archive: AsyncIterable<Uint8Array>): AsyncIterable<Buffer> {
  const reader = new TarReader(archive);
  yield* reader.members(undefined, true);
  await reader.skipRest();
}

/**
 * Ends only if the archive was whole. An error of `archive` is passed on as it is, also to the reader of a content.
 * @param damaged makes the error for a header that tar-stream cannot read
 */
export async function* entriesOf(
  archive: AsyncIterable<Uint8Array>,
  damaged: (cause: unknown) => Error,
): AsyncIterable<ReadEntry> {
  const extract = tar.extract();
  let failure: unknown;
  async function* source(): AsyncIterable<Buffer> {
    try {
      yield* checked(archive);
    } catch (error) {
      throw (failure ??= error);
    }
  }
  async function* explained<T>(items: AsyncIterable<T>): AsyncIterable<T> {
    try {
      yield* items;
    } catch (error) {
      throw failure ?? damaged(error);
    }
  }
  async function* contentOf(
    body: AsyncIterable<unknown>,
    { type, size }: TarHeader,
  ): AsyncIterable<Buffer> {
    // A directory may have a size. It has no content, and its stream would never end.
    if (size && type !== "directory") yield* explained(body as AsyncIterable<Buffer>);
  }
  // Its errors destroy `extract`, where the loop finds them.
  pipeline(source(), extract as unknown as Writable).catch(() => {});
  for await (const body of explained(extract)) {
    const header = body.header as TarHeader;
    yield { header, content: contentOf(body, header) };
    body.resume();
  }
}
