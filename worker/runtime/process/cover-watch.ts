import { closeSync, fstatSync, openSync, realpathSync, statSync, watch } from "node:fs";
import type { BigIntStats, FSWatcher } from "node:fs";
import { dirname } from "node:path";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { every, type Cancel } from "../../../lib/clock.ts";
import { tryOr } from "../../../lib/errno.ts";
import { messageOf } from "../../../lib/errors.ts";
import { runProgram } from "../../../lib/run-program.ts";
import { COVERED, type Cover } from "./covers.ts";
import type { Isolation } from "./isolation.ts";
import { pathInRoot } from "./mount-plan.ts";
import type { ProcessTable } from "./process-table.ts";

/** Time between two checks, milliseconds. They find what inotify does not report, and repeat failed mounts. */
const CHECK_PERIOD_MS = 1_000;
const MOUNT_TIMEOUT_MS = 10_000;

export interface CoverModules extends Pick<BaseModules, "clock" | "log"> {
  readonly table: Pick<ProcessTable, "pid" | "isAlive">;
  readonly isolation: Pick<Isolation, "covers" | "enterMounter">;
}

interface Watched {
  readonly covers: readonly Cover[];
  /** The version of the node's files over which all covers were mounted. */
  version: string;
  failure: string;
}

/**
 * Mounts the "covers" of running tasks again: a task's own files, such as its resolv.conf, that are bind-mounted over
 * the node's. When the node replaces or deletes a file, as systemd-resolved and NetworkManager do with resolv.conf, the
 * kernel removes the mounts on it in all namespaces.
 */
export class CoverWatch {
  readonly #modules: CoverModules;
  readonly #tasks = new Map<string, Watched>();
  #watchers: readonly FSWatcher[] = [];
  /** The version of the node's files for which the watchers were made. */
  #version = "";
  #stopChecks: Cancel | null = null;
  #isChecking = false;
  #isDue = false;

  constructor(modules: CoverModules) {
    this.#modules = modules;
  }

  /** Watches a started task, if it has covers. May be called again. */
  add(taskId: string): void {
    const { clock, isolation } = this.#modules;
    const covers = this.#tasks.has(taskId) ? [] : isolation.covers(taskId);
    if (covers.length === 0) return;
    this.#tasks.set(taskId, { covers, version: "", failure: "" });
    this.#stopChecks ??= every(clock, CHECK_PERIOD_MS, () => void this.#check());
    void this.#check();
  }

  remove(taskId: string): void {
    this.#tasks.delete(taskId);
    if (this.#tasks.size === 0) this.close();
  }

  close(): void {
    this.#tasks.clear();
    this.#stopChecks?.();
    this.#stopChecks = null;
    this.#watch([]);
    this.#version = "";
  }

  async #check(): Promise<void> {
    this.#isDue = true;
    if (this.#isChecking) return;
    this.#isChecking = true;
    while (this.#isDue && this.#tasks.size > 0) {
      this.#isDue = false;
      const version = versionOfNode();
      if (version !== this.#version) this.#watch(directoriesOfNode());
      this.#version = version;
      for (const [taskId, task] of this.#tasks)
        if (task.version !== version) await this.#restore(taskId, task, version);
    }
    this.#isChecking = false;
  }

  #watch(directories: readonly string[]): void {
    for (const watcher of this.#watchers) watcher.close();
    const check = (): void => void this.#check();
    this.#watchers = directories.flatMap((directory) =>
      tryOr(() => [watch(directory, { persistent: false }, check).on("error", check)], []),
    );
  }

  async #restore(taskId: string, task: Watched, version: string): Promise<void> {
    const { table, log } = this.#modules;
    try {
      const pid = table.pid(taskId);
      if (pid === null) return;
      for (const cover of task.covers)
        if (isLost(cover, pid)) await this.#mount(taskId, pid, cover);
      task.version = version;
    } catch (error) {
      const failure = messageOf(error).trim().split("\n").at(-1) ?? "";
      if (failure !== task.failure && table.isAlive(taskId))
        log.warn({ task: taskId, failure }, "a task sees the node's name resolution, not its own");
      task.failure = failure;
    }
  }

  /** The namespace is opened before it is checked, so that nothing is ever mounted for the node or another process. */
  async #mount(taskId: string, pid: number, { source, target }: Cover): Promise<void> {
    const { table, isolation } = this.#modules;
    const namespace = openSync(`/proc/${pid}/ns/mnt`, "r");
    try {
      if (!table.isAlive(taskId) || fstatSync(namespace).ino === statSync("/proc/self/ns/mnt").ino)
        throw new Error("it has no mount namespace of its own");
      const enter = [
        ...isolation.enterMounter(taskId),
        `--mount=/proc/${process.pid}/fd/${namespace}`,
      ];
      const mount = ["/bin/mount", "-n", "--bind", source, target];
      await runProgram(["/usr/bin/nsenter", ...enter, "--", ...mount], {
        timeoutMs: MOUNT_TIMEOUT_MS,
      });
    } finally {
      closeSync(namespace);
    }
  }
}

/** Whether the process sees a file other than the cover. */
function isLost({ source, target }: Cover, pid: number): boolean {
  const seen = statOf(pathInRoot(`/proc/${pid}/root`, target));
  const own = statOf(source);
  return seen !== null && own !== null && (seen.dev !== own.dev || seen.ino !== own.ino);
}

/** Changes when one of the node's files is replaced. A new file may have the inode number of a deleted one. */
function versionOfNode(): string {
  const stats = COVERED.map((path) => statOf(path));
  return stats.map((stat) => (stat ? `${stat.dev} ${stat.ino} ${stat.ctimeNs}` : "none")).join();
}

/** The directories of the node's files, and of the files that they link to. */
function directoriesOfNode(): readonly string[] {
  const paths = COVERED.flatMap((path) => [path, tryOr(() => realpathSync(path), path)]);
  return [...new Set(paths.map((path) => dirname(path)))];
}

function statOf(path: string): BigIntStats | null {
  return tryOr(() => statSync(path, { bigint: true, throwIfNoEntry: false }) ?? null, null);
}
