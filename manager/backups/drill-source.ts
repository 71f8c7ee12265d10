/** Decides when a scheduled restore drill (a test restore) reads its backups from the off-site repository. Pure. */
import type { Service } from "../../proto/generated.ts";
import type { Store } from "../store/store.ts";
import { drillStatusOf } from "./drill-status.ts";

const HOUR_MS = 3_600_000;
/** Reading from the repository costs traffic, so it is done once a week. */
const EVERY_MS = 7 * 24 * HOUR_MS;
/** How long after a backup its drill waits for the off-site copy. */
const COPY_WAIT_MS = 2 * HOUR_MS;

/**
 * Whether the next drill reads off-site. It reads the nodes' files instead if no drill has passed yet, or the last has
 * failed.
 */
export function isOffsiteTurn(service: Service, { view }: Store, nowMs: number): boolean {
  const [offsite] = view.offsite.all();
  const { passedAtMs, failure, offsiteAtMs } = drillStatusOf(service);
  if (!offsite?.spec || passedAtMs === 0 || failure) return false;
  return Math.abs(nowMs - offsiteAtMs) >= EVERY_MS;
}

/**
 * Whether the drill waits for the off-site copy of the latest backup. Both become due together, and the drill would
 * always be first.
 */
export function awaitsOffsiteCopy(service: Service, store: Store, nowMs: number): boolean {
  const [offsite] = store.view.offsite.all();
  const madeAtMs = service.backupStatus?.madeAtMs ?? 0;
  const isComing = (offsite?.status?.copiedAtMs ?? 0) < madeAtMs && !offsite?.status?.error;
  return (
    isComing && Math.abs(nowMs - madeAtMs) < COPY_WAIT_MS && isOffsiteTurn(service, store, nowMs)
  );
}
