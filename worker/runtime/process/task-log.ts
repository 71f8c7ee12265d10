import {
  closeSync,
  openSync,
  rmSync,
  statSync,
  truncateSync,
  appendFileSync,
  existsSync,
  readFileSync,
} from "node:fs";
import { join } from "node:path";
import type { BaseModules } from "../../../lib/base-modules.ts";
import type { Cancel, Clock } from "../../../lib/clock.ts";
import { replaceFileSync } from "../../../lib/durable-file.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import type { Logger } from "../../../lib/log.ts";
import { BRIEF, runProgram } from "../../../lib/run-program.ts";

/** The two streams of a task; their indexes are stored in marks. */
export const STREAMS = ["stdout", "stderr"] as const;
export type StreamName = (typeof STREAMS)[number];

/** Records that the stream was `offset` bytes long at the time `timeMs`. */
export interface LogMark {
  readonly stream: StreamName;
  readonly offset: number;
  readonly timeMs: number;
}

const MARK_BYTES = 16;

function encode(mark: LogMark): Buffer {
  const bytes = Buffer.alloc(MARK_BYTES);
  bytes.writeDoubleLE(mark.timeMs, 0);
  bytes.writeUIntLE(mark.offset, 8, 6);
  bytes.writeUInt8(STREAMS.indexOf(mark.stream), 14);
  return bytes;
}

function appendMarks(path: string, marks: readonly LogMark[]): void {
  if (marks.length > 0) appendFileSync(path, Buffer.concat(marks.map(encode)), { mode: 0o600 });
}

/** All marks in the order they were written, without a truncated last one. */
function readMarks(path: string): LogMark[] {
  if (!existsSync(path)) return [];
  const bytes = readFileSync(path);
  const marks: LogMark[] = [];
  for (let at = 0; at + MARK_BYTES <= bytes.length; at += MARK_BYTES) {
    marks.push({
      stream: STREAMS[bytes.readUInt8(at + 14)] ?? "stdout",
      offset: bytes.readUIntLE(at + 8, 6),
      timeMs: bytes.readDoubleLE(at),
    });
  }
  return marks;
}

/**
 * Drops half of the marks, which makes times coarser. Each stream keeps its first mark, which records where the stream
 * starts, then every second mark, and its last.
 */
export function thinMarks(marks: readonly LogMark[]): readonly LogMark[] {
  const seen = { stdout: 0, stderr: 0 };
  const last = { stdout: -1, stderr: -1 };
  for (const [index, { stream }] of marks.entries()) last[stream] = index;
  return marks.filter(({ stream }, index) => {
    const nth = seen[stream]++;
    return nth % 2 === 0 || index === last[stream];
  });
}

/** Replaces the file's content atomically. */
function replaceMarks(path: string, marks: readonly LogMark[]): void {
  replaceFileSync(path, Buffer.concat(marks.map(encode)), { flush: false });
}

/** Minimum interval between two marks of a busy task; the resolution of its timestamps. */
const MARK_WINDOW_MS = 100;
/** Maximum marks kept, 16 bytes each. If a task writes many short lines, older timestamps become coarser. */
const MARKS_MAX = 65_536;
/** Disk blocks are freed in whole pages. */
const PAGE_BYTES = 4096;

export interface TaskLogOptions {
  readonly dir: string;
  readonly taskId: string;
  /** Bytes kept per stream; up to twice as many may be on disk. */
  readonly bytesMax: number;
}

/**
 * The output of a task. The task itself appends to one plain file per stream, so it never waits for swarmd, and
 * keeps running without losing output while swarmd is down. A list of marks ("at this time the file was this long")
 * gives readers the time of each line. Beyond the size limit, the oldest part is freed by punching a hole, which
 * keeps all offsets valid.
 */
export class TaskLog {
  readonly #options: TaskLogOptions;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #listeners = new Set<(mark: LogMark | null) => void>();
  readonly #sizes = { stdout: 0, stderr: 0 };
  readonly #starts = { stdout: 0, stderr: 0 };
  #marks: number;
  #window: Cancel | null = null;
  #trimming = false;
  #removed = false;

  constructor(options: TaskLogOptions, { clock, log }: Pick<BaseModules, "clock" | "log">) {
    this.#options = options;
    this.#clock = clock;
    this.#log = log;
    const marks = readMarks(this.#marksPath);
    // The first mark of a stream tells where its content starts.
    for (const mark of marks.toReversed()) this.#starts[mark.stream] = mark.offset;
    for (const mark of marks) this.#sizes[mark.stream] = mark.offset;
    this.#marks = marks.length;
  }

  get removed(): boolean {
    return this.#removed;
  }

  path(stream: StreamName): string {
    const suffix = stream === "stdout" ? "out" : "err";
    return join(this.#options.dir, `${this.#options.taskId}.${suffix}`);
  }

  /** Creates the files of a task that has not been started yet, so that they can be read. */
  make(): void {
    for (const stream of STREAMS) closeSync(openSync(this.path(stream), "a", 0o600));
  }

  /** Offset of the oldest byte that is kept. */
  start(stream: StreamName): number {
    return this.#starts[stream];
  }

  /** Length of the stream at its last mark. */
  size(stream: StreamName): number {
    return this.#sizes[stream];
  }

  /** The marks of both streams so far. */
  marks(): readonly LogMark[] {
    return readMarks(this.#marksPath);
  }

  /** Calls the listener for every new mark, and with null when the task has ended; returns the unsubscriber. */
  listen(listener: (mark: LogMark | null) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Called when one of the files was written to. Marks it now, then at most once per window. */
  touched(): void {
    if (this.#window) return;
    this.observe();
    this.#window = this.#clock.after(MARK_WINDOW_MS, () => {
      this.#window = null;
      if (this.observe()) this.touched();
    });
  }

  /** Marks new output; returns whether there was any. */
  observe(): boolean {
    const marks: LogMark[] = [];
    for (const stream of STREAMS) {
      const size = statSync(this.path(stream), { throwIfNoEntry: false })?.size ?? 0;
      if (size > this.#sizes[stream]) marks.push(this.#mark(stream, size));
    }
    this.#append(marks);
    if (marks.length > 0) this.#trim();
    return marks.length > 0;
  }

  /** Called when the task has ended. Marks the remaining output and lets following readers finish. */
  finish(): void {
    this.observe();
    for (const listener of this.#listeners) listener(null);
  }

  close(): void {
    this.#window?.();
    this.#window = null;
  }

  /** Deletes the log and lets following readers finish. */
  remove(): void {
    this.#removed = true;
    this.finish();
    this.close();
    for (const stream of STREAMS) rmSync(this.path(stream), { force: true });
    rmSync(this.#marksPath, { force: true });
  }

  get #marksPath(): string {
    return join(this.#options.dir, `${this.#options.taskId}.marks`);
  }

  #mark(stream: StreamName, offset: number): LogMark {
    return { stream, offset, timeMs: this.#clock.now() };
  }

  #append(marks: readonly LogMark[]): void {
    if (marks.length === 0) return;
    // Created with the first output, not with the task, as most tasks write little.
    const first = this.#marks === 0 ? STREAMS.map((stream) => this.#mark(stream, 0)) : [];
    this.#guard(() => appendMarks(this.#marksPath, [...first, ...marks]));
    this.#marks += first.length + marks.length;
    if (this.#marks > MARKS_MAX) this.#replaceMarks(thinMarks(readMarks(this.#marksPath)));
    for (const mark of marks) {
      this.#sizes[mark.stream] = mark.offset;
      for (const listener of this.#listeners) listener(mark);
    }
  }

  #isOver(stream: StreamName): boolean {
    return this.#sizes[stream] - this.#starts[stream] > 2 * this.#options.bytesMax;
  }

  #trim(): void {
    if (this.#trimming || !STREAMS.some((stream) => this.#isOver(stream))) return;
    this.#trimming = true;
    let left = STREAMS.length;
    const done = (): void => {
      if (--left > 0) return;
      this.#trimming = false;
      this.#dropMarks();
      this.#trim();
    };
    for (const stream of STREAMS) {
      const over = this.#sizes[stream] - this.#options.bytesMax;
      const start = Math.max(this.#starts[stream], Math.floor(over / PAGE_BYTES) * PAGE_BYTES);
      if (start === this.#starts[stream]) done();
      else this.#punch(stream, start, done);
    }
  }

  #punch(stream: StreamName, start: number, done: () => void): void {
    const path = this.path(stream);
    const args = ["--punch-hole", "--offset", "0", "--length", String(start), path];
    const onEnd = (error?: unknown): void => {
      this.#starts[stream] = start;
      if (error && statSync(path, { throwIfNoEntry: false })) {
        // The file system does not support holes: the size limit matters more than the newest lines.
        this.#log.warn({ taskId: this.#options.taskId, err: error }, "task log emptied");
        this.#guard(() => truncateSync(path, 0));
        this.#starts[stream] = 0;
        this.#sizes[stream] = 0;
      }
      done();
    };
    runProgram(["fallocate", ...args], BRIEF).then(() => onEnd(), onEnd);
  }

  /** If the disk is full, timestamps are lost, but the worker goes on. */
  #guard(write: () => void): void {
    try {
      write();
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      this.#log.warn({ taskId: this.#options.taskId, err: error }, "log marks were not written");
    }
  }

  #dropMarks(): void {
    if (!statSync(this.#marksPath, { throwIfNoEntry: false })) return;
    const marks = readMarks(this.#marksPath);
    const kept = STREAMS.flatMap((stream) => {
      const start = this.#starts[stream];
      const own = marks.filter((mark) => mark.stream === stream && mark.offset > start);
      const current = own.filter((mark) => mark.offset <= this.#sizes[stream]);
      const timeMs = current[0]?.timeMs ?? this.#clock.now();
      return [{ stream, offset: start, timeMs }, ...current];
    });
    this.#replaceMarks(kept.sort((a, b) => a.timeMs - b.timeMs));
  }

  #replaceMarks(marks: readonly LogMark[]): void {
    this.#guard(() => replaceMarks(this.#marksPath, marks));
    this.#marks = marks.length;
  }
}
