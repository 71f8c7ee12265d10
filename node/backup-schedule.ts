import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { BaseModules } from "../lib/base-modules.ts";
import { lookIn, sleep } from "../lib/clock.ts";
import { isSwarmError } from "../lib/errors.ts";
import type { BackupSummary } from "../contract/backup-summary.ts";
import { writeProved } from "../lib/proved-file.ts";
import { dueAt } from "../lib/schedule.ts";
import { sealed, unsealed } from "../contract/sealed-stream.ts";
import type { SwarmNode } from "../api/swarm-node.ts";
import { fileTime } from "../lib/units.ts";
import { readBackupPassphrase } from "./backup-passphrase.ts";

/** How often backups are made, and how many are kept. */
export interface BackupRule {
  readonly everyMs: number;
  /** Number of the newest backups to keep, 1 or more. */
  readonly keep: number;
}

const SUFFIX = ".backup";
const NAME = /^swarm-(\w+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.backup$/;

/** `swarm-CLUSTER-20261224T180000Z.backup` */
export function backupName(clusterId: string, atMs: number): string {
  return `swarm-${clusterId}-${fileTime(atMs)}${SUFFIX}`;
}

/** When the backup `name` was made; undefined if it is not a backup of this cluster. */
function timeOf(clusterId: string, name: string): number | undefined {
  const [, of, year, month, day, hour, minute, second] = NAME.exec(name) ?? [];
  if (of !== clusterId) return undefined;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

/**
 * Decides by the files in the directory, so a restart changes nothing, and managers that share a directory take
 * turns.
 * @returns when the next backup is due, in milliseconds since the epoch, and the backups to delete, oldest first
 */
export function planBackups(
  names: readonly string[],
  clusterId: string,
  { everyMs, keep }: BackupRule,
  nowMs: number,
): { readonly dueMs: number; readonly expired: readonly string[] } {
  const found = names
    .flatMap((name) => {
      const atMs = timeOf(clusterId, name);
      // A backup dated in the future (a clock was ahead) neither delays the next one nor counts among those kept.
      return atMs === undefined || atMs > nowMs ? [] : [{ name, atMs }];
    })
    .toSorted((a, b) => a.atMs - b.atMs);
  const dueMs = dueAt({ rule: { everyMs }, lastMs: found.at(-1)?.atMs }, nowMs);
  return { dueMs, expired: found.slice(0, -keep).map(({ name }) => name) };
}

/** Longest wait before a failed backup is retried. */
const RETRY_MS = 600_000;

export interface ScheduleOptions extends BackupRule {
  readonly dir: string;
  /** File with the passphrase that encrypts the backups; undefined = no encryption. */
  readonly passphraseFile: string | undefined;
}

export interface ScheduleModules extends BaseModules {
  readonly node: Pick<SwarmNode, "backup" | "localState">;
  /** Restores an unencrypted backup in memory; throws if that fails. */
  readonly prove: (
    backup: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ) => Promise<BackupSummary>;
}

/** Backs up the swarm's state on each manager, by the files in a directory: unlike the schedules of volumes, it needs no leader. */
export class BackupSchedule {
  readonly #options: ScheduleOptions;
  readonly #modules: ScheduleModules;
  #made = 0;
  #failed = 0;
  #lastMadeMs = 0;

  constructor(options: ScheduleOptions, modules: ScheduleModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** Number of backups made and failed since the start, and the time of the last one (0 = none yet). */
  get counts(): { readonly made: number; readonly failed: number; readonly lastMadeMs: number } {
    return { made: this.#made, failed: this.#failed, lastMadeMs: this.#lastMadeMs };
  }

  /** Runs until `signal` aborts. A failed backup is logged, counted and retried. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    while (!signal.aborted) {
      let nextMs: number;
      try {
        nextMs = await this.#step(signal);
      } catch (error) {
        if (signal.aborted) return;
        this.#failed++;
        log.error({ dir: this.#options.dir, err: error }, "backup failed");
        nextMs = clock.now() + Math.min(RETRY_MS, this.#options.everyMs);
      }
      // A clock that is set back does not prolong the wait.
      const untilMs = clock.monotonic() + nextMs - clock.now();
      do await sleep(clock, lookIn(clock, nextMs), signal).catch(() => {});
      while (!signal.aborted && clock.now() < nextMs && clock.monotonic() < untilMs);
    }
  }

  /** Makes a backup if one is due; returns the time of the next check. */
  async #step(signal: AbortSignal): Promise<number> {
    const { clock, node } = this.#modules;
    const { dir } = this.#options;
    const { controlAvailable, clusterId } = node.localState();
    // The node may become a manager at any time.
    if (!controlAvailable) return clock.now() + lookIn(clock, Number.POSITIVE_INFINITY);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const plan = planBackups(await readdir(dir), clusterId, this.#options, clock.now());
    if (clock.now() < plan.dueMs) return plan.dueMs;
    await this.#make(join(dir, backupName(clusterId, clock.now())), signal);
    const after = planBackups(await readdir(dir), clusterId, this.#options, clock.now());
    for (const name of after.expired) await rm(join(dir, name), { force: true });
    return after.dueMs;
  }

  async #make(path: string, signal: AbortSignal): Promise<void> {
    const { clock, random, log, node, prove } = this.#modules;
    const passphrase = await readBackupPassphrase(this.#options.passphraseFile);
    const state = await node.backup(signal);
    const content = passphrase === undefined ? state : sealed(state, passphrase, random);
    try {
      const { proof, size } = await writeProved(
        { path, replace: false, signal },
        content,
        (written) =>
          prove(
            unsealed(written, () => Promise.resolve(passphrase ?? "")),
            signal,
          ),
        { clock, random },
      );
      this.#made++;
      this.#lastMadeMs = clock.now();
      const { index, isCurrent } = proof;
      log.info({ path, size, index, isCurrent }, "backup written");
    } catch (error) {
      // Another manager that shares the directory has just made this backup.
      if (!isSwarmError(error, "exists")) throw error;
    }
  }
}
