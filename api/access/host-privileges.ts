import { isHarmlessTmpfsOption } from "../../lib/docker-api/tmpfs.ts";
import { SERVICE_OPTIONS } from "../../lib/options/table.ts";
import { asksForRootOrGroups } from "../../model/process-user.ts";
import { tmpfsOptionsOf } from "../../model/tmpfs.ts";
import { codec, make } from "../../proto/codec.ts";
import {
  MountType,
  type ContainerSpec,
  type Mount,
  type ProcessSpec,
  type TaskSpec,
} from "../../proto/generated.ts";
import { withRegistryAuth, type Workload } from "../../model/workload.ts";
import { optionValue } from "../translate/extensions.ts";
import { containersOf, hooksOf } from "../../model/containers.ts";

/** Options of a volume driver can mount any path or device of the node. */
function mountPrivileges(mount: Mount): readonly string[] {
  const { type, source, volume } = mount;
  if (type === MountType.TMPFS)
    return tmpfsOptionsOf(mount)
      .filter((option) => !isHarmlessTmpfsOption(option))
      .map((option) => `the tmpfs option ${option}`);
  if (type === MountType.BIND || type === MountType.NPIPE) return [`the node's ${source}`];
  const options = Object.keys(volume?.driver?.options ?? {});
  return options.length > 0 ? [`options of the volume ${source}`] : [];
}

function commonPrivileges({ mounts, capabilityAdd, sysctls }: Workload): readonly string[] {
  return [
    ...mounts.flatMap(mountPrivileges),
    ...capabilityAdd.map((capability) => `the capability ${capability}`),
    ...Object.keys(sysctls).map((key) => `the sysctl ${key}`),
  ];
}

function optionPrivileges(task: TaskSpec): readonly string[] {
  return Object.values(SERVICE_OPTIONS).flatMap((option) =>
    [optionValue({ task }, option) ?? []]
      .flat()
      .flatMap((value) => option.adminOnly?.(typeof value === "string" ? value : "")[1] ?? []),
  );
}

function containerPrivileges(container: ContainerSpec): readonly string[] {
  const { seccomp, apparmor, selinuxContext } = container.privileges ?? {};
  // An SELinux type such as spc_t is unconfined, and a level gives access to the files of other containers.
  const isRelabelled = Object.values(selinuxContext ?? {}).some(Boolean);
  const isOpen = seccomp || apparmor?.mode === "disabled" || isRelabelled;
  return [
    ...optionPrivileges(make("TaskSpec", { runtime: "container", container })),
    ...commonPrivileges(container),
    ...(hooksOf(container).some(({ privileged }) => privileged) ? ["a privileged hook"] : []),
    ...(isOpen ? ["a container with reduced protection"] : []),
  ];
}

/** A process sees the node's own files, and can open every socket that its user and groups may open. */
function processPrivileges(process: ProcessSpec): readonly string[] {
  const isOrdinary = !asksForRootOrGroups(process);
  return [
    ...commonPrivileges(process),
    ...(isOrdinary ? [] : ["a process without an ordinary user (--user), or with groups"]),
  ];
}

/**
 * The fields of a task spec that determine what the task can do: all but its credentials and the restart counter.
 */
function effectiveFields(task: TaskSpec): Uint8Array {
  const networks = task.networks.map((network) => ({ ...network, nodeNetwork: "" }));
  return codec("TaskSpec").encode(withRegistryAuth({ ...task, networks, forceUpdate: 0 }, ""));
}

/** Whether tasks of both specs can do the same. */
export function isEquivalent(a: TaskSpec | null, b: TaskSpec | null): boolean {
  return a !== null && b !== null && Buffer.compare(effectiveFields(a), effectiveFields(b)) === 0;
}

/**
 * Describes the privileges that a task has on its node beyond those of an ordinary container. A user who may
 * request them can control the node, and with it the swarm. `networks` are the names of the task's networks.
 */
export function hostPrivileges(
  task: TaskSpec | null,
  networks: readonly string[],
): readonly string[] {
  const host = networks.includes("host") ? ["the node's own network"] : [];
  switch (task?.runtime) {
    case "container":
      return [...host, ...new Set(containersOf(task).flatMap(containerPrivileges))];
    case "process":
      return [...host, ...optionPrivileges(task), ...processPrivileges(task.process)];
    case "generic":
      return [`a task of the kind ${task.generic.kind}`];
    default:
      return host;
  }
}
