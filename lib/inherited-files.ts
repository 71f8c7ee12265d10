/**
 * Keeps child processes from inheriting this process's files. Node opens everything with `O_CLOEXEC`, but LevelDB does
 * not: a task would get descriptors with which it can write to the Raft log. Node cannot close a descriptor in a child,
 * so the child gets `/dev/null` in its place.
 */
import type { StdioOptions } from "node:child_process";
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync } from "node:fs";

const O_CLOEXEC = 0o2_000_000;
const STANDARD_STREAMS = 3;

/**
 * Descriptors that are known to be sockets, and need not be examined before each spawn. Code that holds thousands of
 * sockets adds them here while they are open.
 */
export const KNOWN_SOCKETS: Set<number> = new Set();

let devNull = -1;

/** `stdio`, with `/dev/null` for each further file that a child would inherit. */
export function withoutInheritedFiles(stdio: StdioOptions = "pipe"): StdioOptions {
  const inherited = inheritedFiles();
  if (inherited.length === 0) return stdio;
  const given = typeof stdio === "string" ? [stdio, stdio, stdio] : stdio;
  const length = Math.max(given.length, ...inherited.map((fd) => fd + 1));
  const nothing = devNullFrom(length);
  return Array.from({ length }, (_, fd) => {
    if (fd < STANDARD_STREAMS) return given[fd];
    const own = given[fd] ?? "ignore";
    return own === "ignore" && inherited.includes(fd) ? nothing : own;
  });
}

/**
 * A descriptor of `/dev/null` that is at least `lowest`. A lower one would have to be moved before it is copied, and the
 * libuv of Node 24 sometimes moves it onto the child's standard input.
 */
function devNullFrom(lowest: number): number {
  const low: number[] = [];
  try {
    while (devNull < lowest) {
      const next = openSync("/dev/null", "r");
      if (devNull >= 0) low.push(devNull);
      devNull = next;
    }
  } catch {
    // No higher descriptor is free. `devNull` is still valid: the first open succeeded, because listing /proc/self/fd
    // has just released a descriptor.
  }
  for (const fd of low) closeSync(fd);
  return devNull;
}

function inheritedFiles(): readonly number[] {
  try {
    return readdirSync("/proc/self/fd").map(Number).filter(isInheritedFile);
  } catch {
    // The system has no /proc, or no descriptor is free. In the latter case no child starts either.
    return [];
  }
}

function isInheritedFile(fd: number): boolean {
  if (fd < STANDARD_STREAMS || KNOWN_SOCKETS.has(fd)) return false;
  try {
    // Sockets and pipes have no path.
    if (!readlinkSync(`/proc/self/fd/${fd}`).startsWith("/")) return false;
    const [, flags = "0"] =
      /^flags:\s+(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8")) ?? [];
    return (Number.parseInt(flags, 8) & O_CLOEXEC) === 0;
  } catch {
    // It has been closed since.
    return false;
  }
}
