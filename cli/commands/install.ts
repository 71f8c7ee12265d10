import { existsSync, readFileSync, realpathSync } from "node:fs";
import path from "node:path";
import { SYSTEM_CONFIG } from "../../contract/default-paths.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { packageRoot } from "../../lib/package-root.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import { refuseOtherHost, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { SWARMD } from "../daemon/start.ts";
import { boolFlag, textFlag } from "../flags/option.ts";
import { BUNDLE_BIN, DEB_BUNDLE, isBundle, libexecOf, LOCAL_BUNDLE } from "../install/bundle.ts";
import {
  checkDockerSocket,
  dropEnginePath,
  hasDockerSocket,
  releaseDockerSocket,
  takeDockerSocket,
} from "../install/docker-socket.ts";
import {
  commandFiles,
  dockerSocketFiles,
  GROUP_FILE,
  groupIn,
  machineFiles,
  RELAY_SERVICE,
  RELAY_SOCKET,
  SYSTEMD_PATH,
  UNIT,
  type Machine,
  type MachineFile,
} from "../install/files.ts";
import { installOn, runner } from "../install/machine.ts";
import {
  folderOf,
  machineOf,
  modulesOf,
  waitForSwarmd,
  type MachineFlags,
} from "../install/running.ts";
import { bringWireguard } from "../install/wireguard.ts";

/** Where `npm install --global` puts Skep with the usual prefixes. */
const NPM_PACKAGES = ["/usr/local/lib/node_modules/skep", "/usr/lib/node_modules/skep"];

interface InstallFlags extends MachineFlags {
  readonly dockerSocket?: boolean;
  readonly group?: string;
  readonly upgrade?: boolean;
}

export function addMachineFlags(command: SwarmCommand): SwarmCommand {
  return command
    .hook("preAction", refuseOtherHost)
    .addOptions(
      boolFlag("dry-run", "Print the steps, and do nothing"),
      textFlag(
        "root",
        "Use this directory as /, and run no commands (for packages and images)",
        "dir",
      ),
    );
}

export function addInstall(command: SwarmCommand, context: Context): void {
  addMachineFlags(command)
    .addOptions(
      boolFlag("docker-socket", "Serve the swarm at Docker's socket; =false gives the socket back"),
      textFlag("group", "Group that may use the socket, and so controls the machine"),
      boolFlag("upgrade", "Restart swarmd if it runs; do not start a stopped or disabled unit"),
    )
    .action(async ({ dockerSocket, group, upgrade = false, ...flags }: InstallFlags) => {
      if (group !== undefined && !/^[a-z_][a-z0-9_-]{0,30}$/i.test(group))
        throw invalid(`invalid group name "${group}"`);
      const options = machineOf(flags, context);
      if (group !== undefined && options.isLive) checkGroup(group);
      const source = packageRoot(import.meta.dirname);
      const bundle = needsCopy(source, options.root) ? source : undefined;
      const modules = modulesOf(context);
      // After a restart with an invalid file, swarmd would stay down.
      if (existsSync(SYSTEM_CONFIG)) await runner(options, modules)([...SWARMD, "--validate"]);
      const hadSocket = hasDockerSocket(options.root);
      if (dockerSocket && !hadSocket && options.isLive) await checkDockerSocket(modules);
      await installOn(
        filesFor(source, group ?? earlierGroup(options.root), context),
        { ...options, bundle, isUpgrade: upgrade || bundle !== undefined },
        modules,
      );
      if (dockerSocket ?? hadSocket)
        await takeDockerSocket(socketFilesFor(source, context), options, modules);
      else if (hadSocket) {
        await releaseDockerSocket(options, modules);
        await runner(options, modules)(["systemctl", "try-restart", UNIT]);
        await dropEnginePath(options, modules);
      }
      // Install no packages from the script of a .deb or .rpm, which runs while the package manager holds its lock.
      if (options.isLive)
        await bringWireguard(!options.isDryRun && !upgrade && source !== DEB_BUNDLE, context);
      if (options.isLive && !options.isDryRun) await waitForSwarmd(modules, context);
      if (options.isLive && isBundle(source)) warnOfNpm(context);
      if (!options.isLive && flags.root === undefined)
        context.err.write("systemd does not run here: start swarmd yourself after a reboot.\n");
      if (options.isDryRun) context.out.write("\nNothing was changed.\n");
    });
}

/** Throws `not-found` when the machine has no such group: swarmd could not start. */
function checkGroup(group: string): void {
  const groups = readFileSync("/etc/group", "utf8").split("\n");
  if (groups.some((line) => line.startsWith(`${group}:`))) return;
  throw new SwarmError("not-found", `there is no group ${group}: groupadd --system ${group}`);
}

/** The group of an earlier installation, whose drop-in is updated like the other files. */
function earlierGroup(root: string): string | undefined {
  return groupIn(readIfThere(path.join(root, GROUP_FILE))?.toString() ?? "");
}

function readContrib(source: string, file: string): string {
  return readFileSync(path.join(source, "contrib", file), "utf8");
}

function socketFilesFor(source: string, context: Context): readonly MachineFile[] {
  const socket = readContrib(source, `systemd/${RELAY_SOCKET}`);
  const service = readContrib(source, `systemd/${RELAY_SERVICE}`);
  return dockerSocketFiles({ socket, service }, programOf(source, context));
}

function filesFor(
  source: string,
  group: string | undefined,
  context: Context,
): readonly MachineFile[] {
  const contrib = (file: string): string => readContrib(source, file);
  const files = machineFiles({
    ...programOf(source, context),
    group,
    unit: contrib("systemd/swarmd.service"),
    fabricSocket: contrib("systemd/skep-fabric.socket"),
    fabricService: contrib("systemd/skep-fabric.service"),
    sysctls: contrib("sysctl/10-skep.conf"),
    modules: contrib("modules-load/skep.conf"),
  });
  return isArchive(source) ? [...files, ...commandFiles()] : files;
}

/** Whether `source` is the bundle (Skep with its own Node.js) of a .tar.gz, or the installed copy of one. */
function isArchive(source: string): boolean {
  return isBundle(source) && source !== DEB_BUNDLE;
}

/** Whether `source` is an unpacked .tar.gz, and not yet the copy below `root`. */
function needsCopy(source: string, root: string): boolean {
  const copy = path.join(root, LOCAL_BUNDLE);
  return isArchive(source) && !(existsSync(copy) && realpathSync(copy) === source);
}

/** How systemd starts the programs of the package at `source`. */
function programOf(
  source: string,
  { env }: Context,
): Pick<Machine, "swarmd" | "nodeDir" | "node" | "home"> {
  if (isBundle(source)) {
    const bundle = isArchive(source) ? LOCAL_BUNDLE : DEB_BUNDLE;
    return {
      swarmd: path.join(libexecOf(bundle), BUNDLE_BIN, "swarmd"),
      nodeDir: undefined,
      node: path.join(libexecOf(bundle), BUNDLE_BIN, "node"),
      home: bundle,
    };
  }
  const swarmd = path.join(source, "dist/node/main.js");
  const linked = folderOf("swarmd", swarmd, (env["PATH"] ?? "").split(path.delimiter));
  const nodeDir = folderOf("node", process.execPath, SYSTEMD_PATH);
  return {
    swarmd: linked === undefined ? swarmd : path.join(linked, "swarmd"),
    nodeDir: nodeDir ?? path.dirname(process.execPath),
    node: nodeDir === undefined ? process.execPath : path.join(nodeDir, "node"),
    home: source,
  };
}

/** Warns if npm has installed Skep too: its `swarm` would be found before that of a bundle, or in its place. */
function warnOfNpm({ err }: Context): void {
  const npm = NPM_PACKAGES.find((directory) => existsSync(directory));
  if (npm !== undefined)
    err.write(
      `npm has installed Skep too, in ${npm}. Remove that copy (npm uninstall --global skep), ` +
        "then install this package once more to restore the swarm command.\n",
    );
}
