/**
 * Lists damaged backups until they are repaired or deleted: in `Service.backup_damage`, or in `Cluster.damaged_backups`
 * if their service was removed. The functions here refer to the cluster's list by an empty service ID.
 */
import { ID_PRECISION_MS, parseBackupId } from "../../contract/backup-id.ts";
import { invalid, messageOf, type SwarmError } from "../../lib/errors.ts";
import { DAMAGED_COPIES_MAX, damageText } from "../../model/backup-damage.ts";
import { ownerOf } from "../../model/owner.ts";
import type { DamagedCopy, Service, StoredBackup } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import type { DataModules } from "../volumes/modules.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { madeAtMs } from "./retention.ts";
import { ownNamesOf } from "./retention-state.ts";

const TEXT_CHARS_MAX = 500;

export function isCopyOf(copy: DamagedCopy, { id, nodeId }: StoredBackup): boolean {
  return copy.backupId === id && copy.nodeId === nodeId;
}

export function damagedCopiesOf(view: StoreView, serviceId: string): readonly DamagedCopy[] {
  return serviceId === ""
    ? [...view.cluster.all()].flatMap(({ damagedBackups }) => damagedBackups)
    : (view.service.get(serviceId)?.backupDamage?.copies ?? []);
}

/** The service IDs of the lists that are not empty. */
export function listsWithDamage(view: StoreView): readonly string[] {
  const ids = [...view.service.all()].map(({ id }) => id);
  return [...ids, ""].filter((id) => damagedCopiesOf(view, id).length > 0);
}

export function isKnownDamaged(view: StoreView, file: StoredBackup): boolean {
  return listsWithDamage(view).some((id) =>
    damagedCopiesOf(view, id).some((copy) => isCopyOf(copy, file)),
  );
}

function write(tx: Transaction, serviceId: string, copies: readonly DamagedCopy[]): void {
  if (serviceId === "") {
    for (const cluster of tx.view.cluster.all())
      tx.update("cluster", { ...cluster, damagedBackups: copies });
    return;
  }
  const service = tx.view.service.resolve(serviceId);
  const backupAtMs = service.backupStatus?.madeAtMs ?? 0;
  const backupDamage = copies.length > 0 ? { text: damageText(copies), backupAtMs, copies } : null;
  tx.update("service", { ...service, backupDamage });
}

/** The service ID of the list that has yet to record the damage of `file`, and has room for it. */
function listFor(view: StoreView, file: StoredBackup): string | undefined {
  if (isKnownDamaged(view, file)) return undefined;
  const id = makerOf(view, file)?.id ?? "";
  const max = DAMAGED_COPIES_MAX[id === "" ? "cluster" : "service"];
  return damagedCopiesOf(view, id).length < max ? id : undefined;
}

function add(tx: Transaction, file: StoredBackup, damage: string): void {
  const serviceId = listFor(tx.view, file);
  if (serviceId === undefined) return;
  const text = `${file.id} on ${file.hostname}: ${damage}`.slice(0, TEXT_CHARS_MAX);
  const copy = { backupId: file.id, nodeId: file.nodeId, text, obstacle: "" };
  write(tx, serviceId, [...damagedCopiesOf(tx.view, serviceId), copy]);
}

/**
 * The service that made the backup, under any of its names. Undefined if the backup is from another team's removed
 * service of that name.
 */
export function makerOf(view: StoreView, file: StoredBackup): Service | undefined {
  const name = parseBackupId(file.id)?.service ?? "";
  const service = [...view.service.all()].find((one) => ownNamesOf(view, one).includes(name));
  const owner = ownerOf(service?.spec ?? null);
  const [team] = view.team.named(owner);
  const isFromItsTime = madeAtMs(file) > (service?.meta?.createdAtMs ?? 0) - ID_PRECISION_MS;
  return file.teamId === (team?.id ?? "") || (file.teamId === "" && isFromItsTime)
    ? service
    : undefined;
}

/**
 * Records that `file` is damaged, and returns the error to throw. A failed write does not throw, because the reader may
 * still find a sound copy. Nothing is recorded for an off-site copy, whose repository has its own status.
 */
export async function noteDamage(
  file: StoredBackup,
  cause: SwarmError,
  { store, log }: DataModules,
  signal: AbortSignal,
): Promise<SwarmError> {
  // One error passes through several nested readers. Only the innermost records it.
  if (file.nodeId === OFFSITE || cause.details.reason === "damage-seen") return cause;
  const note = (tx: Transaction): void => add(tx, file, cause.message);
  const seen = { cause, details: { reason: "damage-seen" } } as const;
  try {
    await store.update(note, decidedBy("a damaged backup", signal));
    return invalid(cause.message, seen);
  } catch (error) {
    const reason = messageOf(error);
    log.error(
      { backup: file.id, nodeId: file.nodeId, damage: cause.message, reason },
      "a damaged backup could not be recorded",
    );
    const remark = `The doctor will not report this, because it could not be stored: ${reason}`;
    return invalid(`${cause.message}. ${remark}`, seen);
  }
}

/**
 * Records those of `files` that their nodes list as damaged. A failed write does not throw, because a restore needs
 * the listing, and the next listing shows the damage again.
 */
export async function noteMarks(
  files: readonly StoredBackup[],
  { store, log }: DataModules,
  signal: AbortSignal,
): Promise<void> {
  try {
    for (const file of files)
      if (file.damage !== "" && listFor(store.view, file) !== undefined)
        await store.update(
          (tx) => add(tx, file, file.damage),
          decidedBy("a damaged backup", signal),
        );
  } catch (error) {
    signal.throwIfAborted();
    log.error({ reason: messageOf(error) }, "a damaged backup could not be recorded");
  }
}

/**
 * Moves the damage record of `file` from the cluster's list to its service, if that was created again and its list has
 * room. Returns whether it has moved.
 */
export function returnDamage(
  file: StoredBackup,
  { store }: DataModules,
  signal: AbortSignal,
): Promise<boolean> {
  const move = (tx: Transaction): boolean => {
    const maker = makerOf(tx.view, file);
    const left = damagedCopiesOf(tx.view, "");
    const copy = left.find((one) => isCopyOf(one, file));
    if (!maker || !copy) return false;
    const own = damagedCopiesOf(tx.view, maker.id);
    if (own.length >= DAMAGED_COPIES_MAX.service) return false;
    write(tx, maker.id, [...own, copy]);
    write(
      tx,
      "",
      left.filter((one) => one !== copy),
    );
    return true;
  };
  return store.update(move, decidedBy("a damaged backup", signal));
}

/** Stores why `copy` could not be repaired. An empty `obstacle` means that it is sound or gone, and removes its record. */
export async function noteRepair(
  serviceId: string,
  copy: DamagedCopy,
  obstacle: string,
  { store }: DataModules,
  signal: AbortSignal,
): Promise<void> {
  const noted = { ...copy, obstacle: obstacle.slice(0, TEXT_CHARS_MAX) };
  if (obstacle !== "" && noted.obstacle === copy.obstacle) return;
  const note = (tx: Transaction): void => {
    const known = damagedCopiesOf(tx.view, serviceId);
    if (known.length === 0) return;
    const copies = known.flatMap((one) => {
      if (one.backupId !== copy.backupId || one.nodeId !== copy.nodeId) return one;
      return obstacle === "" ? [] : noted;
    });
    write(tx, serviceId, copies);
  };
  await store.update(note, decidedBy("the repair of a backup", signal));
}

/** Removes the damage record of a deleted `file`, if there is one. */
export async function forgetDamage(
  file: StoredBackup,
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  for (const id of listsWithDamage(modules.store.view)) {
    const copy = damagedCopiesOf(modules.store.view, id).find((one) => isCopyOf(one, file));
    if (copy) await noteRepair(id, copy, "", modules, signal);
  }
}
