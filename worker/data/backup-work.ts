import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  type AccessOutput,
  type BackupFileWork,
} from "../../proto/generated.ts";
import type { BackupStore } from "../runtime/node-data.ts";

const LISTED_AT_ONCE = 1_000;

async function* listing(store: BackupStore, service: string): AsyncIterable<AccessOutput> {
  const all = await store.list(service);
  for (let at = 0; at === 0 || at < all.length; at += LISTED_AT_ONCE) {
    const backups = all.slice(at, at + LISTED_AT_ONCE);
    const inventory = make("Inventory", { backups, hasBackupDir: store.isChosen });
    yield { kind: "inventory", inventory };
  }
}

export async function* backupOutputs(
  work: BackupFileWork,
  store: BackupStore | undefined,
  input: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  if (!store) throw new SwarmError("unimplemented", "it keeps no backups");
  const backup = work.backup ?? make("StoredBackup");
  switch (work.step) {
    case Step.LIST:
      return yield* listing(store, work.service);
    case Step.CHECK_ROOM:
      return await store.mustHaveRoom(backup.sizeBytes);
    case Step.WRITE:
      return await store.write(backup, input, signal);
    case Step.WRITE_DRAFT:
      return await store.writeDraft(backup, input, signal);
    case Step.FINISH_DRAFT:
      return await store.finishDraft(backup.id, signal, work.replaces);
    case Step.DISCARD_DRAFTS:
      return await store.discardDrafts(backup.id, signal);
    case Step.READ:
      for await (const stdout of store.read(backup.id, signal)) yield { kind: "stdout", stdout };
      return;
    case Step.REMOVE:
      return await store.remove(backup.id, signal);
    default:
      return yield* store.treeStep(work, input, signal);
  }
}
