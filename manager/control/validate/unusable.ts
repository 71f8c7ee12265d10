import { nextRunAt, type Schedule } from "../../../lib/cron.ts";
import { inField, messageOf, invalid } from "../../../lib/errors.ts";
import { allOf } from "../../../model/workload.ts";
import { MountType, type ServiceSpec } from "../../../proto/generated.ts";

/** Schedules have no year, so the search for a run can begin at any time. */
const ANY_TIME_MS = Date.UTC(2024, 0);
const VOLUME_NAME = /^[a-zA-Z0-9][\w.-]*$/;

export function checkRuns({ cron }: Schedule): void {
  let reason = "no such date exists, so it would never run";
  try {
    if (nextRunAt({ cron: cron.trim(), timeZone: "" }, ANY_TIME_MS) < Infinity) return;
  } catch (error) {
    reason = messageOf(error);
  }
  throw invalid(
    `invalid schedule "${cron}": ${reason}. Its fields are minute, hour, day, month and weekday`,
  );
}

/** The names of local volumes. Other drivers have their own rules, and templates are expanded later. */
function volumeNames(spec: ServiceSpec | null): readonly string[] {
  return allOf(spec?.task, "mounts")
    .filter(
      ({ type, volume }) =>
        type === MountType.VOLUME && (volume?.driver?.name || "local") === "local",
    )
    .map(({ source }) => source)
    .filter((name) => name !== "" && !name.includes("{{"));
}

/** Throws `invalid` for a schedule that never runs, or a volume that no node can create, unless `before` has it too. */
export function checkUsable(spec: ServiceSpec, before: ServiceSpec | null): void {
  for (const [field, label] of [
    ["schedule", "skep.schedule"],
    ["volumeBackup", "skep.backup.schedule"],
  ] as const) {
    const schedule = spec[field];
    if (schedule && schedule.cron !== before?.[field]?.cron)
      inField(label, () => checkRuns(schedule));
  }
  const stored = new Set(volumeNames(before));
  const wrong = volumeNames(spec).find((name) => !VOLUME_NAME.test(name) && !stored.has(name));
  if (wrong !== undefined)
    throw invalid(
      `invalid volume name "${wrong}": use letters and digits, followed by those or "_.-". For a directory of the node, use type=bind with an absolute path`,
    );
}
