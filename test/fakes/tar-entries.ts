/** Small tar archives, made and read in this process. */
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { entriesOf, packed, type TarEntry } from "../../contract/volume-archive/tar-entries.ts";

export function fileEntry(name: string, content: string | Buffer): TarEntry {
  const bytes = Buffer.from(content);
  return { header: { name, size: bytes.length }, content: [bytes] };
}

export function streamOf(entries: readonly TarEntry[]): Readable {
  return Readable.from(packed(entries), { objectMode: false });
}

/** The content of each entry, by its name. */
export async function filesIn(archive: Readable | Buffer): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for await (const { header, content } of entriesOf(
    Readable.from(archive),
    (cause) => new Error("damaged", { cause }),
  ))
    files[header.name] = await text(content);
  return files;
}
