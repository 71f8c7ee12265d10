/** Runs of rsync that copy only the files in a list. */
import { writeFile } from "node:fs/promises";
import { PassThrough, Readable } from "node:stream";
import { linked } from "../../../lib/abort.ts";
import { newId } from "../../../lib/ids.ts";
import { systemRandom } from "../../../lib/random.ts";
import { copyBetween, pull, send } from "../rsync.ts";
import { writeChunks } from "../backup-disk.ts";
import { namesOf, type Entry } from "./listing.ts";
import { picked, type List } from "./spool.ts";
import { Totals } from "./totals.ts";

/**
 * A nonexistent name that stands for the root. For `.`, rsync would copy all its entries; for a missing name below it,
 * only the root itself.
 */
const BELOW_ROOT = `.skep-${newId(systemRandom)}`;

/**
 * Directories are copied without their entries, and hard links are made later. `--trust-sender` avoids comparing each
 * name with the whole list; it is safe because the target is empty or has only directories.
 */
const LISTED = "--no-recursive --from0 --ignore-missing-args --trust-sender";

/** Uses `--sparse` only if a file has holes, because it is slow, and makes holes where the original has none. */
function sparseFor({ hasHoles }: Totals): readonly string[] {
  return hasHoles ? ["--sparse"] : [];
}

/** Writes the names of `files` to the file `list`, and returns the options with which rsync copies them. */
export async function optionsFor(
  files: List<Entry>,
  list: string,
  write: (path: string, chunks: AsyncIterable<Buffer>) => Promise<unknown> = writeChunks,
): Promise<readonly string[]> {
  const totals = new Totals();
  const named = picked(files, (file) => (totals.add(file), { path: file.path || BELOW_ROOT }));
  await write(list, namesOf(named));
  return [...LISTED.split(" "), ...sparseFor(totals), `--files-from=${list}`];
}

/**
 * The options with which rsync copies a whole directory that has `files`, and whatever else it finds there. It then keeps only a
 * few directories' names in memory, instead of all that it is given.
 */
export function optionsForAll(files: Totals): readonly string[] {
  return sparseFor(files);
}

/**
 * Like {@link copyNamed}, for a directory that tasks can change: it reads through {@link send}, which no symlink can
 * lead out of. Writes the file `list`.
 */
export async function copyConfined(
  files: List<Entry>,
  { from, to, list }: { readonly from: string; readonly to: string; readonly list: string },
  signal: AbortSignal,
): Promise<void> {
  await pullConfined({ from, to }, await optionsFor(files, list, writeFile), signal, [0]);
}

/** Like {@link copyConfined}, but makes `to` equal to all of `from`. Succeeds with the exit codes in `good`. */
export function mirrorConfined(
  files: Totals,
  ends: { readonly from: string; readonly to: string },
  signal: AbortSignal,
  good: readonly number[],
): Promise<void> {
  const mirror = ["--hard-links", "--delete", "--whole-file"];
  return pullConfined(ends, [...optionsForAll(files), ...mirror], signal, good);
}

async function pullConfined(
  { from, to }: { readonly from: string; readonly to: string },
  options: readonly string[],
  signal: AbortSignal,
  good: readonly number[],
): Promise<void> {
  using run = linked(signal);
  // No backpressure is needed: whole files are fetched, so the requests are hardly larger than the list.
  const requests = new PassThrough();
  const answers = Readable.from(send(from, requests, run.signal), { objectMode: false });
  answers.on("error", (error) => run.abort(error));
  try {
    const pulling = pull(to, options, answers, run.signal);
    let next = await pulling.next();
    for (; !next.done; next = await pulling.next()) requests.write(next.value);
    requests.end();
    await next.value.ended(good);
  } finally {
    run.abort();
    answers.destroy();
  }
}

/**
 * Copies `files` and their parent directories on this node. rsync follows symlinks in those parents, so no task may be
 * able to write to `from`.
 */
export async function copyNamed(
  files: List<Entry>,
  { from, to, list }: { readonly from: string; readonly to: string; readonly list: string },
  signal: AbortSignal,
): Promise<void> {
  await copyBetween({ from, to }, await optionsFor(files, list), signal);
}
