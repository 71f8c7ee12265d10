/**
 * Advice about volumes that only an image declares (`VOLUME` in its Dockerfile). Nodes keep such a volume for the
 * replica's next task, but it may have no scheduled backups, and it makes updates stop-first, which causes downtime.
 * Also warns of anonymous volumes that are lost with their task, unless the service accepts that with the label
 * `skep.volume=start-empty`.
 */
import type { NodeVolume } from "../contract/api/data-types.ts";
import type { Service } from "../contract/api/service-types.ts";
import type { Task } from "../contract/api/types.ts";
import { holdsNothing } from "../contract/bind-mount.ts";
import { IMAGE_PATH_LABEL, imageVolumeOwner, ownerInName } from "../contract/image-volume.ts";
import { isBackedUp } from "../contract/views/backups.ts";
import { interruptionNote, seemsToStartFirst } from "./interruption.ts";

interface ImageVolume {
  readonly serviceId: string;
  readonly hasData: boolean;
  readonly advice: string;
}

/** The service's image volumes that a container has. */
function keptBy({ Spec }: Service, volumes: readonly NodeVolume[]): readonly NodeVolume[] {
  const owner = imageVolumeOwner(Spec.Name ?? "", Spec.Labels);
  return volumes.filter(
    ({ Name, IsMounted }) => owner !== "" && IsMounted && ownerInName(Name) === owner,
  );
}

function notesOn(
  service: Service,
  volumes: readonly NodeVolume[],
  runningCount: number,
): readonly string[] {
  const { Spec } = service;
  const paths = [
    ...new Set(keptBy(service, volumes).flatMap((one) => one.Labels[IMAGE_PATH_LABEL] ?? [])),
  ];
  if (paths.length === 0) return [];
  const unsaved =
    Spec.Labels?.["skep.backup.none"] !== "true" &&
    !isBackedUp(service) &&
    `${Spec.Name} keeps ${paths.join(", ")} in a volume of its image, which has no scheduled backups. ` +
      'If those files matter, set a backup schedule. If not, add skep.backup.none: "true" to its deploy.labels.';
  // A task with an image volume is updated stop-first even if its spec says start-first. If the spec itself implies
  // stop-first, the deployment's plan already warns of the downtime, so do not repeat that here.
  const interrupted = seemsToStartFirst(Spec) && interruptionNote(Spec, runningCount, paths);
  return [unsaved, interrupted].flatMap((note) => note || []);
}

export interface ImageVolumes {
  readonly risky: readonly ImageVolume[];
  readonly notes: readonly string[];
}

/** What there is to say about the volumes of the running tasks of `services`. */
export function imageVolumesOf(
  services: readonly Service[],
  allTasks: readonly Task[],
  Volumes: readonly NodeVolume[],
): ImageVolumes {
  const tasks = allTasks.filter(
    ({ DesiredState, Status }) => DesiredState === "running" && Status.State === "running",
  );
  if (tasks.length === 0) return { risky: [], notes: [] };
  const mounted = Volumes.filter(({ Mount }) => Mount && !holdsNothing(Mount.Target));
  const anonymous = tasks.flatMap(({ ID, ServiceID: serviceId = "" }) => {
    const { Name: name, Labels } = services.find((one) => one.ID === serviceId)?.Spec ?? {};
    if (Labels?.["skep.volume"] === "start-empty") return [];
    return mounted
      .filter(({ Mount }) => Mount?.TaskID === ID)
      .map(({ Mount, IsEmpty }) => {
        const advice = `the image of ${name} declares a volume at ${Mount?.Target}, which ends with its task. To keep such files, name the path under volumes`;
        return { serviceId, hasData: !IsEmpty, advice };
      });
  });
  return {
    risky: anonymous,
    notes: services.flatMap((one) =>
      notesOn(one, Volumes, tasks.filter(({ ServiceID }) => ServiceID === one.ID).length),
    ),
  };
}
