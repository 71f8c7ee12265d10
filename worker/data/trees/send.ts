/**
 * The sender's side of one pass of an incremental backup: it sends its file list, learns which files the backup node
 * wants, and serves those with rsync. It may first copy them to a local "stage", so that paused tasks can resume
 * sooner.
 */
import { mkdir, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { ByteReader } from "../../../lib/byte-reader.ts";
import type { Clock } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import type { AccessOutput } from "../../../proto/generated.ts";
import { inodeReserveOf, reserveOf } from "../backup-directory.ts";
import { dataOf } from "../data-outputs.ts";
import { send } from "../rsync.ts";
import { removeAll } from "../tool.ts";
import {
  decoded,
  framed,
  looksSame,
  restOf,
  SUMS_REQUEST,
  unframed,
  withOffer,
  type Entry,
} from "./listing.ts";
import { copyConfined } from "./named-files.ts";
import { Cursor } from "./path-order.ts";
import { scan, scanVolume, type Scan } from "./scan.ts";
import { Spool, type List, type Spooled } from "./spool.ts";
import { sumsOfSmall, type Summed } from "./sums.ts";
import { Totals } from "./totals.ts";

/** Below this size, sending the files is about as fast as staging them. */
const STAGED_BYTES_MIN = 8 << 20;

/**
 * The stages being sent. The volume itself is not read by then, so another backup of it may begin, and must not use the
 * same stage.
 */
const stagesInUse = new Set<string>();

/** Tells the leader that the volume is no longer being read, so that its tasks can resume. */
const RELEASED: AccessOutput = {
  kind: "progress",
  progress: make("WorkProgress", { step: "released" }),
};

/** Whether `output` is {@link RELEASED}, or a copy of it from the data process. */
export function isRelease(output: AccessOutput): boolean {
  return output.kind === "progress" && output.progress.step === "released";
}

export interface TreeSource {
  readonly path: string;
  /** A point-in-time copy of the volume, to read instead of `path`. */
  readonly clone: string | undefined;
  /** The directory for a local copy of the wanted files, on the volume's file system. */
  readonly stage: string | undefined;
  readonly mayStage: boolean;
  readonly mark: string;
}

/**
 * Fails the pass for an unreadable file, which the backup node would mistake for one being rewritten. Before the last
 * pass, this causes a fallback to an archive.
 */
function unreadable(message: string): never {
  throw new SwarmError("unimplemented", `rsync cannot copy everything: ${message}`);
}

/**
 * Sends `entries`, and returns those that the receiver asks for by their positions; undefined if it asks for none.
 * @param readSums is offered to the receiver, and called at most once
 */
async function* offer(
  entries: Spooled<Entry>,
  reader: ByteReader,
  readSums?: () => Promise<Spooled<Summed>>,
): AsyncGenerator<AccessOutput, List<Entry> | undefined> {
  yield* dataOf(framed(readSums ? withOffer(entries) : entries));
  const isWanted = new Uint8Array(entries.length);
  const asksForSums = async (): Promise<boolean> => {
    let isAsked = false;
    for await (const at of decoded<unknown>(unframed(reader)))
      if (at === SUMS_REQUEST) isAsked = true;
      else isWanted[Number(at)] = 1;
    return isAsked;
  };
  if ((await asksForSums()) && readSums) {
    yield* dataOf(framed(await readSums()));
    await asksForSums();
  }
  return isWanted.includes(1) ? entries.atRanks((at) => isWanted[at] === 1) : undefined;
}

/**
 * Scans a clone, whose new inodes give no useful stamps. Each file takes the stamp (change key) of its original, which
 * proves that it has not changed since before the cloning.
 */
async function scanClone(
  clone: string,
  originals: List<Entry>,
  spool: Spool,
): Promise<Scan<Entry>> {
  const { files, totals } = await scan(clone, spool);
  async function* stamped(): AsyncGenerator<Entry> {
    const cursor = new Cursor(originals);
    for await (const entry of files) {
      const { path, type, size, usedBytes, mtime, group } = entry;
      const original = await cursor.find(path);
      const stamp = original && looksSame(original, entry) ? original.stamp : "";
      yield { path, type, size, usedBytes, mtime, group, stamp };
    }
  }
  return { files: await spool.keep(stamped()), totals };
}

/** Copies the files to the stage. Returns false if that is not worthwhile or fails; they are then sent from the volume. */
async function copyAside(
  files: List<Entry>,
  from: string,
  stage: string,
  signal: AbortSignal,
): Promise<boolean> {
  const { bytes, count } = await Totals.of(files);
  const { bavail, bsize, blocks, ffree, files: inodes } = await statfs(dirname(stage));
  if (bytes < STAGED_BYTES_MIN || bavail * bsize < bytes + reserveOf(blocks * bsize, true))
    return false;
  if (inodes > 0 && ffree < count + inodeReserveOf(inodes)) return false;
  try {
    await mkdir(stage, { mode: 0o700 });
    await copyConfined(files, { from, to: join(stage, "data"), list: join(stage, "list") }, signal);
    return true;
  } catch {
    signal.throwIfAborted();
    await removeAll(stage, signal);
    return false;
  }
}

/**
 * Sends the staged files. It counts them before and after, since rsync would treat a lost one as deleted by a task, and
 * succeed.
 */
async function* sendStaged(
  data: string,
  input: Readable,
  spool: Spool,
): AsyncIterable<AccessOutput> {
  const count = async (): Promise<number> => (await scan(data, spool)).totals.count;
  const staged = await count();
  yield RELEASED;
  yield* dataOf(send(data, input, spool.signal, unreadable));
  if ((await count()) !== staged)
    throw new SwarmError("aborted", `files were removed from ${data} during the backup: try again`);
}

export async function* sendVolume(
  { path, clone, stage, mayStage, mark }: TreeSource,
  input: AsyncIterable<Uint8Array>,
  clock: Clock,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const own = stage && !stagesInUse.has(stage) ? stage : undefined;
  if (own) stagesInUse.add(own);
  try {
    // A killed swarmd may have left a stage behind.
    if (own) await removeAll(own, signal);
    const reader = new ByteReader(input);
    await using spool = new Spool(signal);
    const originals = await scanVolume(path, mark, clock, spool);
    const { files } = clone ? await scanClone(clone, originals.files, spool) : originals;
    const wanted = yield* offer(files, reader, () => sumsOfSmall(clone ?? path, files, spool));
    if (!wanted) return yield RELEASED;
    if (mayStage && !clone && own && (await copyAside(wanted, path, own, signal)))
      return yield* sendStaged(join(own, "data"), restOf(reader), spool);
    yield* dataOf(send(clone ?? path, restOf(reader), signal, unreadable));
    yield RELEASED;
  } finally {
    if (own) await removeAll(own, signal).finally(() => stagesInUse.delete(own));
  }
}

/** Sends a stored backup, whose `index` has checksums. */
export async function* sendStored(
  path: string,
  index: Spooled<Entry>,
  input: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const reader = new ByteReader(input);
  const wanted = yield* offer(index, reader);
  if (wanted) yield* dataOf(send(path, restOf(reader), signal));
}
