import { readFileSync } from "node:fs";

/** Linux counts CPU time in hundredths of a second for user space, on every architecture. */
const TICKS_PER_SECOND = 100;

/** Field offsets in a process's `stat`: its own user time, and that of its exited children. */
const OWN = 11;
const CHILDREN = 13;

/** User and system time from the field `at`, in seconds; NaN when /proc does not provide it. */
function secondsAt(pid: number, at: number): number {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // The name, in parentheses, may contain anything, so fields are counted after it.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return (Number(fields[at]) + Number(fields[at + 1])) / TICKS_PER_SECOND;
  } catch {
    return NaN;
  }
}

/** CPU time used so far by processes, in seconds; NaN when /proc does not provide it. */
export function cpuSeconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + secondsAt(pid, OWN), 0);
}

/** The same for the child programs of this process that have exited. */
export function cpuSecondsOfEnded(): number {
  return secondsAt(process.pid, CHILDREN);
}

/** CPU time used so far by the main thread of a process, in seconds. */
export function mainThreadSeconds(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/schedstat`, "latin1").split(" ")[0]) / 1e9;
}
