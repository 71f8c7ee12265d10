import { linked, type Linked } from "./abort.ts";
import type { Clock } from "./clock.ts";
import { SwarmError } from "./errors.ts";
import { afterAwake } from "./stalls.ts";

/**
 * Makes a child signal of `parent` that aborts after `ms` with the reason `late`. Time in which this thread is blocked
 * or its machine is paused does not count (`stalls.ts`). Dispose it (`using`) when its work is done.
 */
export function deadline(
  clock: Pick<Clock, "after" | "stalls">,
  ms: number,
  parent: AbortSignal,
  late?: unknown,
): Linked {
  const link = linked(parent);
  // The error is created only when the deadline passes. Few do, and its stack costs more than the rest of this
  // function.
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
