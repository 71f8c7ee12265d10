import { mkdir, readFile, truncate } from "node:fs/promises";
import path from "node:path";
import type { Cancel, Clock } from "../../lib/clock.ts";
import { onErrno } from "../../lib/errno.ts";
import type { Logger } from "../../lib/log.ts";
import { RotatedFile } from "../../lib/rotated-file.ts";
import { make } from "../../proto/codec.ts";
import type { ChangeProof, ListChangesRequest, RecordedChange } from "../../proto/generated.ts";
import type { Recorder } from "../store/store.ts";
import { FILE_HEAD, lineOf, MISSING, missingLine, parseLine, type Line } from "./line.ts";
import { concernsUsers, recordedChanges } from "./recorded-changes.ts";
import { type Commit } from "../store/history.ts";

/** Size at which a file is rotated, bytes. */
const FILE_BYTES_MAX = 8 << 20;
/** Number of rotated files to keep. Together with the current one they hold some hundred thousand changes. */
const OLD_FILES_MAX = 7;
/** Maximum number of lines waiting to be written. Further ones are dropped and recorded as missing. */
const WAITING_LINES_MAX = 10_000;
/** Maximum number of commits that wait to be turned into lines. */
const NOTED_COMMITS_MAX = 1_000;
/** How long lines are batched before a write, so that writing a line does not compete with its change for the CPU. */
const COLLECT_MS = 100;
const BATCH_LINES = 1_000;
/** Delay before a failed write is retried, milliseconds. */
const RETRY_MS = 5_000;
/** Lines read between two turns of the event loop. */
const SLICE_LINES = 500;
/** Number of changes in an answer: the default, and the maximum. */
const ANSWER_CHANGES = 1_000;
const ANSWER_CHANGES_MAX = 10_000;

export interface ChangeRecordOptions {
  /** Directory for the files of the record. Created if it does not exist. */
  readonly directory: string;
  /** @default 8 MiB */
  readonly fileBytesMax?: number;
}

export interface ChangeRecordModules {
  readonly clock: Pick<Clock, "after" | "turn">;
  readonly log: Logger;
}

/**
 * Records what users have changed, and who they were. Each commit with such changes adds a line, which contains the
 * hash of the previous line. All managers write the same lines, so the last hash identifies a whole history. Lines
 * are written in the background and never delay a commit. Changes that could not be written are marked as missing.
 */
export class ChangeRecord implements Recorder {
  readonly #directory: string;
  readonly #file: RotatedFile;
  readonly #modules: ChangeRecordModules;
  #noted: Commit[] = [];
  /** Lines that may not be on disk yet. */
  #waiting: Line[] = [];
  #last: Pick<Line, "version" | "hash"> = { version: 0, hash: "" };
  /** Hash of the last line on disk. */
  #written = "";
  /** Whether lines were dropped after those in `#waiting`. */
  #hasDropped = false;
  #hasFailed = false;
  #isBusy = false;
  #work: Promise<void> = Promise.resolve();
  #cancelRetry: Cancel = () => {};
  /** Set while lines are collected. */
  #cancelCollecting: Cancel | undefined;

  /** Opens the record of earlier runs. An incomplete last line is removed; the Raft log delivers its changes again. */
  static async open(
    { directory, fileBytesMax = FILE_BYTES_MAX }: ChangeRecordOptions,
    modules: ChangeRecordModules,
  ): Promise<ChangeRecord> {
    const file = new RotatedFile({
      path: path.join(directory, "changes.log"),
      bytesMax: fileBytesMax,
      oldMax: OLD_FILES_MAX,
      head: FILE_HEAD,
    });
    const record = new ChangeRecord(directory, file, modules);
    try {
      record.#last = (await record.#findEnd()) ?? record.#last;
    } catch (error) {
      record.#fail(error);
    }
    return record;
  }

  private constructor(directory: string, file: RotatedFile, modules: ChangeRecordModules) {
    this.#directory = directory;
    this.#file = file;
    this.#modules = modules;
  }

  get hash(): string {
    // The hash goes into a snapshot, after which the Raft log no longer replays these changes.
    this.#flush();
    return this.#last.hash;
  }

  note(commit: Commit): void {
    if (commit.version <= this.#last.version || !commit.events.some(concernsUsers)) return;
    this.#noted.push(commit);
    this.#cancelCollecting ??= this.#modules.clock.after(COLLECT_MS, () => this.#flush());
    if (this.#noted.length >= NOTED_COMMITS_MAX) this.#flush();
  }

  restored(version: number, hash: string): void {
    this.#makeLines();
    const last = this.#last;
    // The snapshot contains no changes that are missing here.
    if (version <= last.version || hash === last.hash) return;
    if (!this.#hasDropped) this.#waiting.push(missingLine(version, last.hash, hash));
    this.#last = { version, hash };
    this.#start();
  }

  async list(request: ListChangesRequest): Promise<readonly RecordedChange[]> {
    const { kind, name, sinceMs, limit, team } = request;
    const most = Math.min(limit || ANSWER_CHANGES, ANSWER_CHANGES_MAX);
    const matches = (change: RecordedChange): boolean =>
      change.action === MISSING ||
      ((kind === "" || change.kind === kind) &&
        (team === "" || change.team === team) &&
        (name === "" || change.name === name || change.id === name));
    const found: RecordedChange[] = [];
    for await (const line of this.#newestFirst()) {
      const [first] = line?.changes ?? [];
      if (!line || !first) continue;
      if (first.action !== MISSING && first.timeMs < sinceMs) break;
      found.push(...line.changes.filter(matches).toReversed());
      if (found.length >= most) break;
    }
    return found.slice(0, most).reverse();
  }

  async verify(): Promise<ChangeProof> {
    let newest: Line | undefined;
    let next: Line | undefined;
    let lines = 0;
    let broken = "";
    for await (const line of this.#newestFirst()) {
      lines++;
      const place = next ? `before the change of version ${next.version}` : "at the end";
      if (!line) broken = `the line ${place} cannot be read`;
      else if (next && next.before !== line.hash) broken = `the record ${place} was modified`;
      if (!line || broken !== "") break;
      newest ??= line;
      next = line;
    }
    return make("ChangeProof", {
      lines,
      firstVersion: next?.version ?? 0,
      lastVersion: newest?.version ?? 0,
      hash: newest?.hash ?? "",
      broken,
    });
  }

  /** Resolves when everything has been written, or writing has failed. */
  async close(): Promise<void> {
    this.#flush();
    await this.#work;
    this.#cancelRetry();
  }

  /** Starts writing the current batch of lines. Commits during the write wait for the next batch. */
  #flush(): void {
    if (!this.#cancelCollecting) return;
    this.#cancelCollecting();
    this.#cancelCollecting = undefined;
    this.#makeLines();
    this.#start();
  }

  #start(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#cancelRetry();
    this.#work = this.#write();
  }

  async #write(): Promise<void> {
    try {
      for (;;) {
        await this.#modules.clock.turn();
        if (this.#hasFailed) await this.#resume();
        if (this.#waiting.length === 0 && this.#hasDropped) this.#closeGap();
        const batch = this.#waiting.slice(0, BATCH_LINES);
        if (batch.length === 0) break;
        await this.#file.append(batch.map(({ text }) => `${text}\n`).join(""));
        this.#waiting.splice(0, batch.length);
        this.#written = batch.at(-1)?.hash ?? this.#written;
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#isBusy = false;
  }

  /** Adds a placeholder for the dropped lines, now that all others are written. */
  #closeGap(): void {
    this.#hasDropped = false;
    this.#waiting.push(missingLine(this.#last.version, this.#written, this.#last.hash));
  }

  #fail(error: unknown): void {
    const { clock, log } = this.#modules;
    if (!this.#hasFailed)
      log.warn({ err: error }, "changes are not recorded: free some space, or repair the disk");
    this.#hasFailed = true;
    this.#cancelRetry = clock.after(RETRY_MS, () => this.#start());
  }

  /** Continues after a failure, which may have written some of the waiting lines. */
  async #resume(): Promise<void> {
    const end = await this.#findEnd();
    const at = this.#waiting.findIndex(({ hash }) => hash === end?.hash);
    this.#waiting.splice(0, at + 1);
    const [next] = this.#waiting;
    // The record could not be read when the next line was created, so that line does not follow the last one on
    // disk.
    if (next && end && next.before !== end.hash)
      this.#waiting.unshift(missingLine(next.version - 1, end.hash, next.before));
    this.#hasFailed = false;
    this.#modules.log.info("changes are recorded again");
  }

  #makeLines(): void {
    const noted = this.#noted;
    this.#noted = [];
    for (const commit of noted) {
      // The record begins with the first commit that names who requested it, which is the same commit on every
      // manager.
      if (this.#last.hash === "" && !commit.askedBy) continue;
      const [first, ...others] = recordedChanges(commit);
      if (!first) continue;
      const line = lineOf([first, ...others], this.#last.hash);
      this.#last = line;
      if (this.#waiting.length >= WAITING_LINES_MAX) this.#hasDropped = true;
      if (!this.#hasDropped) this.#waiting.push(line);
    }
  }

  async #findEnd(): Promise<Line | undefined> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const end = await this.#readEnd();
    this.#written = end?.hash ?? "";
    return end;
  }

  /** Returns the last line on disk and removes an incomplete one after it. */
  async #readEnd(): Promise<Line | undefined> {
    for (const part of this.#file.parts) {
      const bytes = await readPart(part);
      const whole = bytes.lastIndexOf("\n") + 1;
      if (whole < bytes.length) await truncate(part, whole);
      const texts = bytes.toString("utf8", 0, whole).split("\n");
      for (const text of texts.reverse()) {
        const line = parseLine(text);
        if (line) return line;
      }
    }
    return undefined;
  }

  /** All lines, including those not written yet; undefined for a line that cannot be read. */
  async *#newestFirst(): AsyncIterable<Line | undefined> {
    this.#flush();
    await this.#work;
    yield* this.#waiting.toReversed();
    for (const part of this.#file.parts) {
      const texts = (await readPart(part)).toString("utf8").split("\n");
      // An incomplete last line is still in `#waiting`.
      const lines = texts.slice(0, -1).filter((text) => `${text}\n` !== FILE_HEAD);
      for (const [at, text] of lines.reverse().entries()) {
        yield parseLine(text);
        if (at % SLICE_LINES === 0) await this.#modules.clock.turn();
      }
    }
  }
}

function readPart(file: string): Promise<Buffer> {
  return readFile(file).catch(onErrno(Buffer.alloc(0), "ENOENT"));
}
