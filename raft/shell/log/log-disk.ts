import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { Level } from "level";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { syncPathSync } from "../../../lib/durable-file.ts";
import { isCausedBy } from "../../../lib/errno.ts";
import { failedPrecondition, messageOf } from "../../../lib/errors.ts";
import { sameBytes } from "./binary.ts";
import type { Reserve } from "./disk-reserve.ts";
import { HeadFile } from "./head-file.ts";
import { encodeFrame, scanJournal } from "./journal-frame.ts";
import { Journal } from "./journal.ts";
import { decodeHead, EMPTY_HEAD, encodeHead, type LogHead } from "./log-head.ts";
import { HEAD_KEY, type LogDatabase, type LogOperation } from "./log-pack.ts";
import { storageError, damaged } from "./storage-error.ts";

/**
 * The contents of the journal are moved to the database when it is full. The size holds a second's writes at full
 * load, and is small enough that moving them in one batch delays the log by only some milliseconds.
 */
const JOURNAL_BYTES = 1024 * 1024;

/** On a full disk the journal can use this many extra bytes. They are preallocated, so nothing else can take them. */
const OVERFLOW_BYTES = 3 * 1024 * 1024;

/**
 * Larger writes go directly to the database, in another thread: with that many entries per write, the thread
 * switches hardly matter, and the next entries are prepared in the meantime.
 */
const FRAME_BYTES_MAX = 8 * 1024;

export interface LogDiskOptions {
  /**
   * Directory of `log/` (LevelDB), `journal` and `head` (the "anchor": a second copy of the store's head record, which
   * reveals a database that has lost writes); created with mode 0700.
   */
  readonly directory: string;
  /** Size of the journal; 0 writes everything to the database. @default JOURNAL_BYTES */
  readonly journalBytes?: number;
  /** Reserved space for a full disk. With it, the journal also has an overflow area. @default none */
  readonly reserve?: Reserve | undefined;
  /** @default systemClock */
  readonly clock?: Pick<Clock, "monotonic">;
}

/** Flushes are large and rare: much of a log is compacted away before it is flushed at all. */
const WRITE_BUFFER_BYTES = 16 * 1024 * 1024;

/**
 * Opens the database in a log store's directory.
 * @throws SwarmError `failed-precondition` when another process has it open, `exhausted` when the
 *   disk is full, `internal` when LevelDB finds it damaged
 */
async function openDatabase(directory: string): Promise<LogDatabase> {
  const db: LogDatabase = new Level(join(directory, "log"), {
    keyEncoding: "view",
    valueEncoding: "view",
    compression: false,
    writeBufferSize: WRITE_BUFFER_BYTES,
  });
  try {
    await db.open();
    return db;
  } catch (error) {
    const cause = error instanceof Error ? error.cause : undefined;
    if (isCausedBy(error, "LEVEL_LOCKED"))
      throw failedPrecondition(
        `another process has ${directory} open: stop it first, or choose another state directory`,
        { cause: error },
      );
    if (isCausedBy(error, "ENOSPC", "EDQUOT")) throw storageError("opening", directory, cause);
    throw damaged(directory, `LevelDB cannot open it (${messageOf(cause ?? error)})`, error);
  }
}

export function journalPath(directory: string): string {
  return join(directory, "journal");
}

/** An opened {@link LogDisk}, with the state in which its files were found. */
export interface OpenedDisk {
  readonly disk: LogDisk;
  /** The newest valid head in the anchor file, if any. */
  readonly anchor: LogHead | undefined;
  /** A description of the journal's damage, or null. */
  readonly damage: string | null;
}

/**
 * The files of a log store. Each write goes to the journal first, and later to the database together with others.
 * On opening, the contents of the journal are moved to the database before anything is read.
 */
export class LogDisk {
  readonly database: LogDatabase;
  readonly #journal: Journal;
  readonly #anchor: HeadFile;
  readonly #reserve: Reserve | undefined;
  /** Operations that are in the journal but not in the database yet; at most as large as the journal. */
  #unmoved: LogOperation[] = [];
  /** The encoded head that belongs to them; null when everything is in the database. */
  #unmovedHead: Uint8Array | null = null;

  private constructor(
    database: LogDatabase,
    journal: Journal,
    anchor: HeadFile,
    reserve: Reserve | undefined,
  ) {
    this.database = database;
    this.#journal = journal;
    this.#anchor = anchor;
    this.#reserve = reserve;
  }

  /**
   * Opens or creates the files.
   * @throws SwarmError as {@link openDatabase}; `exhausted` or `internal` when the journal cannot be
   *   written
   */
  static open(options: LogDiskOptions): Promise<OpenedDisk> {
    return options.reserve?.lend(() => LogDisk.#open(options), true) ?? LogDisk.#open(options);
  }

  static async #open(options: LogDiskOptions): Promise<OpenedDisk> {
    const { directory, reserve, journalBytes = JOURNAL_BYTES, clock = systemClock } = options;
    const sizes = { size: journalBytes, overflow: reserve ? OVERFLOW_BYTES : 0 };
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    chmodSync(directory, 0o700);
    const database = await openDatabase(directory);
    try {
      const { journal, content } = Journal.open(journalPath(directory), sizes, clock);
      const damage = await replay(database, content);
      const { file, head: anchor } = HeadFile.open(join(directory, "head"));
      syncPathSync(directory);
      return { disk: new LogDisk(database, journal, file, reserve), anchor, damage };
    } catch (error) {
      await database.close();
      throw storageError("opening the Raft log in", directory, error);
    }
  }

  /** The current value of a key. */
  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const recent = this.#unmoved.findLast((operation) => sameBytes(operation.key, key));
    if (!recent) return this.database.get(key);
    return Promise.resolve(recent.type === "put" ? recent.value : undefined);
  }

  /** Makes the operations and the head durable, all or none, then updates the anchor. */
  async commit(
    operations: readonly LogOperation[],
    head: LogHead,
    syncAnchor: boolean,
  ): Promise<void> {
    const bytes = encodeHead(head);
    const frame = encodeFrame(head.sequence, bytes, operations);
    if (this.#belongsInJournal(frame.length)) {
      await this.#journal.append(frame);
      for (const operation of operations) this.#unmoved.push(operation);
      this.#unmovedHead = bytes;
    } else await this.#move(operations, bytes);
    this.#anchor.write(head.sequence, bytes, syncAnchor);
  }

  /** Closes the files. With `move`, the contents of the journal are moved to the database first, if that has room. */
  async close(move: boolean): Promise<void> {
    try {
      if (move && this.#unmovedHead && !this.#reserve?.isTight())
        await this.#move([], this.#unmovedHead);
    } finally {
      this.#journal.close();
      this.#anchor.close();
      await this.database.close();
    }
  }

  #belongsInJournal(bytes: number): boolean {
    if (bytes <= FRAME_BYTES_MAX && this.#journal.fits(bytes)) return true;
    return this.#journal.fitsOverflow(bytes) && this.#reserve?.isTight() === true;
  }

  /** Writes the contents of the journal, and then `operations`, to the database. */
  async #move(operations: readonly LogOperation[], head: Uint8Array): Promise<void> {
    const put: LogOperation = { type: "put", key: HEAD_KEY, value: head };
    // Always synced: if LevelDB starts a new log file between two batches, it may lose the first and keep the
    // second.
    const write = (): Promise<void> =>
      this.database.batch([...this.#unmoved, ...operations, put], { sync: true });
    await (this.#reserve?.lend(write) ?? write());
    this.#unmoved = [];
    this.#unmovedHead = null;
    this.#journal.rewind();
  }
}

/** Moves the contents of a journal to the database. Returns a description of missing writes, or null. */
async function replay(database: LogDatabase, content: Uint8Array): Promise<string | null> {
  const stored = await database.get(HEAD_KEY);
  const head = stored ? decodeHead(stored) : EMPTY_HEAD;
  // The head itself is damaged; the next reader of the log reports that.
  if (!head) return null;
  const { frames, damage } = scanJournal(content, head.sequence);
  const operations = frames.flatMap((frame) => frame.operations);
  if (operations.length > 0) await database.batch([...operations], { sync: true });
  return damage;
}
