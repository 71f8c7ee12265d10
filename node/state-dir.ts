import { existsSync } from "node:fs";
import fs from "node:fs/promises";
import path from "node:path";
import type { NamedInterfaces } from "../api/swarm-node.ts";
import { WRITABLE_FILES_DIR } from "../contract/views/changed-files.ts";
import { isErrnoException, onErrno } from "../lib/errno.ts";
import { onCode, SwarmError } from "../lib/errors.ts";
import { refuseNewer } from "../lib/file-format.ts";
import { removeStates, settleState } from "../raft/shell/offline/replaced-state.ts";
import { removeUnchanged } from "../worker/runtime/docker/writable-files.ts";
import { convertMembership, convertStateDir } from "./conversions.ts";
import { STATE_FORMATS } from "./formats.ts";
import { replaceFile } from "../lib/durable-file.ts";
import { type HostPort } from "../lib/host-port.ts";
import { readJson } from "../lib/stored-json.ts";

/** What a node stores about its membership. Its identity itself is in the certificate. */
export interface SavedMembership {
  readonly version: 1;
  readonly nodeId: string;
  readonly clusterId: string;
  /** Address of the control port, which is open while the node is a manager. */
  readonly listen: HostPort;
  /** The address that others connect to. */
  readonly advertise: HostPort;
  /** IP address for the traffic of tasks. @default the advertised one */
  readonly dataPathAddr?: string;
  /** The interfaces that were named instead of these addresses. */
  readonly interfaces?: NamedInterfaces | undefined;
  /** Whether the node chose the advertised address itself. @default false */
  readonly isDetected?: boolean;
  /** The interface on which each of these addresses was last seen. Addresses that the machine never had are absent. */
  readonly holders?: Readonly<Record<string, string>>;
  /** When this manager last got another advertised address, and the former one as `host:port`. */
  readonly move?: { readonly from: string; readonly atMs: number };
  /** Port for Raft peers; 0 while the node is a worker. */
  readonly raftPort: number;
  /** The last known managers, `host:port` each, to connect to after a restart. */
  readonly managers: readonly string[];
}

/** Error codes of a disk that is full, or became read-only after an error. */
const NO_WRITES = ["ENOSPC", "EDQUOT", "EROFS"];
const MEMBERSHIP_FILE = "node.json";
/** The notifications that this manager sent while it had no leader. */
export const NOTIFICATIONS_FILE = "notifications.json";
/** The lock file of the state directory. It names its holder as `PID START_TIME`. */
const LOCK_FILE = "swarmd.pid";
const GUARD_SUFFIX = ".guard";
/** Exists while the node leaves its swarm. */
const LEAVING_FILE = "leaving";
/** The directories of a membership, without the manager's state. Sockets, logs and other files are not part of it. */
const MEMBERSHIP_DIRS = ["certificates", "changes", "changes.replaced", "runtime", "worker"];
/**
 * Data written by tasks, inside the directories above: local volumes, changed files, and cluster volumes that may
 * still be mounted. None of it is deleted, as Docker deletes no volumes of a node that leaves.
 */
const DATA_DIRS = [
  "runtime/processes/volumes",
  "runtime/file-volumes",
  WRITABLE_FILES_DIR,
  "worker/volumes",
];

/** Start time of a process in clock ticks, to detect a reused pid. */
async function startTime(pid: number): Promise<string | undefined> {
  const stat = await fs
    .readFile(`/proc/${pid}/stat`, "utf8")
    .catch(onErrno(undefined, "ENOENT", "ESRCH"));
  return stat?.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
}

/** A state directory that this process has locked. */
export class StateDir {
  readonly path: string;
  #writeFailure = "";

  private constructor(dir: string) {
    this.path = dir;
  }

  /**
   * Creates the directory if it is missing (0700), locks it and converts its files.
   * A directory that cannot be written to is accepted
   * if it holds a membership, so that its tasks keep running; no other swarmd can lock it either.
   * @throws SwarmError `denied` when it cannot be written, `exists` when another swarmd has locked it,
   *   `failed-precondition` when a newer version has written there
   */
  static async open(dir: string): Promise<StateDir> {
    const state = new StateDir(path.resolve(dir));
    refuseNewer(state.path, STATE_FORMATS);
    try {
      await makeDirectories(state.path);
      await state.#lock();
      await convertStateDir(state.path);
      await settleState(state.join("raft"));
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      if (isErrnoException(error, ...NO_WRITES) && existsSync(state.join(MEMBERSHIP_FILE))) {
        state.#writeFailure = error.code;
        return state;
      }
      const text =
        `state directory ${state.path} cannot be used (${error.code}): ` +
        "check its owner and free space, or choose another with --state-dir";
      throw new SwarmError("denied", text, { cause: error });
    }
    return state;
  }

  /** The system's error code if the directory could not be locked; empty when it is locked. */
  get writeFailure(): string {
    return this.#writeFailure;
  }

  /** The file that reserves disk space for a manager, for use when the disk is full. */
  get reserveFile(): string {
    return this.join("disk-reserve");
  }

  /** The directory with a manager's default backups of the swarm's state. */
  get stateBackupsDir(): string {
    return this.join("state-backups");
  }

  /** The directory with the default backups of earlier memberships. No schedule counts or expires them. */
  get formerStateBackupsDir(): string {
    return this.join("former-state-backups");
  }

  join(...names: string[]): string {
    return path.join(this.path, ...names);
  }

  /** The stored membership, or undefined when the node is in no swarm. */
  async load(): Promise<SavedMembership | undefined> {
    const saved = await readJson<SavedMembership>(this.join(MEMBERSHIP_FILE), {
      advice:
        "This node does not know its swarm. Put back a copy of it. Without one delete it, start swarmd " +
        "again and join the swarm again: 'swarm join-token worker' on a manager tells how",
      fits: (content) => convertMembership(content) !== undefined,
    });
    return saved && convertMembership(saved);
  }

  /** Stores a membership; it is on disk when the promise resolves. */
  async save(membership: SavedMembership): Promise<void> {
    // A manager saves its membership at every start, also on a full disk. A damaged file is replaced.
    const stored = await this.load().catch(onCode(undefined, "failed-precondition"));
    if (JSON.stringify(stored) === JSON.stringify(membership)) return;
    await replaceFile(this.join(MEMBERSHIP_FILE), `${JSON.stringify(membership, null, 2)}\n`);
  }

  /** Records that the node is leaving, so that a later start continues if this one does not reach {@link wipe}. */
  async markLeaving(): Promise<void> {
    await fs.writeFile(this.join(LEAVING_FILE), "", { mode: 0o600, flush: true });
  }

  /** Undoes {@link markLeaving}: the node stays a member. */
  async unmarkLeaving(): Promise<void> {
    await fs.rm(this.join(LEAVING_FILE), { force: true });
  }

  /** Whether an earlier run was interrupted while it left its swarm. */
  get isLeaving(): boolean {
    return existsSync(this.join(LEAVING_FILE));
  }

  /**
   * Deletes the membership file first and everything else of the membership after it, so that a crash in between
   * leaves a node without a swarm, not half of one. Other files stay, since the user may keep things in the
   * directory. So do the volumes of tasks, the mounted files that they have changed, and the backups of the state, which may
   * be all that is left of the swarm.
   * @returns the new paths of those backups
   */
  async wipe(): Promise<readonly string[]> {
    await fs.rm(this.join(MEMBERSHIP_FILE), { force: true });
    removeUnchanged(this.join(WRITABLE_FILES_DIR));
    for (const name of MEMBERSHIP_DIRS) await this.#remove(name);
    await this.#remove(NOTIFICATIONS_FILE);
    await this.removeRaft();
    // On a full disk, only now is there room for a directory.
    const kept = await this.#setStateBackupsAside();
    await this.unmarkLeaving();
    return kept;
  }

  async #setStateBackupsAside(): Promise<readonly string[]> {
    const [from, to] = [this.stateBackupsDir, this.formerStateBackupsDir];
    const names = (await namesIn(from)).filter((name) => name.endsWith(".backup"));
    if (names.length > 0) await makeDirectories(to);
    for (const name of names) await fs.rename(path.join(from, name), path.join(to, name));
    await this.#removeStateBackupsDir();
    return names.map((name) => path.join(to, name));
  }

  /** For a node that is no manager of the swarm `clusterId` while others are: it must not be able to read that swarm's state. */
  async removeStateBackups(clusterId: string): Promise<void> {
    await this.#removeStateBackupsDir();
    const dir = this.formerStateBackupsDir;
    for (const name of await namesIn(dir))
      if (name.startsWith(`swarm-${clusterId}-`))
        await fs.rm(path.join(dir, name), { force: true });
    await removeEmpty(dir);
  }

  async #removeStateBackupsDir(): Promise<void> {
    // A backup that is being written may add its file meanwhile.
    await fs.rm(this.stateBackupsDir, { recursive: true, force: true, maxRetries: 3 });
  }

  async #remove(name: string): Promise<void> {
    if (DATA_DIRS.includes(name)) return removeEmpty(this.join(name));
    if (!DATA_DIRS.some((dir) => dir.startsWith(`${name}/`)))
      return fs.rm(this.join(name), { recursive: true, force: true });
    const inside = existsSync(this.join(name)) ? await fs.readdir(this.join(name)) : [];
    for (const each of inside) await this.#remove(`${name}/${each}`);
    await removeEmpty(this.join(name));
  }

  /** Removes the Raft state of a former manager, including the replaced ones. */
  async removeRaft(): Promise<void> {
    await removeStates(this.join("raft"));
    await fs.rm(this.reserveFile, { force: true });
  }

  /**
   * Moves the log of who changed what aside, so that a new one begins. The old one is kept for whoever has to repeat
   * those changes.
   */
  async setChangesAside(): Promise<void> {
    await fs.rm(this.join("changes.replaced"), { recursive: true, force: true });
    await fs.rename(this.join("changes"), this.join("changes.replaced")).catch(onErrno(undefined));
  }

  /** Unlocks the directory. */
  async close(): Promise<void> {
    if (this.#writeFailure === "") await fs.rm(this.join(LOCK_FILE), { force: true });
  }

  /**
   * Replaces the lock file, unless its holder still runs. No system call removes a file only if it is unchanged, so of
   * two processes that have found it stale, one could remove the other's new file.
   *
   * Invariant: a process removes a file that is not its own only while it holds that file's guard (a second lock beside
   * it, `FILE.guard`), and only if it has found under that guard that the file's holder has ended.
   */
  async #lock(): Promise<void> {
    const file = this.join(LOCK_FILE);
    const mine = `${process.pid} ${(await startTime(process.pid)) ?? ""}`;
    const holder = (): Promise<string> => fs.readFile(file, "utf8").catch(onErrno("", "ENOENT"));
    // A full or read-only disk may refuse the guard. A running swarmd must be noticed all the same.
    await this.#mustHaveEnded(await holder());
    const guard = await this.#takeGuardOf(file, mine);
    try {
      await this.#mustHaveEnded(await holder());
      await fs.rm(file, { force: true });
      await fs.writeFile(file, `${mine}\n`, { flag: "wx", mode: 0o600 });
    } finally {
      await fs.unlink(guard);
    }
  }

  /**
   * Creates the guard of `file`, and returns its path for the caller to unlink. It throws instead of waiting if the
   * guard's holder runs, since that process is about to lock the directory. A guard is a symlink, because a symlink is
   * created atomically with its content (the holder's name), and needs no disk block.
   */
  async #takeGuardOf(file: string, mine: string): Promise<string> {
    const guard = file + GUARD_SUFFIX;
    for (;;) {
      const isTaken = await fs.symlink(mine, guard).then(() => true, onErrno(false, "EEXIST"));
      if (isTaken) return guard;
      await this.#removeStaleGuard(guard, mine);
    }
  }

  /**
   * Removes a guard whose holder was killed. The invariant of the lock applies to it too, so this takes the guard's own
   * guard, `swarmd.pid.guard.guard`. Each further level needs one more process that is at this step, or was killed there.
   */
  async #removeStaleGuard(guard: string, mine: string): Promise<void> {
    const holder = (): Promise<string> => fs.readlink(guard).catch(onErrno("", "ENOENT"));
    const outer = await this.#takeGuardOf(guard, mine);
    try {
      const found = await holder();
      if (found === "") return;
      await this.#mustHaveEnded(found);
      // The holder may have released the guard before it ended, and another process may have taken it since.
      // If it still names the ended one, it cannot change any more: only the holder of `outer` may remove it.
      if ((await holder()) === found) await fs.unlink(guard);
    } finally {
      await fs.unlink(outer);
    }
  }

  async #mustHaveEnded(holder: string): Promise<void> {
    const [pid = "", started = ""] = holder.trim().split(" ");
    if (pid === "" || (await startTime(Number(pid))) !== started) return;
    const text =
      `state directory ${this.path} is in use by another swarmd (pid ${pid}): ` +
      "stop that one first, or choose another with --state-dir";
    throw new SwarmError("exists", text);
  }
}

const namesIn = (dir: string): Promise<readonly string[]> =>
  fs.readdir(dir).catch(onErrno([], "ENOENT"));

async function removeEmpty(dir: string): Promise<void> {
  await fs.rmdir(dir).catch(onErrno(undefined, "ENOENT", "ENOTEMPTY", "EBUSY"));
}

/**
 * Creates a directory and its missing parents, for this user only. Node's own recursive mkdir never returns if a
 * file system refuses new directories with ENOENT, as /proc does.
 */
async function makeDirectories(dir: string): Promise<void> {
  const parent = path.dirname(dir);
  if (parent !== dir && !existsSync(parent)) await makeDirectories(parent);
  await fs.mkdir(dir, { mode: 0o700 }).catch(onErrno(undefined, "EEXIST"));
}
