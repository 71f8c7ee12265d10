import { useEffect, useState } from "preact/hooks";
import { browserClock } from "./browser-clock.ts";

/**
 * The result of `compute`, which is too slow to run during rendering: it is computed after the page is drawn, and again
 * when one of `keys` changes. Undefined until then.
 */
export function useLater<T>(compute: () => T, keys: readonly unknown[]): T | undefined {
  const [value, setValue] = useState<T>();
  useEffect(() => browserClock.after(0, () => setValue(() => compute())), keys);
  return value;
}
