import { Condition } from "../../lib/condition.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";

/** Calls `look` now and after each commit, until it returns a result or throws. */
export async function untilStored<T>(
  store: Store,
  look: (view: StoreView) => T | undefined,
  signal: AbortSignal,
): Promise<T> {
  const changed = new Condition();
  const unsubscribe = store.onCommit(() => changed.notifyAll());
  try {
    for (;;) {
      const answer = look(store.view);
      if (answer !== undefined) return answer;
      await changed.wait(signal);
    }
  } finally {
    unsubscribe();
  }
}
