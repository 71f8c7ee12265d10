/**
 * Runs one system call for each of many files in an external program. In Node.js, each call would cost a round trip to
 * an I/O thread.
 */
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { linked } from "../../../lib/abort.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { feed, startTool } from "../tool.ts";
import { NAMES_AT_ONCE, namesOf } from "./listing.ts";
import type { Placed } from "./path-order.ts";
import { batchesOf, mapped } from "./spool.ts";

const FOR_EACH = ["xargs", "--null", "--no-run-if-empty"];
const END_OF_NAME = Buffer.of(0);

export interface Inode {
  readonly inode: string;
  readonly links: number;
}

/** `files` in their order, each with the inode at its `place`. Throws if one has none. */
export async function* withInodes<T extends { readonly place: Buffer }>(
  files: AsyncIterable<T>,
  signal: AbortSignal,
): AsyncIterable<readonly [T, Inode]> {
  using run = linked(signal);
  // Exit with 255, the only code that stops xargs. If it went on after a failure, later output lines would be matched to
  // the wrong files.
  const stat = ["sh", "-c", 'all=$(stat -c "%i %h" -- "$@") || exit 255; echo "$all"', "sh"];
  const tool = startTool([...FOR_EACH, ...stat], run.signal);
  // The batches of files whose output has not arrived yet. The pipes' buffers limit their number.
  const asked: T[][] = [];
  const names = mapped(batchesOf(files, NAMES_AT_ONCE), (batch) => {
    asked.push(batch.toReversed());
    return Buffer.concat(batch.flatMap(({ place }) => [place, END_OF_NAME]));
  });
  feed(tool, names);
  try {
    for await (const line of createInterface(tool.child.stdout as Readable)) {
      const file = asked[0]?.pop();
      if (!file) throw new SwarmError("internal", "stat has given too many answers");
      if (asked[0]?.length === 0) asked.shift();
      const [inode = "", links] = line.split(" ");
      yield [file, { inode, links: Number(links) }];
    }
    await tool.ended();
    if (asked.length > 0) throw new SwarmError("internal", "stat has given too few answers");
  } finally {
    run.abort();
  }
}

/** Makes a hard link of each of `files` at the same path in `to`, which is absolute and has the directories already. */
export async function linkAll(
  files: AsyncIterable<Placed>,
  { from, to }: { readonly from: string; readonly to: string },
  signal: AbortSignal,
): Promise<void> {
  const cp = ["cp", "--link", "--no-dereference", "--parents", `--target-directory=${to}`, "--"];
  const tool = startTool([...FOR_EACH, ...cp], signal, { keepsOutput: true, cwd: from });
  feed(tool, namesOf(files));
  await tool.ended();
}
