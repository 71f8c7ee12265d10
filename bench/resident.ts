import { readFileSync } from "node:fs";
import { processTree, textOf } from "../worker/runtime/proc.ts";

/** Resident memory of a process, in megabytes. */
export function residentMb(pid: number): number {
  return residentMbIn(`/proc/${pid}`);
}

/** The same by the process's directory, which may be in the `/proc` of another machine. */
export function residentMbIn(directory: string): number {
  const status = readFileSync(`${directory}/status`, "latin1");
  return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1]) / 1024;
}

/** Memory of processes and their descendants in megabytes. Shared pages count in proportion (PSS). */
export function treeMb(pids: readonly number[]): number {
  const kbOf = (pid: number): number =>
    Number(/^Pss:\s+(\d+) kB/m.exec(textOf(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0);
  return (
    [...new Set(pids.flatMap(processTree).map(({ pid }) => pid))].reduce(
      (sum, pid) => sum + kbOf(pid),
      0,
    ) / 1024
  );
}
