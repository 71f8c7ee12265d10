import { existsSync, readdirSync, rmdirSync } from "node:fs";
import path from "node:path";
import { SYSTEM_SOCKET, SYSTEM_STATE as STATE } from "../../contract/default-paths.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag } from "../flags/option.ts";
import { dropEnginePath, hasDockerSocket, releaseDockerSocket } from "../install/docker-socket.ts";
import {
  removeBundle,
  removeFabricNamespace,
  uninstallFrom,
  type MachineModules,
  type MachineOptions,
} from "../install/machine.ts";
import { mountsBelow, removeState } from "../install/remove-state.ts";
import { machineOf, modulesOf, type MachineFlags } from "../install/running.ts";
import { addMachineFlags } from "./install.ts";

const FABRIC_STATE = "/var/lib/skep-fabric";

/** Exists in the state directory while the node is in a swarm. */
const MEMBERSHIP = "node.json";

const STILL_A_MEMBER =
  "This node is still in its swarm. Its tasks keep running, and the managers also start them elsewhere. " +
  "To continue, install Skep again. To end the tasks, install it and run: swarm leave";

interface UninstallFlags extends MachineFlags {
  readonly purge?: boolean;
}

export function addUninstall(command: SwarmCommand, context: Context): void {
  addMachineFlags(command)
    .addOption(boolFlag("purge", `Also delete ${STATE}, with the node's identity and secrets`))
    .action(async ({ purge = false, ...flags }: UninstallFlags) => {
      const options = machineOf(flags, context);
      const modules = modulesOf(context);
      const isMember = existsSync(path.join(options.root, STATE, MEMBERSHIP));
      const hadSocket = hasDockerSocket(options.root);
      if (hadSocket) await releaseDockerSocket(options, modules);
      await uninstallFrom({ ...options, keepsOverlays: isMember && !purge }, modules);
      if (hadSocket) await dropEnginePath(options, modules);
      await leaveState(purge, options, modules);
      if (isMember && !purge) modules.print(STILL_A_MEMBER);
      if (!isMember && !options.isDryRun) removeSocketDirectory(options.root);
      removeBundle(options, modules);
      if (options.isDryRun) context.out.write("\nNothing was changed.\n");
    });
}

/** The unit preserves this directory, because tasks may have mounted it. */
function removeSocketDirectory(root: string): void {
  const directory = path.join(root, path.dirname(SYSTEM_SOCKET));
  if (existsSync(directory) && readdirSync(directory).length === 0) rmdirSync(directory);
}

async function leaveState(
  isPurge: boolean,
  options: MachineOptions,
  modules: MachineModules,
): Promise<void> {
  const { root, isLive, isDryRun } = options;
  const { print, answers } = modules;
  const directories = [
    { directory: path.join(root, STATE), what: "the node's state" },
    { directory: path.join(root, FABRIC_STATE), what: "the state of its overlays" },
  ].filter(({ directory }) => existsSync(directory));
  if (directories.length === 0) return;
  if (isPurge && isLive && !isDryRun && (await answers()))
    throw failedPrecondition(
      `a swarmd still runs and needs ${STATE}: stop it, then run this command again`,
    );
  if (isPurge) await removeFabricNamespace(options, modules);
  for (const { directory, what } of directories) {
    print(`${isPurge ? "remove" : "keep  "}  ${directory}: ${what}`);
    if (!isPurge) continue;
    for (const point of mountsBelow(directory))
      print(`keep    ${point}: is mounted. Unmount it (umount), then run this command again`);
    if (!isDryRun) removeState(directory);
  }
}
