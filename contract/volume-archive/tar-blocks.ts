/** The structure of tar archives (POSIX.1-2001 pax, ustar, and GNU's), as far as is needed to find damage. */
import { systemClock } from "../../lib/clock.ts";
import { invalid, type SwarmError } from "../../lib/errors.ts";

export const BLOCK_BYTES = 512;
/** An archive ends with two blocks of zeros. */
export const END = Buffer.alloc(2 * BLOCK_BYTES);
/** Largest extended header: it holds the names, attributes and ACLs of one file. */
const PAX_BYTES_MAX = 16 << 20;

/**
 * The reader yields to the event loop after this many headers: a pipe or a connection can deliver thousands of empty
 * files at once.
 */
const HEADERS_PER_TURN = 256;

/** Fields of a header, as start and end. */
const NAME = [0, 100] as const;
const SIZE = [124, 136] as const;
const CHECKSUM = [148, 156] as const;
const TYPE_AT = 156;
const SPACE = 0x20;
const DIGIT_ZERO = 0x30;
/** The flags that say that another block of GNU's old sparse map follows: in the header, and in such a block. */
const MORE_MAP_AT = { header: 482, map: 504 };
/** Links, devices, directories and pipes. */
const WITHOUT_CONTENT = "123456";
/** Headers that describe the next file, or all of them. */
const EXTENSIONS = "xXgLK";

export type PaxRecords = ReadonlyMap<string, Buffer>;

export function damaged(why: string): SwarmError {
  return invalid(`the archive is damaged: ${why}`);
}

export function isZero(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0);
}

function padded(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}

export function numberIn(header: Buffer, [from, to]: readonly [number, number]): number {
  // GNU's base 256, for files of 8 GiB and more.
  if (header[from] === 0x80)
    return header.subarray(from + 1, to).reduce((sum, byte) => sum * 256 + byte, 0);
  // Spaces, octal digits, and then the end, a space or a zero. No string is made, since a header has many numbers.
  let [at, value] = [from, 0];
  while (at < to && header[at] === SPACE) at++;
  for (; at < to; at++) {
    const byte = header[at] ?? 0;
    if (byte === 0 || byte === SPACE) break;
    if (byte < DIGIT_ZERO || byte > DIGIT_ZERO + 7) return Number.NaN;
    value = value * 8 + byte - DIGIT_ZERO;
  }
  return value;
}

/** Some old programs add signed bytes. */
function checksumsOf(header: Buffer): readonly [unsigned: number, signed: number] {
  const [from, to] = CHECKSUM;
  let unsigned = 0;
  let signed = 0;
  for (let at = 0; at < BLOCK_BYTES; at++) {
    const byte = at >= from && at < to ? SPACE : (header[at] ?? 0);
    unsigned += byte;
    signed += (byte << 24) >> 24;
  }
  return [unsigned, signed];
}

/** A header like `model` with its content, padded to whole blocks. */
function withContent(model: Buffer, content: Buffer): Buffer {
  const member = Buffer.alloc(BLOCK_BYTES + padded(content.length));
  model.copy(member);
  content.copy(member, BLOCK_BYTES);
  member.write(`${content.length.toString(8).padStart(11, "0")}\0`, SIZE[0]);
  return withChecksum(member);
}

function withChecksum(member: Buffer): Buffer {
  member.write(`${checksumsOf(member)[0].toString(8).padStart(6, "0")}\0 `, CHECKSUM[0]);
  return member;
}

/**
 * GNU tar stores a sparse file under a generated name with its process id, and the real name in a record. With the id
 * 0, an unchanged file gives the same bytes again.
 */
function stableName(name: Buffer): Buffer {
  const text = name
    .toString("latin1")
    .replace(/(GNUSparseFile\.)\d+(?=(?:\/[^/]*)?$)/, (_, start: string) => `${start}0`);
  return Buffer.from(text, "latin1");
}

/** The header of a sparse file with its {@link stableName}. `path` is the whole name if the header has no room for it. */
function stableHeader(header: Buffer, path: Buffer | undefined): Buffer {
  const stable = Buffer.from(header).fill(0, ...NAME);
  stableName(path ?? header.subarray(...NAME)).copy(stable, 0, ...NAME);
  return withChecksum(stable);
}

function ustarHeader(name: string, type: string): Buffer {
  const header = Buffer.alloc(BLOCK_BYTES);
  header.write(name);
  header.write(["0000644", "0000000", "0000000", "00000000000", "00000000000"].join("\0"), 100);
  header.write(type, TYPE_AT);
  header.write("ustar\u000000", 257);
  return header;
}

/** A ustar member with a short ASCII name. `type` is its type flag, such as `0` for a file. */
export function tarMember(name: string, type: string, content: Buffer): Buffer {
  return withContent(ustarHeader(name, type), content);
}

/** The header of a file with a short ASCII name. Twelve digits reach 64 GiB. */
export function fileHeader(name: string, size: number): Buffer {
  const header = ustarHeader(name, "0");
  header.write(size.toString(8).padStart(12, "0"), SIZE[0]);
  return withChecksum(header);
}

function encodeRecords(records: PaxRecords): Buffer {
  const parts = [...records].flatMap(([key, value]) => {
    // The length counts its own digits.
    const rest = key.length + value.length + " =\n".length;
    const length = rest + String(rest + String(rest).length).length;
    return [Buffer.from(`${length} ${key}=`, "latin1"), value, Buffer.from("\n")];
  });
  return Buffer.concat(parts);
}

export function decodeRecords(content: Buffer): PaxRecords {
  const records = new Map<string, Buffer>();
  for (let at = 0; at < content.length && content[at] !== 0;) {
    const space = content.indexOf(" ", at);
    const equals = content.indexOf("=", at);
    const end = at + Number(content.toString("latin1", at, space));
    if (!(at < space && space < equals && equals < end && content[end - 1] === 0x0a))
      throw damaged("an extended header cannot be read");
    records.set(
      content.toString("latin1", space + 1, equals),
      content.subarray(equals + 1, end - 1),
    );
    at = end;
  }
  return records;
}

/** An extended header for the next member. */
export function paxMember(records: PaxRecords): Buffer {
  return tarMember("PaxHeader", "x", encodeRecords(records));
}

/** A global header with a comment, which every tar ignores. */
export function commentMember(comment: string): Buffer {
  const records = new Map([["comment", Buffer.from(comment)]]);
  return tarMember("pax_global_header", "g", encodeRecords(records));
}

export class TarReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #held: Buffer = Buffer.alloc(0);
  #position = 0;
  #headers = 0;
  /** The files, directories and links that have been read. */
  entries = 0;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#source = chunks[Symbol.asyncIterator]();
  }

  /** The next `count` bytes, which stay unread; fewer at the end of the stream. */
  async peek(count: number): Promise<Buffer> {
    if (this.#held.length < count) await this.#fill(count);
    return this.#held.subarray(0, count);
  }

  /** The next `count` bytes. Throws if the stream ends before. */
  async take(count: number): Promise<Buffer> {
    if ((await this.peek(count)).length < count) throw this.#cutOff();
    return this.#cut(count);
  }

  /**
   * The bytes of all members. Reads the end of the archive too, without yielding it. `rewrite` may return other records
   * for an extended header, given the type of its member; with it, sparse files also get a {@link stableName}.
   * @param skipsEmpty leaves out extended headers without content
   * @throws SwarmError `invalid`
   */
  async *members(
    rewrite?: (records: PaxRecords, type: string) => PaxRecords,
    skipsEmpty: boolean = false,
  ): AsyncIterable<Buffer> {
    let paxSize: number | undefined;
    let sparse: PaxRecords | undefined;
    for (let header; (header = await this.header());) {
      const type = header.toString("latin1", TYPE_AT, TYPE_AT + 1);
      const size = (EXTENSIONS.includes(type) ? undefined : paxSize) ?? numberIn(header, SIZE);
      if (
        !Number.isSafeInteger(size) ||
        size < 0 ||
        (EXTENSIONS.includes(type) && size > PAX_BYTES_MAX)
      )
        throw damaged(`the size of a file before byte ${this.#position} is wrong`);
      if (skipsEmpty && size === 0 && EXTENSIONS.includes(type)) continue;
      if (type === "x") {
        const content = await this.take(padded(size));
        const records = decodeRecords(content.subarray(0, size));
        if (records.has("size")) paxSize = Number(records.get("size")?.toString());
        const next = await this.peek(BLOCK_BYTES);
        let wanted = rewrite?.(records, next.toString("latin1", TYPE_AT, TYPE_AT + 1)) ?? records;
        sparse = rewrite && records.has("GNU.sparse.name") ? wanted : undefined;
        const path = sparse?.get("path");
        if (path) wanted = new Map(wanted).set("path", stableName(path));
        yield* wanted === records
          ? [header, content]
          : [withContent(header, encodeRecords(wanted))];
        continue;
      }
      yield sparse && type === "0" ? stableHeader(header, sparse.get("path")) : header;
      if (type === "S" && header[MORE_MAP_AT.header] !== 0) yield* this.#sparseMap();
      if (!WITHOUT_CONTENT.includes(type)) yield* this.pass(padded(size));
      if (EXTENSIONS.includes(type)) continue;
      paxSize = undefined;
      sparse = undefined;
      this.entries++;
    }
  }

  async skipRest(): Promise<void> {
    do this.#cut(this.#held.length);
    while (await this.#fill(1));
  }

  /** Closes the source, whatever its position. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }

  /** Undefined at the end of the archive. */
  async header(): Promise<Buffer | undefined> {
    if (++this.#headers % HEADERS_PER_TURN === 0) await systemClock.turn();
    const at = this.#position;
    const header = await this.take(BLOCK_BYTES);
    if (isZero(header)) {
      if (isZero(await this.take(BLOCK_BYTES))) return undefined;
      // tar would stop here with exit code 0, and silently leave out the remaining files.
      throw damaged(`there is a block of zeros between two files, at byte ${at}`);
    }
    if (checksumsOf(header).includes(numberIn(header, CHECKSUM))) return header;
    if (at === 0) throw invalid("this is not a tar archive");
    throw damaged(`the header of a file at byte ${at} is wrong`);
  }

  async *#sparseMap(): AsyncIterable<Buffer> {
    for (let hasMore = true; hasMore;) {
      const block = await this.take(BLOCK_BYTES);
      hasMore = block[MORE_MAP_AT.map] !== 0;
      yield block;
    }
  }

  /** The next `count` bytes, in parts. */
  async *pass(count: number): AsyncIterable<Buffer> {
    for (let left = count; left > 0;) {
      if (this.#held.length === 0 && !(await this.#fill(1))) throw this.#cutOff();
      const part = this.#cut(Math.min(left, this.#held.length));
      left -= part.length;
      yield part;
    }
  }

  #cutOff(): SwarmError {
    const bytes = this.#position + this.#held.length;
    return invalid(`the archive is incomplete: it ends after ${bytes} bytes`);
  }

  #cut(count: number): Buffer {
    const cut = this.#held.subarray(0, count);
    this.#held = this.#held.subarray(count);
    this.#position += count;
    return cut;
  }

  /** Reads until `count` bytes are held; false if the stream ends before. Joins the chunks once, as there may be many. */
  async #fill(count: number): Promise<boolean> {
    const parts = this.#held.length > 0 ? [this.#held] : [];
    let bytes = this.#held.length;
    while (bytes < count) {
      const next = await this.#source.next();
      if (next.done) break;
      const { buffer, byteOffset, length } = next.value;
      parts.push(Buffer.from(buffer, byteOffset, length));
      bytes += length;
    }
    this.#held = parts.length === 1 && parts[0] ? parts[0] : Buffer.concat(parts);
    return bytes >= count;
  }
}
