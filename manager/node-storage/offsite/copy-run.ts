/** One attempt to bring the off-site repository up to date. */
import { ID_PRECISION_MS, parseBackupId } from "../../../contract/backup-id.ts";
import { failedPrecondition, isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import { markWhole } from "../../../contract/offsite/entries.ts";
import {
  aboutImages,
  expiredImages,
  imagesAmong,
} from "../../../contract/offsite/image-snapshots.ts";
import type { Saved } from "../../../contract/offsite/repository.ts";
import {
  entriesOf,
  expiredStates,
  hostOf,
  stateLabel,
  statesAmong,
} from "../../../contract/offsite/snapshots.ts";
import { volumeOf } from "../../../model/backup-sets.ts";
import { nameOf } from "../../../model/owner.ts";
import { make } from "../../../proto/codec.ts";
import type { Offsite, OffsiteStatus, StoredBackup } from "../../../proto/generated.ts";
import { TEXT_CHARS_MAX, type Attempt } from "../backups/attempt.ts";
import type { LeaderParts } from "../backups/back-up-service.ts";
import { readCatalog, type Catalog } from "../backups/catalog.ts";
import { openFile } from "../backups/transfer.ts";
import { withProgress } from "../../node-work/client.ts";
import type { DataModules } from "../modules.ts";
import {
  backupLabel,
  backupsAmong,
  listSnapshots,
  OFFSITE,
  requireSite,
  type Site,
} from "./copies.ts";
import { copyImages, neededImageIds } from "./copy-images.ts";
import { expiredCopies, minAgeMsIn, setsToCopy } from "./plan.ts";
import { tryOnManagers } from "./settings.ts";

const CHECK_EVERY_MS = 24 * 3_600_000;

/** A file on a node cannot be read. That does not keep other files from being copied. */
class Unreadable extends Error {}

class CopyRun {
  readonly #site: Site;
  readonly #modules: DataModules & LeaderParts;
  readonly #attempt: Attempt;

  constructor(modules: DataModules & LeaderParts, attempt: Attempt) {
    this.#site = requireSite(modules);
    this.#modules = modules;
    this.#attempt = attempt;
  }

  /** Copies the state, its images and the new sets. Returns why something is not off-site; empty if all is. */
  async copy(offsite: Offsite): Promise<string> {
    const { store, clock } = this.#modules;
    const { signal } = this.#attempt;
    await this.#site.repository.open(signal);
    // The state goes before the sets. It is small, and no volume can be brought back without it.
    const imageProblems = await this.#copyStateWithImages(offsite);
    const copies = backupsAmong(await listSnapshots(this.#site, signal));
    const catalog = await readCatalog(this.#modules, "", signal);
    const problems = [...imageProblems, ...this.#outOfReach(catalog, copies)];
    for (const set of setsToCopy(store.view, catalog.backups, copies, clock.now()))
      try {
        const saved: Saved[] = [];
        for (const files of set) saved.push(await this.#copyBackup(files));
        await markWhole(this.#site, saved, signal);
      } catch (error) {
        if (!(error instanceof Unreadable)) throw error;
        // A set may have expired since it was listed.
        if (!isSwarmError(error.cause, "not-found")) problems.push(error.message);
      }
    return problems.join("; ");
  }

  /** Forgets what this swarm has written and no longer keeps, and what its failed attempts have left. */
  async expire(): Promise<void> {
    const { store, clock } = this.#modules;
    const { signal } = this.#attempt;
    const host = hostOf(this.#site.writer);
    const all = await listSnapshots(this.#site, signal);
    const own = all.filter((snapshot) => snapshot.host === host);
    const surplus = new Set([
      ...expiredCopies(store.view, backupsAmong(all), clock.now()).map(
        ({ snapshotId }) => snapshotId,
      ),
      ...expiredStates(statesAmong(own), clock.now() - minAgeMsIn(store.view)).map(({ id }) => id),
    ]);
    const states = statesAmong(own).filter(({ id }) => !surplus.has(id));
    for (const { id } of expiredImages(imagesAmong(own), states, neededImageIds(store.view)))
      surplus.add(id);
    const kept = entriesOf(own.filter(({ id }) => !surplus.has(id)));
    // Judged without the surplus, so that its markers go with it.
    const debris = kept.filter(({ kind }) => kind === "debris");
    const going = [...own.filter(({ id }) => surplus.has(id)), ...debris];
    await this.#site.repository.forget(
      going.map(({ id }) => id),
      signal,
    );
  }

  async pruneAndCheck(): Promise<void> {
    this.#attempt.report({ step: "offsite-check" });
    await this.#site.repository.pruneAndCheck(this.#attempt.signal);
  }

  /** The images go first, so that the latest state can run. Returns why some are missing. */
  async #copyStateWithImages(offsite: Offsite): Promise<readonly string[]> {
    const needed = (): string => neededImageIds(this.#modules.store.view).join();
    const before = needed();
    let images = await copyImages(this.#site, this.#modules, this.#attempt);
    await this.#copyState();
    // The state may have a release that came meanwhile.
    if (needed() !== before) images = await copyImages(this.#site, this.#modules, this.#attempt);
    await note(offsite, { imageIds: images.imageIds }, this.#attempt);
    return images.problems;
  }

  /** The copy counts only when it has been read back, and restored in memory. */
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

  /** Copies the first of a backup's files that can be read. */
  async #copyBackup(files: readonly StoredBackup[]): Promise<Saved> {
    const { repository, writer } = this.#site;
    let failure: unknown;
    for (const file of files)
      try {
        return await repository.save(
          backupLabel(writer, file),
          this.#archiveIn(file),
          this.#attempt.signal,
        );
      } catch (error) {
        if (!(error instanceof Unreadable)) throw error;
        failure = error;
      }
    throw failure;
  }

  /** Decrypted, so that the repository's password is all that a restore needs, and restic stores unchanged files once. */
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
    { backups, unasked: [silent] }: Catalog,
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

/** Stores a result, unless the repository has been set again since `offsite` was read. */
function note(
  { setAtMs }: Offsite,
  result: Partial<OffsiteStatus>,
  attempt: Attempt,
): Promise<void> {
  return attempt.record((tx) => {
    const [now] = tx.view.offsite.all();
    const status = make("OffsiteStatus", { ...now?.status, ...result });
    if (now?.setAtMs === setAtMs) tx.update("offsite", { ...now, status });
  });
}

/** Copies what is new, lets old copies expire, and once a day prunes and checks the repository. */
export async function copyOffsite(
  modules: DataModules & LeaderParts,
  attempt: Attempt,
): Promise<void> {
  const { store, clock, nodes, nodeId } = modules;
  const run = new CopyRun(modules, attempt);
  const [offsite] = store.view.offsite.all();
  if (!offsite?.spec || offsite.isRestoring)
    throw new SwarmError(
      "cancelled",
      "the swarm is being restored from the repository. Next: swarm doctor",
    );
  const beganMs = clock.now();
  try {
    const problem = await run.copy(offsite);
    if (problem === "") await note(offsite, { copiedAtMs: beganMs }, attempt);
    await run.expire();
    // A time in the future is from a clock that was wrong.
    const isCheckDue = Math.abs(beganMs - (offsite.status?.checkedAtMs ?? 0)) >= CHECK_EVERY_MS;
    if (isCheckDue) {
      await run.pruneAndCheck();
      await note(offsite, { checkedAtMs: beganMs }, attempt);
    }
    if (isCheckDue || offsite.status?.warning) {
      const warning = await tryOnManagers(offsite.spec, modules, nodeId, attempt.signal);
      await note(offsite, { warning: warning.slice(0, TEXT_CHARS_MAX) }, attempt);
    }
    if (problem !== "") throw failedPrecondition(problem);
    await note(offsite, { error: "" }, attempt);
  } catch (cause) {
    attempt.signal.throwIfAborted();
    const error = `node ${nodes.nameOf(nodeId)}: ${messageOf(cause)}`.slice(0, TEXT_CHARS_MAX);
    await note(offsite, { error }, attempt);
    throw failedPrecondition(error, { cause });
  }
}
