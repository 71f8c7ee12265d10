/** Checks the repository by reading it, and repairs damage as far as that is possible from here. */
import { saveNote } from "../../../contract/offsite/entries.ts";
import type { Damage, Part } from "../../../contract/offsite/repository.ts";
import { hostOf, statesAmong, type Entry } from "../../../contract/offsite/snapshots.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { completeAmong } from "../../../model/backup-sets.ts";
import { make } from "../../../proto/codec.ts";
import type { OffsiteDamage, StoredBackup } from "../../../proto/generated.ts";
import { warn } from "../../node-work/client.ts";
import type { Attempt } from "../backups/attempt.ts";
import { readCatalog } from "../backups/catalog.ts";
import { directoryOf, madeAtMs } from "../backups/retention.ts";
import type { DataModules } from "../modules.ts";
import { backupsAmong, listSnapshots, requireSite, type Site } from "./copies.ts";
import { afterReading, EVERYTHING, nextPart } from "./rotation.ts";
import type { RunStatus } from "./status.ts";
import { unmarkedToKeep } from "./unmarked.ts";

/** `OffsiteStatus.damage`; see `Store.heldBack`. */
const DAMAGE_FIELD = "OffsiteStatus.1063";

/** How many snapshots the status names. Beyond that, restores find out by themselves. */
const UNREADABLE_MAX = 2_000;
const LOST_MAX = 100;

function shownName(entry: Entry): string {
  return backupsAmong([entry])[0]?.id ?? `${entry.file} (snapshot ${entry.id.slice(0, 8)})`;
}

/** The same for twins, although one may be a tree and the other an archive. */
function contentOf(entry: Entry): string {
  return backupsAmong([entry])[0]?.id ?? entry.file;
}

export class Upkeep {
  readonly #site: Site;
  readonly #status: RunStatus;
  readonly #modules: DataModules;
  readonly #attempt: Attempt;

  constructor(status: RunStatus, modules: DataModules, attempt: Attempt) {
    this.#site = requireSite(modules);
    this.#status = status;
    this.#modules = modules;
    this.#attempt = attempt;
  }

  /**
   * Reads the part of the data that is due, and then prunes or repairs. Damage stays in the status until all data has been
   * read without finding any.
   * @param copyAgain copies the state, and whatever has only unreadable copies
   * @param isSuspect whether other work has just met damage
   */
  async check(copyAgain: () => Promise<void>, isSuspect: boolean): Promise<void> {
    const { store, clock } = this.#modules;
    const { repository } = this.#site;
    const { signal } = this.#attempt;
    const status = this.#status;
    const checkedAtMs = clock.now();
    // Without a place for them, the next run would know neither which part is due nor that there is damage.
    const isForgetful = store.heldBack.has(DAMAGE_FIELD);
    const found = await this.#read(
      isSuspect || isForgetful || status.now.damage
        ? EVERYTHING
        : nextPart(status.now.readAtMs, await repository.countPacks(signal), checkedAtMs),
    );
    if (found) await this.#repair(found, copyAgain);
    else if (!status.now.isAppendOnly) await repository.prune(signal);
    if (!isForgetful || !status.now.damage) await status.note({ checkedAtMs });
  }

  /** While there is damage, a new snapshot may rely on it. So each is read before it counts as good. */
  async readNewSnapshots(): Promise<void> {
    if (this.#status.now.damage?.isSurveyed) await this.#survey(false);
  }

  async #read(part: Part): Promise<Damage | undefined> {
    const status = this.#status;
    const nowMs = this.#modules.clock.now();
    const subject = part === EVERYTHING ? "all its data" : `part ${part.number} of ${part.count}`;
    this.#attempt.report({ step: "offsite-check", subject });
    const found = await this.#site.repository.check(part, this.#attempt.signal);
    const { damage: known } = status.now;
    await status.note({ readAtMs: [...afterReading(status.now.readAtMs, part, nowMs)] });
    if (found) {
      const isSurveyed = known?.isSurveyed && found.packs.every((id) => known.packs.includes(id));
      const fields = { foundAtMs: nowMs, ...known, ...found, isSurveyed: isSurveyed === true };
      await status.note({ damage: make("OffsiteDamage", fields), ...(!known && { lost: [] }) });
    } else if (known) await status.note({ damage: null, repairedAtMs: nowMs });
    return found;
  }

  async #repair(found: Damage, copyAgain: () => Promise<void>): Promise<void> {
    const { repository } = this.#site;
    const { signal, report } = this.#attempt;
    const { isAppendOnly } = this.#status.now;
    warn(this.#attempt, `The repository is damaged: ${found.cause}`);
    report({ step: "offsite-repair" });
    // Restic stores nothing that it believes it has. Until the damaged data is out, a new copy would be damaged too.
    let isOut = isAppendOnly ? found.packs.length === 0 : await repository.repair(found, signal);
    await this.#survey(true);
    if (!isAppendOnly) await this.#replaceMarkers();
    if (!isAppendOnly) await this.#forgetDebris();
    if (!isAppendOnly && !isOut) isOut = await this.#pruneOut();
    if (!isOut) return;
    // If the copy meets damage, the check below reports that.
    await copyAgain().catch((error: unknown) => {
      if (!isSwarmError(error, "invalid")) throw error;
    });
    // The data that was stored again also heals the older snapshots that have it.
    await this.#survey(true);
    if (!isAppendOnly) await this.#forgetReplaced();
    await this.#read(EVERYTHING);
  }

  #noteDamage(change: Partial<OffsiteDamage>): Promise<void> {
    return this.#status.note({
      damage: make("OffsiteDamage", { ...this.#status.now.damage, ...change }),
    });
  }

  /** Finds the unreadable snapshots, among those that have not been read since the damage was found. */
  async #survey(retries: boolean): Promise<void> {
    const { signal } = this.#attempt;
    const {
      isSurveyed,
      readSerial,
      unreadable: known,
    } = make("OffsiteDamage", { ...this.#status.now.damage });
    const entries = (await listSnapshots(this.#site, signal)).filter(
      ({ kind }) => kind !== "debris",
    );
    const bad: Entry[] = [];
    for (const entry of entries) {
      const isDue = entry.id in known ? retries : !isSurveyed || entry.serial > readSerial;
      if (isDue ? !(await this.#site.repository.isIntact(entry, signal)) : entry.id in known)
        bad.push(entry);
    }
    await this.#noteDamage({
      isSurveyed: true,
      readSerial: entries.reduce((most, { serial }) => Math.max(most, serial), 0),
      unreadable: Object.fromEntries(
        bad.slice(-UNREADABLE_MAX).map((one) => [one.id, shownName(one)]),
      ),
    });
  }

  async #sorted(): Promise<{ readonly good: readonly Entry[]; readonly bad: readonly Entry[] }> {
    const all = await listSnapshots(this.#site, this.#attempt.signal);
    const { unreadable } = this.#status;
    return {
      good: all.filter(({ id }) => !unreadable.has(id)),
      bad: all.filter(({ id }) => unreadable.has(id)),
    };
  }

  #isOwn({ host }: Entry): boolean {
    return host === hostOf(this.#site.writer);
  }

  async #forget(entries: readonly Entry[]): Promise<void> {
    const ids = entries.map(({ id }) => id);
    await this.#site.repository.forget(ids, this.#attempt.signal);
    const left = Object.entries(this.#status.now.damage?.unreadable ?? {}).filter(
      ([id]) => !ids.includes(id),
    );
    await this.#noteDamage({ unreadable: Object.fromEntries(left) });
  }

  /** A copy that has failed on the damage leaves a snapshot that relies on it. */
  async #forgetDebris(): Promise<void> {
    const all = await listSnapshots(this.#site, this.#attempt.signal, true);
    const { store, clock } = this.#modules;
    const { unreadable } = this.#status;
    const readable = all.filter(({ id }) => !unreadable.has(id));
    const spared = new Set<string>();
    for (const one of unmarkedToKeep(store.view, readable, clock.now()))
      if (await this.#site.repository.isIntact(one, this.#attempt.signal)) spared.add(one.id);
    await this.#forget(
      all.filter((one) => one.kind === "debris" && this.#isOwn(one) && !spared.has(one.id)),
    );
  }

  /** A marker works without its content, but no check would pass. Its successor has the same tags, and so the same serial. */
  async #replaceMarkers(): Promise<void> {
    const { signal } = this.#attempt;
    const { bad } = await this.#sorted();
    for (const marker of bad.filter((one) => one.kind === "marker" && this.#isOwn(one))) {
      const { id } = await saveNote(this.#site.repository, marker, `replaces ${marker.id}`, signal);
      const listed = await listSnapshots(this.#site, signal);
      if (listed.some((one) => one.id.startsWith(id))) await this.#forget([marker]);
    }
  }

  /**
   * Before 0.17, only pruning takes damaged data out, so every snapshot with it must go. Nothing goes if one of them is an
   * ancestor's, or the last that is left of a volume: somebody may want to save what can be read of it.
   */
  async #pruneOut(): Promise<boolean> {
    const { signal } = this.#attempt;
    const { good, bad } = await this.#sorted();
    const onNodes = (await readCatalog(this.#modules, "", signal)).backups.filter(
      ({ damage }) => damage === "",
    );
    const others = completeAmong([...onNodes, ...backupsAmong(good)]);
    const isOutlived = (copy: StoredBackup): boolean =>
      others.some(
        (one) =>
          directoryOf(one) === directoryOf(copy) &&
          one.dataId === copy.dataId &&
          (copy.isEmpty || !one.isEmpty) &&
          madeAtMs(one) >= madeAtMs(copy),
      );
    const copies = backupsAmong(bad);
    if (!bad.every((one) => this.#isOwn(one)) || !copies.every(isOutlived)) return false;
    const lost = copies.map(({ id }) => id).filter((id) => !others.some((one) => one.id === id));
    for (const id of lost) warn(this.#attempt, `Backup ${id} is lost: its only copy is damaged.`);
    await this.#status.note({
      lost: [...new Set([...this.#status.now.lost, ...lost])].slice(-LOST_MAX),
    });
    await this.#forget(bad);
    await this.#site.repository.prune(signal, true);
    return true;
  }

  /** Forgets the unreadable states, and the snapshots that have an intact twin. The others stay until they expire. */
  async #forgetReplaced(): Promise<void> {
    const { good, bad } = await this.#sorted();
    const files = new Set(good.filter(({ kind }) => kind === "whole").map(contentOf));
    const hasState = statesAmong(good).some((one) => this.#isOwn(one));
    if (hasState)
      await this.#forget(bad.filter((one) => this.#isOwn(one) && files.has(contentOf(one))));
  }
}
