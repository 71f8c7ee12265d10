/** Begins the operations that a schedule finds due. */
import { CLOCK_LOOK_MS, sleep } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Fields } from "../../proto/codec.ts";
import type { DataOperation } from "../../proto/generated.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { Operations } from "./operations.ts";
import { Isolation } from "../store/isolation.ts";

export type Run = Fields<DataOperation>;

/** Handles the error of a scheduled operation that could not begin. The operation stays due, and does not hold up the others. */
export function notBegun(
  error: unknown,
  { kind, subject, serviceId }: Run,
  modules: DataModules,
  signal: AbortSignal,
): void {
  if (signal.aborted || isSwarmError(error, "not-leader")) throw error;
  if (!isSwarmError(error)) {
    const work = { loop: `${kind} schedule`, kind: serviceId ? "service" : "" };
    return new Isolation(work, modules).setAside(serviceId ?? "", error);
  }
  modules.log.warn(
    { kind, subject, reason: error.message },
    "an operation that is due has not begun",
  );
}

export async function runSchedule(
  dueRuns: (
    all: readonly DataOperation[],
    modules: DataModules,
    isolation: Isolation,
  ) => Iterable<Run>,
  operations: Operations,
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  const isolation = new Isolation({ loop: "backup schedule", kind: "service" }, modules);
  for (;;) {
    await sleep(modules.clock, CLOCK_LOOK_MS, signal);
    isolation.release();
    for (const run of dueRuns(operations.table.all(), modules, isolation))
      await operations.begin(run, signal).catch((error) => notBegun(error, run, modules, signal));
  }
}
