import type { VolumeBackup } from "../../contract/api/data-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { groupBy } from "../../lib/group-by.ts";
import type { State } from "./states.ts";

/** The backups of all volumes of a replica, from one moment. A backup without `Set` stands alone. */
export interface BackupSet extends VolumeBackup {
  /** `service.slot` */
  readonly replica: string;
  readonly volumes: readonly string[];
  /** Undefined if it was removed. */
  readonly service: Service | undefined;
}

/** The newest first. */
export function setsOf(
  backups: readonly VolumeBackup[],
  services: readonly Service[],
): readonly BackupSet[] {
  const named = new Map(services.map((service) => [service.Spec.Name, service]));
  const sets = [...groupBy(backups, (one) => one.Set ?? one.ID).values()].map((files) => {
    const first = files[0]!;
    return {
      ...first,
      // Only a node with all of its files can restore it.
      StoredOn: first.StoredOn.filter(({ Node }) =>
        files.every((file) => file.StoredOn.some((place) => place.Node === Node)),
      ),
      Size: files.reduce((sum, { Size }) => sum + Size, 0),
      replica: first.ID.slice(0, first.ID.indexOf("/")),
      volumes: files.map(({ Volume }) => Volume),
      service: named.get(first.Service),
    };
  });
  return sets.toSorted((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
}

/**
 * The result of a set's drill: a test restore into temporary volumes, followed by the service's check. The managers
 * remember only the latest pass, so an older set that has passed has no result.
 */
export function drillState({ Set: set, ID, IsSetIncomplete, service }: BackupSet): State {
  const { FailedSets = [], PassedSets = [] } = service?.DrillStatus ?? {};
  if (IsSetIncomplete) return { tone: "bad", text: "incomplete" };
  if (FailedSets.includes(set ?? ID)) return { tone: "bad", text: "drill failed" };
  if (PassedSets.includes(set ?? ID)) return { tone: "good", text: "drill passed" };
  return { tone: "idle", text: "no drill result" };
}
