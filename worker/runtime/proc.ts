import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, readSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { sleep, systemClock } from "../../lib/clock.ts";
import { tryOr } from "../../lib/errno.ts";
import { groupBy } from "../../lib/group-by.ts";

/** The fields of `/proc/<pid>/stat` that identify a process and its relation to others. */
export interface ProcessStat {
  readonly pid: number;
  /** One letter; `Z` is a zombie, `X` a dead process. */
  readonly state: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** Clock ticks from boot to the start of the process: with the pid, its identity within one boot. */
  readonly startTime: number;
  /** Whether the kernel is replacing the process's program. Meanwhile it shows no environment. */
  readonly isLoading: boolean;
  readonly hasEnvironment: boolean;
}

/** A process that carries our marks in its environment. */
export interface MarkedProcess extends ProcessStat {
  /** Empty for a process that serves a swarmd rather than a task, and ends with that swarmd. */
  readonly taskId: string;
  /** Whether it is a command that a user ran inside the task, not the task's own program. */
  readonly isCommand: boolean;
}

/** Processes examined before the event loop gets a turn. */
const SCAN_SLICE = 64;
/** Maximum reads of the environment of a process in `execve`, and the pause after each. */
const ENVIRON_READS_MAX = 200;
const ENVIRON_PAUSE_MS = 5;
/** Maximum processes listed per task: a larger tree is a fork bomb. */
const TREE_MAX = 10_000;
/** Maximum open files examined per container, since that blocks the event loop. */
const FILES_MAX = 20_000;

/** Environment variables that tell which task, and which worker, a process belongs to. */
export const TASK_MARK = "SKEP_TASK_ID";
export const WORKER_MARK = "SKEP_WORKER";
/** Set in the environment of commands that run inside a task beside its program. */
export const COMMAND_MARK = "SKEP_EXEC";

/** What `read` returns; `otherwise` if the process is gone or belongs to another user. */
function unlessGone<T>(read: () => T, otherwise: T): T {
  return tryOr(read, otherwise, "ENOENT", "ESRCH", "EACCES", "EPERM");
}

/** Reused by every read, because thousands of files are read in a row, all of them small. */
const CHUNK = Buffer.allocUnsafeSlow(64 * 1024);

function readWhole(path: string): string {
  const file = openSync(path, "r");
  try {
    let text = "";
    for (;;) {
      const length = readSync(file, CHUNK);
      if (length === 0) return text;
      text += CHUNK.toString("latin1", 0, length);
    }
  } finally {
    closeSync(file);
  }
}

function readText(path: string): string {
  return unlessGone(() => readWhole(path), "");
}

/** The target of a link in /proc; empty if the process is gone or belongs to another user. */
export function linkOf(path: string): string {
  return unlessGone(() => readlinkSync(path), "");
}

/** The content of a file in /proc or /sys; empty if it cannot be read for any reason. */
export function textOf(path: string): string {
  return tryOr(() => readFileSync(path, "latin1"), "");
}

/** Reads `/proc/<pid>/stat`; null if there is no such process. */
export function readStat(pid: number): ProcessStat | null {
  const text = readText(`/proc/${pid}/stat`);
  if (text === "") return null;
  // The name in parentheses may itself contain spaces and parentheses.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return {
    pid,
    state: fields[0] ?? "X",
    parent: Number(fields[1]),
    group: Number(fields[2]),
    session: Number(fields[3]),
    startTime: Number(fields[19]),
    // It has memory, but no code yet.
    isLoading: fields[20] !== "0" && fields[23] === "0",
    hasEnvironment: fields[47] !== fields[48],
  };
}

/** Whether the process with this identity still runs. A zombie does not. */
export function isAlive(pid: number, startTime: number): boolean {
  const stat = readStat(pid);
  return stat !== null && stat.startTime === startTime && stat.state !== "Z" && stat.state !== "X";
}

/** An id that changes with every boot of the machine, when pids start over. */
export function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
}

/**
 * Every living process marked as belonging to `worker`, whatever its parent is now. Examines all processes of
 * the machine, in slices that leave the event loop free.
 */
export async function findMarked(worker: string): Promise<readonly MarkedProcess[]> {
  const found: MarkedProcess[] = [];
  const names = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  for (const [index, name] of names.entries()) {
    if (index % SCAN_SLICE === SCAN_SLICE - 1) await setImmediate();
    if ((await environOf(name)).get(WORKER_MARK) !== worker) continue;
    const stat = readStat(Number(name));
    // Read again: the pid may have been reused before its state was read.
    const env = await environOf(name);
    if (!stat || stat.state === "Z" || env.get(WORKER_MARK) !== worker) continue;
    const taskId = env.get(TASK_MARK) ?? "";
    found.push({ ...stat, taskId, isCommand: env.has(COMMAND_MARK) });
  }
  return found;
}

/**
 * Every process of the tasks, parents first: their `leaders`, whatever is in their pid namespaces or has their marks, and all
 * descendants of those.
 */
export async function processesOf(
  leaders: readonly number[],
  worker: string,
  taskIds: readonly string[],
): Promise<readonly ProcessStat[]> {
  const inner = leaders.flatMap((pid) => programOf(pid)?.init || []);
  const namespaces = inner.map((pid) => namespaceOf(pid, "pid")).filter(Boolean);
  const marked = (await findMarked(worker)).filter(({ taskId }) => taskIds.includes(taskId));
  const pids = new Set([...leaders, ...marked.map(({ pid }) => pid)]);
  const all: ProcessStat[] = [];
  for (const stat of await allProcesses()) {
    if (namespaces.includes(namespaceOf(stat.pid, "pid"))) pids.add(stat.pid);
    all.push(stat);
  }
  const children = groupBy(all, ({ parent }) => parent);
  // Each of the two loops also visits what it adds.
  for (const pid of pids) for (const child of children.get(pid) ?? []) pids.add(child.pid);
  const found = all.filter(({ pid, parent }) => pids.has(pid) && !pids.has(parent));
  for (const { pid } of found) found.push(...(children.get(pid) ?? []));
  return found;
}

/** Examines the processes of the machine in slices that leave the event loop free. */
export async function allProcesses(): Promise<readonly ProcessStat[]> {
  const all: ProcessStat[] = [];
  const names = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  for (const [index, name] of names.entries()) {
    if (index % SCAN_SLICE === SCAN_SLICE - 1) await setImmediate();
    const stat = readStat(Number(name));
    if (stat) all.push(stat);
  }
  return all;
}

/** Whether no thread of the process can run: each is stopped or has exited. A thread stops only after its system call. */
export function isStopped(pid: number): boolean {
  const threads = unlessGone(() => readdirSync(`/proc/${pid}/task`), []);
  return threads.every((thread) => "TtZX".includes(readStat(Number(thread))?.state ?? "X"));
}

/** Waits for a process in the middle of `execve`, which would otherwise look like an unrelated process. */
async function readEnviron(pid: string): Promise<string> {
  for (let read = 0; read < ENVIRON_READS_MAX; read++) {
    const text = unlessGone(() => readWhole(`/proc/${pid}/environ`), null);
    if (text !== "") return text ?? "";
    const stat = readStat(Number(pid));
    if (!stat?.isLoading && !stat?.hasEnvironment) break;
    if (stat.isLoading) await sleep(systemClock, ENVIRON_PAUSE_MS, new AbortController().signal);
  }
  return "";
}

async function environOf(pid: string): Promise<ReadonlyMap<string, string>> {
  const env = new Map<string, string>();
  const text = await readEnviron(pid);
  if (!text.includes(WORKER_MARK)) return env;
  for (const entry of text.split("\0")) {
    const at = entry.indexOf("=");
    env.set(entry.slice(0, at), entry.slice(at + 1));
  }
  return env;
}

function childrenOf(pid: number, thread: string = String(pid)): readonly number[] {
  const text = readText(`/proc/${pid}/task/${thread}/children`);
  return text.split(" ").filter(Boolean).map(Number);
}

/** The process and all its living descendants, parents first. */
export function processTree(pid: number): readonly ProcessStat[] {
  const found: ProcessStat[] = [];
  const open = [pid];
  while (open.length > 0 && found.length < TREE_MAX) {
    const next = open.shift() ?? 0;
    const stat = readStat(next);
    if (!stat) continue;
    if (stat.state !== "Z") found.push(stat);
    open.push(...childrenOf(next));
  }
  return found;
}

/** The open files of the process and its descendants, as /proc names them, up to {@link FILES_MAX}. */
export function openFilesBelow(leader: number): ReadonlySet<string> {
  const list = (dir: string): readonly string[] => unlessGone(() => readdirSync(dir), []);
  const links: string[] = [];
  const pids = [leader];
  for (const pid of pids) {
    for (const fd of list(`/proc/${pid}/fd`).slice(0, FILES_MAX - links.length))
      links.push(linkOf(`/proc/${pid}/fd/${fd}`));
    if (links.length === FILES_MAX || pids.length >= TREE_MAX) break;
    // Programs in Go or Java start their children from any thread.
    for (const thread of list(`/proc/${pid}/task`)) pids.push(...childrenOf(pid, thread));
  }
  return new Set(links);
}

/** Identifies a namespace of the process; empty if the process is gone or belongs to another user. */
export function namespaceOf(pid: number | "self", kind: "net" | "pid"): string {
  return linkOf(`/proc/${pid}/ns/${kind}`);
}

/** The outermost process of the task led by `pid` that is in the task's own pid namespace, or else `pid`. */
export function innerProcess(pid: number): number {
  const own = namespaceOf("self", "pid");
  for (const { pid: candidate } of processTree(pid)) {
    const its = namespaceOf(candidate, "pid");
    if (its !== "" && its !== own) return candidate;
  }
  return pid;
}

/** The two processes that matter in a task with its own pid namespace; 0 = not there (yet). */
export interface SandboxedProgram {
  /** The namespace's first process. */
  readonly init: number;
  /** The task's program: the first process that `init` started, before it adopted any orphan. */
  readonly pid: number;
}

/**
 * What runs in the pid namespace that the process `leader` created for its children; null if they share its
 * own.
 */
export function programOf(leader: number): SandboxedProgram | null {
  const below = linkOf(`/proc/${leader}/ns/pid_for_children`);
  if (below === "" || below === namespaceOf("self", "pid")) return null;
  const [init = 0] = childrenOf(leader);
  const [pid = 0] = init === 0 ? [] : childrenOf(init);
  return { init, pid };
}

/**
 * Whether the shell `pid` has started its command, that is, its child already runs another program. Until then
 * the child still has the shell's traps, which would catch a signal sent to both, and the signal would be lost.
 */
export function hasStartedCommand(pid: number): boolean {
  const leader = programOf(pid)?.init ?? pid;
  const own = readText(`/proc/${leader}/cmdline`);
  return childrenOf(leader).some((child) => readText(`/proc/${child}/cmdline`) !== own);
}

/** Signals one process; 0 only checks for it. Returns false if it is gone or belongs to another user. */
export function signalProcess(pid: number, signal: NodeJS.Signals | 0): boolean {
  return tryOr<boolean>(() => process.kill(pid, signal), false, "ESRCH", "EPERM");
}

/** Signals a process group. Returns false if none of it is left, or all of it belongs to other users. */
export function signalGroup(group: number, signal: NodeJS.Signals): boolean {
  return signalProcess(-group, signal);
}

/**
 * Kills what is left of the group led by the process with this identity. If the pid belongs to another process
 * by now, that one is spared; the kernel does not reuse a pid while a group with that number has members.
 */
export function killGroup(leader: { readonly pid: number; readonly startTime: number }): void {
  const stat = readStat(leader.pid);
  if (stat === null || stat.startTime === leader.startTime) signalGroup(leader.pid, "SIGKILL");
}
