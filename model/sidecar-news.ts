import { isDeepStrictEqual } from "node:util";
import { TaskState, type TaskStatus } from "../proto/generated.ts";

type Status = Pick<TaskStatus, "state" | "message" | "err" | "container">;

/**
 * Whether a running task's new status differs only in its sidecars. It then keeps its times: one that is not essential
 * may fail for ever, and each restart would begin the delays that count from the task's start again.
 */
export function isOnlySidecarNews(before: Status | null, after: Status): boolean {
  const own = ({ state, message, err, container }: Status): object => ({
    state,
    message,
    err,
    container: { ...container, extras: [] },
  });
  if (before?.state !== TaskState.RUNNING || !before.container || !after.container) return false;
  return after.container.extras.length > 0 && isDeepStrictEqual(own(before), own(after));
}
