import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { CurrentUser } from "../lib/current-user.ts";
import { shellWord } from "../lib/words.ts";

/**
 * One line for a user whose session manager (systemd-logind, recognised by its files) removes files that their
 * swarmd needs at the last logout. Empty when nothing is removed.
 */
export function lingerAdvice(
  { name, uid }: Pick<CurrentUser, "name" | "uid">,
  isThere: (path: string) => boolean = existsSync,
): string {
  const isManaged = uid !== 0 && isThere(`/run/systemd/users/${uid}`);
  if (!isManaged || isThere(`/var/lib/systemd/linger/${name}`)) return "";
  return (
    "When you log out, systemd removes the socket of swarmd and the secrets of its tasks. " +
    `To keep them: loginctl enable-linger ${name}`
  );
}

/** Tells where the state from before a manager's repair is, and how to restore it. */
export function undoAdvice(replaced: string): string {
  return (
    `The previous state is untouched, in ${replaced}. To restore it, stop swarmd, run this command and start ` +
    `swarmd again:\n\n    swarmd raft undo --state-dir ${shellWord(dirname(replaced))}\n\n` +
    "It holds the swarm's secrets: remove it when you no longer need it.\n"
  );
}

/** For a node whose engine is in a swarm of its own. */
export const IN_DOCKER_SWARM: string =
  "The Docker Engine of this node is in Docker's own swarm mode, whose ports and overlay networks collide with Skep's. " +
  'To move that swarm to Skep, run "swarm migrate plan" on one of its managers.';
