/**
 * The off-site copy of an incremental backup set: a backup of a replica's volumes that is stored as files and not as an
 * archive (docs/decisions/0035). Its snapshot has the files, and a list of their tar headers. Only the content is taken
 * from restic, whose `dump` loses hard links, holes, devices and parts of times.
 */
import { pipeline, Readable } from "node:stream";
import { createGunzip, createGzip } from "node:zlib";
import { invalid } from "../../lib/errors.ts";
import { withManifest, type Origin } from "../volume-archive/archive.ts";
import { membersOf } from "../volume-archive/members.ts";
import {
  BLOCK_BYTES,
  decodeRecords,
  END,
  numberIn,
  TarReader,
} from "../volume-archive/tar-blocks.ts";
import type { Repository } from "./repository.ts";

/** The two names in the snapshot. */
export const TREE_FILES = { data: "data", heads: "headers.gz" } as const;
/** The size limit of the compressed list of headers. A million files need about a fifth of this. */
export const HEADS_BYTES_MAX: number = 512 << 20;
const CHARS_AT_ONCE = 64 << 10;
/** Above the longest header that is written, with all its characters escaped. */
const LINE_CHARS_MAX = 8 << 20;
const SIZE = [124, 136] as const;
const TYPE_AT = 156;

/** A file of the set. They are listed as restic and tar walk: depth first, by the bytes of their names. */
export interface Head {
  /** These five are from the set's index. */
  readonly path: string;
  readonly type: string;
  readonly size: number;
  readonly mtime: string;
  readonly sum: string;
  /** The file's inode on the node that stores the backup, as restic has recorded it. */
  readonly inode: string;
  /** For a hard link: the first name of its file. */
  readonly linksTo?: string | undefined;
  /** The `head` and `parts` of its member of the archive. See {@link squeezed}. */
  readonly head: string;
  readonly parts?: readonly number[] | undefined;
}

/** A character for each byte, except that a zero is followed by the length of its run. Headers are mostly zeros. */
export function squeezed(head: readonly Buffer[]): string {
  return Buffer.concat(head)
    .toString("latin1")
    .replaceAll(/\0{1,255}/g, (run) => `\0${String.fromCharCode(run.length)}`);
}

function expanded(head: string): Buffer {
  const text = head.replaceAll(/\0(.)/gs, (_, count: string) => "\0".repeat(count.charCodeAt(0)));
  return Buffer.from(text, "latin1");
}

/** Lines of JSON, compressed. */
export function encodeHeads(heads: AsyncIterable<Head> | Iterable<Head>): AsyncIterable<Buffer> {
  async function* batches(): AsyncIterable<string> {
    let text = "";
    for await (const one of heads) {
      text += `${JSON.stringify(one)}\n`;
      if (text.length < CHARS_AT_ONCE) continue;
      yield text;
      text = "";
    }
    yield text;
  }
  return pipeline(Readable.from(batches(), { highWaterMark: 1 }), createGzip(), () => {});
}

export async function* decodeHeads(list: Buffer): AsyncIterable<Head> {
  const input = createGunzip();
  try {
    // Not with readline, which can fail at the end of its input while its reader waits (nodejs/node#60507).
    let rest = "";
    for await (const chunk of input.end(list).setEncoding("utf8") as AsyncIterable<string>) {
      const lines = (rest + chunk).split("\n");
      rest = lines.pop() ?? "";
      if (rest.length > LINE_CHARS_MAX) throw invalid("a line is too long");
      for (const line of lines) yield JSON.parse(line) as Head;
    }
    if (rest !== "") throw invalid("the last line is cut off");
  } catch (cause) {
    throw invalid("the off-site copy is damaged: its list of files cannot be read", { cause });
  } finally {
    input.destroy();
  }
}

/** The list in the snapshot `id`, still compressed. */
export async function readHeads(
  repository: Pick<Repository, "read">,
  id: string,
  signal: AbortSignal,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of repository.read({ id, file: TREE_FILES.heads }, signal)) {
    if ((bytes += chunk.length) > HEADS_BYTES_MAX)
      throw invalid("the off-site copy is damaged: its list of files is too long");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

const paddingOf = (bytes: number): number => (BLOCK_BYTES - (bytes % BLOCK_BYTES)) % BLOCK_BYTES;

function differs(path: string): Error {
  const name = JSON.stringify(Buffer.from(path || ".", "latin1").toString());
  return invalid(`the off-site copy is damaged: ${name} differs from what was stored`);
}

async function skip(dump: TarReader, bytes: number): Promise<void> {
  for await (const _ of dump.pass(bytes));
}

/** Goes to the next content, and returns its size, or 0 at the end. restic 0.14 shows some devices as empty files. */
async function nextContent(dump: TarReader): Promise<number> {
  let paxSize: string | undefined;
  for (let header; (header = await dump.header());) {
    const type = header.toString("latin1", TYPE_AT, TYPE_AT + 1);
    const size = Number(paxSize ?? numberIn(header, SIZE));
    paxSize = undefined;
    if (type === "0" && size > 0) return size;
    const content = await dump.take(size + paddingOf(size));
    if (type === "x") paxSize = decodeRecords(content.subarray(0, size)).get("size")?.toString();
  }
  return 0;
}

/** The content of one file as tar stores it: without holes, and not at all for a hard link. */
async function* contentOf(dump: TarReader, file: Head): AsyncIterable<Buffer> {
  const { path, size, linksTo, parts = linksTo === undefined ? [0, size] : [] } = file;
  if ((await nextContent(dump)) !== size) throw differs(path);
  let position = 0;
  let stored = 0;
  for (let at = 0; at < parts.length; at += 2) {
    const [offset = 0, length = 0] = parts.slice(at, at + 2);
    await skip(dump, offset - position);
    yield* dump.pass(length);
    position = offset + length;
    stored += length;
  }
  await skip(dump, size - position + paddingOf(size));
  yield Buffer.alloc(paddingOf(stored));
}

/** Joins the headers with their content, and throws at the first member that differs from the set's index. */
async function* joinedTar(
  list: Buffer,
  content: AsyncIterable<Uint8Array>,
): AsyncIterable<Uint8Array> {
  const dump = new TarReader(content);
  const unchecked: Head[] = [];
  const made: Buffer[] = [];
  async function* members(): AsyncIterable<Buffer> {
    for await (const file of decodeHeads(list)) {
      unchecked.push(file);
      yield expanded(file.head);
      if (file.type === "f" && file.size > 0) yield* contentOf(dump, file);
    }
    if ((await nextContent(dump)) !== 0) throw differs("");
    // Read to the end, because only then is restic's exit status known.
    await dump.skipRest();
    yield END;
  }
  async function* noted(): AsyncIterable<Buffer> {
    for await (const chunk of members()) {
      made.push(chunk);
      yield chunk;
    }
  }
  try {
    for await (const member of membersOf(noted())) {
      if (member) {
        const file = unchecked.shift();
        const isSame =
          "sum" in member ? member.sum === file?.sum : member.linksTo === file?.linksTo;
        if (!isSame || member.path !== file?.path) throw differs(member.path);
      }
      yield* made.splice(0);
    }
    if (unchecked[0]) throw differs(unchecked[0].path);
    yield* made;
  } finally {
    await dump.close();
  }
}

/**
 * The snapshot `id` as the archive that its backup node would give. It needs no room on a disk.
 * @throws SwarmError `invalid` before the archive's end, if the copy is damaged
 */
export async function* treeArchive(
  repository: Pick<Repository, "read">,
  id: string,
  origin: Origin,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const list = await readHeads(repository, id, signal);
  const content = repository.read({ id, file: TREE_FILES.data }, signal);
  yield* withManifest(joinedTar(list, content), origin);
}
