/** When a scheduled drill reads its sets from the off-site repository. Changes nothing. */
import type { Service } from "../../proto/generated.ts";
import type { Store } from "../store/store.ts";
import { drillStatusOf } from "./drill-status.ts";

const HOUR_MS = 3_600_000;
/** Reading from there costs traffic, so it is done once a week. */
const EVERY_MS = 7 * 24 * HOUR_MS;
/** How long after a backup its drill waits for the copy. */
const COPY_WAIT_MS = 2 * HOUR_MS;

/** A drill that is urgent, because none has passed or the last has failed, takes the nodes' files. */
export function isOffsiteTurn(service: Service, { view }: Store, nowMs: number): boolean {
  const [offsite] = view.offsite.all();
  const { passedAtMs, failure, offsiteAtMs } = drillStatusOf(service);
  if (!offsite?.spec || passedAtMs === 0 || failure) return false;
  return Math.abs(nowMs - offsiteAtMs) >= EVERY_MS;
}

/** A backup makes both its drill and its copy due. Without waiting, the drill would always come first. */
export function awaitsOffsiteCopy(service: Service, store: Store, nowMs: number): boolean {
  const [offsite] = store.view.offsite.all();
  const madeAtMs = service.backupStatus?.madeAtMs ?? 0;
  const isComing = (offsite?.status?.copiedAtMs ?? 0) < madeAtMs && !offsite?.status?.error;
  return (
    isComing && Math.abs(nowMs - madeAtMs) < COPY_WAIT_MS && isOffsiteTurn(service, store, nowMs)
  );
}
