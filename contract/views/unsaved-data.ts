/** The data of services that no backup can have, whatever their schedules say. */
import type { Mount, Service } from "../api/service-types.ts";
import type { Task } from "../api/types.ts";
import { writesData } from "../bind-mount.ts";
import { isOnDisk } from "../local-volume.ts";
import { changedFiles } from "./changed-files.ts";
import { containerSpecs } from "./containers.ts";
import { serviceName, tasksByService } from "./swarm.ts";

/** Whether a user has said that the service's data is disposable, or saved in another way. */
export function needsNoBackup({ Spec: { Labels } }: Service): boolean {
  return Labels?.["skep.backup.none"] === "true" && Labels["skep.backup.schedule"] === undefined;
}

/** Empty for a mount without data, and for a local volume. */
function outsideText(mount: Mount, { Spec, BackupCoverage }: Service): string {
  const { Type = "bind", Source = "", ReadOnly, VolumeOptions } = mount;
  if (Type === "bind") return writesData(mount, Spec.Labels) ? `the bind mount ${Source}` : "";
  if (ReadOnly || Source === "") return "";
  if (Type === "cluster") return `the cluster volume ${Source}`;
  const { Name: driver = "", Options } = VolumeOptions?.DriverConfig ?? {};
  const fileSystem = Options?.["type"] ?? "";
  if (Type !== "volume" || fileSystem === "tmpfs") return "";
  // A volume that looks local in the spec may have been created on the nodes as a remote one. `BackupCoverage` lists
  // those.
  if (isOnDisk({ driver, fileSystem }))
    return BackupCoverage?.RemoteVolumes?.includes(Source) ? `the remote volume ${Source}` : "";
  return `the volume ${Source} on ${driver === "" || driver === "local" ? fileSystem : driver}`;
}

/** Each piece of data that no backup can include, in words and with its service. */
export function outsideBackups(
  services: readonly Service[],
  tasks: readonly Task[],
): readonly string[] {
  const byService = tasksByService(tasks);
  return services
    .filter((service) => !needsNoBackup(service))
    .flatMap((service) => {
      const mounts = containerSpecs(service.Spec).flatMap(({ Mounts = [] }) => Mounts);
      const files = changedFiles(service.Spec, byService.get(service.ID) ?? []);
      const texts = new Set([
        ...mounts.map((mount) => outsideText(mount, service)),
        ...files.map(({ target }) => `the changes to the file ${target}`),
      ]);
      return [...texts].filter(Boolean).map((text) => `${text} (${serviceName(service)})`);
    });
}
