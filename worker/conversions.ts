/**
 * Converts what releases before 0.6.0 have left beside a volume. The volumes of a Docker Engine are outside the state
 * directory, and the engine may be down at the start, so each volume is converted when it is opened. The rules of
 * `node/conversions.ts` apply.
 */
import fs from "node:fs";
import { dirname, join } from "node:path";
import { incomingName } from "../contract/local-volume.ts";
import { syncPathSync } from "../lib/durable-file.ts";

/**
 * Undoes a replacement of a volume's data that release 0.3.0 began, and that was killed before its commit. That release
 * moved the old data into the incoming volume (`NAME.skep-incoming`, which receives the new data), and that volume is
 * discarded after a failure.
 * @param path the volume's data directory, which is missing
 */
export function convertInterruptedSwap(path: string, disk: Pick<typeof fs, "renameSync">): void {
  const replaced = join(incomingName(dirname(path)), "replaced");
  if (!fs.existsSync(replaced)) return;
  disk.renameSync(replaced, path);
  syncPathSync(dirname(path));
}
