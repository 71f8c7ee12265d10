/**
 * Checks the off-site repository by reading it, and repairs damage where possible. A "survey" reads each snapshot to
 * find the unreadable ones. A "marker" is a small snapshot that declares other snapshots complete.
 */
import { saveNote } from "../../../contract/offsite/entries.ts";
import type { Damage, Part } from "../../../contract/offsite/repository.ts";
import type { Entry } from "../../../contract/offsite/entry.ts";
import { claimOf, hostOf, statesAmong } from "../../../contract/offsite/snapshots.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { make } from "../../../proto/codec.ts";
import type { OffsiteDamage } from "../../../proto/generated.ts";
import { warn } from "../../node-work/client.ts";
import type { Attempt } from "../attempt.ts";
import type { DataModules } from "../../volumes/modules.ts";
import { archiveOf, backupsAmong, listSnapshots, requireSite, type Site } from "./copies.ts";
import { afterReading, EVERYTHING, nextPart } from "./rotation.ts";
import { UNREADABLE_MAX, type RunStatus } from "./status.ts";
import { unmarkedToKeep } from "./unmarked.ts";

/** After this long, a run leaves the search for unreadable snapshots to the next one, so that new backups are copied meanwhile. */
const SURVEY_MS_MAX = 3_600_000;

/** Swallows an error that is caused by damage. The damage stays in the status, and the remaining repair steps must still run. */
function passDamage(error: unknown): void {
  if (!isSwarmError(error, "invalid")) throw error;
}

/** The name by which a user can remove the snapshot: its backup ID, or its snapshot ID if Skep does not list it as a backup. */
function shownName(entry: Entry): string {
  return backupsAmong([entry])[0]?.id ?? `${contentOf(entry)} (snapshot ${entry.id.slice(0, 8)})`;
}

/**
 * A key that is equal for snapshots of the same content, even if one is a tree and the other an archive, or lacks its
 * marker.
 */
function contentOf(entry: Entry): string {
  return backupsAmong([claimOf(entry)])[0]?.id ?? entry.file;
}

export class RepositoryCheck {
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
    const { repository } = this.#site;
    const { signal, hasClient } = this.#attempt;
    const status = this.#status;
    const checkedAtMs = this.#modules.clock.now();
    const { damage: known, readAtMs } = status.now;
    const part = nextPart(readAtMs, await repository.countPacks(signal), checkedAtMs);
    // An earlier run has read the data and left its survey unfinished: continue that.
    if (known && !known.isSurveyed && known.readSerial > 0) return this.#repair(copyAgain, part);
    const needsAll = known ? hasClient || !known.isSurveyed : isSuspect;
    await this.#read(needsAll ? EVERYTHING : part);
    // Store the time first, so that a prune or repair that keeps failing does not repeat the read at every retry.
    await status.note({ checkedAtMs });
    if (!status.now.damage && !status.now.isAppendOnly) await this.#prune();
    if (status.now.damage) await this.#repair(copyAgain, part);
  }

  /** While the repository is damaged, reads each new snapshot before it counts as good, since it may share the damaged data. */
  async readNewSnapshots(): Promise<void> {
    if (this.#status.now.damage?.isSurveyed) await this.#survey();
  }

  get #damage(): OffsiteDamage {
    return make("OffsiteDamage", { ...this.#status.now.damage });
  }

  /** Prunes the repository. Repacking may find damage outside the part that was checked; then all data is checked. */
  async #prune(): Promise<void> {
    try {
      await this.#site.repository.prune(this.#attempt.signal);
    } catch (error) {
      if (!isSwarmError(error, "invalid") || !(await this.#read(EVERYTHING))) throw error;
    }
  }

  /** Runs `restic check` on a part of the data, updates the status, and returns the damage found. */
  async #read(part: Part): Promise<Damage | undefined> {
    const status = this.#status;
    const nowMs = this.#modules.clock.now();
    const subject = part === EVERYTHING ? "all its data" : `part ${part.number} of ${part.count}`;
    this.#attempt.report({ step: "offsite-check", subject });
    const found = await this.#site.repository.check(part, this.#attempt.signal);
    const { damage: known } = status.now;
    await status.note({ readAtMs: [...afterReading(status.now.readAtMs, part, nowMs)] });
    if (found) {
      const isKnown = known?.isSurveyed && found.packs.every((id) => known.packs.includes(id));
      const unread = part === EVERYTHING ? [] : (known?.packs ?? []);
      await this.#noteDamage({
        foundAtMs: known?.foundAtMs ?? nowMs,
        cause: found.cause,
        packs: [...new Set([...unread, ...found.packs])].sort(),
        ...(!isKnown && { isSurveyed: false, readSerial: 0 }),
      });
    } else if (known && part === EVERYTHING) {
      // restic's check can pass for a snapshot that Skep cannot restore, so test the unreadable ones before clearing the
      // damage.
      await this.#retryUnreadable();
      if (status.unreadable.size === 0) await status.note({ damage: null, repairedAtMs: nowMs });
      else {
        const { good } = await this.#sorted();
        const readSerial = good.reduce((most, { serial }) => Math.max(most, serial), 0);
        await this.#noteDamage({ packs: [], isSurveyed: true, readSerial });
      }
    }
    return found;
  }

  /** @param part a part of the data that is checked first, to decide whether a full check is worthwhile */
  async #repair(copyAgain: () => Promise<void>, part: Part): Promise<void> {
    const { repository } = this.#site;
    const { signal, report } = this.#attempt;
    const { isAppendOnly } = this.#status.now;
    const found = this.#damage;
    warn(this.#attempt, `The repository is damaged: ${found.cause}`);
    report({ step: "offsite-repair" });
    // restic does not upload data that it believes it has. Until the damaged packs are removed, a new copy would be
    // damaged too.
    const isOut = isAppendOnly ? found.packs.length === 0 : await repository.repair(found, signal);
    if (!(await this.#survey())) return;
    if (!isAppendOnly) await this.#replaceMarkers().catch(passDamage);
    if (!isAppendOnly) await this.#forgetIncomplete().catch(passDamage);
    if (!isOut && (isAppendOnly || !(await this.#pruneOut()))) return;
    await copyAgain().catch(passDamage);
    if (!(await this.#survey())) return;
    // Data that was uploaded again also repairs the older snapshots that share it.
    await this.#retryUnreadable();
    if (!isAppendOnly) await this.#forgetReplaced().catch(passDamage);
    // A full check is costly, so run it only if its result may have changed.
    const hasProspect =
      found.packs.length > 0 ||
      (this.#status.unreadable.size === 0 && (part === EVERYTHING || !(await this.#read(part))));
    if (hasProspect) await this.#read(EVERYTHING);
  }

  #noteDamage(change: Partial<OffsiteDamage>): Promise<void> {
    return this.#status.note({
      damage: make("OffsiteDamage", { ...this.#status.now.damage, ...change }),
    });
  }

  #noteUnreadable(entry: Entry): Promise<void> {
    return this.#noteDamage({
      unreadable: { ...this.#damage.unreadable, [entry.id]: shownName(entry) },
    });
  }

  /**
   * Finds the unreadable snapshots among those that have not been read since the damage was found. It stores its progress, and
   * returns false if it leaves some to the next run.
   */
  async #survey(): Promise<boolean> {
    const { signal, report } = this.#attempt;
    const { clock } = this.#modules;
    const untilMs = clock.now() + SURVEY_MS_MAX;
    // Reporting a step also cancels the stall timer of the previous transfer.
    report({ step: "offsite-repair" });
    const { isSurveyed, readSerial, unreadable } = this.#damage;
    const hasBegun = isSurveyed || readSerial > 0;
    const entries = (await listSnapshots(this.#site, signal))
      .filter(({ kind, id }) => kind !== "incomplete" || id in unreadable)
      .toSorted((a, b) => a.serial - b.serial);
    const bad = entries.filter(({ id }) => id in unreadable);
    const named = (): Record<string, string> =>
      Object.fromEntries(bad.slice(-UNREADABLE_MAX).map((one) => [one.id, shownName(one)]));
    const due = entries.filter(({ serial }) => !hasBegun || serial > readSerial);
    for (const [serial, group] of groupBy(due, (one) => one.serial)) {
      if (clock.now() >= untilMs) return false;
      for (const entry of group.filter(({ id }) => !(id in unreadable)))
        if (!(await this.#site.repository.isIntact(entry, signal))) bad.push(entry);
      await this.#noteDamage({ isSurveyed: false, readSerial: serial, unreadable: named() });
    }
    await this.#noteDamage({ isSurveyed: true, unreadable: named() });
    return true;
  }

  /**
   * Whether the snapshot is intact. A snapshot of a directory tree must also convert to an archive, as in a restore.
   */
  async #isRestorable(entry: Entry): Promise<boolean> {
    const { repository } = this.#site;
    const { signal } = this.#attempt;
    if (!(await repository.isIntact(entry, signal))) return false;
    const [copy] = backupsAmong([entry]);
    try {
      if (copy?.isTreeCopy) for await (const _ of archiveOf(repository, copy, signal));
      return true;
    } catch (error) {
      passDamage(error);
      return false;
    }
  }

  /** Removes from the list of unreadable snapshots those that are gone, or can be restored now. */
  async #retryUnreadable(): Promise<void> {
    const { bad } = await this.#sorted();
    await this.#unlist(
      [...this.#status.unreadable].filter((id) => !bad.some((one) => one.id === id)),
    );
    for (const entry of bad.toSorted((a, b) => b.serial - a.serial))
      if (await this.#isRestorable(entry)) await this.#unlist([entry.id]);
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
    await this.#unlist(ids);
  }

  async #unlist(ids: readonly string[]): Promise<void> {
    const left = Object.entries(this.#status.now.damage?.unreadable ?? {}).filter(
      ([id]) => !ids.includes(id),
    );
    await this.#noteDamage({ unreadable: Object.fromEntries(left) });
  }

  /**
   * Forgets incomplete snapshots, since a copy that failed on the damage leaves one that refers to damaged data. One
   * that may be the only copy of its content stays, and is listed as unreadable if it is damaged.
   */
  async #forgetIncomplete(): Promise<void> {
    const { signal } = this.#attempt;
    const all = await listSnapshots(this.#site, signal, true);
    const { store, clock } = this.#modules;
    const kept = unmarkedToKeep(store.view, all, this.#status.unreadable, clock.now());
    for (const one of kept) {
      const { unreadable } = this.#status;
      if (unreadable.has(one.id) || unreadable.size >= UNREADABLE_MAX) continue;
      if (!(await this.#site.repository.isIntact(one, signal))) await this.#noteUnreadable(one);
    }
    const spared = new Set(kept.map(({ id }) => id));
    await this.#forget(
      all.filter((one) => one.kind === "incomplete" && this.#isOwn(one) && !spared.has(one.id)),
    );
  }

  /**
   * Replaces damaged markers. Only their tags matter, but their content would fail every check. The replacement has the
   * same tags, and so the same serial number.
   */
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
   * Removes damaged packs with restic before 0.17, where only a prune does that, and only if no snapshot uses them.
   * Returns false if some still do. Those are not deleted: they cannot be replaced first, and most of their files can
   * usually be restored.
   */
  async #pruneOut(): Promise<boolean> {
    if (this.#status.unreadable.size > 0) {
      warn(
        this.#attempt,
        "This restic cannot repair that without deleting backups. Install restic 0.17 or later on the managers.",
      );
      return false;
    }
    await this.#site.repository.prune(this.#attempt.signal, true);
    return true;
  }

  /**
   * Forgets each unreadable snapshot that has a restorable duplicate. For the swarm's state, the duplicate must be
   * newer. Other unreadable snapshots stay until they expire.
   */
  async #forgetReplaced(): Promise<void> {
    const { good, bad } = await this.#sorted();
    const whole = good
      .filter((one) => one.kind === "whole" && this.#isOwn(one))
      .toSorted((a, b) => a.serial - b.serial);
    if (statesAmong(whole).length === 0) return;
    const duplicates = new Map(whole.map((one) => [contentOf(one), one]));
    const own = bad.filter((one) => this.#isOwn(one));
    const replaced: Entry[] = [];
    for (const [content, damaged] of groupBy(own, contentOf)) {
      const duplicate = duplicates.get(content);
      if (!duplicate) continue;
      const isState = statesAmong([duplicate]).length > 0;
      if (await this.#isRestorable(duplicate))
        replaced.push(...damaged.filter(({ serial }) => !isState || serial < duplicate.serial));
      else await this.#noteUnreadable(duplicate);
    }
    await this.#forget(replaced);
  }
}
