import { closeSync, openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { join } from "node:path";
import { tryOr } from "./errno.ts";
import { failedPrecondition, type SwarmError } from "./errors.ts";

/** The format of a file that does not contain a format number. */
export const FIRST_FORMAT = 1;

export interface FileFormat {
  /** Path within the directory; `*` matches any one name. */
  readonly path: string;
  readonly newest: number;
  /** Number of bytes that `formatOf` needs. @default the whole file */
  readonly startBytes?: number;
  /** Returns the format number in the file, {@link FIRST_FORMAT} if there is none. Does not detect damage. */
  readonly formatOf: (content: Buffer) => number;
}

export const TEXT_START_BYTES = 128;
const TEXT_START = /^skep [a-z ]+ (\d+)[ \n]/;

/** The format number in a first line such as `skep network maps 2`. */
export function textFormat(content: Buffer): number {
  const [, format] = TEXT_START.exec(content.toString("latin1", 0, TEXT_START_BYTES)) ?? [];
  return format === undefined ? FIRST_FORMAT : Number(format);
}

export function jsonFormat(content: Buffer): number {
  try {
    const value = JSON.parse(content.toString()) as { readonly version?: unknown } | null;
    return typeof value?.version === "number" ? value.version : FIRST_FORMAT;
  } catch (error) {
    if (error instanceof SyntaxError) return FIRST_FORMAT;
    throw error;
  }
}

/**
 * The error for a file that a newer version has written. The file is intact, so the message must not suggest to
 * remove it.
 */
export function newerFormat(what: string, found: number, newest: number): SwarmError {
  return failedPrecondition(
    `${what} has format ${found} and was written by a newer version of swarmd: this one reads up to ` +
      `format ${newest}. Nothing was changed; start the newer version again`,
    { details: { file: what, format: `${found}`, newest: `${newest}` } },
  );
}

/**
 * Checks all files of `formats` that exist in `directory`. Changes none.
 * @throws SwarmError `failed-precondition` that names the first file with a newer format
 */
export function refuseNewer(directory: string, formats: readonly FileFormat[]): void {
  for (const { path, newest, startBytes, formatOf } of formats)
    for (const file of filesAt(directory, path.split("/"))) {
      // An unreadable file is skipped here: code that needs it reports the error.
      const content = tryOr(() => readStart(file, startBytes), undefined);
      const found = content ? formatOf(content) : FIRST_FORMAT;
      if (found > newest) throw newerFormat(file, found, newest);
    }
}

function filesAt(directory: string, [name, ...rest]: readonly string[]): readonly string[] {
  if (name === undefined) return [directory];
  const names = name === "*" ? tryOr(() => readdirSync(directory), []) : [name];
  return names.toSorted().flatMap((each) => filesAt(join(directory, each), rest));
}

function readStart(file: string, bytes: number | undefined): Buffer {
  if (bytes === undefined) return readFileSync(file);
  const fd = openSync(file, "r");
  try {
    const start = Buffer.alloc(bytes);
    return start.subarray(0, readSync(fd, start, 0, bytes, 0));
  } finally {
    closeSync(fd);
  }
}
