/** How recently the data of some services was saved. */
import type { OffsiteContents } from "../../contract/api/offsite-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { ago, humanDuration } from "../../lib/ago.ts";
import { groupBy } from "../../lib/group-by.ts";
import { isBackedUp, isLastBackupLost, volumesToSave } from "../../contract/views/backups.ts";
import { byTime } from "../../contract/views/by-time.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { needsNoBackup, outsideBackups } from "../../contract/views/unsaved-data.ts";
import { localVolumes } from "../../contract/views/volumes.ts";

export type OffsiteReach = Pick<
  OffsiteContents,
  "IsSet" | "CopiedAt" | "IsOnOwnDisk" | "LackingServiceIDs" | "IsRestoring"
>;

export interface LastBackup {
  /** `partial`: some data has a backup, and some has none. `unknown`: it is saved with a service that the caller cannot see. `lost`: a last backup is gone. */
  readonly State: "saved" | "partial" | "none" | "lost" | "not-needed" | "unknown";
  /** The last good backup of the least recently saved volume, among those that have one. */
  readonly At?: string | undefined;
  /** Whether the last backups are all off-site. Absent without a backup, or if that could not be read. */
  readonly IsOffsite?: boolean | undefined;
  /** With `none`: when the first scheduled backup is due, if none has been tried. */
  readonly FirstDueAt?: string | undefined;
  /**
   * With `none`: services that were removed or renamed may have left backup sets (each is one backup of all volumes of
   * a replica).
   */
  readonly MayHaveEarlier?: boolean | undefined;
  /** The data without a backup, such as `the volume shop_db`. */
  readonly Unsaved: readonly string[];
}

/** The times of a volume's last good backups, one for each service whose backup sets may include it. */
type Saved = readonly string[] | "none" | "not-needed" | "unknown";

/**
 * The services whose backup sets include the volumes of `service`. Under the swarm's backup schedule, these may be
 * other services.
 */
function coveringServicesOf(
  service: Service,
  named: ReadonlyMap<string, Service>,
): readonly Service[] {
  const { Schedule, SavedWith = [] } = service.BackupCoverage ?? {};
  if (Schedule) return SavedWith.flatMap((name) => named.get(name) ?? []);
  return isBackedUp(service) || service.BackupStatus?.LastSuccessAt ? [service] : [];
}

/** Whether the service's last update has added the volume after that time. */
function isAddedAfter(at: string, volume: string, service: Service): boolean {
  const { Spec, PreviousSpec = Spec, UpdateStatus } = service;
  const isNew = localVolumes(Spec).includes(volume) && !localVolumes(PreviousSpec).includes(volume);
  return isNew && Date.parse(UpdateStatus?.StartedAt ?? "") > Date.parse(at);
}

function savedOf(
  volume: string,
  users: readonly Service[],
  named: ReadonlyMap<string, Service>,
): Saved {
  const scheduled = users.filter(isBackedUp);
  if (scheduled.length === 0 && users.some(needsNoBackup)) return "not-needed";
  const times = (scheduled.length > 0 ? scheduled : users).flatMap((user) => {
    const all = coveringServicesOf(user, named).map(
      ({ BackupStatus }) => BackupStatus?.LastSuccessAt ?? "",
    );
    return all.some((at) => at === "" || isAddedAfter(at, volume, user)) ? [] : all;
  });
  if (times.length > 0) return times;
  return scheduled.some((user) => coveringServicesOf(user, named).length === 0)
    ? "unknown"
    : "none";
}

/** When all of `coveringServices` will have made their first backup; nothing if one has tried already, or has a schedule of its own. */
function firstDue(coveringServices: readonly Service[]): Pick<LastBackup, "FirstDueAt"> {
  const times = coveringServices.flatMap(({ BackupCoverage }) => BackupCoverage?.FirstDueAt ?? []);
  const isKnown = times.length > 0 && times.length === coveringServices.length;
  return isKnown ? { FirstDueAt: times.toSorted(byTime).at(-1) } : {};
}

/** Returns a function that judges some of `all` services. Volumes may be shared with the others. */
export function lastBackups(
  all: readonly Service[],
  offsite: OffsiteReach | undefined,
  nodes?: readonly Node[],
): (services: readonly Service[]) => LastBackup {
  const volumesOf = (service: Service): readonly string[] =>
    volumesToSave(service).filter((one) => !service.BackupCoverage?.RemoteVolumes?.includes(one));
  const named = new Map(all.map((service) => [serviceName(service), service]));
  const mounts = all.flatMap((service) => volumesOf(service).map((name) => ({ name, service })));
  const byVolume = groupBy(mounts, ({ name }) => name);
  const isCopied = (at: string): boolean =>
    Boolean(offsite?.IsSet && !offsite.IsOnOwnDisk) &&
    Date.parse(offsite?.CopiedAt ?? "") >= Date.parse(at);
  return (services) => {
    const volumes = [...new Set(services.flatMap(volumesOf))].map((name) => {
      const users = (byVolume.get(name) ?? []).map(({ service }) => service);
      return { name, saved: savedOf(name, users, named) };
    });
    const Unsaved = [
      ...volumes.flatMap(({ name, saved }) => (saved === "none" ? `the volume ${name}` : [])),
      ...outsideBackups(services, []),
    ];
    const coveringServices = services.flatMap((service) => coveringServicesOf(service, named));
    if (coveringServices.some((one) => isLastBackupLost(one, nodes, offsite)))
      return { State: "lost", Unsaved };
    const times = volumes.flatMap(({ saved }) => (typeof saved === "string" ? [] : saved));
    const [At] = times.toSorted(byTime);
    const isLacking = coveringServices.some(({ ID }) => offsite?.LackingServiceIDs?.includes(ID));
    const IsOffsite = At && offsite ? times.every(isCopied) && !isLacking : undefined;
    const last = { At, IsOffsite, Unsaved };
    if (Unsaved.length > 0 && At) return { State: "partial", ...last };
    if (Unsaved.length > 0) return { State: "none", ...last, ...firstDue(coveringServices) };
    if (volumes.some(({ saved }) => saved === "unknown")) return { State: "unknown", Unsaved };
    return { State: At ? "saved" : "not-needed", ...last };
  };
}

/** `3 hours ago, off-site`, `none`, `not needed`. */
export function lastBackupText(backup: LastBackup, nowMs: number): string {
  const { State, At, IsOffsite, MayHaveEarlier, FirstDueAt } = backup;
  if (MayHaveEarlier) return "none recorded";
  const firstInMs = Date.parse(FirstDueAt ?? "") - nowMs;
  if (firstInMs > 0) return `none yet, first in ${humanDuration(firstInMs).toLowerCase()}`;
  if (At === undefined) return State.replace("-", " ");
  const age = ago(At, nowMs).toLowerCase();
  if (State === "partial") return `none of some data, the rest ${age}`;
  if (IsOffsite === undefined) return `${age}, off-site unknown`;
  return `${age}, ${IsOffsite ? "off-site" : "not off-site"}`;
}
