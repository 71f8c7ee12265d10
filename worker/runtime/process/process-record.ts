import { readFileSync, existsSync } from "node:fs";
import { replaceFileSync } from "../../../lib/durable-file.ts";
import { FIRST_FORMAT } from "../../../lib/file-format.ts";
import { readJsonIfSound } from "../../../lib/stored-json.ts";

/** Exit status of a process whose exit was not observed: the same as if it had been killed. */
export const EXIT_UNKNOWN = 137;

export interface ProcessRecord {
  readonly taskId: string;
  readonly pid: number;
  readonly startTime: number;
  /** Id of the boot in which pid and start time identify the process. */
  readonly bootId: string;
}

/** Writes a record to the file at `path` atomically. */
export function writeRecord(path: string, record: ProcessRecord): void {
  const text = JSON.stringify({ version: FIRST_FORMAT, ...record });
  replaceFileSync(path, text, { flush: false });
}

/**
 * Reads a record that {@link writeRecord} wrote. Returns null if a power failure has truncated the file; the
 * process has then ended as well.
 */
export function readRecord(path: string): ProcessRecord | null {
  return readJsonIfSound<ProcessRecord>(path) ?? null;
}

export interface ProcessEnd {
  readonly code: number;
  /** Why its program never ran; empty if it did. */
  readonly complaint: string;
}

export const UNKNOWN_END: ProcessEnd = { code: EXIT_UNKNOWN, complaint: "" };

/**
 * The result of a task whose wrapper wrote no exit status. If the program has run, the wrapper was killed; the outer
 * process's `code` is then meaningless, unless it indicates a signal.
 */
export function unrecordedEnd(code: number, hasRun: boolean): ProcessEnd {
  return hasRun && code < 128 ? UNKNOWN_END : { code, complaint: "" };
}

/** Reads the end that the wrapper wrote; null until the last line, the exit status, is there. */
export function readEnd(path: string): ProcessEnd | null {
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  const last = /(?:^|\n)(\d{1,3})\n$/.exec(text);
  if (!last) return null;
  return { code: Number(last[1]), complaint: text.slice(0, last.index).trim() };
}
