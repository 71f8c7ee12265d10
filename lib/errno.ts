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
