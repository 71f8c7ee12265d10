/** Tar archives as sequences of entries. The only user of tar-stream, whose streams are not those of Node.js. */
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import tar, { type Header } from "tar-stream";
import { hasRawBytes, pathBytes, pathText } from "../../lib/byte-paths.ts";
import { END, paxMember, TarReader, type PaxRecords } from "./tar-blocks.ts";

type Sequence<T> = AsyncIterable<T> | Iterable<T>;

/** In its `name` and `linkname`, bytes that are not UTF-8 are represented as in lib/byte-paths.ts. */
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

/** tar-stream writes only UTF-8, so other names get an extended header that it has not made. */
async function* withRawNames({ header, content }: TarEntry): AsyncIterable<Buffer> {
  const { name: path, linkname: linkpath, pax } = header;
  const records = Object.entries({ ...pax, path, ...(linkpath && { linkpath }) });
  yield paxMember(new Map(records.map(([key, text]) => [key, pathBytes(text)])));
  const standIn = { name: "PaxHeader", linkname: linkpath && "PaxHeader", pax: null };
  yield* memberOf({ header: { ...header, ...standIn }, content });
}

/** An archive, written as it is read. If an entry fails or has the wrong size, it throws and has no end. */
export async function* packed(entries: Sequence<TarEntry>): AsyncIterable<Buffer> {
  for await (const entry of entries) {
    const { name, linkname } = entry.header;
    yield* hasRawBytes(name + (linkname ?? "")) ? withRawNames(entry) : memberOf(entry);
  }
  yield END;
}

/**
 * The members of an archive, after a check of its structure. tar-stream accepts an archive without its end, and loses
 * entries after an empty extended header.
 */
export async function* checked(
  archive: AsyncIterable<Uint8Array>,
  rewrite?: (records: PaxRecords) => PaxRecords,
): AsyncIterable<Buffer> {
  const reader = new TarReader(archive);
  yield* reader.members(rewrite, true);
  await reader.skipRest();
}

/** tar-stream reads extended headers as UTF-8, whatever encoding it is given. */
function withNamesAsText(records: PaxRecords): PaxRecords {
  let result = records;
  for (const key of ["path", "linkpath"]) {
    const text = pathText(records.get(key) ?? Buffer.alloc(0));
    if (hasRawBytes(text)) result = new Map(result).set(key, Buffer.from(text));
  }
  return result;
}

/**
 * Decodes each name from its bytes, also one from a global header. Checks of paths rely on the same bytes always giving
 * the same string.
 */
function withDecodedNames(header: TarHeader): TarHeader {
  const { name, linkname, pax } = header;
  const decoded = (read: string, key: string): string =>
    pathText(pax?.[key] ? pathBytes(read) : Buffer.from(read, "latin1"));
  return {
    ...header,
    name: decoded(name, "path"),
    linkname: linkname && decoded(linkname, "linkpath"),
  };
}

/**
 * Ends only if the archive was whole. An error of `archive` is passed on as it is, also to the reader of a content.
 * @param damaged makes the error for a header that tar-stream cannot read
 */
export async function* entriesOf(
  archive: AsyncIterable<Uint8Array>,
  damaged: (cause: unknown) => Error,
): AsyncIterable<ReadEntry> {
  // Its types lack this option.
  const extract = tar.extract({ filenameEncoding: "latin1" } as object);
  let failure: unknown;
  async function* source(): AsyncIterable<Buffer> {
    try {
      yield* checked(archive, withNamesAsText);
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
    const header = withDecodedNames(body.header as TarHeader);
    yield { header, content: contentOf(body, header) };
    body.resume();
  }
}
