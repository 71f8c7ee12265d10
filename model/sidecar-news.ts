import { isDeepStrictEqual } from "node:util";
import { TaskState, type TaskStatus } from "../proto/generated.ts";

type Status = Pick<TaskStatus, "state" | "message" | "err" | "container">;

/**
 * Whether a running task's new status differs only in its sidecars, image volumes or changed files. Such a status keeps
 * the task's timestamps. Otherwise each restart of a non-essential sidecar, which may fail forever, would reset the
 * delays that count from the task's start.
 */
export function isOnlySidecarNews(before: Status | null, after: Status): boolean {
  const own = ({ state, message, err, container }: Status): object => ({
    state,
    message,
    err,
    container: {
      ...container,
      extras: [],
      imageVolumes: [],
      filledImageVolumes: [],
      changedFiles: [],
      setAsideFiles: [],
    },
  });
  if (before?.state !== TaskState.RUNNING || !before.container || !after.container) return false;
  const { extras, imageVolumes, filledImageVolumes, changedFiles, setAsideFiles } = after.container;
  const hasNews =
    extras.length > 0 ||
    imageVolumes.length !== before.container.imageVolumes.length ||
    !isDeepStrictEqual(filledImageVolumes, before.container.filledImageVolumes) ||
    !isDeepStrictEqual(changedFiles, before.container.changedFiles) ||
    !isDeepStrictEqual(setAsideFiles, before.container.setAsideFiles);
  return hasNews && isDeepStrictEqual(own(before), own(after));
}
