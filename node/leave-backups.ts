import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { WRITABLE_FILES_DIR } from "../contract/views/changed-files.ts";
import { abortable } from "../lib/abort.ts";
import { humanDuration } from "../lib/ago.ts";
import { namesText } from "../lib/counted.ts";
import { deadline } from "../lib/deadline.ts";
import { isSwarmError, messageOf } from "../lib/errors.ts";
import type { ProvedFileModules } from "../lib/proved-file.ts";
import { shellWord } from "../lib/words.ts";
import { setOf } from "../model/backup-sets.ts";
import { ReachBrokerService } from "../proto/generated.ts";
import { BackupFiles, type BackupFilesOptions } from "../worker/data/backup-files.ts";
import { madeAtMsOf } from "./backup-schedule.ts";
import type { Member, MemberModules } from "./member.ts";

/**
 * Timeout for the leader to delete this node's backups. Deleting many files takes a while, but a node must be able to
 * leave a swarm that does not answer.
 */
const RELEASE_WAIT_MS = 120_000;

/** A node must be able to leave even if its disk hangs. */
const LAST_BACKUP_WAIT_MS = 30_000;

/**
 * Has the leader delete the backups of other nodes' volumes that this node stores, if the swarm has them elsewhere too.
 * Returns a warning if any stay.
 */
export async function leaveBackups(
  member: Member,
  options: BackupFilesOptions,
  modules: ProvedFileModules,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const files = new BackupFiles(options, modules);
  const othersSets = async (): Promise<readonly string[]> => {
    const all = (await files.list("")).filter((one) => one.sourceNodeId !== member.saved.nodeId);
    return [...new Set(all.map(setOf))].toSorted().toReversed();
  };
  using limit = deadline(modules.clock, RELEASE_WAIT_MS, signal);
  let why = "the swarm may have no other copy of them";
  if ((await othersSets()).length > 0)
    try {
      const asked = limit.signal;
      await member.askLeader(
        ReachBrokerService,
        (api, call) => api.releaseBackups({}, call),
        asked,
      );
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      why = `the leader did not say whether the swarm has them elsewhere (${error.message})`;
    }
  const left = await othersSets();
  if (left.length === 0) return [];
  return [
    `Backups of other nodes' volumes stay in ${files.dir}, because ${why}: ${namesText(left)}. Delete them there once you no longer need them.`,
  ];
}

/**
 * Backs up the swarm's state before a manager leaves, if it can reach no other manager that would keep that state. A
 * failure does not keep it from leaving.
 */
export async function backUpLastState(
  { manager }: Member,
  { backUpState, clock, log }: MemberModules,
  signal: AbortSignal,
): Promise<void> {
  if (!manager || !backUpState) return;
  const { id, members } = manager.raft.status();
  if (members.some((one) => one.id !== id && one.reachable)) return;
  using limit = deadline(clock, LAST_BACKUP_WAIT_MS, signal);
  try {
    await abortable(backUpState(limit.signal), limit.signal);
  } catch (error) {
    signal.throwIfAborted();
    log.warn({ reason: messageOf(error) }, "could not back up the state before leaving");
  }
}

/** Says where the backups of the state are that a leaving manager has kept. */
export function keptStateNotice(paths: readonly string[], nowMs: number): readonly string[] {
  const newest = paths.toSorted().at(-1);
  if (newest === undefined) return [];
  const atMs = madeAtMsOf(newest);
  const age =
    atMs === undefined ? "of unknown age" : `${humanDuration(nowMs - atMs).toLowerCase()} old`;
  return [
    `The backups of the swarm's state stay in ${dirname(newest)}, because they may be its only ones. They contain its secrets, so delete them once you no longer need them. The newest is ${age}. To bring the swarm back as it was then: swarm backup state restore ${shellWord(newest)}`,
  ];
}

/** Names the directory in which `StateDir.wipe` has left the secrets that tasks have changed, if it has left any. */
export function keptFilesNotice(stateDir: string): readonly string[] {
  const dir = join(stateDir, WRITABLE_FILES_DIR);
  if (!existsSync(dir)) return [];
  return [
    `The copies of secrets that tasks have changed stay in ${dir}, because no other node has them. Delete them once you no longer need them.`,
  ];
}
