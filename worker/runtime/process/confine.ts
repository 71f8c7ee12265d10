/**
 * The node's checks of a "confined" process: one that an operator (a role below admin) has specified, and that may run
 * only under an account that an admin has granted (model/confinement.ts). Managers do not know the node's accounts and
 * files.
 */
import { existsSync, lstatSync, realpathSync } from "node:fs";
import { posix } from "node:path";
import { tryOr } from "../../../lib/errno.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { BRIEF, runProgram } from "../../../lib/run-program.ts";
import { isUnsafeTarget, NOBODY } from "../../../model/confinement.ts";
import {
  MountType,
  type Confinement,
  type Mount,
  type ProcessSpec,
} from "../../../proto/generated.ts";
import { accountOf } from "../identity.ts";
import type { Privileges } from "./sandbox.ts";

const STICKY = 0o1000;
const WRITABLE_BY_OTHERS = 0o022;
const OPEN_TO_ALL = 0o001;

export function ungranted(account: string): SwarmError {
  return new SwarmError(
    "denied",
    `an operator's process may not have the account ${account} of this node. Use ${NOBODY} or a number ` +
      "without an account, or ask an admin to grant it: swarm update --process-accounts",
  );
}

/** The name of an account that is only in a directory such as LDAP; empty if there is none. */
async function directoryAccountOf(uid: number): Promise<string> {
  // Exit status 2 means that there is no entry. Any other failure refuses the task.
  const script = 'getent passwd "$1" || [ $? = 2 ]';
  const entry = await runProgram(["/bin/sh", "-c", script, "skep-account", String(uid)], BRIEF);
  return entry.split(":")[0]?.trim() ?? "";
}

/**
 * The privileges of a confined process.
 * @throws SwarmError `denied` if its id belongs to an account that was not granted
 */
export async function confined(
  privileges: Privileges,
  { user, groups }: ProcessSpec,
  { accounts }: Confinement,
): Promise<Privileges> {
  const account = accountOf(privileges.uid) || (await directoryAccountOf(privileges.uid));
  const isGranted = accounts.includes(user) || accounts.includes(account);
  if (!isGranted && account !== "" && account !== NOBODY) throw ungranted(account);
  // Only an admin can have added groups to the spec.
  const keepsGroups = isGranted || groups.length > 0;
  return { ...privileges, groups: keepsGroups ? privileges.groups : [], noNewPrivileges: true };
}

/** Whether only root can change what `path` refers to, and it is not inside a private directory such as swarmd's. */
function isSettled(path: string): boolean {
  if (path === "/") return true;
  // A path that is missing now could be created as a link before it is used.
  if (!existsSync(path)) return false;
  const parent = posix.dirname(path);
  const { uid, mode } = lstatSync(realpathSync(parent));
  const isFixed = !(mode & WRITABLE_BY_OTHERS) || (mode & STICKY && lstatSync(path).uid === 0);
  return Boolean(uid === 0 && mode & OPEN_TO_ALL && isFixed) && isSettled(parent);
}

/**
 * Checks the mounts, with expanded targets, against the node's links and owners. None may cover `stateDir`, which has
 * the sources of the others. Bind mounts are exempt, since only an admin can add them.
 * @throws SwarmError `denied`
 */
export function checkMounts(mounts: readonly Mount[], stateDir: string): void {
  const paths = mounts.map(({ target }) => [target, tryOr(() => realpathSync(target), target)]);
  for (const [at, { type, target, volume }] of mounts.entries()) {
    const others = [stateDir, ...paths.toSpliced(at, 1).flat()];
    const isUnsafe = paths[at]?.some((path) => isUnsafeTarget(path, others) || !isSettled(path));
    if (type !== MountType.BIND && isUnsafe)
      throw new SwarmError(
        "denied",
        `an operator's process may not mount anything at ${target}. Choose an existing directory that root ` +
          "has made for data, such as one below /srv, and that contains no other mount",
      );
    // Another task could replace the directory by a link before it is mounted.
    if (volume?.subpath)
      throw new SwarmError(
        "denied",
        `an operator's process may mount only whole volumes, not ${volume.subpath}`,
      );
  }
}
