/**
 * The members of an archive, with checksums of their content and metadata. A checksum does not depend on a file's name, its
 * holes or the version of tar.
 */
import { createHash, type Hash } from "node:crypto";
import { systemClock } from "../../lib/clock.ts";
import {
  BLOCK_BYTES,
  damaged,
  decodeRecords,
  numberIn,
  TarReader,
  type PaxRecords,
} from "./tar-blocks.ts";

/** Fields of a header, as start and end. */
const FIELDS = {
  name: [0, 100],
  mode: [100, 108],
  uid: [108, 116],
  gid: [116, 124],
  size: [124, 136],
  mtime: [136, 148],
  type: [156, 157],
  link: [157, 257],
  major: [329, 337],
  minor: [337, 345],
} as const;
/** Nearly twice as fast as SHA-256 where the processor has no instructions for that. */
const HASH = "blake2b512";
const SUM_BYTES = 24;
const HARD_LINK = "1";
const ZEROS = Buffer.alloc(1 << 20);
const ZEROS_PER_TURN = 64 << 10;
/** The SELinux label is left out of checksums, because the node that stores a backup sets it by its own policy. */
const LABEL = "SCHILY.xattr.security.selinux";

export type Member = {
  readonly path: string;
  /** Its bytes before the content: the headers, and the map of a sparse file. */
  readonly head: readonly Buffer[];
  /** For a sparse file: the offset and the length of each part that is stored. */
  readonly parts?: readonly number[] | undefined;
} & ({ readonly sum: string } | { readonly linksTo: string });

function textIn(header: Buffer, [from, to]: readonly [number, number]): string {
  let end = from;
  while (end < to && header[end] !== 0) end++;
  return header.toString("latin1", from, end);
}

const relative = (name: string): string => name.replace(/^\.\/?|\/$/g, "");

/** Work that yields after each part that it has read. */
type Reading<T> = AsyncGenerator<undefined, T>;

async function* hashBytes(reader: TarReader, count: number, hash: Hash): Reading<void> {
  for await (const part of reader.pass(count)) yield void hash.update(part);
}

/** A sparse file begins with a map of its parts (GNU's format 1.0). Adds the map to `head`. */
async function* hashSparse(
  reader: TarReader,
  size: number,
  hash: Hash,
  head: Buffer[],
): Reading<{ readonly bytes: number; readonly parts: readonly number[] }> {
  const numbers: number[] = [];
  let bytes = 0;
  for (let rest = ""; numbers.length <= 2 * (numbers[0] ?? 0); bytes += BLOCK_BYTES) {
    const block = await reader.take(BLOCK_BYTES);
    head.push(block);
    const lines = (rest + block.toString("latin1")).split("\n");
    rest = lines.pop() ?? "";
    numbers.push(...lines.map(Number));
  }
  numbers.push(size, 0);
  for (let at = 1, position = 0; at < numbers.length; at += 2) {
    const [offset = 0, length = 0] = numbers.slice(at, at + 2);
    while (position < offset) {
      const zeros = ZEROS.subarray(0, offset - position);
      hash.update(zeros);
      position += zeros.length;
      // Yield to the event loop, because a hole may have terabytes.
      if (zeros.length >= ZEROS_PER_TURN) await systemClock.turn();
    }
    yield* hashBytes(reader, length, hash);
    position += length;
    bytes += length;
  }
  return { bytes, parts: numbers.slice(1, -2) };
}

async function* readMember(
  reader: TarReader,
  header: Buffer,
  pax: PaxRecords,
  head: Buffer[],
): Reading<Member> {
  const record = (key: string): string | undefined => pax.get(key)?.toString("latin1");
  const number = (key: keyof typeof FIELDS): string =>
    record(key) ?? String(numberIn(header, FIELDS[key]));
  const path = relative(record("GNU.sparse.name") ?? record("path") ?? textIn(header, FIELDS.name));
  const type = textIn(header, FIELDS.type);
  const link = record("linkpath") ?? textIn(header, FIELDS.link);
  if (type === HARD_LINK) return { path, head, linksTo: relative(link) };
  const attributes = [...pax.keys()]
    .filter((key) => key.startsWith("SCHILY.xattr.") && key !== LABEL)
    .toSorted()
    .map((key) => [key, record(key)]);
  const numbers = (["mode", "uid", "gid", "mtime", "major", "minor"] as const).map(number);
  const hash = createHash(HASH).update(JSON.stringify([type, link, numbers, attributes]));
  const stored = Number(number("size"));
  const realSize = record("GNU.sparse.realsize");
  const sparse =
    realSize === undefined ? undefined : yield* hashSparse(reader, Number(realSize), hash, head);
  if (!sparse) yield* hashBytes(reader, stored, hash);
  else if (sparse.bytes !== stored) throw damaged("the map of a sparse file is wrong");
  await reader.take((BLOCK_BYTES - (stored % BLOCK_BYTES)) % BLOCK_BYTES);
  return {
    path,
    head,
    parts: sparse?.parts,
    sum: hash.digest().toString("base64url", 0, SUM_BYTES),
  };
}

/** The members of an archive that GNU tar has just written in the POSIX format. Undefined comes between the parts of a file. */
export async function* membersOf(
  archive: AsyncIterable<Uint8Array>,
): AsyncIterable<Member | undefined> {
  const reader = new TarReader(archive);
  try {
    let pax: PaxRecords = new Map();
    let head: Buffer[] = [];
    for (let header; (header = await reader.header());) {
      head.push(header);
      if (textIn(header, FIELDS.type) === "x") {
        const size = numberIn(header, FIELDS.size);
        const content = await reader.take(Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES);
        pax = decodeRecords(content.subarray(0, size));
        head.push(content);
        continue;
      }
      yield yield* readMember(reader, header, pax, head);
      pax = new Map();
      head = [];
    }
    await reader.skipRest();
  } finally {
    await reader.close();
  }
}
