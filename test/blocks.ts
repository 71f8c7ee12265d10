/** Reads the blocks of the event loop that processes have written with `lib/block-log.ts`. */
import fs from "node:fs";
import path from "node:path";
import { BLOCK_LOG, logBlocks } from "../lib/block-log.ts";

/** Returns a function for the longest block in `file` since its last call, in ms of CPU time; undefined if there is none. */
export function blocksIn(file: string = process.env[BLOCK_LOG] ?? ""): () => number | undefined {
  const read = (): string => (fs.existsSync(file) ? fs.readFileSync(file, "latin1") : "");
  let from = read().length;
  return () => {
    const lines = read().slice(from).split("\n").slice(0, -1);
    from += lines.reduce((sum, line) => sum + line.length + 1, 0);
    return lines.length > 0
      ? lines.reduce((most, line) => Math.max(most, Number(line)), 0)
      : undefined;
  };
}

/** The longest block of all daemons. If there are none, that of the harness, which includes its own preparations. */
interface LongestBlock {
  readonly of: "swarmd" | "harness";
  readonly ms: number;
}

/** Makes this process, and each swarmd that it starts from now on, log its blocks in `directory`. Each result is that since the last. */
export function watchBlocks(directory: string): () => LongestBlock {
  const [daemons, own] = [path.join(directory, "blocks"), path.join(directory, "own-blocks")];
  process.env[BLOCK_LOG] = daemons;
  logBlocks(own);
  const [ofDaemons, ofHarness] = [blocksIn(daemons), blocksIn(own)];
  return () => {
    const [ms, ownMs = 0] = [ofDaemons(), ofHarness()];
    return ms === undefined ? { of: "harness", ms: ownMs } : { of: "swarmd", ms };
  };
}
