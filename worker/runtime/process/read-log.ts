import { open, type FileHandle } from "node:fs/promises";
import { onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { NO_ATTRS, type LogLine, type LogRead } from "../runtime.ts";
import type { StreamName, TaskLog, LogMark } from "./task-log.ts";

export const CHUNK_BYTES = 65_536;
/** Longer lines are split. */
const LINE_BYTES_MAX = 65_536;
export const NEWLINE = 10;
/**
 * A mark records the length of a stream at some time, and so dates its lines. Marks that a following reader has passed
 * are dropped in batches of this size.
 */
const MARKS_DONE_MAX = 1_024;

/** Offsets up to which the streams are read. */
export type Limits = Readonly<Record<StreamName, number>>;

interface TimedLine {
  readonly timeMs: number;
  readonly data: Uint8Array;
}

/** Reads the lines of one stream in order, each with the time of the mark that covers its end. */
class LineCursor {
  readonly stream: StreamName;
  /** The marks to come; new ones are appended while the log grows. */
  readonly marks: LogMark[];
  readonly #file: FileHandle;
  readonly #log: TaskLog;
  #mark = 0;
  #position: number;
  #pending = Buffer.alloc(0);
  #peeked: TimedLine | null = null;
  #skipPartial: boolean;

  constructor(file: FileHandle, log: TaskLog, stream: StreamName, position: number) {
    this.#file = file;
    this.#log = log;
    this.stream = stream;
    this.marks = log.marks().filter((mark) => mark.stream === stream);
    this.#position = position;
    this.#skipPartial = position > 0 && position === log.start(stream);
  }

  /** The next complete line that ends at or before `limit`; with `final` also an incomplete one. */
  peek(limit: number, final: boolean): TimedLine | null | Promise<TimedLine | null> {
    while (!this.#peeked) {
      this.#followTrim();
      const length = this.#lineLength(limit, final);
      if (length > 0) this.#take(length);
      else if (this.#position + this.#pending.length >= limit) return null;
      else return this.#peekFurther(limit, final);
    }
    return this.#peeked;
  }

  async #peekFurther(limit: number, final: boolean): Promise<TimedLine | null> {
    return (await this.#read(limit)) ? this.peek(limit, final) : null;
  }

  /** Moves past the line that `peek` returned. */
  advance(): void {
    this.#peeked = null;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  #lineLength(limit: number, final: boolean): number {
    const newline = this.#pending.indexOf(NEWLINE);
    if (newline >= 0) return newline + 1;
    if (this.#pending.length >= LINE_BYTES_MAX) return LINE_BYTES_MAX;
    const atEnd = this.#position + this.#pending.length >= limit;
    return atEnd && final ? this.#pending.length : 0;
  }

  #take(length: number): void {
    const raw = this.#pending.subarray(0, length);
    this.#pending = this.#pending.subarray(length);
    this.#position += length;
    const skip = this.#skipPartial;
    this.#skipPartial = false;
    if (skip) return;
    const data = raw[length - 1] === NEWLINE ? raw.subarray(0, length - 1) : raw;
    this.#peeked = { timeMs: this.#timeAt(this.#position), data };
  }

  #timeAt(offset: number): number {
    while (
      (this.marks[this.#mark]?.offset ?? offset) < offset &&
      this.#mark + 1 < this.marks.length
    )
      this.#mark++;
    const { timeMs } = this.marks[this.#mark] ?? { timeMs: 0 };
    if (this.#mark >= MARKS_DONE_MAX) {
      this.marks.splice(0, this.#mark);
      this.#mark = 0;
    }
    return timeMs;
  }

  async #read(limit: number): Promise<boolean> {
    const at = this.#position + this.#pending.length;
    const chunk = Buffer.alloc(Math.min(CHUNK_BYTES, limit - at));
    const { bytesRead } = await this.#file.read(chunk, 0, chunk.length, at);
    this.#pending = Buffer.concat([this.#pending, chunk.subarray(0, bytesRead)]);
    return bytesRead > 0;
  }

  /** Skips data that was trimmed from the log before this reader reached it. */
  #followTrim(): void {
    const start = this.#log.start(this.stream);
    if (this.#position + this.#pending.length >= start) return;
    this.#pending = Buffer.alloc(0);
    this.#position = start;
    this.#skipPartial = true;
  }
}

/** A line and the stream it comes from. */
type FoundLine = TimedLine & { readonly stream: StreamName };

/**
 * The oldest line that any cursor has before its limit, or null. Returns a promise only if the file must be read:
 * most lines are in memory already, and awaiting each would cost more than reading it.
 */
function nextLine(
  cursors: readonly LineCursor[],
  limits: Limits,
  final: boolean,
): FoundLine | null | Promise<FoundLine | null> {
  let first: LineCursor | null = null;
  let line: TimedLine | null = null;
  for (const cursor of cursors) {
    const next = cursor.peek(limits[cursor.stream], final);
    if (next instanceof Promise) {
      // A line that was read stays in its cursor. A cursor that found none is left out, or it would read forever.
      const others = cursors.filter((other) => other !== cursor);
      return next.then((read) => nextLine(read ? cursors : others, limits, final));
    }
    if (!next || (line && line.timeMs <= next.timeMs)) continue;
    first = cursor;
    line = next;
  }
  if (!first || !line) return null;
  first.advance();
  return { timeMs: line.timeMs, data: line.data, stream: first.stream };
}

/** The offset at which the last `lines` lines of a file start. */
async function tailOffset(
  file: FileHandle,
  start: number,
  end: number,
  lines: number,
): Promise<number> {
  if (lines === 0) return end;
  let left = lines;
  const chunk = Buffer.alloc(CHUNK_BYTES);
  for (let at = end; at > start;) {
    const from = Math.max(start, at - CHUNK_BYTES);
    const { bytesRead } = await file.read(chunk, 0, at - from, from);
    // A newline at the very end closes the last line and starts no new one.
    let index = bytesRead - (at === end ? 2 : 1);
    for (; index >= 0; index--) {
      if (chunk[index] === NEWLINE && --left === 0) return from + index + 1;
    }
    at = from;
  }
  return start;
}

function limitsOf(log: TaskLog): Limits {
  return { stdout: log.size("stdout"), stderr: log.size("stderr") };
}

/** Opens the file of a stream; null if the log was deleted meanwhile. */
async function openStream(log: TaskLog, stream: StreamName): Promise<FileHandle | null> {
  try {
    return await open(log.path(stream), "r");
  } catch (error) {
    if (log.removed && isErrnoException(error, "ENOENT")) return null;
    throw error;
  }
}

/** Adds a cursor for each requested stream to `cursors`; the caller closes them. */
async function openCursors(
  cursors: LineCursor[],
  log: TaskLog,
  read: LogRead,
  limits: Limits,
): Promise<void> {
  if (!log.removed) log.make();
  for (const stream of ["stdout", "stderr"] as const) {
    if (!read[stream]) continue;
    const file = await openStream(log, stream);
    if (!file) return;
    const start = log.start(stream);
    try {
      const position =
        read.tail === null ? start : await tailOffset(file, start, limits[stream], read.tail);
      cursors.push(new LineCursor(file, log, stream, position));
    } catch (error) {
      await file.close();
      throw error;
    }
  }
}

/** How many lines precede the last `tail` lines: each stream may contribute up to `tail` lines. */
async function surplus(
  log: TaskLog,
  read: LogRead,
  limits: Limits,
  final: boolean,
): Promise<number> {
  if (read.tail === null) return 0;
  const cursors: LineCursor[] = [];
  let count = 0;
  try {
    await openCursors(cursors, log, read, limits);
    while (await nextLine(cursors, limits, final)) count++;
  } finally {
    for (const cursor of cursors) await cursor.close();
  }
  return Math.max(0, count - read.tail);
}

/** Reads a task's log as `read` asks. With `follow`, continues until `isRunning` returns false. */
export async function* readLog(
  log: TaskLog,
  read: LogRead,
  isRunning: () => boolean,
  signal: AbortSignal,
): AsyncIterable<LogLine> {
  const growth = new AutoResetEvent();
  const cursors: LineCursor[] = [];
  // Many lines share the time of one mark.
  let stamp = { ms: NaN, text: "" };
  // From here on, no mark and no end is missed: a cursor starts with the marks that exist when it is created.
  const release = log.listen((mark) => {
    if (mark) cursors.find((cursor) => cursor.stream === mark.stream)?.marks.push(mark);
    growth.set();
  });
  const unlisten = onAbort(signal, () => growth.set());
  try {
    let last = !read.follow || log.removed || !isRunning();
    log.observe();
    let limits = limitsOf(log);
    let skip = await surplus(log, read, limits, last);
    await openCursors(cursors, log, read, limits);
    for (;;) {
      for (;;) {
        const next = nextLine(cursors, limits, last);
        const line = next instanceof Promise ? await next : next;
        if (!line) break;
        signal.throwIfAborted();
        const { timeMs, stream, data } = line;
        if (skip-- > 0 || timeMs < read.sinceMs) continue;
        if (timeMs !== stamp.ms) stamp = { ms: timeMs, text: new Date(timeMs).toISOString() };
        yield { timestamp: stamp.text, stream, data, attrs: NO_ATTRS };
      }
      if (last) return;
      await growth.wait();
      signal.throwIfAborted();
      last = log.removed || !isRunning();
      log.observe();
      limits = limitsOf(log);
    }
  } finally {
    release();
    unlisten();
    for (const cursor of cursors) await cursor.close();
  }
}
