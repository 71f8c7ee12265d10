import { mkdirSync, readdirSync, watch, type FSWatcher } from "node:fs";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { every, type Cancel } from "../../../lib/clock.ts";
import { TaskLog } from "./task-log.ts";

/** How often logs are checked if the kernel cannot report changes. */
const FALLBACK_POLL_MS = 1_000;

export interface TaskLogsOptions {
  /** A private directory; created if missing. */
  readonly dir: string;
  /** Bytes kept per task and stream. */
  readonly bytesMax: number;
}

/** The logs of all tasks in one directory, with a single kernel watch. */
export class TaskLogs {
  readonly #options: TaskLogsOptions;
  readonly #modules: Pick<BaseModules, "clock" | "log">;
  readonly #logs = new Map<string, TaskLog>();
  #watcher: FSWatcher | null = null;
  #stopPolling: Cancel | null = null;

  constructor(options: TaskLogsOptions, modules: Pick<BaseModules, "clock" | "log">) {
    this.#options = options;
    this.#modules = modules;
    mkdirSync(options.dir, { recursive: true, mode: 0o700 });
    this.#watch();
  }

  /** The task's log, created if there is none. */
  of(taskId: string): TaskLog {
    const known = this.#logs.get(taskId);
    if (known) return known;
    const log = new TaskLog({ ...this.#options, taskId }, this.#modules);
    this.#logs.set(taskId, log);
    return log;
  }

  tasks(): readonly string[] {
    const names = readdirSync(this.#options.dir);
    return [...new Set(names.map((name) => name.slice(0, name.indexOf("."))))];
  }

  remove(taskId: string): void {
    this.of(taskId).remove();
    this.#logs.delete(taskId);
  }

  close(): void {
    this.#watcher?.close();
    this.#stopPolling?.();
    for (const log of this.#logs.values()) log.close();
  }

  #watch(): void {
    try {
      this.#watcher = watch(this.#options.dir, { persistent: false }, (event, name) => {
        // A rename means that a file was created or deleted, which adds no lines.
        if (event === "rename" || name === null || name.includes(".marks")) return;
        this.#logs.get(name.slice(0, name.lastIndexOf(".")))?.touched();
      });
      this.#watcher.on("error", (error) => this.#poll(error));
    } catch (error) {
      this.#poll(error);
    }
  }

  /** Falls back to polling if the kernel has no watches left. Only timestamps become coarser. */
  #poll(error: unknown): void {
    this.#modules.log.warn({ err: error }, "no file watch left, logs are polled");
    this.#stopPolling ??= every(this.#modules.clock, FALLBACK_POLL_MS, () => {
      for (const log of this.#logs.values()) log.observe();
    });
  }
}
