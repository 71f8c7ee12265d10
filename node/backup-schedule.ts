/** The scheduled backups of the swarm's state (docs/backups.md). */
import { createHash } from "node:crypto";
import { mkdir, readdir, rm, stat, statfs } from "node:fs/promises";
import { basename, join } from "node:path";
import type { SwarmNode } from "../api/swarm-node.ts";
import type { BackupSummary } from "../contract/backup-summary.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { sealed, unsealed } from "../contract/sealed-stream.ts";
import { unlockKeyText } from "../contract/unlock-key.ts";
import { onAbort } from "../lib/abort.ts";
import { AutoResetEvent } from "../lib/auto-reset-event.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { lookIn, sleep } from "../lib/clock.ts";
import { onErrno } from "../lib/errno.ts";
import { isSwarmError, messageOf, SwarmError } from "../lib/errors.ts";
import { writeProved } from "../lib/proved-file.ts";
import { dueAt, type Timetable } from "../lib/schedule.ts";
import { fileTime, formatBytes } from "../lib/units.ts";
import type { StateBackupReport } from "../proto/generated.ts";
import { reserveOf } from "../worker/data/backup-directory.ts";
import { readBackupPassphrase } from "./backup-passphrase.ts";

/** When backups are made, and how many are kept. */
export interface BackupRule {
  readonly times: Timetable["rule"];
  /** Number of the newest backups to keep, 1 or more. */
  readonly keep: number;
}

const DEFAULT_RULE: BackupRule = {
  times: { cron: DEFAULTS.backupSchedule, timeZone: "" },
  keep: DEFAULTS.stateBackupsKept,
};

/** Longest wait before a failed backup is retried. */
const RETRY_MS = 600_000;

const NAME = /^swarm-(\w+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z(\.key-\w+)?\.backup$/;

/** The part of a file's name that says which unlock key encrypts it; empty for none. */
function keyTag(unlockKey: Uint8Array | null): string {
  if (!unlockKey) return "";
  return `.key-${createHash("sha256").update(unlockKey).digest("hex").slice(0, 8)}`;
}

/** `swarm-CLUSTER-20261224T180000Z.backup`. With an unlock key, it ends in `.key-1a2b3c4d.backup`. */
export function backupName(
  clusterId: string,
  atMs: number,
  unlockKey: Uint8Array | null = null,
): string {
  return `swarm-${clusterId}-${fileTime(atMs)}${keyTag(unlockKey)}.backup`;
}

interface BackupFile {
  readonly name: string;
  readonly atMs: number;
  readonly keyTag: string;
}

/** Undefined if `name` is not a backup of this cluster. */
function parseName(clusterId: string, name: string): BackupFile | undefined {
  const [, of, year, month, day, hour, minute, second, tag = ""] = NAME.exec(name) ?? [];
  if (of !== clusterId) return undefined;
  const atMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  return { name, atMs, keyTag: tag };
}

/** When the backup at `path` was made; undefined if its name does not tell. */
export function madeAtMsOf(path: string): number | undefined {
  const name = basename(path);
  return parseName(NAME.exec(name)?.[1] ?? "", name)?.atMs;
}

export interface BackupPlan {
  /** When the next backup is due, in milliseconds since the epoch. */
  readonly dueMs: number;
  /** The backups to delete, oldest first. */
  readonly expired: readonly string[];
  readonly newest: BackupFile | undefined;
}

/**
 * Decides by the files in the directory, so a restart changes nothing, and managers that share a directory take
 * turns. A backup is due at once if the newest one needs another key than `unlockKey`.
 */
export function planBackups(
  names: readonly string[],
  { clusterId, unlockKey }: Pick<ManagerSettings, "clusterId" | "unlockKey">,
  { times, keep }: BackupRule,
  nowMs: number,
): BackupPlan {
  const found = names
    .flatMap((name) => parseName(clusterId, name) ?? [])
    // A backup dated in the future (a clock was ahead) neither delays the next one nor counts among those kept.
    .filter(({ atMs }) => atMs <= nowMs)
    .toSorted((a, b) => a.atMs - b.atMs);
  const lastMs = found.findLast((file) => file.keyTag === keyTag(unlockKey))?.atMs;
  const expired = found.slice(0, -keep).map(({ name }) => name);
  return { dueMs: dueAt({ rule: times, lastMs }, nowMs), expired, newest: found.at(-1) };
}

/** `--backup-dir` and the flags that need it. */
export interface ScheduleOptions {
  readonly dir: string;
  readonly everyMs: number;
  readonly keep: number;
  /** File with the passphrase that encrypts the backups; undefined = no encryption. */
  readonly passphraseFile: string | undefined;
}

export interface BackupPlaces {
  /** Where the default backups are. Nothing else is in that directory. */
  readonly defaultDir: string;
  /** Where the default backups of the node's earlier swarm memberships are. */
  readonly formerDir: string;
  /** Replaces the default backups. @default none */
  readonly chosen?: ScheduleOptions | undefined;
}

export interface ManagerSettings {
  readonly clusterId: string;
  /** The key that locks this manager's state; null without autolock. */
  readonly unlockKey: Uint8Array | null;
  /** Whether the swarm's default backups are switched off. */
  readonly isOff: boolean;
  /**
   * Whether the default backups wait for the upgrade of another manager.
   * @default false
   */
  readonly isWaiting?: boolean;
}

export interface ScheduleModules extends BaseModules {
  readonly node: Pick<SwarmNode, "backup">;
  /** Undefined while the node is not a manager with a state. */
  readonly settings: () => ManagerSettings | undefined;
  /** Restores an unencrypted backup in memory; throws if that fails. */
  readonly prove: (
    backup: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ) => Promise<BackupSummary>;
}

const namesIn = (dir: string): Promise<readonly string[]> =>
  readdir(dir).catch(onErrno([], "ENOENT"));

function settingsKey(settings: ManagerSettings | undefined): string {
  if (!settings) return "";
  const { clusterId, unlockKey, isOff, isWaiting = false } = settings;
  return `${clusterId} ${keyTag(unlockKey)} ${isOff} ${isWaiting}`;
}

/** Backs up the swarm's state on each manager, by the files in a directory: unlike the schedules of volumes, it needs no leader. */
export class BackupSchedule {
  readonly #places: BackupPlaces;
  readonly #modules: ScheduleModules;
  readonly #dir: string;
  readonly #rule: BackupRule;
  readonly #wakeup = new AutoResetEvent();
  #made = 0;
  #failed = 0;
  #error = "";
  /**
   * Undefined while this node is not a manager, or the default backups wait for another manager's upgrade. No backup is
   * ever due while they are switched off.
   */
  #plan: Omit<BackupPlan, "expired"> | undefined;

  constructor(places: BackupPlaces, modules: ScheduleModules) {
    const { chosen, defaultDir } = places;
    this.#places = places;
    this.#modules = modules;
    this.#dir = chosen?.dir ?? defaultDir;
    this.#rule = chosen ? { times: { everyMs: chosen.everyMs }, keep: chosen.keep } : DEFAULT_RULE;
  }

  /** Number of backups made and failed since the start, and the time of the newest (0 = none). Undefined if none are scheduled. */
  get counts():
    | { readonly made: number; readonly failed: number; readonly lastMadeMs: number }
    | undefined {
    if ((this.#plan?.dueMs ?? Infinity) === Infinity && !this.#places.chosen) return undefined;
    return { made: this.#made, failed: this.#failed, lastMadeMs: this.#plan?.newest?.atMs ?? 0 };
  }

  /** Null while this node is not a manager. */
  report(): StateBackupReport | null {
    if (!this.#plan) return null;
    const { newest, dueMs } = this.#plan;
    const path = newest ? join(this.#dir, newest.name) : "";
    const dueAtMs = dueMs === Infinity ? 0 : dueMs;
    return { path, madeAtMs: newest?.atMs ?? 0, dueAtMs, error: this.#error };
  }

  /** Applies changed settings now, instead of at the next look at the clock. */
  wake(): void {
    this.#wakeup.set();
  }

  /** Makes a default backup at once, unless those are switched off, wait, or are replaced by a --backup-dir. */
  async backUpNow(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const settings = this.#modules.settings();
    if (!settings || settings.isOff || settings.isWaiting || this.#places.chosen) return;
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const { newest } = planBackups(await namesIn(this.#dir), settings, this.#rule, clock.now());
    // File names have whole seconds, and a backup never replaces another, so wait until the next second's name is free.
    const takenMs = (newest?.atMs ?? 0) + 1_000 - clock.now();
    if (takenMs > 0) await sleep(clock, takenMs, signal);
    await this.#mustHaveRoom(newest);
    await this.#make(settings, signal);
  }

  /** Runs until `signal` aborts. A failed backup is logged, counted and retried. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    while (!signal.aborted) {
      const settings = this.#modules.settings();
      let nextMs: number;
      try {
        nextMs = await this.#step(settings, signal);
        this.#error = "";
      } catch (error) {
        if (signal.aborted) return;
        // The node was demoted or has left meanwhile, or has a new key.
        if (this.#hasChanged(settings)) continue;
        this.#failed++;
        this.#error = messageOf(error);
        this.#plan ??= { dueMs: clock.now(), newest: undefined };
        log.error({ dir: this.#dir, err: error }, "backup failed");
        nextMs = clock.now() + Math.min(RETRY_MS, this.#places.chosen?.everyMs ?? Infinity);
      }
      await this.#waitUntil(nextMs, settings, signal);
    }
  }

  #hasChanged(settings: ManagerSettings | undefined): boolean {
    return settingsKey(this.#modules.settings()) !== settingsKey(settings);
  }

  /** Ends early if the settings change. */
  async #waitUntil(
    nextMs: number,
    settings: ManagerSettings | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#modules;
    // A clock that is set back does not prolong the wait.
    const untilMs = clock.monotonic() + nextMs - clock.now();
    const release = onAbort(signal, () => this.wake());
    const isDue = (): boolean => clock.now() >= nextMs || clock.monotonic() >= untilMs;
    while (!signal.aborted && !this.#hasChanged(settings)) {
      const cancel = clock.after(lookIn(clock, nextMs), () => this.wake());
      await this.#wakeup.wait();
      cancel();
      if (isDue()) break;
    }
    release();
  }

  /** Makes a backup if one is due; returns the time of the next check. */
  async #step(settings: ManagerSettings | undefined, signal: AbortSignal): Promise<number> {
    const { clock } = this.#modules;
    const { chosen } = this.#places;
    if (settings?.unlockKey) await this.#removeReadable(settings.clusterId, settings.unlockKey);
    if (!settings || (settings.isWaiting && !chosen)) {
      this.#plan = undefined;
      return Infinity;
    }
    // The backups in a --backup-dir must open after the loss of all managers, so only their passphrase encrypts them.
    const target = chosen ? { ...settings, unlockKey: null } : settings;
    const replan = async (): Promise<BackupPlan> =>
      (this.#plan = planBackups(await namesIn(this.#dir), target, this.#rule, clock.now()));
    if (settings.isOff && !chosen) {
      const { newest } = planBackups(await namesIn(this.#dir), target, this.#rule, clock.now());
      this.#plan = { newest, dueMs: Infinity };
      return Infinity;
    }
    const { dueMs, newest } = await replan();
    if (clock.now() < dueMs) return dueMs;
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    if (!chosen) await this.#mustHaveRoom(newest);
    await this.#make(target, signal);
    const after = await replan();
    for (const name of after.expired) await rm(join(this.#dir, name), { force: true });
    return after.dueMs;
  }

  /**
   * Deletes the default backups that can be read without `unlockKey`, including unfinished ones. They are not encrypted
   * again with that key, because a swarm restored from one would be locked with the earlier key, or with none.
   */
  async #removeReadable(clusterId: string, unlockKey: Uint8Array): Promise<void> {
    const { defaultDir, formerDir } = this.#places;
    const isOther = (name: string): boolean =>
      parseName(clusterId, name)?.keyTag !== keyTag(unlockKey);
    const outdated = (await namesIn(defaultDir)).filter(isOther);
    const isKeyNew = outdated.some((name) => parseName(clusterId, name));
    for (const name of await namesIn(formerDir)) {
      const file = parseName(clusterId, name);
      // A backup of an earlier membership with another key is deleted only if the unlock key has just changed.
      // Otherwise an old backup may have been restored, and the other key is then the later one, whose later state must
      // be kept.
      if (file && isOther(name) && (isKeyNew || file.keyTag === ""))
        await rm(join(formerDir, name), { force: true });
    }
    for (const name of outdated) await rm(join(defaultDir, name), { force: true, recursive: true });
  }

  /**
   * Throws unless a backup would leave enough free space: the Raft log is on the same disk, and needs the room more.
   */
  async #mustHaveRoom(newest: BackupFile | undefined): Promise<void> {
    const { bavail, bsize, blocks } = await statfs(this.#dir);
    const lastBytes = newest ? (await stat(join(this.#dir, newest.name))).size : 0;
    const neededBytes = lastBytes + reserveOf(blocks * bsize, false);
    if (bavail * bsize >= neededBytes) return;
    const text = `${this.#dir} has ${formatBytes(bavail * bsize)} free, and needs ${formatBytes(neededBytes)}. Free some space, or give swarmd a --backup-dir on another disk`;
    throw new SwarmError("exhausted", text);
  }

  async #make({ clusterId, unlockKey }: ManagerSettings, signal: AbortSignal): Promise<void> {
    const { clock, random, log, node, prove } = this.#modules;
    const path = join(this.#dir, backupName(clusterId, clock.now(), unlockKey));
    const passphrase = unlockKey
      ? unlockKeyText(unlockKey)
      : await readBackupPassphrase(this.#places.chosen?.passphraseFile);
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
      const { index, isCurrent } = proof;
      log.info({ path, size, index, isCurrent }, "backup written");
    } catch (error) {
      // Another manager that shares the directory has just made this backup.
      if (!isSwarmError(error, "exists")) throw error;
    }
  }
}
