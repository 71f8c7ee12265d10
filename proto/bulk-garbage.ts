import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** A young-generation collection starts after this many bytes. Each message is copied about four times in transit. */
const COLLECT_AFTER_BYTES = 2 << 20;

let passedBytes = 0;
let collect: ((options: { readonly type: "minor" }) => void) | undefined;

/**
 * Counts a message that may carry bulk data, and returns it. Such messages leave large buffers behind, but so few
 * objects that V8 does not collect its young generation. It would mark the whole heap for every 64 MB of buffers
 * instead, which halves the speed of a transfer and keeps 100 MB of garbage. Node.js offers `gc` only through its flag.
 */
export function asBulk(message: Buffer): Buffer {
  passedBytes += message.length;
  if (passedBytes < COLLECT_AFTER_BYTES) return message;
  passedBytes = 0;
  if (!collect) setFlagsFromString("--expose-gc");
  collect ??= runInNewContext("gc") as NonNullable<typeof collect>;
  collect({ type: "minor" });
  return message;
}
