import { useEffect, useState } from "preact/hooks";
import { read } from "./api.ts";
import type { Query } from "../client/api.ts";

/** The server's latest response. */
export interface Answer<T> {
  readonly value: T | undefined;
  /** The error of the last request; empty if it succeeded. */
  readonly error: string;
}

/**
 * Reads `path` from the server when a screen opens, and again when `key` changes. The previous response is shown until
 * a new one arrives.
 */
export function useAnswer<T>(path: string, query: Query, key: unknown): Answer<T> {
  const [answer, setAnswer] = useState<Answer<T>>({ value: undefined, error: "" });
  useEffect(() => {
    const closing = new AbortController();
    read<T>(path, query, closing.signal).then(
      (value) => setAnswer({ value, error: "" }),
      (cause: unknown) => {
        if (closing.signal.aborted) return;
        const error = cause instanceof Error ? cause.message : String(cause);
        setAnswer(({ value }) => ({ value, error }));
      },
    );
    return () => closing.abort();
  }, [path, key]);
  return answer;
}
