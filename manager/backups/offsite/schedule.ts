/** When backups are copied off-site. */
import { sleep } from "../../../lib/clock.ts";
import { isDue } from "../../../lib/schedule.ts";
import {
  DataOperationPhase as Phase,
  type DataOperation,
  type Offsite,
} from "../../../proto/generated.ts";
import { hasEnded } from "../operation-table.ts";
import type { Operations } from "../operations.ts";
import type { Run } from "../schedule-loop.ts";
import type { Client } from "../../node-work/client.ts";
import type { StoreView } from "../../store/tables.ts";
import type { DataModules } from "../../volumes/modules.ts";

/** The operation that brings the repository up to date. */
export const OFFSITE_RUN = { kind: "offsite", subject: "the swarm" } as const;

/** Without new backups, the swarm's state is copied this often. */
const EVERY_MS = 3_600_000;
/** Nothing expires in an append-only repository, and each snapshot makes every listing slower. The doctor warns after six hours. */
const APPEND_ONLY_EVERY_MS = 4 * EVERY_MS;
/** The delay between a deployment and its off-site copy, so that the copy does not compete with the rollout. */
const RELEASE_DELAY_MS = 60_000;
/** How often a user's request polls for the end of a run that is under way. */
const WAIT_LOOK_MS = 250;

/**
 * A run is due after each backup, deployment and change of the settings, and at least every `everyMs`. None is due
 * while another is unfinished, since a failed run has its own retries.
 */
export function isRunDue(
  operations: readonly DataOperation[],
  setAtMs: number,
  nowMs: number,
  releasesMs: readonly number[] = [],
  everyMs: number = EVERY_MS,
): boolean {
  const runs = operations.filter(({ kind }) => kind === OFFSITE_RUN.kind);
  if (!runs.every(hasEnded)) return false;
  const lastMs = Math.max(0, ...runs.map(({ dueAtMs }) => dueAtMs).filter((ms) => ms <= nowMs));
  const made = operations.filter(
    ({ kind, phase }) => kind === "backup" && phase === Phase.SUCCEEDED,
  );
  const eventsMs = [
    setAtMs,
    ...made.map(({ untilMs }) => untilMs),
    ...releasesMs.map((ms) => ms + RELEASE_DELAY_MS),
  ];
  return isDue({ rule: { everyMs }, lastMs, eventsMs }, nowMs);
}

/** When stacks were last deployed, and when services got the images that the repository lacks. */
function releaseTimes(view: StoreView, { status }: Offsite): readonly number[] {
  const copied = new Set(status?.imageIds);
  const lacking = [...view.keptImage.all()].filter(({ imageId }) => !copied.has(imageId));
  return [
    ...[...view.stack.all()].map(({ releases }) => releases.at(-1)?.timeMs ?? 0),
    ...lacking.map(({ meta }) => meta?.updatedAtMs ?? 0),
  ];
}

export function* dueCopies(
  all: readonly DataOperation[],
  { store, clock }: DataModules,
): Iterable<Run> {
  const [offsite] = store.view.offsite.all();
  if (!offsite?.spec || offsite.isRestoring) return;
  const everyMs = offsite.status?.isAppendOnly ? APPEND_ONLY_EVERY_MS : EVERY_MS;
  if (isRunDue(all, offsite.setAtMs, clock.now(), releaseTimes(store.view, offsite), everyMs))
    yield OFFSITE_RUN;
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
