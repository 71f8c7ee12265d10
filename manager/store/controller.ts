import { linked, onAbort } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import type { Cancel } from "../../lib/clock.ts";
import type { WithFaults } from "../../lib/faults.ts";
import type { Kind } from "./schema.ts";
import type { Store } from "./store.ts";
import type { StoreEvent, StoreView } from "./tables.ts";
import type { Isolation } from "./isolation.ts";

/**
 * The shortest wait between two calls of `act` while an object that has failed is set aside for a later retry. That
 * object's own timer may be overdue, and the controller would spin on it.
 */
const FAILING_WAIT_MS_MIN = 250;

/** The store, and those of the base modules that a part of the manager uses. */
export type WithStore<Used extends keyof BaseModules = keyof BaseModules> = Pick<
  BaseModules,
  Used
> &
  WithFaults & { readonly store: Store };

/**
 * A controller reacts to the store in two phases. `mark` runs while a commit is applied and only records what changed.
 * `act` runs afterwards, plans on the current view and writes through `store.update`.
 */
export interface Controller {
  /** The kinds of objects it watches. Events of other kinds neither mark nor wake it. */
  readonly kinds: readonly Kind[];
  /**
   * The objects for which the controller has failed, and that it skips until their retry. `act` is called again when
   * one of them is due.
   */
  readonly isolation?: Isolation;
  /** Marks an object again whose retry is due. Without it, `act` has to find the work itself. */
  retry?(id: string): void;
  /**
   * Marks everything in the initial state that needs work. `wake` triggers another `act`, for controllers that also
   * react to something other than the store.
   */
  init?(view: StoreView, wake: () => void): void;
  /**
   * Records what `event` makes dirty. No I/O, no writes. Without it, `act` has to find the work itself. If it throws, the
   * controller ends, and the signal of an `act` that is under way aborts.
   */
  mark?(event: StoreEvent): void;
  /**
   * Handles everything that is marked or due. Marks made in the meantime lead to another call.
   * @returns milliseconds until the next call without a new event; undefined = none
   */
  act(signal: AbortSignal): Promise<number | undefined>;
}

/**
 * Runs `controller` until `signal` aborts. Calls `act` once at the start, then after relevant commits and whenever
 * the time it returned is over. Commits that arrive while `act` runs are handled together by the next call.
 */
export async function runController(
  controller: Controller,
  { store, clock }: WithStore<"clock">,
  outer: AbortSignal,
): Promise<void> {
  using life = linked(outer);
  const { signal } = life;
  const wakeup = new AutoResetEvent();
  let cancelTimer: Cancel = () => {};
  let failure: { readonly error: unknown } | undefined;
  const unsubscribe = store.onCommit(({ events }) => {
    let concerns = false;
    for (const event of events) {
      if (!controller.kinds.includes(event.kind)) continue;
      concerns = true;
      try {
        controller.mark?.(event);
      } catch (error) {
        // The commit goes on. The controller has missed a change, so it must write nothing more.
        failure ??= { error };
        life.abort();
      }
    }
    if (concerns) wakeup.set();
  });
  const release = onAbort(signal, () => wakeup.set());
  try {
    controller.init?.(store.view, () => wakeup.set());
    wakeup.set();
    for (;;) {
      await wakeup.wait();
      if (signal.aborted) break;
      for (const id of controller.isolation?.release() ?? []) controller.retry?.(id);
      let wait = await controller.act(signal);
      const retryMs = controller.isolation?.waitMs;
      if (retryMs !== undefined)
        wait = Math.max(FAILING_WAIT_MS_MIN, Math.min(wait ?? Infinity, retryMs));
      if (wait === undefined) continue;
      cancelTimer();
      // Rounded up: a fraction too small to advance the clock would repeat the call forever.
      cancelTimer = clock.after(Math.max(0, Math.ceil(wait)), () => wakeup.set());
    }
  } catch (error) {
    if (!failure && (!signal.aborted || error !== signal.reason)) throw error;
  } finally {
    life.abort();
    release();
    unsubscribe();
    cancelTimer();
  }
  if (failure) throw failure.error;
}
