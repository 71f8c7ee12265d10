/** Begins the runs that copy backups off-site. */
import { CLOCK_LOOK_MS, sleep } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { DataOperationPhase as Phase, type DataOperation } from "../../../proto/generated.ts";
import { hasEnded } from "../backups/operation-table.ts";
import type { Operations } from "../backups/operations.ts";
import type { Client } from "../../node-work/client.ts";
import type { DataModules } from "../modules.ts";

/** The operation that brings the repository up to date. */
export const OFFSITE_RUN = { kind: "offsite", subject: "the swarm" } as const;

/** Without new backups, the swarm's state is copied this often. */
const EVERY_MS = 3_600_000;
/** How often a client looks whether the run before its own has ended. */
const WAIT_LOOK_MS = 250;

/** Whether a run is due. One that has failed is repeated by its own delays. */
export function isRunDue(
  operations: readonly DataOperation[],
  setAtMs: number,
  nowMs: number,
): boolean {
  const runs = operations.filter(({ kind }) => kind === OFFSITE_RUN.kind);
  if (!runs.every(hasEnded)) return false;
  const lastMs = Math.max(0, ...runs.map(({ dueAtMs }) => dueAtMs).filter((ms) => ms <= nowMs));
  const isNew = ({ kind, phase, untilMs }: DataOperation): boolean =>
    kind === "backup" && phase === Phase.SUCCEEDED && untilMs >= lastMs && untilMs <= nowMs;
  return (
    (lastMs < setAtMs && setAtMs <= nowMs) || nowMs - lastMs >= EVERY_MS || operations.some(isNew)
  );
}

/** Begins a run after each backup, and every hour, until `signal` aborts. */
export async function runOffsiteSchedule(
  operations: Operations,
  { store, clock, log }: DataModules,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await sleep(clock, CLOCK_LOOK_MS, signal);
    const [offsite] = store.view.offsite.all();
    if (!offsite?.spec || offsite.isRestoring) continue;
    if (!isRunDue(operations.table.all(), offsite.setAtMs, clock.now())) continue;
    await operations.begin(OFFSITE_RUN, signal).catch((error: unknown) => {
      if (signal.aborted || !isSwarmError(error) || error.code === "not-leader") throw error;
      log.warn({ reason: error.message }, "an off-site copy that is due has not begun");
    });
  }
}

/** Waits for a run that is under way, because it may have missed the latest backup. Then it makes one for the client. */
export async function copyNow(
  operations: Operations,
  { clock }: DataModules,
  client: Client,
): Promise<void> {
  if (operations.isUnderWay(OFFSITE_RUN)) client.report({ step: "offsite-wait" });
  while (operations.isUnderWay(OFFSITE_RUN)) await sleep(clock, WAIT_LOOK_MS, client.signal);
  await operations.perform(OFFSITE_RUN, client);
}
