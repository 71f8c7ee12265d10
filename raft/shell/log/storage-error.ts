import { isCausedBy } from "../../../lib/errno.ts";
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";

/** The error for a failed read or write of the state directory. It ends the member. */
export function storageError(what: string, directory: string, cause: unknown): SwarmError {
  return isCausedBy(cause, "ENOSPC", "EDQUOT")
    ? new SwarmError(
        "exhausted",
        `${what} ${directory} failed because the disk is full: free some space and start swarmd again. ` +
          'If a task has filled it, "docker system df -v" names its container, and "docker rm -f CONTAINER" removes it. ' +
          'If "df -i" shows that no inodes are left, remove files',
        { cause },
      )
    : new SwarmError(
        "internal",
        `${what} ${directory} failed (${messageOf(cause)}): check the disk, then start swarmd again`,
        { cause },
      );
}

/**
 * The error for state that has lost data which the member had acknowledged. Such a member must not vote: it could
 * help to commit a second history.
 */
export function damaged(directory: string, finding: string, cause?: unknown): SwarmError {
  return new SwarmError(
    "internal",
    `the Raft state in ${directory} is damaged: ${finding}. This manager does not use it. If ` +
      "others are up, run 'swarm leave --force' on this node, join it again with a token ('swarm join-token " +
      "manager' on one of them tells how), and demote and remove its old node. If it is the only one, " +
      "restore a backup, or keep what is readable: 'swarm init --force-new-cluster'",
    { details: { directory, finding }, cause },
  );
}

/** Whether `error` was made by {@link damaged}, even if it has passed through other layers. */
export function isDamaged(error: unknown): boolean {
  return isSwarmError(error, "internal") && error.details["finding"] !== undefined;
}
