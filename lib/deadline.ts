import { linked, type Linked } from "./abort.ts";
import type { Clock } from "./clock.ts";
import { SwarmError } from "./errors.ts";

/**
 * Makes a child signal of `parent` that aborts after `ms` with the reason `late`. Dispose it (`using`) when its
 * work is done.
 */
export function deadline(
  clock: Pick<Clock, "after">,
  ms: number,
  parent: AbortSignal,
  late?: unknown,
): Linked {
  const link = linked(parent);
  // Few deadlines pass, and an error's stack costs more than the rest of this function.
  const cancel = clock.after(ms, () =>
    link.abort(late ?? new SwarmError("deadline", `no answer within ${ms / 1_000} s`)),
  );
  return {
    signal: link.signal,
    abort: (reason) => link.abort(reason),
    [Symbol.dispose]() {
      cancel();
      link[Symbol.dispose]();
    },
  };
}
