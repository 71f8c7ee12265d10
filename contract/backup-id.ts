/** The ID of a scheduled backup is its path below `volumes/` in a backup directory: `SERVICE.SLOT/VOLUME/TIME.tar`. */
import { fileTime } from "../lib/units.ts";

const ID =
  /^(\w[\w.-]*)\.(\w+)\/(\w[\w.-]*)\/(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.tar(\.enc)?$/;

export interface BackupName {
  readonly service: string;
  /** For a global service, the id of the node. */
  readonly slot: string;
  readonly volume: string;
  readonly madeAtMs: number;
  readonly isEncrypted: boolean;
}

/** The ID of a backup. Its time is in whole seconds. */
export function backupId({ service, slot, volume, madeAtMs, isEncrypted }: BackupName): string {
  return `${service}.${slot}/${volume}/${fileTime(madeAtMs)}.tar${isEncrypted ? ".enc" : ""}`;
}

/** Undefined if `id` is not a backup ID. A valid ID cannot escape its directory. */
export function parseBackupId(id: string): BackupName | undefined {
  const [, service = "", slot = "", volume = "", year, month, day, hour, minute, second, enc] =
    ID.exec(id) ?? [];
  const madeAtMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  if (Number.isNaN(madeAtMs)) return undefined;
  return { service, slot, volume, madeAtMs, isEncrypted: enc !== undefined };
}

/**
 * The ID of the set (one backup of all volumes of a replica) that a volume's backup belongs to: `SERVICE.SLOT/TIME`.
 */
export function setIdOf({ service, slot, madeAtMs }: BackupName): string {
  return `${service}.${slot}/${fileTime(madeAtMs)}`;
}

export function parseSetId(id: string): Omit<BackupName, "volume" | "isEncrypted"> | undefined {
  return parseBackupId(`${id.replace("/", "/any/")}.tar`);
}

/** The times in IDs have whole seconds. */
export const ID_PRECISION_MS = 1_000;
