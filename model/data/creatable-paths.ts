/**
 * Decides which missing bind sources a new task may create. A directory that has ever had data must not be created
 * again, as after a failed mount, or the replica would start empty. In doubt, the node rejects the task and names the
 * path.
 */
import { cleanPath } from "../../contract/bind-mount.ts";
import { createdPaths, MAY_CREATE_LABEL } from "../../contract/api/labels.ts";
import { directoriesBefore } from "./task-notes.ts";
import type { VolumeLookup } from "./volume-copies.ts";
import type { Annotations, Service, TaskOrigin } from "../../proto/generated.ts";

/**
 * The service's annotations for a new task in `slot`, which is 0 for a global service.
 * @param isForSpec whether the task is created for the service's spec, and not to replace one that has failed or moved
 */
export function withCreatablePaths(
  { spec, previousSpec }: Service,
  slot: number,
  { origin, isForSpec }: { readonly origin: TaskOrigin | null; readonly isForSpec: boolean },
  { isMissingEverywhere, directory }: VolumeLookup,
): Annotations | null {
  const { annotations = null } = spec ?? {};
  const listed = createdPaths(annotations?.labels);
  if (!annotations || listed.length === 0) return annotations;
  // For a global service, nodes do not report on paths and tasks do not record where they wrote. Any earlier task counts
  // as having run.
  const isGlobal = slot === 0;
  const hasRun = isGlobal ? origin !== null : directoriesBefore({ origin }) !== undefined;
  const earlier = isForSpec ? createdPaths(previousSpec?.annotations?.labels) : listed;
  const paths = listed
    .filter((path) => !hasRun || !earlier.includes(path))
    .filter((path) => !directory(cleanPath(path)))
    .filter((path) => isGlobal || isMissingEverywhere(cleanPath(path)));
  return { ...annotations, labels: { ...annotations.labels, [MAY_CREATE_LABEL]: paths.join(":") } };
}
