import { globSync, readFileSync } from "node:fs";
import { textOf } from "../worker/runtime/proc.ts";

/** Resident memory of a process, in megabytes. */
export function residentMb(pid: number): number {
  return residentMbIn(`/proc/${pid}`);
}

/** The same by the process's directory, which may be in the `/proc` of another machine. */
export function residentMbIn(directory: string): number {
  const status = readFileSync(`${directory}/status`, "latin1");
  return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1]) / 1024;
}

/** A process and its descendants. Programs in Go start their children from any thread. */
function descendants(pid: number): readonly number[] {
  const children = globSync(`/proc/${pid}/task/*/children`).flatMap(
    (file) => textOf(file).match(/\d+/g) ?? [],
  );
  return [pid, ...children.map(Number).flatMap(descendants)];
}

/** Memory of processes and their descendants in megabytes. Shared pages count in proportion (PSS). */
export function treeMb(pids: readonly number[]): number {
  const kbOf = (pid: number): number =>
    Number(/^Pss:\s+(\d+) kB/m.exec(textOf(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0);
  return [...new Set(pids.flatMap(descendants))].reduce((sum, pid) => sum + kbOf(pid), 0) / 1024;
}
