import { isDeepStrictEqual } from "node:util";
import { TaskState, type TaskStatus } from "../proto/generated.ts";

type Status = Pick<TaskStatus, "state" | "message" | "err" | "container">;

/**
 * Whether a running task's new status differs only in its sidecars. It then keeps its times: one that is not essential
 * may fail for ever, and each restart would begin the delays that count from the task's start again. The same holds
 * for its image volumes, which an upgraded node reports late, and for the files that it has written to.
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
