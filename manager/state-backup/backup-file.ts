import { createHash, type Hash } from "node:crypto";
import { ByteReader } from "../../lib/byte-reader.ts";
import type { Clock } from "../../lib/clock.ts";
import {
  failedPrecondition,
  invalid,
  isSwarmError,
  messageOf,
  type SwarmError,
} from "../../lib/errors.ts";
import type { BackupOrigin, BackupSummary } from "../../contract/backup-summary.ts";
import { eachKind, KINDS } from "../store/schema.ts";
import { decodeSnapshot } from "../store/snapshot.ts";
import type { Tables, StoreView } from "../store/tables.ts";

/*
 * Format of a backup: a line of text, `skep-backup 1 {…}`, that describes it; the snapshot of the store in the form
 * that Raft uses; the length of both (uint64, big-endian); and the SHA-256 of everything before.
 */

const FORMAT = 1;
const FIRST_LINE = /^skep-backup (\d{1,9}) (\{.*\})$/;
const FIRST_LINE_BYTES_MAX = 1 << 20;
const LENGTH_BYTES = 8;
const END_BYTES = LENGTH_BYTES + 32;
const PROBLEMS_SHOWN_MAX = 5;

export interface Backup {
  readonly origin: BackupOrigin;
  readonly tables: Tables;
}

/** Encodes a backup; `snapshot` is the encoded state of the store. */
export async function* encodeBackup(
  origin: BackupOrigin,
  snapshot: AsyncIterable<Uint8Array>,
): AsyncIterable<Uint8Array> {
  const hash = createHash("sha256");
  const line = Buffer.from(`skep-backup ${FORMAT} ${JSON.stringify(origin)}\n`);
  hash.update(line);
  yield line;
  let size = line.length;
  for await (const chunk of snapshot) {
    hash.update(chunk);
    size += chunk.length;
    yield chunk;
  }
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeBigUInt64BE(BigInt(size));
  yield Buffer.concat([length, hash.update(length).digest()]);
}

/** Reads the snapshot between a backup's first line and its trailer, and verifies length and checksum. */
class Content {
  readonly #reader: ByteReader;
  readonly #hash: Hash;
  #size: number;
  /** The last bytes read, which may be the trailer. */
  #held: Buffer = Buffer.alloc(0);

  constructor(reader: ByteReader, line: string) {
    const bytes = Buffer.from(`${line}\n`);
    this.#reader = reader;
    this.#size = bytes.length;
    this.#hash = createHash("sha256").update(bytes);
  }

  /** The snapshot, or the part of it that has not been read yet. */
  async *chunks(): AsyncIterable<Uint8Array> {
    for await (const chunk of this.#reader.rest()) {
      const all = Buffer.concat([this.#held, chunk]);
      const end = Math.max(0, all.length - END_BYTES);
      const content = all.subarray(0, end);
      this.#held = all.subarray(end);
      this.#hash.update(content);
      this.#size += content.length;
      if (content.length > 0) yield content;
    }
  }

  /** Reads the rest of the file. Throws `invalid` if its length or checksum is wrong. */
  async check(): Promise<void> {
    for await (const _ of this.chunks());
    const length = this.#held.subarray(0, LENGTH_BYTES);
    if (this.#held.length < END_BYTES || length.readBigUInt64BE() !== BigInt(this.#size))
      throw damaged("it is truncated, or its end was modified");
    const sum = this.#hash.update(length).digest();
    if (!sum.equals(this.#held.subarray(LENGTH_BYTES)))
      throw damaged("it was changed: its checksum is wrong");
  }
}

function damaged(reason: string): SwarmError {
  return invalid(`the backup is damaged: ${reason}. Use another one`);
}

function readOrigin(line: string | undefined): BackupOrigin {
  const [, format, json] = FIRST_LINE.exec(line ?? "") ?? [];
  if (format === undefined || json === undefined)
    throw invalid('this is not a backup of a swarm: "swarm backup state save FILE" creates one', {
      details: { reason: "wrong-format" },
    });
  if (Number(format) > FORMAT)
    throw failedPrecondition(
      `the backup has format ${format}, of a newer version: this version reads up to format ${FORMAT}, so upgrade it first`,
    );
  try {
    return JSON.parse(json) as BackupOrigin;
  } catch {
    throw damaged("its first line is unreadable");
  }
}

/**
 * Decodes a backup into memory and verifies it: its length and checksum, every record, and the rules of the store.
 * @throws SwarmError `invalid` when it is damaged or not a backup, `failed-precondition` when its format is too new
 */
export async function decodeBackup(
  chunks: AsyncIterable<Uint8Array>,
  clock: Clock,
): Promise<Backup> {
  const reader = new ByteReader(chunks);
  try {
    const line = (await reader.line(FIRST_LINE_BYTES_MAX)) ?? "";
    const origin = readOrigin(line);
    const content = new Content(reader, line);
    const decoded = await decodeSnapshot(content.chunks(), clock).then(
      (tables) => ({ tables }),
      (error: unknown) => ({ error }),
    );
    // A wrong checksum explains a decoding error, so it is reported first.
    await content.check();
    if ("error" in decoded) throw unreadable(decoded.error);
    const { tables } = decoded;
    const problems = await brokenRules(tables.view, origin, clock);
    if (problems.length > 0) throw damaged(problems.join("; "));
    return { origin, tables };
  } finally {
    await reader.close();
  }
}

/** Damaged data can cause any error in the decoder. */
function unreadable(error: unknown): unknown {
  return isSwarmError(error) && error.code !== "internal" ? error : damaged(messageOf(error));
}

/** The first violations of the store's rules. */
async function brokenRules(
  view: StoreView,
  { clusterId }: BackupOrigin,
  clock: Clock,
): Promise<readonly string[]> {
  if (view.cluster.size !== 1 || !view.cluster.get(clusterId))
    return [`it holds ${view.cluster.size} clusters, and should hold ${clusterId}`];
  const problems: string[] = [];
  for (const kind of KINDS) {
    for (const object of view[kind].all()) {
      const refusal = view.refusal(kind, object as never);
      if (refusal) problems.push(`${kind} ${object.id}: ${refusal.message}`);
      if (problems.length >= PROBLEMS_SHOWN_MAX) return problems;
    }
    await clock.turn();
  }
  return problems;
}

export function summaryOf({ origin, tables }: Backup): BackupSummary {
  return { ...origin, objects: eachKind((kind) => tables.view[kind].size) };
}
