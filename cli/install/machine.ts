import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { failedPrecondition } from "../../lib/errors.ts";
import { sha256Hex } from "../../lib/sha256.ts";
import type { Context } from "../context.ts";
import { copyBundle, isBundle, libexecOf, LOCAL_BUNDLE, removeTree } from "./bundle.ts";
import {
  FABRIC_SERVICE,
  FABRIC_SOCKET,
  UNIT,
  UNIT_DIRECTORY,
  UNIT_FILE,
  type MachineFile,
} from "./files.ts";
import { MadeFiles } from "./made.ts";
import { planInstall, planUninstall, type FileStep } from "./plan.ts";

export interface MachineOptions {
  /** Directory that stands for `/`. */
  readonly root: string;
  /** Whether `root` is the running system, whose systemd is notified. */
  readonly isLive: boolean;
  readonly isDryRun: boolean;
}

export interface MachineModules extends Pick<Context, "runTool"> {
  readonly print: (line: string) => void;
  /** Whether a swarmd answers on the system's socket. */
  readonly answers: () => Promise<boolean>;
  /** Removes the Docker Engine's networks of Skep's driver, and prints each. */
  readonly releaseEngine: (isDryRun: boolean) => Promise<void>;
}

/** Applies only the sysctls of Skep's own file. Others may have been changed on purpose since the machine started. */
const APPLY_SYSCTLS = [
  "/lib/systemd/systemd-sysctl",
  "--prefix=/fs/inotify/max_user_instances",
  "--prefix=/net/ipv4/neigh/default",
  "--prefix=/net/netfilter/nf_conntrack_buckets",
  "--prefix=/net/netfilter/nf_conntrack_max",
];

/**
 * The limits of nf_conntrack exist only once the module is loaded. A machine that is a container can neither load it
 * nor set them, so a failure is ignored.
 */
const LOAD_CONNTRACK = ["sh", "-c", "modprobe nf_conntrack 2>/dev/null || true"];

/**
 * The network namespace of the overlays, and the socket of their network driver, as the units in `contrib/` name them.
 */
const FABRIC_NAMESPACE = "skep";
const DRIVER_SOCKET = "/run/docker/plugins/skep.sock";

const WORDS = { write: "write", keep: "keep", remove: "remove", none: "as is" } as const;

const WORD_COLUMNS = 8;

export interface InstallOptions extends MachineOptions {
  /** An unpacked bundle that is copied to {@link LOCAL_BUNDLE} first. */
  readonly bundle?: string;
  /** If the machine has a unit already, restarts swarmd if it runs, and neither enables nor starts it. */
  readonly isUpgrade?: boolean;
}

export interface UninstallOptions extends MachineOptions {
  /** Whether the node's tasks are to keep their overlays. */
  readonly keepsOverlays: boolean;
}

/** In the order in which they are stopped: the socket would start the service again. */
const FABRIC_UNITS = [FABRIC_SOCKET, FABRIC_SERVICE];

export type Run = (command: readonly string[]) => Promise<void>;

/** Makes the files that are missing or outdated, and lets systemd start swarmd. */
export async function installOn(
  files: readonly MachineFile[],
  options: InstallOptions,
  modules: MachineModules,
): Promise<void> {
  const made = MadeFiles.read(options.root);
  const run = runner(options, modules);
  const hadUnit = made.hashAt(UNIT_FILE) !== undefined;
  if (options.bundle !== undefined) {
    const reason = `a copy of ${options.bundle}`;
    printSteps([{ path: LOCAL_BUNDLE, action: "write", reason }], options, modules);
    // One call for the file system is much faster than one for each of thousands of files.
    const flush = (directory: string): Promise<void> => run(["sync", "-f", directory]);
    if (!options.isDryRun)
      await copyBundle(options.bundle, join(options.root, LOCAL_BUNDLE), flush);
    // With SELinux, new files get the label of their directory, whatever the policy says of their paths.
    if (existsSync("/sys/fs/selinux/enforce"))
      await run(["restorecon", "-R", libexecOf(LOCAL_BUNDLE)]);
  }
  const steps = planInstall(files, made.files, (path) => made.hashAt(path), sha256Hex);
  printSteps(steps, options, modules);
  const written = steps.filter(({ action }) => action === "write");
  if (written.length > 0 && !options.isDryRun) await made.write(written);
  const isWritten = (part: string): boolean => written.some(({ path }) => path.includes(part));
  if (isWritten("sysctl.d")) for (const step of [LOAD_CONNTRACK, APPLY_SYSCTLS]) await run(step);
  if (isWritten(UNIT_DIRECTORY)) await run(["systemctl", "daemon-reload"]);
  if (!options.isLive) return;
  // A socket unit that kept running without its file, after an uninstallation, has stopped listening.
  if (isWritten(FABRIC_SOCKET) && (await isUnit("active", modules, FABRIC_SOCKET)))
    await run(["systemctl", "restart", FABRIC_SOCKET]);
  if (options.isUpgrade && hadUnit) await restartUnit(run, modules);
  else await startUnit(run, isWritten(UNIT), modules);
}

export async function isUnit(
  state: "active" | "enabled",
  { runTool }: MachineModules,
  unit: string = UNIT,
): Promise<boolean> {
  return (await runTool(["systemctl", `is-${state}`, "--quiet", unit])) === 0;
}

/** Enables and starts the unit unless it is. A running swarmd is never interrupted. */
async function startUnit(run: Run, isChanged: boolean, modules: MachineModules): Promise<void> {
  const { answers, print } = modules;
  const isActive = await isUnit("active", modules);
  const isEnabled =
    (await isUnit("enabled", modules)) && (await isUnit("enabled", modules, FABRIC_SOCKET));
  if (!isEnabled) await run(["systemctl", "enable", UNIT]);
  if (isActive && isChanged)
    print(`swarmd keeps running as it was started. To use the new unit: systemctl restart ${UNIT}`);
  else if (!isActive && (await answers()))
    print(
      "A swarmd is running that systemd did not start. It keeps running. To hand it over: stop it " +
        `(kill its process; tasks keep running), then: systemctl start ${UNIT}`,
    );
  else if (!isActive) await run(["systemctl", "start", UNIT]);
}

/** Restarts the unit if it is active. One that the operator has stopped or disabled stays so. */
async function restartUnit(run: Run, modules: MachineModules): Promise<void> {
  // Enabling the unit also enables the driver's socket, which the installation may have just added.
  if ((await isUnit("enabled", modules)) && !(await isUnit("enabled", modules, FABRIC_SOCKET)))
    await run(["systemctl", "enable", UNIT]);
  if (await isUnit("active", modules)) await run(["systemctl", "restart", UNIT]);
  else modules.print(`The unit is not running. To start it: systemctl enable --now ${UNIT}`);
}

/** Stops swarmd, then the driver, and removes the files that {@link installOn} made, except for those changed since. */
export async function uninstallFrom(
  options: UninstallOptions,
  modules: MachineModules,
): Promise<void> {
  const made = MadeFiles.read(options.root);
  const planned = planUninstall(made.files, (path) => made.hashAt(path));
  if (planned.length === 0) modules.print("swarm install has installed nothing here.");
  const run = runner(options, modules);
  const removesUnit = planned.some(({ path, action }) => path === UNIT_FILE && action === "remove");
  if (removesUnit) await run(["systemctl", "disable", "--now", UNIT]);
  const staysInUse =
    options.isLive &&
    !removesUnit &&
    hasUnit(UNIT, options) &&
    ((await isUnit("active", modules)) || (await isUnit("enabled", modules)));
  if (options.isLive && !staysInUse) await stopFabric(run, options, modules);
  const steps = staysInUse ? planned.map((step) => keepingFabric(step)) : planned;
  printSteps(steps, options, modules);
  const gone = steps.filter(({ action }) => action !== "keep");
  if (gone.length > 0 && !options.isDryRun) await made.remove(gone);
  if (gone.some(({ path }) => path.startsWith(UNIT_DIRECTORY)))
    await run(["systemctl", "daemon-reload"]);
}

/** systemd complains when it is asked whether a unit without a file is enabled. */
function hasUnit(unit: string, { root }: MachineOptions): boolean {
  return existsSync(join(root, UNIT_DIRECTORY, unit));
}

function keepingFabric(step: FileStep): FileStep {
  const isFabric = FABRIC_UNITS.some((unit) => step.path === `${UNIT_DIRECTORY}/${unit}`);
  if (!isFabric || step.action !== "remove") return step;
  return { ...step, action: "keep", reason: `your ${UNIT} may need it` };
}

/**
 * Stops skep-fabric, the network driver of the overlays. It runs only while overlays are in use, and the engine needs
 * it to stop the containers on them.
 */
async function stopFabric(
  run: Run,
  options: UninstallOptions,
  modules: MachineModules,
): Promise<void> {
  const { keepsOverlays, isDryRun } = options;
  const active: string[] = [];
  for (const unit of FABRIC_UNITS) {
    if (hasUnit(unit, options) && (await isUnit("enabled", modules, unit)))
      await run(["systemctl", "disable", unit]);
    if (await isUnit("active", modules, unit)) active.push(unit);
  }
  if (active.length === 0) return;
  if (keepsOverlays && active.includes(FABRIC_SERVICE))
    return modules.print(
      "skep-fabric keeps running for the tasks on overlays, until the next reboot or: swarm uninstall --purge",
    );
  if (!keepsOverlays) await modules.releaseEngine(isDryRun);
  await run(["systemctl", "stop", ...active]);
  // A socket unit without its file leaves this behind.
  if (!isDryRun) rmSync(join(options.root, DRIVER_SOCKET), { force: true });
}

/**
 * Deletes the network namespace of the overlays, with its interfaces, and the host's tables that send published ports
 * there. Call it when the driver has stopped.
 */
export async function removeFabricNamespace(
  options: MachineOptions,
  modules: MachineModules,
): Promise<void> {
  if (!existsSync(join(options.root, "/run/netns", FABRIC_NAMESPACE))) return;
  const run = runner(options, modules);
  // Adding a table first makes its deletion succeed if there was none.
  for (const table of ["table ip skep", "table ip6 skep"])
    await run(["nft", `add ${table}; delete ${table}`]);
  await run(["ip", "netns", "delete", FABRIC_NAMESPACE]);
}

/**
 * Removes the copy of a bundle, unless a unit of the operator stays that may start it. Call it last: this program may
 * be in that copy, and cannot load further modules then.
 */
export function removeBundle(options: MachineOptions, modules: MachineModules): void {
  const bundle = join(options.root, LOCAL_BUNDLE);
  if (!isBundle(bundle)) return;
  const made = MadeFiles.read(options.root);
  const unit = made.hashAt(UNIT_FILE);
  const keepsUnit = unit !== undefined && !made.files[UNIT_FILE]?.includes(unit);
  const step: FileStep = keepsUnit
    ? {
        path: LOCAL_BUNDLE,
        action: "keep",
        reason: `your unit may need it. Disable and remove the unit, then: ${bundle}/bin/swarm uninstall`,
      }
    : { path: LOCAL_BUNDLE, action: "remove", reason: "made by swarm install" };
  printSteps([step], options, modules);
  if (keepsUnit || options.isDryRun) return;
  removeTree(libexecOf(bundle));
  removeTree(bundle);
}

export function printSteps(
  steps: readonly FileStep[],
  { root }: MachineOptions,
  { print }: MachineModules,
): void {
  const prefix = root === "/" ? "" : root;
  for (const { path, action, reason } of steps)
    print(`${WORDS[action].padEnd(WORD_COLUMNS)}${prefix}${path}: ${reason}`);
}

/** Prints a command of the running system, and runs it. Throws `failed-precondition` when it fails. */
export function runner(
  { isLive, isDryRun }: MachineOptions,
  { print, runTool }: MachineModules,
): Run {
  return async (command) => {
    if (!isLive) return;
    print(`${"run".padEnd(WORD_COLUMNS)}${command.join(" ")}`);
    if (isDryRun) return;
    const status = await runTool(command);
    if (status !== 0)
      throw failedPrecondition(
        `"${command.join(" ")}" ended with status ${status}. Fix the cause, then run this command again`,
      );
  };
}
