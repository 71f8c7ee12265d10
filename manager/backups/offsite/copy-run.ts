/**
 * One attempt to bring the off-site repository up to date. A snapshot counts as complete only once a "marker", a small
 * snapshot that is written after it, names it.
 */
import { ID_PRECISION_MS, parseBackupId } from "../../../contract/backup-id.ts";
import {
  failedPrecondition,
  hasReason,
  isSwarmError,
  messageOf,
  SwarmError,
} from "../../../lib/errors.ts";
import { markWhole, saveNote } from "../../../contract/offsite/entries.ts";
import {
  aboutImages,
  expiredImages,
  imagesAmong,
} from "../../../contract/offsite/image-snapshots.ts";
import { APPEND_ONLY, type Saved } from "../../../contract/offsite/repository.ts";
import type { Entry } from "../../../contract/offsite/entry.ts";
import {
  entriesOf,
  expiredStates,
  hostOf,
  labelOf,
  stateLabel,
  statesAmong,
} from "../../../contract/offsite/snapshots.ts";
import { completeAmong, volumeOf } from "../../../model/backup-sets.ts";
import { nameOf } from "../../../model/owner.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import { TEXT_CHARS_MAX, type Attempt } from "../attempt.ts";
import type { LeaderParts } from "../back-up-service.ts";
import { readCatalog, type Catalog } from "../catalog.ts";
import { directoryOf, madeAtMs } from "../retention.ts";
import { openFile } from "../transfer.ts";
import { warn, withProgress } from "../../node-work/client.ts";
import type { DataModules } from "../../volumes/modules.ts";
import {
  backupLabel,
  backupsAmong,
  listSnapshots,
  OFFSITE,
  requireSite,
  settleInheritance,
  type Site,
} from "./copies.ts";
import { copyImages, neededImageIds } from "./copy-images.ts";
import { DirectCopies, type Fallback } from "./direct-copy.ts";
import { expiredCopies, lackingLatestSets, minAgeMsIn, setsToCopy } from "./plan.ts";
import { tryOnManagers } from "./settings.ts";
import { RunStatus } from "./status.ts";
import { unmarkedToKeep } from "./unmarked.ts";
import { RepositoryCheck } from "./repository-check.ts";

const CHECK_EVERY_MS = 24 * 3_600_000;

/** Whether a day has passed. A time more than a day ahead comes from a wrong clock, and counts too. */
function isDayAgo(timeMs: number, nowMs: number): boolean {
  return Math.abs(nowMs - timeMs) >= CHECK_EVERY_MS;
}

/** A file on a node cannot be read. That does not keep other files from being copied. */
class Unreadable extends Error {}

class CopyRun {
  readonly #site: Site;
  readonly #modules: DataModules & LeaderParts;
  readonly #attempt: Attempt;

  /** @param ignored the IDs of snapshots whose content is copied again */
  constructor(
    modules: DataModules & LeaderParts,
    attempt: Attempt,
    ignored: ReadonlySet<string> = new Set(),
  ) {
    this.#site = { ...requireSite(modules), ignored };
    this.#modules = modules;
    this.#attempt = attempt;
  }

  /** Copies the swarm's state, its images and the new backup sets. Returns why something is not off-site, or "" if all is. */
  async copy(status: RunStatus): Promise<string> {
    const { store, clock } = this.#modules;
    const { signal } = this.#attempt;
    await this.#site.repository.open(signal);
    await settleInheritance(this.#site, signal);
    // The state goes before the backup sets (each is one backup of all volumes of a replica). It is small, and no
    // volume can be brought back without it.
    const imageProblems = await this.#copyStateWithImages(status);
    const entries = await listSnapshots(this.#site, signal);
    const copies = backupsAmong(entries);
    const direct = new DirectCopies(this.#site, entries, this.#modules, this.#attempt);
    // Read the services before the catalog, so that every latest set that they record is old enough to be listed.
    const before = [...store.view.service.all()];
    const catalog = await readCatalog(this.#modules, "", signal);
    const problems = [...imageProblems, ...this.#outOfReach(catalog, copies)];
    for (const set of setsToCopy(store.view, catalog.backups, copies, clock.now()))
      try {
        const saved: Saved[] = [];
        for (const files of set) {
          const result = await direct.copy(files);
          saved.push("fallbackReason" in result ? await this.#copyArchive(files, result) : result);
        }
        direct.add(await markWhole(this.#site, saved, signal));
      } catch (error) {
        if (!(error instanceof Unreadable)) throw error;
        // A set may have expired since it was listed.
        if (!isSwarmError(error.cause, "not-found")) problems.push(error.message);
      }
    const fullCopies = direct.fallbacks(catalog.backups);
    const lackingServiceIds = lackingLatestSets(before, [...catalog.backups, ...copies]);
    await status.note({ fullCopies, snapshotCount: entries.length, lackingServiceIds });
    return problems.join("; ");
  }

  /** Runs `restic forget` on this swarm's expired snapshots, and on the incomplete ones that failed attempts have left. */
  async expire(status: RunStatus): Promise<void> {
    const { store, clock } = this.#modules;
    const { signal, hasClient } = this.#attempt;
    const { isAppendOnly, deletionTriedAtMs } = status.now;
    if (isAppendOnly && !hasClient && !isDayAgo(deletionTriedAtMs, clock.now())) return;
    const { repository, writer } = this.#site;
    // List strictly: if a marker were missing from the list, its snapshots would count as incomplete and be deleted.
    const all = await listSnapshots(this.#site, signal, true);
    const own = all.filter(({ host }) => host === hostOf(writer));
    const expiredAmong = (entries: readonly Entry[]): readonly string[] => [
      ...expiredCopies(store.view, backupsAmong(entries), clock.now()).map(
        ({ snapshotId }) => snapshotId,
      ),
      ...expiredStates(
        statesAmong(entries.filter(({ host }) => host === hostOf(writer))),
        clock.now() - minAgeMsIn(store.view),
      ).map(({ id }) => id),
    ];
    // An unreadable snapshot makes no other expire. An unreadable backup itself expires only once a readable one is at
    // least as new.
    const { unreadable } = status;
    const good = all.filter(({ id }) => !unreadable.has(id));
    const usable = completeAmong(backupsAmong(good));
    const irreplaceable = backupsAmong(all.filter(({ id }) => unreadable.has(id))).filter(
      (bad) =>
        !usable.some(
          (one) => directoryOf(one) === directoryOf(bad) && madeAtMs(one) >= madeAtMs(bad),
        ),
    );
    const surplus = new Set([
      ...expiredAmong(good),
      ...expiredAmong(all).filter((id) => unreadable.has(id)),
    ]);
    for (const { snapshotId } of irreplaceable) surplus.delete(snapshotId);
    const states = statesAmong(own).filter(({ id }) => !surplus.has(id));
    for (const { id } of expiredImages(imagesAmong(own), states, neededImageIds(store.view)))
      surplus.add(id);
    const kept = entriesOf(own.filter(({ id }) => !surplus.has(id)));
    // `kept` is classified without the expired snapshots, so markers that name only those count as incomplete and are
    // deleted too.
    const spared = new Set(
      unmarkedToKeep(store.view, all, unreadable, clock.now()).map(({ id }) => id),
    );
    const incomplete = kept.filter(({ kind, id }) => kind === "incomplete" && !spared.has(id));
    const [unmarked, ...more] = own.filter((one) => spared.has(one.id));
    if (unmarked)
      warn(
        this.#attempt,
        `Snapshot ${unmarked.id.slice(0, 8)} has no marker, so it may be cut off, and is not used. It is kept, because the repository has no other copy of its content.` +
          (more.length > 0 ? ` The same holds for ${more.length} more: restic snapshots` : ""),
      );
    const ids = [...own.filter(({ id }) => surplus.has(id)), ...incomplete].map(({ id }) => id);
    // With nothing to delete, test for append-only storage only the first time, or for a user, who may just have changed
    // the storage.
    if (ids.length === 0 && deletionTriedAtMs !== 0 && !hasClient) return;
    // Test deletion with a dummy snapshot. Pruning an append-only repository would upload data and free none.
    if (ids.length === 0)
      ids.push(
        (await saveNote(repository, labelOf(writer, "probe", {}), "Can this be deleted?", signal))
          .id,
      );
    try {
      await repository.forget(ids, signal);
      await status.note({ isAppendOnly: false, deletionTriedAtMs: clock.now() });
    } catch (error) {
      if (!hasReason(error, APPEND_ONLY)) throw error;
      await status.note({ isAppendOnly: true, deletionTriedAtMs: clock.now() });
    }
  }

  /**
   * Copies the images before the state, so that a restored state finds the images that it needs. Returns why some are
   * missing.
   */
  async #copyStateWithImages(status: RunStatus): Promise<readonly string[]> {
    const needed = (): string => neededImageIds(this.#modules.store.view).join();
    const before = needed();
    let images = await copyImages(this.#site, this.#modules, this.#attempt);
    await this.#copyState();
    // A deployment during the copy may have added images that the saved state needs.
    if (needed() !== before) images = await copyImages(this.#site, this.#modules, this.#attempt);
    await status.note({ imageIds: images.imageIds });
    return images.problems;
  }

  /** Copies the swarm's state. The snapshot gets its marker only after it was read back and restored in memory. */
  async #copyState(): Promise<void> {
    const { store, clock, state } = this.#modules;
    const { repository, writer } = this.#site;
    const { signal, report } = this.#attempt;
    report({ step: "offsite-state" });
    const before = neededImageIds(store.view);
    const content = await state.backUp(signal);
    const images = aboutImages([...before, ...neededImageIds(store.view)]);
    const saved = await repository.save(stateLabel(writer, clock.now(), images), content, signal);
    await state.prove(repository.read(saved, signal), signal);
    await markWhole(this.#site, [saved], signal);
  }

  /** Copies a backup as an archive through the leader, from the first node whose file can be read. */
  async #copyArchive(files: readonly StoredBackup[], fallback: Fallback): Promise<Saved> {
    const { repository, writer } = this.#site;
    let failure: unknown;
    for (const file of files)
      try {
        return await repository.save(
          backupLabel(writer, file, fallback),
          this.#archiveIn(file),
          this.#attempt.signal,
        );
      } catch (error) {
        if (!(error instanceof Unreadable)) throw error;
        failure = error;
      }
    throw failure;
  }

  /** The backup's archive, decrypted: a restore then needs only the repository's password, and restic can deduplicate. */
  async *#archiveIn(file: StoredBackup): AsyncIterable<Uint8Array> {
    const { signal } = this.#attempt;
    const progress = {
      step: "copy",
      subject: volumeOf(file),
      node: OFFSITE,
      totalBytes: file.sizeBytes,
    };
    try {
      yield* withProgress(openFile(file, this.#modules, signal), progress, this.#attempt);
    } catch (cause) {
      if (signal.aborted || !isSwarmError(cause)) throw cause;
      throw new Unreadable(`backup ${file.id} cannot be read: ${cause.message}`, { cause });
    }
  }

  /** Names the services whose latest backup can only be on a node that does not answer. */
  #outOfReach(
    { backups, skippedNodes: [silent] }: Catalog,
    copies: readonly StoredBackup[],
  ): readonly string[] {
    if (!silent) return [];
    const latestMs = new Map<string, number>();
    for (const { id } of [...backups, ...copies]) {
      const { service = "", madeAtMs = 0 } = parseBackupId(id) ?? {};
      latestMs.set(service, Math.max(madeAtMs, latestMs.get(service) ?? 0));
    }
    return [...this.#modules.store.view.service.all()]
      .filter(
        (one) =>
          (one.backupStatus?.madeAtMs ?? 0) > (latestMs.get(nameOf(one)) ?? 0) + ID_PRECISION_MS,
      )
      .map(
        (one) =>
          `the latest backup of service ${nameOf(one)} cannot be found, and ${silent.reason}`,
      );
  }
}

/** Copies, expires and checks. Returns why some backups are not off-site; empty if all are. */
async function bringUpToDate(
  status: RunStatus,
  isCheckDue: boolean,
  modules: DataModules & LeaderParts,
  attempt: Attempt,
): Promise<string> {
  const repositoryCheck = new RepositoryCheck(status, modules, attempt);
  const beganMs = modules.clock.now();
  let problem: string | undefined;
  const noteCopied = async (): Promise<void> => {
    const { damage, copiedAtMs } = status.now;
    // A new snapshot may share damaged data by deduplication, so it does not count until the damage is located and
    // removed.
    const isDoubtful = damage && (!damage.isSurveyed || damage.packs.length > 0);
    if (problem === "" && !isDoubtful && copiedAtMs !== beganMs)
      await status.note({ copiedAtMs: beganMs });
  };
  let isSuspect = false;
  try {
    const run = new CopyRun(modules, attempt);
    problem = await run.copy(status);
    await noteCopied();
    await repositoryCheck.readNewSnapshots();
    // Expire nothing until a check has found out which snapshots are damaged, or a damaged one could replace a good
    // one.
    if (status.now.damage?.isSurveyed !== false) await run.expire(status);
  } catch (error) {
    // Damage can make a copy fail. Go on to the check, which is what repairs it.
    if (!isSwarmError(error, "invalid")) throw error;
    // Read all data at most once a day unless a user asks, so that a lasting failure does not cause a full read at every
    // retry.
    isSuspect = attempt.hasClient || isDayAgo(Math.min(...status.now.readAtMs), beganMs);
    problem = error.message;
  }
  const { damage } = status.now;
  if (isCheckDue || (damage ? attempt.hasClient || !damage.isSurveyed : isSuspect)) {
    const copyAgain = async (): Promise<void> => {
      problem = await new CopyRun(modules, attempt, status.unreadable).copy(status);
    };
    await repositoryCheck.check(copyAgain, isSuspect);
    await noteCopied();
  }
  return problem;
}

/** Copies what is new, lets old copies expire, and once a day checks and prunes the repository. */
export async function copyOffsite(
  modules: DataModules & LeaderParts,
  attempt: Attempt,
): Promise<void> {
  const { store, clock, nodes, nodeId } = modules;
  requireSite(modules);
  const [offsite] = store.view.offsite.all();
  if (!offsite?.spec || offsite.isRestoring)
    throw new SwarmError(
      "cancelled",
      "the swarm is being restored from the repository. Next: swarm doctor",
    );
  const status = new RunStatus(offsite, attempt);
  try {
    const isCheckDue = isDayAgo(status.now.checkedAtMs, clock.now());
    const problem = await bringUpToDate(status, isCheckDue, modules, attempt);
    if (isCheckDue || status.now.warning) {
      const warning = await tryOnManagers(offsite.spec, modules, nodeId, attempt.signal);
      await status.note({ warning: warning.slice(0, TEXT_CHARS_MAX) });
    }
    const { damage } = status.now;
    const problems = [
      problem,
      damage && `the repository is still damaged (${damage.cause}). Next: swarm doctor`,
    ];
    if (problem !== "" || damage) throw failedPrecondition(problems.filter(Boolean).join("; "));
    await status.note({ error: "" });
  } catch (cause) {
    attempt.signal.throwIfAborted();
    const error = `node ${nodes.nameOf(nodeId)}: ${messageOf(cause)}`.slice(0, TEXT_CHARS_MAX);
    await status.note({ error });
    throw failedPrecondition(error, { cause });
  }
}
