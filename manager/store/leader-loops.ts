import { InvariantError } from "../../lib/assert.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep } from "../../lib/clock.ts";
import { Scope } from "../../lib/scope.ts";
import { isLeadershipLoss } from "./store.ts";

/** Delay before a failed loop is restarted, milliseconds. */
const RESTART_DELAY_MS = 1_000;

type Modules = Pick<BaseModules, "clock" | "log" | "faults">;

/** A loop that runs only on the leader, until its signal aborts. */
export type LeaderLoop = (signal: AbortSignal) => Promise<void>;

/**
 * Keeps one loop running. Loss of leadership ends it, since the leadership's signal aborts soon after. A broken
 * invariant is rethrown. After any other failure the error is logged and noted, and the loop restarts from the store, which
 * holds all its state.
 */
async function supervise(
  name: string,
  loop: LeaderLoop,
  { clock, log, faults }: Modules,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      await loop(signal);
      return;
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof InvariantError) throw error;
      if (isLeadershipLoss(error)) log.info({ loop: name }, "loop interrupted: leadership is lost");
      else log.error({ loop: name, err: error }, "a leader loop failed; restarting it");
      faults?.failed({ loop: name }, error);
      await sleep(clock, RESTART_DELAY_MS, signal).catch(() => {});
    }
  }
}

/** Runs all `loops` concurrently until `signal` aborts, and waits until every one has ended. */
export async function runLeadership(
  loops: Readonly<Record<string, LeaderLoop>>,
  modules: Modules,
  signal: AbortSignal,
): Promise<void> {
  const scope = new Scope(signal);
  for (const [name, loop] of Object.entries(loops))
    scope.run((inner) => supervise(name, loop, modules, inner));
  await scope.join();
}
