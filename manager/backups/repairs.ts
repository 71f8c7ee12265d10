/** The leader's loop that looks for damaged backups, and repairs those that `found-damage.ts` has recorded. */
import { parseBackupId } from "../../contract/backup-id.ts";
import { CLOCK_LOOK_MS, sleep } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { DAY_MS, HOUR_MS } from "../../lib/keep-by-age.ts";
import { shellWord } from "../../lib/words.ts";
import { NodeState, type DamagedCopy, type StoredBackup } from "../../proto/generated.ts";
import { withProgress } from "../node-work/client.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";
import { findBackups, readCatalog, readFile, type Catalog } from "./catalog.ts";
import {
  damagedCopiesOf,
  isCopyOf,
  isKnownDamaged,
  listsWithDamage,
  makerOf,
  noteRepair,
  returnDamage,
} from "./found-damage.ts";
import { areInUse, unlessInUse } from "./background-work.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { needsConversion } from "./old-backups.ts";
import { repairFile } from "./repair-file.ts";
import { ownNamesOf } from "./retention-state.ts";

/** The delay after a failed attempt doubles between these. An attempt may read whole backups. */
const RETRY_MS = { min: 60_000, max: 6 * 3_600_000 };

/**
 * When all stored backups are listed, which records those with damaged metadata. A new backup lists only those of its
 * own service. The first listing comes early, because leaders may change more often than daily.
 */
const LISTING_MS = { first: HOUR_MS, period: DAY_MS };

/** The copies of `file` without known damage. Those of nodes come first, as in the catalog. */
function sourcesFor(
  file: StoredBackup,
  view: StoreView,
  catalog: Catalog,
): readonly StoredBackup[] {
  return catalog.backups.filter(
    (one) =>
      one.id === file.id &&
      one.nodeId !== file.nodeId &&
      (file.dataId === "" || one.dataId === file.dataId) &&
      one.damage === "" &&
      !one.isDamaged &&
      !isKnownDamaged(view, one) &&
      // A backup from 0.3.0, or one without an index entry, has no checksum and cannot be verified.
      !needsConversion(one),
  );
}

/** Runs one attempt, and returns why it has failed; empty if it has not. */
async function failureOf(attempt: Promise<void>, signal: AbortSignal): Promise<string> {
  try {
    await attempt;
    return "";
  } catch (error) {
    if (signal.aborted || !isSwarmError(error) || error.code === "not-leader") throw error;
    return error.message;
  }
}

/** Returns why the copy is still damaged; empty if it is sound now, or gone. */
async function repairCopy(
  serviceId: string,
  copy: DamagedCopy,
  catalog: Catalog,
  modules: DataModules,
  signal: AbortSignal,
): Promise<string> {
  const { store, log } = modules;
  const damaged = catalog.backups.find((one) => isCopyOf(copy, one));
  if (!damaged)
    return catalog.skippedNodes.find(({ nodeId }) => nodeId === copy.nodeId)?.reason ?? "";
  const set = { serviceId, files: [damaged] };
  // The node no longer marks this incremental backup as damaged, so the fault may have been transient. Read it to be sure.
  if (damaged.isIncremental && damaged.damage === "") {
    const read = unlessInUse(set, modules, signal, async (watched, client) => {
      const content = readFile(watched, damaged, client.signal);
      for await (const _ of withProgress(content, { step: "copy" }, client));
    });
    if ((await failureOf(read, signal)) === "") return "";
  }
  // A service that was created again decides which nodes may read its earlier backups.
  const makerId = serviceId || (makerOf(store.view, damaged)?.id ?? "");
  const failures: string[] = [];
  for (const source of sourcesFor(damaged, store.view, catalog)) {
    const repair = unlessInUse(set, modules, signal, (watched, client, commit) =>
      repairFile({ serviceId: makerId, damaged, source, commit }, watched, client),
    );
    const failure = await failureOf(repair, signal);
    const fields = { backup: damaged.id, nodeId: damaged.nodeId, source: source.nodeId };
    if (failure === "") {
      log.warn(fields, "repaired a damaged backup: check the node's disk");
      return "";
    }
    log.warn({ ...fields, reason: failure }, "a damaged backup could not be repaired");
    failures.push(failure);
  }
  // Restic's messages name the repository, which only admins may know.
  const silent = catalog.skippedNodes.map(({ nodeId, reason }) =>
    nodeId === OFFSITE ? "the off-site repository cannot be read" : reason,
  );
  const remove = `swarm backup rm --node ${shellWord(damaged.hostname)} ${shellWord(damaged.id)}`;
  const rest = damaged.isIncremental ? `"swarm backup files" can restore its other files. ` : "";
  return (
    failures[0] ??
    (silent[0] ? `no sound copy was found, and ${silent[0]}` : undefined) ??
    `it has no sound copy. ${rest}To give it up, run "${remove}"`
  );
}

/** Tries to repair each damaged backup of the service, or of all removed ones if its ID is empty, and stores the results. */
export async function repairBackups(
  serviceId: string,
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  // Repair the newest backups first: they are needed most, and an older incremental backup can then hard-link the files
  // of its repaired successor.
  const copies = damagedCopiesOf(modules.store.view, serviceId).toSorted((a, b) =>
    a.backupId < b.backupId ? 1 : -1,
  );
  const byName = Map.groupBy(copies, ({ backupId }) => parseBackupId(backupId)?.service ?? "");
  for (const [name, own] of byName) {
    const catalog = await findBackups(modules, name, signal);
    for (const copy of own) {
      const file = catalog.backups.find((one) => isCopyOf(copy, one));
      if (serviceId === "" && file && (await returnDamage(file, modules, signal))) continue;
      const obstacle = await repairCopy(serviceId, copy, catalog, modules, signal);
      // The repair has yielded to a backup or restore. That is not a failure, so nothing is recorded.
      if (obstacle !== "" && areInUse(modules.store.view, serviceId)) return;
      await noteRepair(serviceId, copy, obstacle, modules, signal);
    }
  }
}

/**
 * A fingerprint of what may change a repair's result: the damaged copies, the last backup, the ready nodes, and the
 * services that have taken the names of removed ones. A change resets the backoff.
 */
function circumstancesOf(view: StoreView, serviceId: string): string {
  const copies = damagedCopiesOf(view, serviceId);
  const names = new Set(copies.map(({ backupId }) => parseBackupId(backupId)?.service));
  const recreated = [...(serviceId === "" ? view.service.all() : [])].filter((one) =>
    ownNamesOf(view, one).some((name) => names.has(name)),
  );
  return JSON.stringify([
    copies.map(({ backupId, nodeId }) => [backupId, nodeId]),
    recreated.map(({ id }) => id),
    view.service.get(serviceId)?.backupStatus?.madeAtMs,
    [...view.node.all()].map(({ id, status }) => [id, status?.state === NodeState.READY]),
  ]);
}

interface Attempt {
  readonly circumstances: string;
  /** When to try again, on the monotonic clock. */
  readonly againAtMs: number;
  readonly delayMs: number;
}

export async function runRepairs(modules: DataModules, signal: AbortSignal): Promise<void> {
  const { store, clock } = modules;
  const attempts = new Map<string, Attempt>();
  let listAtMs = clock.monotonic() + LISTING_MS.first;
  for (;;) {
    await sleep(clock, CLOCK_LOOK_MS, signal);
    if (clock.monotonic() >= listAtMs) {
      listAtMs = clock.monotonic() + LISTING_MS.period;
      await readCatalog(modules, "", signal);
    }
    const due = listsWithDamage(store.view);
    for (const id of attempts.keys()) if (!due.includes(id)) attempts.delete(id);
    for (const id of due.filter((one) => !areInUse(store.view, one))) {
      const circumstances = circumstancesOf(store.view, id);
      const last = attempts.get(id);
      const isSame = last?.circumstances === circumstances;
      if (isSame && clock.monotonic() < last.againAtMs) continue;
      await repairBackups(id, modules, signal);
      const delayMs = isSame ? Math.min(RETRY_MS.max, 2 * last.delayMs) : RETRY_MS.min;
      attempts.set(id, { circumstances, delayMs, againAtMs: clock.monotonic() + delayMs });
    }
  }
}
