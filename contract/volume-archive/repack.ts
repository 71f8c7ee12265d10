/** Writes a tar archive anew, entry by entry, as it streams by. */
import { PassThrough, pipeline, type Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { SwarmError } from "../../lib/errors.ts";
import { entriesOf, packed, type TarEntry, type TarHeader } from "./tar-entries.ts";

const BUFFER_BYTES = 1 << 20;

/** What becomes of an entry: it stays, is left out, or gets another content. */
export type Fate = "keep" | "drop" | ((content: Buffer) => string | Buffer);

/** Called with each entry that is written, and returns the function that sees its content. */
export type Tap = (header: TarHeader) => (chunk: Buffer) => void;

export interface Repacking {
  /** The header that is written for an entry. It may refuse the archive with a {@link SwarmError}. */
  readonly headerOf: (header: TarHeader) => TarHeader;
  readonly fateOf: (header: TarHeader) => Fate;
  readonly damaged: (cause: unknown) => SwarmError;
  readonly tap?: Tap | undefined;
}

async function* tapped(
  content: AsyncIterable<Buffer> | Iterable<Buffer>,
  see: ReturnType<Tap> | undefined,
): AsyncIterable<Buffer> {
  for await (const chunk of content) {
    see?.(chunk);
    yield chunk;
  }
}

async function* passed(archive: Readable, how: Repacking): AsyncIterable<TarEntry> {
  for await (const { header: given, content } of entriesOf(archive, how.damaged)) {
    if (given.size && given.type !== "file" && given.type !== "directory")
      throw how.damaged(undefined);
    const header = how.headerOf(given);
    const fate = how.fateOf(header);
    if (fate === "drop") continue;
    const changed = fate === "keep" ? undefined : Buffer.from(fate(await buffer(content)));
    const size = changed?.length ?? (header.type === "file" ? (header.size ?? 0) : 0);
    yield {
      header: { ...header, size },
      content: tapped(changed ? [changed] : content, how.tap?.(header)),
    };
  }
}

export function repack(archive: Readable, how: Repacking): Readable {
  const result = new PassThrough({ readableHighWaterMark: BUFFER_BYTES });
  // The result's reader may start after either stream has failed, and then finds the error. So it must not be
  // unhandled.
  archive.on("error", () => {});
  result.on("error", () => {});
  pipeline(packed(passed(archive, how)), result, () => {});
  return result.once("close", () => archive.destroy());
}
