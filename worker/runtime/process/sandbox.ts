/** Isolates tasks from the host in namespaces, which are created and entered with util-linux. */
import { existsSync } from "node:fs";
import { failedPrecondition } from "../../../lib/errors.ts";
import { BRIEF } from "../../../lib/run-program.ts";
import { failureOfSync } from "../../../lib/spawn.ts";
import type { TaskRoot } from "./task-root.ts";
import { toolCommand, type Tool } from "./toolbox.ts";

const BIN = "/usr/bin";
/** Programs of util-linux that a sandbox needs. */
const PROGRAMS = ["unshare", "nsenter", "setpriv", "mount", "prlimit"].map(
  (name) => `${BIN}/${name}`,
);
/** Only tasks with their own root need it, and since util-linux 2.42 Debian has it in another package. */
const PIVOT_ROOT = "/usr/sbin/pivot_root";
/** The namespaces that are private to every task. */
const NAMESPACES = ["--fork", "--kill-child", "--pid", "--mount", "--ipc", "--uts"] as const;
/** Where the node's root is mounted between two steps. */
const OLD_ROOT = "/dev/.host";
/** PATH of the programs that set a task up; the task's own variables must not influence them. */
const SETUP_PATH = "/usr/sbin:/usr/bin:/sbin:/bin";

export interface Privileges {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
  /** In the form of {@link boundingSet}. */
  readonly bounding: string;
  readonly noNewPrivileges: boolean;
}

export interface Inside {
  /** Looked up in the PATH of `env` if it has no slash. */
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  readonly privileges: Privileges;
  /** Whether the task has a root file system of its own. */
  readonly hasRoot: boolean;
}

export interface SandboxPlan {
  readonly hostname: string;
  /** Files of the control groups to join. */
  readonly cgroups: readonly string[];
  readonly sysctls: readonly { readonly path: string; readonly value: string }[];
  /** File in fstab format with the mounts of a task without its own root; empty = none. */
  readonly tab: string;
  readonly root: TaskRoot | null;
  /** File of the network namespace; empty = the node's. */
  readonly network: string;
  /** Options of prlimit. */
  readonly ulimits: readonly string[];
}

export interface CommandLine {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

function mountAll(tab: string): readonly string[] {
  return tab === "" ? [] : [`${BIN}/mount -n -a -T ${quoted(tab)}`];
}

function enterRoot(root: TaskRoot): readonly string[] {
  const umount = toolCommand("umount").join(" ");
  return [
    ...mountAll(root.baseTab),
    `cp -a ${root.devices.map(quoted).join(" ")} ${TOOLBOX_LINKS} ${quoted(`${root.dir}/dev/`)}`,
    ...root.ownDevices.flatMap(({ host, target }) => {
      const place = quoted(root.dir + target);
      return [`mkdir -p "$(dirname ${place})"`, `cp -a ${quoted(host)} ${place}`];
    }),
    ...mountAll(root.tab),
    `mkdir ${quoted(root.dir + OLD_ROOT)}`,
    `cd ${quoted(root.dir)}`,
    `${PIVOT_ROOT} . ${quoted(`.${OLD_ROOT}`)}`,
    "cd /",
    `${umount} -l ${OLD_ROOT}`,
  ];
}

/** The symlinks that programs expect in /dev; they point to /proc. */
const TOOLBOX_LINKS = "/dev/fd /dev/stdin /dev/stdout /dev/stderr";

/** Default limit of open files, the same as systemd gives every service. */
const NOFILE_SOFT = 1024;

/** Variable of the script below; a task that has a variable of this name would lose it. */
const SCORE = "_skep_oom_score_adj";

/**
 * A line of shell script that drops what a task would inherit from swarmd: its OOM protection, and its high open file
 * limit, which old programs loop over. An open file limit in `ulimits`, the options of prlimit, still applies.
 */
export function ordinaryLimits(ulimits: readonly string[] = []): string {
  const hasFiles = ulimits.some((option) => option.startsWith("--nofile="));
  const score = "/proc/self/oom_score_adj";
  const steps = [
    `read -r ${SCORE} <${score}`,
    `case "$${SCORE}" in -*) echo 0 >${score};; esac`,
    `unset ${SCORE}`,
    ...(hasFiles ? [] : [`ulimit -S -n ${NOFILE_SOFT}`]),
  ];
  return `{ ${steps.join("; ")}; } 2>/dev/null`;
}

/**
 * The script of the first process in a task's pid namespace. It sets the task up, starts its program, reaps
 * orphans, and writes the exit status to descriptor 3. Errors before the program runs are written there too,
 * followed by the status 125. Descriptor 5 keeps the task's standard error.
 */
function initScript(plan: SandboxPlan, program: string): string {
  const steps = [
    ...plan.cgroups.map((path) => `echo 0 > ${quoted(path)}`),
    ...(plan.hostname === "" ? [] : [`echo ${quoted(plan.hostname)} > /proc/sys/kernel/hostname`]),
    ...plan.sysctls.map(({ path, value }) => `printf %s ${quoted(value)} > ${path}`),
    ...(plan.root ? enterRoot(plan.root) : mountAll(plan.tab)),
  ];
  const failed = "{ echo 125 >&3; exit 125; }";
  return [
    "exec 5>&2 2>&3",
    ordinaryLimits(plan.ulimits),
    ...steps.map((step) => `${step} || ${failed}`),
    "exec 2>/dev/null",
    `(exec ${program} 2>&3)`,
    'code=$?; echo "$code" >&3; exit "$code"',
  ].join("\n");
}

/**
 * The script that sets the task's environment and directory and starts its program. The shell that runs it already
 * has the task's identity, so that no variable of the task reaches a privileged program. `report` redirects error
 * messages and does what else must happen right before the program runs.
 */
export function programScript(names: readonly string[], report: string): string {
  const stored = names.map((_, i) => `SKEP_ENV_${i}`);
  return [
    ...(names.length > 0 ? [`export ${stored.map((name) => `"$${name}"`).join(" ")}`] : []),
    ...(names.length > 0 ? [`unset ${stored.join(" ")}`] : []),
    'cd -- "$1" || exit 126',
    "shift; unset OLDPWD",
    'if ! command -v -- "$1" >/dev/null; then',
    'case $1 in */*) searched= ;; *) searched=" in \\$PATH" ;; esac',
    'echo "executable \\"$1\\" not found$searched" >&2; exit 127; fi',
    report,
  ].join("\n");
}

/**
 * Reports on descriptor 4 that the program starts, and gives it its own standard error. The task starts even if the
 * listener has died with its swarmd.
 */
export const REPORT_START = [
  "trap '' 13; echo 2>/dev/null >&4; trap - 13",
  'exec "$@" 2>&5 3>&- 4>&- 5>&-',
].join("\n");

function storedEnv(env: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const entries = Object.entries(env).map(([name, value], i) => [
    `SKEP_ENV_${i}`,
    `${name}=${value}`,
  ]);
  return Object.fromEntries(entries);
}

function tool(name: Tool, hasRoot: boolean): readonly string[] {
  if (hasRoot) return toolCommand(name);
  return [name === "sh" ? "/bin/sh" : `${BIN}/${name}`];
}

/** The command that starts the program, run as root in the task's namespaces. */
function programCommand(inside: Inside, report: string): readonly string[] {
  const { privileges, hasRoot, cwd, command, env } = inside;
  const { uid, gid, groups, bounding, noNewPrivileges } = privileges;
  return [
    ...tool("setpriv", hasRoot),
    // Root needs no change of user, which would look up the user database and cost as much as starting a program.
    ...(uid === 0 && gid === 0 ? [] : [`--reuid=${uid}`, `--regid=${gid}`]),
    groups.length > 0 ? `--groups=${groups.join(",")}` : "--clear-groups",
    `--bounding-set=${bounding}`,
    "--inh-caps=-all",
    ...(noNewPrivileges ? ["--no-new-privs"] : []),
    "--",
    ...tool("sh", hasRoot),
    "-c",
    programScript(Object.keys(env), report),
    "skep-program",
    cwd,
    ...command,
  ];
}

/** The command line that starts a task. `marks` are variables that identify its processes. */
export function sandboxStart(
  plan: SandboxPlan,
  inside: Inside,
  marks: Readonly<Record<string, string>>,
): CommandLine {
  const { ulimits, network, root } = plan;
  if (root && !existsSync(PIVOT_ROOT))
    throw failedPrecondition(
      `a process with its own root file system needs ${PIVOT_ROOT}, which this node lacks. ` +
        "On Debian and Ubuntu, run: apt install util-linux-extra",
    );
  const program = programCommand(inside, REPORT_START).map(quoted).join(" ");
  const argv = [
    ...(ulimits.length > 0 ? [`${BIN}/prlimit`, ...ulimits, "--"] : []),
    ...(network === "" ? [] : [`${BIN}/nsenter`, `--net=${network}`, "--"]),
    `${BIN}/unshare`,
    ...NAMESPACES,
    "--propagation=slave",
    ...(root ? [] : ["--mount-proc"]),
    "--",
    "/bin/sh",
    "-c",
    initScript(plan, program),
    "skep-task",
  ];
  return { argv, env: { ...storedEnv(inside.env), ...marks, PATH: SETUP_PATH } };
}

/** The command line that runs another program in a running task, whose first process is `init`. */
export function sandboxEnter(
  init: number,
  cgroups: readonly string[],
  inside: Inside,
): CommandLine {
  const join = cgroups.map((path) => `echo 0 > ${quoted(path)}`);
  const argv = [
    "/bin/sh",
    "-c",
    [ordinaryLimits(), [...join, 'exec "$@"'].join(" && ")].join("\n"),
    "skep-enter",
    `${BIN}/nsenter`,
    `--target=${init}`,
    "--mount",
    "--uts",
    "--ipc",
    "--net",
    "--pid",
    "--",
    ...programCommand(inside, 'exec "$@"'),
  ];
  return { argv, env: { ...storedEnv(inside.env), PATH: SETUP_PATH } };
}

/** Why this host cannot provide a sandbox; empty if it can. */
export function sandboxRefusal(): string {
  if (process.geteuid?.() !== 0) return "swarmd does not run as root";
  const missing = PROGRAMS.filter((path) => !existsSync(path));
  if (missing.length > 0) return `util-linux is not complete: ${missing.join(", ")} missing`;
  const probe = [`${BIN}/unshare`, ...NAMESPACES, "--mount-proc", "--", "/bin/true"];
  // It fails, for example, in a container without the capability.
  const failure = failureOfSync(probe, BRIEF.timeoutMs);
  return failure === undefined ? "" : failure.split("\n").at(-1) || "the kernel refuses namespaces";
}
