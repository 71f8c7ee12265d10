import { linked, type Linked } from "./abort.ts";
import type { Clock } from "./clock.ts";
import { SwarmError } from "./errors.ts";
import { afterAwake } from "./stalls.ts";

/**
 * Makes a child signal of `parent` that aborts after `ms` of awake time (`stalls.ts`) with the reason `late`. Dispose it
 * (`using`) when its work is done.
 */
export function deadline(
  clock: Pick<Clock, "after" | "stalls">,
  ms: number,
  parent: AbortSignal,
  late?: unknown,
): Linked {
  const link = linked(parent);
  // Few deadlines pass, and an error's stack costs more than the rest of this function.
  const cancel = afterAwake(clock, ms, () =>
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

/** A {@link deadline} that also runs during stalls, for a time that was promised to somebody else. */
export function realDeadline(
  clock: Pick<Clock, "after">,
  ms: number,
  parent: AbortSignal,
  late?: unknown,
): Linked {
  return deadline({ after: (waitMs, fire) => clock.after(waitMs, fire) }, ms, parent, late);
}
