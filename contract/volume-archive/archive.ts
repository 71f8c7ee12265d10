/**
 * The backup of a volume is a tar archive between two comments. The first names the format. The second is the manifest;
 * it follows the end of the archive, where other programs do not read. Unchanged files give the same bytes again, which
 * deduplication needs.
 */
import { createHash } from "node:crypto";
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { withNumericAcls } from "./numeric-acls.ts";
import { BLOCK_BYTES, commentMember, damaged, END, isZero, TarReader } from "./tar-blocks.ts";

const FORMAT = 1;
const START = commentMember(`skep volume backup ${FORMAT}`);
const ANY_START = /^\d+ comment=skep volume backup (\d+)\n/;
/** tar reads whole records of this size. */
const RECORD_BYTES = 20 * BLOCK_BYTES;
/** Maximum number of bytes after an archive's end. tar pads its last record; more zeros than that mean lost files. */
const AFTER_END_BYTES_MAX = 1 << 20;

export interface Origin {
  readonly volume: string;
  /** An ID shared by all copies and backups that derive from the same data; empty if it is not known. */
  readonly dataId: string;
}

export interface Manifest extends Origin {
  /** Files, directories and links. */
  readonly entries: number;
  /** The length and SHA-256 of all that precedes the manifest. */
  readonly bytes: number;
  readonly sha256: string;
}

/** Counts and hashes the bytes before the manifest. */
class Tally {
  readonly #hash = createHash("sha256");
  #bytes = 0;

  add(part: Uint8Array): Uint8Array {
    this.#hash.update(part);
    this.#bytes += part.length;
    return part;
  }

  manifest({ volume, dataId }: Origin, entries: number): Manifest {
    return { volume, dataId, entries, bytes: this.#bytes, sha256: this.#hash.digest("hex") };
  }
}

/** The manifest with a checksum of its own, padded with zeros to a whole record. The padding is part of the format. */
function trailerOf(manifest: Manifest): Buffer {
  const manifestSha256 = createHash("sha256").update(JSON.stringify(manifest)).digest("hex");
  const member = commentMember(JSON.stringify({ ...manifest, manifestSha256 }));
  const records = Math.ceil((manifest.bytes + member.length + END.length) / RECORD_BYTES);
  return Buffer.concat([member], records * RECORD_BYTES - manifest.bytes);
}

function originIn(trailer: Buffer): Origin {
  const [, json = ""] = /^\d+ comment=(.*)\n/.exec(trailer.toString("utf8", BLOCK_BYTES)) ?? [];
  try {
    const { volume, dataId } = JSON.parse(json) as Partial<Origin>;
    return { volume: String(volume), dataId: String(dataId) };
  } catch {
    throw damaged("its manifest is missing, so files may be missing too");
  }
}

/** Joins small parts, since each chunk becomes a message. */
export async function* joined(parts: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  let held: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of parts) {
    held.push(part);
    bytes += part.length;
    if (bytes < CHUNK_BYTES) continue;
    const all = Buffer.concat(held);
    const whole = bytes - (bytes % CHUNK_BYTES);
    for (let at = 0; at < whole; at += CHUNK_BYTES) yield all.subarray(at, at + CHUNK_BYTES);
    held = [all.subarray(whole)];
    bytes -= whole;
  }
  if (bytes > 0) yield Buffer.concat(held);
}

async function mustEndPlainly(reader: TarReader): Promise<void> {
  const rest = await reader.peek(AFTER_END_BYTES_MAX + 1);
  if (reader.entries === 0) throw damaged("it begins with zeros instead of files");
  if (!isZero(rest)) throw damaged("there is data after its end, which tar would leave out");
  if (rest.length > AFTER_END_BYTES_MAX) throw damaged("its last files have become zeros");
}

/**
 * Makes a backup from the archive that tar has written. The manifest is added only if the whole archive is valid.
 * @throws SwarmError `invalid`
 */
export function withManifest(
  tar: AsyncIterable<Uint8Array>,
  origin: Origin,
): AsyncIterable<Uint8Array> {
  async function* parts(): AsyncIterable<Uint8Array> {
    const reader = new TarReader(tar);
    const tally = new Tally();
    try {
      yield tally.add(START);
      for await (const part of reader.members(withNumericAcls)) yield tally.add(part);
      await mustEndPlainly(reader);
      yield tally.add(END);
      yield trailerOf(tally.manifest(origin, reader.entries));
    } finally {
      await reader.close();
    }
  }
  return joined(parts());
}

async function hasManifest(reader: TarReader): Promise<boolean> {
  const start = await reader.peek(START.length);
  const [, format] = ANY_START.exec(start.toString("latin1", BLOCK_BYTES)) ?? [];
  if (format === undefined) return false;
  if (start.equals(START)) return true;
  if (Number(format) <= FORMAT) throw damaged("its first header is wrong");
  const text = `the archive has format ${format}, and this version reads up to format ${FORMAT}: upgrade Skep, or extract it with tar`;
  throw failedPrecondition(text);
}

async function* checkedMembers(reader: TarReader): AsyncGenerator<Uint8Array, Manifest> {
  const tally = new Tally();
  // The hash covers the same bytes as in withManifest: the first comment, the members and the end.
  tally.add(await reader.take(START.length));
  // Members are passed on before they are verified. The end is not, so a damaged backup never looks complete.
  for await (const part of reader.members()) yield tally.add(part);
  tally.add(END);
  const trailer = await reader.peek(AFTER_END_BYTES_MAX);
  // Only the origin is taken from the stored manifest. All else is computed again, and the trailers must be equal byte
  // for byte, which also checks the origin by the manifest's own checksum.
  const manifest = tally.manifest(originIn(trailer), reader.entries);
  if (trailer.equals(trailerOf(manifest))) return manifest;
  throw damaged("it does not match the checksums in its manifest");
}

/**
 * The plain archive in a backup. Its end is yielded, and `onManifest` called, only once the backup is verified. For an
 * archive without a manifest (such as one that tar has made), only the structure can be checked.
 * @throws SwarmError `invalid`, or `failed-precondition` for a newer format
 */
export function verified(
  backup: AsyncIterable<Uint8Array>,
  onManifest: (manifest: Manifest) => void = () => {},
): AsyncIterable<Uint8Array> {
  async function* parts(): AsyncIterable<Uint8Array> {
    const reader = new TarReader(backup);
    try {
      if (await hasManifest(reader)) onManifest(yield* checkedMembers(reader));
      else {
        yield* reader.members(withNumericAcls);
        await mustEndPlainly(reader);
      }
      yield END;
    } finally {
      await reader.close();
    }
  }
  return joined(parts());
}

/** Reads all of a backup, and returns its manifest if it has one. Throws like {@link verified}. */
export async function verifyArchive(
  backup: AsyncIterable<Uint8Array>,
): Promise<Manifest | undefined> {
  let found: Manifest | undefined;
  for await (const _ of verified(backup, (manifest) => (found = manifest)));
  return found;
}
