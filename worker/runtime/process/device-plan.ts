import { existsSync, statSync } from "node:fs";
import { failedPrecondition, invalid, SwarmError } from "../../../lib/errors.ts";
import type { GenericResource } from "../../../proto/generated.ts";
import { cdiEdits, readCdi, type CdiHook } from "../cdi.ts";
import { taskDevices, type DeviceNode } from "../devices.ts";
import type { MountEntry } from "./mount-plan.ts";

export interface DevicePlan {
  readonly nodes: readonly DeviceNode[];
  readonly mounts: readonly MountEntry[];
  /** `KEY=value` entries. */
  readonly env: readonly string[];
  /** Ids of the groups that may use the devices. */
  readonly groups: readonly number[];
}

const NONE: DevicePlan = { nodes: [], mounts: [], env: [], groups: [] };

/** CDI kind under which NVIDIA's tools describe GPUs; the names include their ids. */
const NVIDIA_GPU = "nvidia.com/gpu";

/**
 * Hooks that prepare a container's own root file system for the device, with links to libraries and the linker's
 * cache. The node's own root needs none of that.
 */
const ROOT_HOOKS = new Set(["createContainer", "startContainer"]);

/** Throws `failed-precondition` if a hook is required for the device to work as described. */
function refuseHooks(hooks: readonly CdiHook[], hasRoot: boolean): void {
  const needed = hooks.find(({ hookName }) => hasRoot || !ROOT_HOOKS.has(hookName));
  if (!needed) return;
  const { path, hookName } = needed;
  const way = ROOT_HOOKS.has(hookName) ? "without a root file system of its own" : "as containers";
  throw failedPrecondition(
    `a device of the task needs ${path} to be run (CDI hook ${hookName}), which is done for containers ` +
      `only: run the service ${way}`,
    { details: { reason: "not-supported", field: hookName } },
  );
}

/**
 * Plans the devices of a process, with CDI devices resolved by the specifications in `cdiDirs`. `hasRoot` says
 * whether the task has its own root file system. Of GPUs assigned by id, those with a CDI description become
 * devices; the others are only named in the task's environment. Throws `invalid` or `not-found` for what is not a
 * device of this node.
 */
export function planDevices(
  asked: readonly string[],
  assigned: readonly GenericResource[],
  cdiDirs: readonly string[],
  hasRoot: boolean,
): DevicePlan {
  const { nodes, cdi, gpus } = taskDevices(asked, assigned);
  if (nodes.length + cdi.length + gpus.length === 0) return NONE;
  const described = readCdi(cdi.length + gpus.length > 0 ? cdiDirs : []);
  const found = gpus
    .map((id) => `${NVIDIA_GPU}=${id}`)
    .filter((name) => described.devices.has(name));
  const edits = cdiEdits([...cdi, ...found], described);
  const hooks = edits.flatMap((edit) => edit.hooks ?? []);
  refuseHooks(hooks, hasRoot);
  const all = [
    ...nodes,
    ...edits.flatMap(({ deviceNodes = [] }) =>
      deviceNodes.map(({ path, hostPath = path, permissions = "rwm" }) => ({
        host: hostPath,
        target: path,
        permissions,
      })),
    ),
  ];
  for (const { host } of all) {
    if (!existsSync(host))
      throw new SwarmError("not-found", `there is no device ${host} on this node`);
    const stat = statSync(host);
    if (!stat.isCharacterDevice() && !stat.isBlockDevice())
      throw invalid(`${host} is not a device`);
  }
  const mounts = edits.flatMap((edit) => edit.mounts ?? []);
  return {
    nodes: all,
    mounts: mounts.map(({ hostPath, containerPath, options = ["ro"] }) => ({
      source: hostPath,
      target: containerPath,
      type: "none",
      options: [...new Set(["bind", ...options])],
      isFile: !statSync(hostPath).isDirectory(),
    })),
    env: edits.flatMap(({ env = [] }) => env),
    groups: edits.flatMap(({ additionalGids = [] }) => additionalGids),
  };
}
