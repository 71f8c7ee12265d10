/** Removes the locks that killed runs of restic have left. No other command ignores such a lock, however old it is. */
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { systemClock } from "../lib/clock.ts";
import { tryOr } from "../lib/errno.ts";

/** `restic unlock` removes a lock of this age without looking for its process. */
const STALE_MS = 30 * 60_000;

/** The output of `restic cat lock`. */
export interface Lock {
  readonly time: string;
  readonly hostname: string;
  readonly pid: number;
}

/** The locks of a repository by their IDs. An unreadable one may have been removed since it was listed. */
export type Locks = ReadonlyMap<string, Lock | "damaged" | "unreadable">;

export interface LockCommands {
  read(): Promise<Locks>;
  unlock(...flags: readonly string[]): Promise<unknown>;
}

/**
 * Whether `restic unlock` could kill an unrelated process. It tests the process of a recent lock of this host by
 * sending it SIGHUP. Restic ignores that signal, but it ends most other programs, and one of them may have the lock's
 * PID by now, as after a reboot.
 */
async function endangersProcess({ time, hostname: host, pid }: Lock): Promise<boolean> {
  if (host !== hostname() || systemClock.now() - Date.parse(time) > STALE_MS) return false;
  if (!tryOr(() => process.kill(pid, 0), false, "ESRCH", "EPERM")) return false;
  return !(await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "")).startsWith("restic");
}

/** Removes the locks of this host's dead processes, those not renewed for 30 minutes, and damaged ones if no other is left. */
export async function removeStaleLocks(commands: LockCommands): Promise<void> {
  const locks = await commands.read();
  if (locks.size === 0) return;
  for (const lock of locks.values())
    if (typeof lock === "object" && (await endangersProcess(lock))) return;
  await commands.unlock();
  if (!locks.values().some((lock) => lock === "damaged")) return;
  // Since restic 0.15, a damaged lock blocks the repository, and only `--remove-all` removes it. The second reading makes
  // sure that no sound lock is left, and that no lock has merely been half written.
  const left = [...(await commands.read())];
  if (left.length > 0 && left.every(([id, lock]) => lock === "damaged" && locks.get(id) === lock))
    await commands.unlock("--remove-all");
}
