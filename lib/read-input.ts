import { createReadStream } from "node:fs";
import { addAbortSignal, type Readable } from "node:stream";
import { pathBytes } from "./byte-paths.ts";
import { invalid } from "./errors.ts";
import { readWhole } from "./read-whole.ts";

/** Maximum size of a file that is read whole. No setting, secret or Compose file may be nearly as large. */
export const INPUT_BYTES_MAX = 16 << 20;

/**
 * Reads a file that a user has named; `-` is standard input. Pipes and devices have no size, so bytes are counted.
 * @throws SwarmError `invalid` above {@link INPUT_BYTES_MAX}; the errors of the file system; `AbortError`
 */
export async function readInput(path: string, signal?: AbortSignal): Promise<Buffer> {
  const input: Readable = path === "-" ? process.stdin : createReadStream(pathBytes(path));
  return readWhole(signal ? addAbortSignal(signal, input) : input, INPUT_BYTES_MAX, () => {
    const name = path === "-" ? "standard input" : path;
    const text = `${name} is larger than ${INPUT_BYTES_MAX >> 20} MiB: is it the right file?`;
    return invalid(text);
  });
}
