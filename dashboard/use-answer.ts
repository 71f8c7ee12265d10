import { useEffect, useState } from "preact/hooks";
import { read } from "./api.ts";
import type { Input } from "../client/api.ts";
import type { RouteKey, ResponseOf } from "../contract/routes/table.ts";
import { messageOf } from "../lib/errors.ts";
import { usePage } from "./page-context.ts";
import type { View } from "./screens/view.ts";

const REFRESH_MS = 15_000;

export interface Answer<T> {
  readonly value: T | undefined;
  /** The error of the last request; empty if it succeeded. */
  readonly error: string;
}

/**
 * Reads `route` from the server when a screen opens. It reads again when `key` changes, the server is back, or the user's
 * rights have changed. The previous response is shown until a new one arrives.
 */
export function useAnswer<K extends RouteKey>(
  route: K,
  input: Input<K>,
  key: unknown,
): Answer<ResponseOf<K>> {
  const [answer, setAnswer] = useState<Answer<ResponseOf<K>>>({ value: undefined, error: "" });
  const { revision } = usePage().contact;
  useEffect(() => {
    const closing = new AbortController();
    read(route, input, closing.signal).then(
      (value) => setAnswer({ value, error: "" }),
      (cause: unknown) => {
        if (closing.signal.aborted) return;
        setAnswer(({ value }) => ({ value, error: messageOf(cause) }));
      },
    );
    return () => closing.abort();
  }, [route, "id" in input && input.id, key, revision]);
  return answer;
}

/** A key for lists whose changes have no events. They are read again after an action, and from time to time. */
export function useRefreshKey({ changes, now }: View): string {
  return `${changes} ${usePage().done} ${Math.floor(now / REFRESH_MS)}`;
}
