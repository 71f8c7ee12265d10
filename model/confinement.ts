/**
 * A process that an operator (a role below admin) has specified is *confined*: its node runs it only under an account
 * that an admin has granted, and lets it gain no privileges. Managers see only the text of `user`, so the node checks
 * which account that names there.
 */
import { codec, make } from "../proto/codec.ts";
import type {
  Cluster,
  Confinement,
  ProcessSpec,
  Service,
  ServiceSpec,
  TaskSpec,
} from "../proto/generated.ts";
import { ownerOf } from "./owner.ts";
import { withRegistryAuth } from "./workload.ts";

/** The one account that every operator may use. */
export const NOBODY = "nobody";

/** Whether the spec openly asks for root, or chooses its groups. Only admins may do that. */
export function asksForRootOrGroups({ user, groups }: ProcessSpec): boolean {
  return /^(|root|0+)$|:/.test(user) || groups.length > 0;
}

/**
 * Whether an admin has to grant `user` on any node. A numeric id needs a grant only on nodes where it belongs to an
 * account, so the node decides.
 */
export function needsGrant(user: string): boolean {
  return user !== NOBODY && !/^\d+$/.test(user);
}

/** Programs, libraries, their settings, and the sockets and databases from which the C library takes accounts. */
const SYSTEM_PATH =
  /^\/(etc|usr(?!\/(local\/)?(share|src)\/)|s?bin|lib\w*|nix|proc|sys|dev|run|var\/(run|db|lib\/(sss|samba|misc|extrausers)))(\/|$)|^\/var(\/lib)?$/;

/**
 * Whether a confined process may not mount anything at the normalised `path`. The helper programs that start its
 * commands run as root and see its mounts, whose content the process controls. So no mount may cover system files, or
 * contain one of the `others`, which a symbolic link could then redirect there.
 */
export function isUnsafeTarget(path: string, others: readonly string[]): boolean {
  return SYSTEM_PATH.test(path) || others.some((other) => `${other}/`.startsWith(`${path}/`));
}

/** The accounts that the entries `ACCOUNT` and `TEAM:ACCOUNT` grant to the services of `team`. */
export function grantedAccounts(entries: readonly string[], team: string): readonly string[] {
  return entries.flatMap((entry) => {
    const [first = "", account] = entry.split(":");
    if (account === undefined) return first;
    return first === team ? account : [];
  });
}

/** The confinement of what an operator runs in a task of the service. */
export function confinementFor(
  service: Service | undefined,
  cluster: Cluster | undefined,
): Confinement {
  const entries = cluster?.spec?.processAccounts ?? [];
  return make("Confinement", { accounts: grantedAccounts(entries, ownerOf(service?.spec)) });
}

/**
 * The confinement of the commands that managers run in the service's tasks: to approve a step of an update (a gate), or
 * for a backup. Null if they are not confined.
 */
export function commandConfinementOf(
  service: Service | undefined,
  cluster: Cluster | undefined,
): Confinement | null {
  const task = service?.spec?.task;
  const isConfined =
    task?.runtime === "process" && service?.confinedUsers.includes(task.process.user);
  return isConfined ? confinementFor(service, cluster) : null;
}

/** The confinement of the service's new tasks; null if they have none. */
export function confinementOf(service: Service, cluster: Cluster | undefined): Confinement | null {
  const confinement = commandConfinementOf(service, cluster);
  return confinement && !isEquivalent(service.spec?.task ?? null, service.unconfinedTask)
    ? confinement
    : null;
}

/** The fields of a task spec that determine what the task can do: all but its credentials and the restart counter. */
function effectiveFields(task: TaskSpec): Uint8Array {
  const networks = task.networks.map((network) => ({ ...network, nodeNetwork: "" }));
  return codec("TaskSpec").encode(withRegistryAuth({ ...task, networks, forceUpdate: 0 }, ""));
}

export function isEquivalent(a: TaskSpec | null, b: TaskSpec | null): boolean {
  if (!a || !b) return false;
  return Buffer.compare(effectiveFields(a), effectiveFields(b)) === 0;
}

/** The commands that managers run in the tasks of a service. */
function commandsOf(spec: ServiceSpec | null): readonly string[] {
  const { command = "", check = "" } = spec?.volumeBackup ?? {};
  return [spec?.release?.gateCommand ?? "", command, check];
}

/**
 * Whether `spec` runs nothing that `before` did not: its task spec is equivalent, and it has no new gate or backup
 * command.
 */
export function runsTheSame(spec: ServiceSpec | null, before: ServiceSpec | null): boolean {
  const commands = commandsOf(before);
  return (
    isEquivalent(before?.task ?? null, spec?.task ?? null) &&
    commandsOf(spec).every((one, at) => one === "" || one === commands[at])
  );
}
