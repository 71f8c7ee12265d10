/** Begins the operations that a schedule finds due. */
import { CLOCK_LOOK_MS, sleep } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import type { Fields } from "../../../proto/codec.ts";
import type { DataOperation } from "../../../proto/generated.ts";
import type { DataModules } from "../modules.ts";
import type { Operations } from "./operations.ts";

export type Run = Fields<DataOperation>;

/** A run that could not begin stays due, and does not hold up the others. */
export function notBegun(
  error: unknown,
  { kind, subject }: Run,
  { log }: DataModules,
  signal: AbortSignal,
): void {
  if (signal.aborted || !isSwarmError(error) || error.code === "not-leader") throw error;
  log.warn({ kind, subject, reason: error.message }, "an operation that is due has not begun");
}

export async function runSchedule(
  dueRuns: (all: readonly DataOperation[], modules: DataModules) => Iterable<Run>,
  operations: Operations,
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await sleep(modules.clock, CLOCK_LOOK_MS, signal);
    for (const run of dueRuns(operations.table.all(), modules))
      await operations.begin(run, signal).catch((error) => notBegun(error, run, modules, signal));
  }
}
