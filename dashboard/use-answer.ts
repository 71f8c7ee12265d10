import { useEffect, useState } from "preact/hooks";
import { read } from "./api.ts";
import type { Query } from "../client/api.ts";

/** What the engine has answered last. */
export interface Answer<T> {
  readonly value: T | undefined;
  /** Why there is no newer answer; empty when there is one. */
  readonly error: string;
}

/**
 * Reads `path` from the engine when a screen opens, and again when `key` changes. What is known
 * is shown until there is something newer.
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
