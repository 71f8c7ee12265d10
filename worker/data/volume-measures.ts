/** Sizes and times of volumes. They come from find, because the du of uutils gives only the time of the directory itself. */
import { createHash, type Hash } from "node:crypto";
import type { Readable } from "node:stream";
import { chunksOf } from "../../lib/chunks.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { NodeVolume } from "../../proto/generated.ts";
import type { StoredVolume } from "../runtime/node-data.ts";
import { runTool, startTool } from "./tool.ts";

type Measures = Pick<NodeVolume, "sizeBytes" | "changedAtMs">;

export const UNMEASURED: Measures = { sizeBytes: -1, changedAtMs: 0 };

/** Exit code of find: it could not read a file, which may have vanished meanwhile. */
const INCOMPLETE = 1;
const BLOCK_BYTES = 512;

/**
 * Prints a line for each argument: its blocks and its latest mtime, or an empty line if find has failed. A file with
 * hard links counts once. A shell loops over the volumes, since it starts a program for a tenth of what that costs
 * swarmd.
 */
const MEASURE_EACH = `for path; do
  { find -H "$path" -xdev -printf '%y %n %i %b %T@\\n'; echo "exit $?"; } | awk '
    $1 == "exit" { isWhole = NR > 1 && $2 <= ${INCOMPLETE}; next }
    $1 == "d" || $2 == 1 || !seen[$3]++ { blocks += $4 }
    $5 > latest + 0 { latest = int($5) }
    END { if (isWhole) printf "%.0f %.0f", blocks, latest; print "" }' || exit
done`;

/** How many volumes one shell measures. Their lines must fit into the output that `runTool` keeps. */
export const BATCH_MAX = 50;

/** The size of each volume, and the time of its latest change. */
export async function measureEach(
  volumes: readonly StoredVolume[],
  signal: AbortSignal,
): Promise<readonly Measures[]> {
  const all = volumes.map(({ source, path }) => source ?? path);
  const paths = all.filter((path) => path !== "");
  const command = ["sh", "-c", MEASURE_EACH, "sh", ...paths];
  const lines = (paths.length > 0 ? await runTool(command, signal) : "").split("\n");
  return all.map((path) => {
    const found = path !== "" && /^(\d+) (\d+)$/.exec(lines.shift() ?? "");
    if (!found) return UNMEASURED;
    return { sizeBytes: Number(found[1]) * BLOCK_BYTES, changedAtMs: Number(found[2]) * 1000 };
  });
}

/** The size of a volume, and the time of its latest change. */
export async function measure(volume: StoredVolume, signal: AbortSignal): Promise<Measures> {
  return (await measureEach([volume], signal))[0] ?? UNMEASURED;
}

/** How GNU's find, and then BusyBox's, prints the size and the ctime of a file. */
const PRINTS = [
  ["-printf", "%s %C@\\n"],
  ["-exec", "stat", "-c", "%s %z", "{}", "+"],
];

/**
 * A digest of the sizes and ctimes of all files below `path`. Comparing two digests detects changes even if the clock
 * is wrong.
 */
export async function fingerprintOf(path: string, signal: AbortSignal): Promise<string> {
  let reason = "";
  for (const print of PRINTS) {
    const tool = startTool(["find", `${path}/`, ...print], signal);
    let hash: Hash | undefined;
    for await (const chunk of chunksOf(tool.child.stdout as Readable))
      (hash ??= createHash("sha256")).update(chunk);
    await tool.ended([0, INCOMPLETE]);
    if (hash) return hash.digest("hex");
    reason = tool.messages();
  }
  throw failedPrecondition(`find failed: ${reason}`);
}
