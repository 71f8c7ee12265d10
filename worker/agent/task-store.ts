import { cp, mkdir, mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Level } from "level";
import { isCausedBy, onErrno } from "../../lib/errno.ts";
import { failedPrecondition, messageOf, type SwarmError, unavailable } from "../../lib/errors.ts";
import { FIRST_FORMAT, jsonFormat, refuseNewer, type FileFormat } from "../../lib/file-format.ts";
import type { Logger } from "../../lib/log.ts";
import { codec, make } from "../../proto/codec.ts";
import type { Task, TaskStatus } from "../../proto/generated.ts";

/** A task as it is stored: the assigned object and its status on this node. */
export interface StoredTask {
  readonly task: Task;
  readonly status: TaskStatus;
}

export type TaskChange =
  | { readonly kind: "task"; readonly task: Task }
  | { readonly kind: "status"; readonly taskId: string; readonly status: TaskStatus }
  /** The task is no longer assigned, but has not been cleaned up yet. */
  | { readonly kind: "unassigned"; readonly taskId: string }
  | { readonly kind: "removed"; readonly taskId: string };

/** The agent's tasks on disk, which survive a restart. */
export interface TaskStore {
  /** The assigned tasks, and the ids of those whose removal was not finished. */
  load(): Promise<{
    readonly assigned: readonly StoredTask[];
    readonly unassigned: readonly string[];
  }>;
  /** Resolves when the changes are on disk. Changes are applied in the order of the calls. */
  save(changes: readonly TaskChange[]): Promise<void>;
  close(): Promise<void>;
}

/** Format file in the database directory; keeps an older version from opening a newer database. */
const FORMAT_FILE = "format.json";
export const TASK_STORE_FORMAT: FileFormat = {
  path: FORMAT_FILE,
  newest: FIRST_FORMAT,
  formatOf: jsonFormat,
};

/** A tmpfs that exists on every Linux. */
const MEMORY_DIR = "/dev/shm";
const TASK = "task!";
const STATUS = "status!";
const UNASSIGNED = "unassigned!";

type Database = Level<string, Uint8Array>;
type Operation =
  | { readonly type: "put"; readonly key: string; readonly value: Uint8Array }
  | { readonly type: "del"; readonly key: string };

function operationsOf(change: TaskChange): readonly Operation[] {
  switch (change.kind) {
    case "task": {
      const value = codec("Task").encode(change.task);
      return [{ type: "put", key: TASK + change.task.id, value }];
    }
    case "status": {
      const value = codec("TaskStatus").encode(change.status);
      return [{ type: "put", key: STATUS + change.taskId, value }];
    }
    case "unassigned":
      return [{ type: "put", key: UNASSIGNED + change.taskId, value: new Uint8Array() }];
    case "removed":
      return [TASK, STATUS, UNASSIGNED].map((prefix) => ({
        type: "del" as const,
        key: prefix + change.taskId,
      }));
  }
}

/** A task store in LevelDB. Concurrent saves share one synced batch. */
class LevelTaskStore implements TaskStore {
  readonly #db: Database;
  #pending: Operation[] = [];
  #next: Promise<void> | null = null;
  #writing: Promise<void> = Promise.resolve();
  /** The last write failed. The log may end in a partial record, and anything written after that could not be read. */
  #torn = false;

  constructor(db: Database) {
    this.#db = db;
  }

  async load() {
    const tasks = new Map<string, Task>();
    const statuses = new Map<string, TaskStatus>();
    const unassigned: string[] = [];
    for await (const [key, value] of this.#db.iterator()) {
      const id = key.slice(key.indexOf("!") + 1);
      if (key.startsWith(TASK)) tasks.set(id, codec("Task").decode(value));
      else if (key.startsWith(STATUS)) statuses.set(id, codec("TaskStatus").decode(value));
      else unassigned.push(id);
    }
    for (const id of unassigned) tasks.delete(id);
    const assigned = [...tasks.values()].map((task) => ({
      task,
      status: statuses.get(task.id) ?? task.status ?? make("TaskStatus"),
    }));
    return { assigned, unassigned };
  }

  save(changes: readonly TaskChange[]): Promise<void> {
    for (const change of changes) this.#pending.push(...operationsOf(change));
    // Changes that arrive during a write go into the next batch.
    this.#next ??= this.#writing.then(() => this.#flush());
    return this.#next;
  }

  async close(): Promise<void> {
    await this.#next;
    await this.#db.close();
  }

  #flush(): Promise<void> {
    const operations = this.#pending;
    this.#pending = [];
    this.#next = null;
    const written = this.#write(operations);
    this.#writing = written.catch(() => {}); // the caller of `save` gets the error
    return written;
  }

  async #write(operations: readonly Operation[]): Promise<void> {
    try {
      if (this.#torn) await this.#reopen();
      await this.#db.batch([...operations], { sync: true });
    } catch (error) {
      this.#torn = true;
      throw unwritable(error);
    }
  }

  /** Starts a new log after the last complete record. */
  async #reopen(): Promise<void> {
    await this.#db.close();
    await this.#db.open();
    this.#torn = false;
  }
}

/**
 * Writes the format file. Errors are ignored: a missing file means the first format, so a full disk does no harm here.
 */
async function sayFormat(dir: string): Promise<void> {
  const text = `${JSON.stringify({ version: FIRST_FORMAT })}\n`;
  await writeFile(join(dir, FORMAT_FILE), text, { flag: "wx", mode: 0o600 }).catch(
    onErrno(undefined),
  );
}

/** Opens a database and reads every record; closes it again if one cannot be read. */
async function openWhole(dir: string): Promise<TaskStore> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const db: Database = new Level(dir, { valueEncoding: "view" });
  await db.open();
  const store = new LevelTaskStore(db);
  try {
    await store.load();
  } catch (error) {
    await store.close();
    throw error;
  }
  await sayFormat(dir);
  return store;
}

/** The message of the database's own error, which Level wraps. */
function reasonOf(error: unknown): string {
  return messageOf((error as Error).cause ?? error);
}

/** The error for a change that was not stored, with the operating system's reason. */
function unwritable(error: unknown): SwarmError {
  return unavailable(`the task store cannot be written: ${reasonOf(error)}`, { cause: error });
}

/** The contents of a database that cannot be opened in place: a copy in memory is opened instead. */
async function loadCopy(dir: string): Promise<Awaited<ReturnType<TaskStore["load"]>>> {
  const copy = await mkdtemp(join(MEMORY_DIR, "skep-tasks-"));
  try {
    await cp(dir, copy, { recursive: true });
    const store = await openWhole(copy);
    try {
      return await store.load();
    } finally {
      await store.close();
    }
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

/**
 * A task store whose disk was not writable at startup, so the database could not be opened. It returns the stored
 * tasks, rejects changes with the reason, and opens the database as soon as the disk is writable.
 */
class UnopenedTaskStore implements TaskStore {
  readonly #dir: string;
  readonly #loaded: ReturnType<TaskStore["load"]>;
  #store: TaskStore | null = null;
  #opening: Promise<TaskStore> | null = null;

  constructor(dir: string, loaded: ReturnType<TaskStore["load"]>) {
    this.#dir = dir;
    this.#loaded = loaded;
  }

  load(): ReturnType<TaskStore["load"]> {
    return this.#store?.load() ?? this.#loaded;
  }

  async save(changes: readonly TaskChange[]): Promise<void> {
    const store = this.#store ?? (await this.#open());
    await store.save(changes);
  }

  async close(): Promise<void> {
    await this.#opening?.catch(() => {}); // the caller of `save` gets the error
    await this.#store?.close();
  }

  /** Concurrent callers share one attempt. */
  #open(): Promise<TaskStore> {
    this.#opening ??= this.#attempt().finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  async #attempt(): Promise<TaskStore> {
    try {
      this.#store = await openWhole(this.#dir);
      return this.#store;
    } catch (error) {
      throw unwritable(error);
    }
  }
}

/**
 * Opens the task store in `dir`, which is created if missing. After a power loss, incomplete writes at the end are
 * dropped. A damaged store is renamed to `dir` with the suffix `.damaged`, and an empty one is created: its tasks
 * end, and the managers assign them again. On a disk that cannot be written the store is only read, and changes are
 * refused until there is room. Throws `failed-precondition` if the store is in use, or has the format of a newer
 * version.
 */
export async function openTaskStore(dir: string, log: Logger): Promise<TaskStore> {
  refuseNewer(dir, [TASK_STORE_FORMAT]);
  try {
    return await openWhole(dir);
  } catch (error) {
    if (isCausedBy(error, "ENOSPC", "EDQUOT", "EROFS")) {
      log.error(
        { dir, reason: reasonOf(error) },
        "the disk cannot be written: tasks keep running, new ones wait",
      );
      return new UnopenedTaskStore(dir, Promise.resolve(await loadCopy(dir)));
    }
    if (isCausedBy(error, "LEVEL_LOCKED", "LEVEL_IO_ERROR"))
      throw failedPrecondition(`the task store in ${dir} cannot be opened`, { cause: error });
    const aside = `${dir}.damaged`;
    log.error(
      { dir, aside, err: error },
      "the task store is damaged: it is renamed and an empty one created",
    );
    await rm(aside, { recursive: true, force: true });
    await rename(dir, aside);
    return openWhole(dir);
  }
}
