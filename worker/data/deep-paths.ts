/**
 * tar archives paths of any length, but extracts none above the system's limit of 4,096 bytes. So each file or directory at which a
 * path gets too long is extracted under a short name, and moved to its place afterwards.
 */
import { lstat, realpath, rename, rmdir, utimes } from "node:fs/promises";
import type { PaxRecords } from "../../contract/volume-archive/tar-blocks.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { systemRandom } from "../../lib/random.ts";
import { activityOf } from "./activity.ts";
import { nameOf, pathIn } from "./trees/listing.ts";
import { parentOf } from "./trees/path-order.ts";

/** Leaves room for the volume's own path and for one more name. */
const PATH_BYTES_MAX = 3_000;
/** Each takes about 3 kB of memory. */
const MOVES_MAX = 100_000;
const HARD_LINK = "1";

async function keepingTimes(directory: Buffer, change: () => Promise<void>): Promise<void> {
  const { atimeMs, mtimeMs } = await lstat(directory);
  await change();
  await utimes(directory, atimeMs / 1_000, mtimeMs / 1_000);
}

export class DeepPaths {
  /** The temporary directory for the short names. Its name is random, so that no archive can contain it. */
  readonly #aside = `.skep-deep-${newId(systemRandom)}`;
  /**
   * The short name for each real path, which may itself begin with an earlier short name. Paths are Latin-1: one
   * character per byte.
   */
  readonly #moves = new Map<string, string>();

  /** The extended header of a member of that `type`, with paths that tar can extract. */
  shortened(records: PaxRecords, type: string): PaxRecords {
    const name = records.has("GNU.sparse.name") ? "GNU.sparse.name" : "path";
    let result = records;
    for (const key of type === HARD_LINK ? [name, "linkpath"] : [name]) {
      const path = records.get(key);
      if (!path || path.length <= PATH_BYTES_MAX) continue;
      const short = this.#shortened(path.toString("latin1"));
      result = new Map(result).set(key, Buffer.from(short, "latin1"));
    }
    return result;
  }

  /** Moves the extracted files to their places below `directory`, which nothing else may write to. */
  async putInPlace(directory: string, signal: AbortSignal): Promise<void> {
    if (this.#moves.size === 0) return;
    const root = await realpath(directory);
    // The deepest first, while their parents still have short names.
    for (const [place, short] of [...this.#moves].toReversed()) {
      signal.throwIfAborted();
      const parent = pathIn(root, parentOf(place));
      if (!(await realpath(parent, "buffer")).equals(parent))
        throw invalid(
          `the path ${nameOf(place.slice(0, 200))}… of the archive leads through a link`,
        );
      await keepingTimes(parent, () => rename(pathIn(root, short), pathIn(root, place)));
      activityOf(signal)?.step();
    }
    await keepingTimes(Buffer.from(root), () => rmdir(pathIn(root, this.#aside)));
  }

  #shortened(path: string): string {
    let short = "";
    for (const name of path.split("/").filter((one) => one !== "" && one !== ".")) {
      if (name === "..") throw invalid("a path of the archive leads out of the volume");
      short = short === "" ? name : `${short}/${name}`;
      if (short.length <= PATH_BYTES_MAX) continue;
      const place = short;
      short = this.#moves.get(place) ?? `${this.#aside}/${this.#moves.size}`;
      if (this.#moves.set(place, short).size > MOVES_MAX)
        throw new SwarmError(
          "exhausted",
          `too many paths are too long, such as ${nameOf(path.slice(0, 200))}…`,
        );
    }
    return `./${short}`;
  }
}
