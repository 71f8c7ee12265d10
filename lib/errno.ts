/** Whether `error` is an error of the operating system, with one of `codes` if any are given. */
export function isErrnoException(
  error: unknown,
  ...codes: string[]
): error is NodeJS.ErrnoException & { readonly code: string } {
  if (!(error instanceof Error) || !("code" in error) || typeof error.code !== "string")
    return false;
  return codes.length === 0 ? "errno" in error : codes.includes(error.code);
}

/** A handler for `catch` that returns `fallback` if {@link isErrnoException} holds, and rethrows other errors. */
export function onErrno<T>(fallback: T, ...codes: string[]): (error: unknown) => T {
  return (error) => {
    if (isErrnoException(error, ...codes)) return fallback;
    throw error;
  };
}

/** The result of a synchronous `call`, with its errors handled by {@link onErrno}. */
export function tryOr<T>(call: () => T, fallback: T, ...codes: string[]): T {
  try {
    return call();
  } catch (error) {
    return onErrno(fallback, ...codes)(error);
  }
}

/** LevelDB passes on no errno. Its message for a failed call ends with the system's text, after the file's path. */
const ERRNO_BY_TEXT: Readonly<Record<string, string>> = {
  "No space left on device": "ENOSPC",
  "Disk quota exceeded": "EDQUOT",
  "Quota exceeded": "EDQUOT",
  "Read-only file system": "EROFS",
};

/** Whether `error` or one of its causes has one of `codes`, which are those of the operating system or of LevelDB. */
export function isCausedBy(error: unknown, ...codes: string[]): boolean {
  if (!(error instanceof Error)) return false;
  const text = isErrnoException(error, "LEVEL_IO_ERROR") && /: ([^:]*)$/.exec(error.message)?.[1];
  if (text && codes.includes(ERRNO_BY_TEXT[text] ?? "")) return true;
  return isErrnoException(error, ...codes) || isCausedBy(error.cause, ...codes);
}
