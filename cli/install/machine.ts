import { join } from "node:path";
import { SwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { copyBundle, isBundle, LOCAL_BUNDLE, removeTree } from "./bundle.ts";
import { UNIT, UNIT_FILE, type MachineFile } from "./files.ts";
import { hashOf, MadeFiles } from "./made.ts";
import { planInstall, planUninstall, type FileStep } from "./plan.ts";

/** How the machine is changed. */
export interface MachineOptions {
  /** Directory that stands for `/`. */
  readonly root: string;
  /** Whether `root` is the running system, whose systemd is told. */
  readonly isLive: boolean;
  /** Prints the steps and makes none. */
  readonly isDryRun: boolean;
}

/** What the steps need besides files. */
export interface MachineModules extends Pick<Context, "runTool"> {
  readonly print: (line: string) => void;
  /** Whether a swarmd answers on the system's socket. */
  readonly answers: () => Promise<boolean>;
}

/** Applies the limits of our file alone. Others of the machine may have been changed on purpose since its start. */
const APPLY_SYSCTLS = [
  "/lib/systemd/systemd-sysctl",
  "--prefix=/fs/inotify/max_user_instances",
  "--prefix=/net/ipv4/neigh/default",
  "--prefix=/net/netfilter/nf_conntrack_buckets",
  "--prefix=/net/netfilter/nf_conntrack_max",
];

/** Its limits exist only once it is loaded. A machine that is a container can neither load it nor set them. */
const LOAD_CONNTRACK = ["sh", "-c", "modprobe nf_conntrack 2>/dev/null || true"];

const WORDS = { write: "write", keep: "keep", remove: "remove", none: "as is" } as const;

const WORD_COLUMNS = 8;

/** Options of {@link installOn}. */
export interface InstallOptions extends MachineOptions {
  /** An unpacked bundle that is copied to {@link LOCAL_BUNDLE} first. */
  readonly bundle?: string;
  /** If the machine has a unit already, restarts swarmd if it runs, and neither enables nor starts it. */
  readonly isUpgrade?: boolean;
}

type Run = (command: readonly string[]) => Promise<void>;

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
  }
  const steps = planInstall(files, made.files, (path) => made.hashAt(path), hashOf);
  printSteps(steps, options, modules);
  const written = steps.filter(({ action }) => action === "write");
  if (written.length > 0 && !options.isDryRun) await made.write(written);
  const isWritten = (part: string): boolean => written.some(({ path }) => path.includes(part));
  if (isWritten("sysctl.d")) for (const step of [LOAD_CONNTRACK, APPLY_SYSCTLS]) await run(step);
  if (isWritten(UNIT)) await run(["systemctl", "daemon-reload"]);
  if (!options.isLive) return;
  if (options.isUpgrade && hadUnit) await restartUnit(run, modules);
  else await startUnit(run, isWritten(UNIT), modules);
}

/** Asks systemd for the state of the unit. */
export async function isUnit(
  state: "active" | "enabled",
  { runTool }: MachineModules,
): Promise<boolean> {
  return (await runTool(["systemctl", `is-${state}`, "--quiet", UNIT])) === 0;
}

/** Enables and starts the unit unless it is. A running swarmd is never interrupted. */
async function startUnit(run: Run, isChanged: boolean, modules: MachineModules): Promise<void> {
  const { answers, print } = modules;
  const isActive = await isUnit("active", modules);
  if (!(await isUnit("enabled", modules))) await run(["systemctl", "enable", UNIT]);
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
  if (await isUnit("active", modules)) await run(["systemctl", "restart", UNIT]);
  else modules.print(`The unit is not running. To start it: systemctl enable --now ${UNIT}`);
}

/** Stops swarmd and removes the files that {@link installOn} made, except for those changed since. */
export async function uninstallFrom(
  options: MachineOptions,
  modules: MachineModules,
): Promise<void> {
  const made = MadeFiles.read(options.root);
  const steps = planUninstall(made.files, (path) => made.hashAt(path));
  if (steps.length === 0) modules.print("swarm install has made nothing here.");
  const run = runner(options, modules);
  const removed = steps.filter(({ action }) => action === "remove");
  const removesUnit = removed.some(({ path }) => path === UNIT_FILE);
  if (removesUnit) await run(["systemctl", "disable", "--now", UNIT]);
  printSteps(steps, options, modules);
  const gone = steps.filter(({ action }) => action !== "keep");
  if (gone.length > 0 && !options.isDryRun) await made.remove(gone);
  if (removesUnit) await run(["systemctl", "daemon-reload"]);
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
  if (!keepsUnit && !options.isDryRun) removeTree(bundle);
}

function printSteps(
  steps: readonly FileStep[],
  { root }: MachineOptions,
  { print }: MachineModules,
): void {
  const prefix = root === "/" ? "" : root;
  for (const { path, action, reason } of steps)
    print(`${WORDS[action].padEnd(WORD_COLUMNS)}${prefix}${path}: ${reason}`);
}

/** Prints a command of the running system, and runs it. Throws `failed-precondition` when it fails. */
function runner({ isLive, isDryRun }: MachineOptions, { print, runTool }: MachineModules): Run {
  return async (command) => {
    if (!isLive) return;
    print(`${"run".padEnd(WORD_COLUMNS)}${command.join(" ")}`);
    if (isDryRun) return;
    const status = await runTool(command);
    if (status !== 0)
      throw new SwarmError(
        "failed-precondition",
        `"${command.join(" ")}" ended with status ${status}. When its cause is gone, run this command again`,
      );
  };
}
