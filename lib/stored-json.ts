/** The one reader of stored JSON files. Its errors name the file, and never quote the content, which may be secret. */
import { readFile } from "node:fs/promises";
import { isErrnoException } from "./errno.ts";
import { hasReason, messageOf, SwarmError } from "./errors.ts";
import { readIfThere } from "./read-if-there.ts";

export interface StoredJson<T> {
  /** What to do about a damaged file, as a sentence. @default to check the disk, and put back a copy */
  readonly advice?: string;
  /** Whether the content has the right shape. An exception counts as false. @default any object or list */
  readonly fits?: (content: T) => boolean;
}

const ADVICE = "Check the disk, and put back a copy of the file";

/** Whether the file was read, and has the wrong content. */
export function isDamagedFile(error: unknown): error is SwarmError {
  return hasReason(error, "damaged-file");
}

/** A handler for `catch` that returns `fallback` for a damaged file, and rethrows other errors. */
export function onDamagedFile<const T>(fallback: T): (error: unknown) => T {
  return (error) => {
    if (isDamagedFile(error)) return fallback;
    throw error;
  };
}

function parse<T>(text: string, file: string, { advice = ADVICE, fits }: StoredJson<T>): T {
  let finding = text.trim() === "" ? "it is empty" : "it is not valid JSON";
  try {
    const content = JSON.parse(text) as T;
    finding = "it has the wrong content";
    if (typeof content === "object" && content !== null && (fits?.(content) ?? true))
      return content;
  } catch {
    // The parser's error is dropped, because its message quotes the content.
  }
  throw new SwarmError("failed-precondition", `${file} is damaged: ${finding}. ${advice}`, {
    details: { reason: "damaged-file", file },
  });
}

/**
 * Undefined if there is no such file.
 * @throws SwarmError `failed-precondition` if it is damaged, `invalid` if it cannot be read
 */
export function readJsonSync<T>(file: string, how: StoredJson<T> = {}): T | undefined {
  const content = readIfThere(file);
  return content && parse(content.toString(), file, how);
}

/** Like {@link readJsonSync}, for a file that a power failure may truncate: a damaged one counts as missing. */
export function readJsonIfSound<T>(file: string, how: StoredJson<T> = {}): T | undefined {
  try {
    return readJsonSync(file, how);
  } catch (error) {
    return onDamagedFile(undefined)(error);
  }
}

/** Like {@link readJsonSync}. An error of the operating system keeps its code, and gets the path if it lacks it. */
export async function readJson<T>(
  file: string,
  how: StoredJson<T> = {},
  read: (file: string, encoding: "utf8") => Promise<string> = readFile,
): Promise<T | undefined> {
  const text = await read(file, "utf8").catch((error: unknown) => {
    if (isErrnoException(error, "ENOENT", "ENOTDIR")) return undefined;
    if (isErrnoException(error) && !error.path) error.message = `${messageOf(error)} '${file}'`;
    throw error;
  });
  return text === undefined ? undefined : parse(text, file, how);
}
