/** Replaces one damaged backup on a node by another copy of it. */
import { parseBackupId } from "../../contract/backup-id.ts";
import { sealed } from "../../contract/sealed-stream.ts";
import { verified, withManifest } from "../../contract/volume-archive/archive.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import { replacesBackups } from "../../model/capability.ts";
import { BackupFileWorkStep as Step, type Node, type StoredBackup } from "../../proto/generated.ts";
import { withProgress, type Client } from "../node-work/client.ts";
import type { End } from "../node-work/node-calls.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";
import { onFiles, readFile } from "./catalog.ts";
import { makeRoomInShare } from "./disk-share.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { isPlain, readersOf } from "./readers.ts";
import { storedKey } from "./swarm-key.ts";
import { discardDraft } from "./transfer.ts";
import { TreeTransfer } from "./tree-transfer.ts";
import { upload } from "./upload.ts";

/**
 * An incremental backup (tree) shares files, and an archive does not. Replacing a tree by an archive requires room for
 * this many archives, to leave room for new backups.
 */
const ROOM_IN_ARCHIVES = 3;

export interface Repair {
  readonly serviceId: string;
  readonly damaged: StoredBackup;
  readonly source: StoredBackup;
  /** Throws if the damaged file has to stay for now. Once it has returned, the work should not be aborted. */
  readonly commit: () => void;
}

/** The metadata of the repaired backup. It is taken from the source if the damaged file has lost its own too. */
function replacementOf({ damaged, source }: Repair): StoredBackup {
  const { nodeId, isSealed, isIncremental, fullReason } = damaged;
  const facts = damaged.sourceNodeId === "" ? source : damaged;
  return { ...facts, nodeId, isSealed, isIncremental, fullReason, sizeBytes: source.sizeBytes };
}

function mayReceive(repair: Repair, view: StoreView): boolean {
  const file = replacementOf(repair);
  const service = view.service.get(repair.serviceId);
  return !isPlain(file) || readersOf(view, file, service).includes(view.node.resolve(file.nodeId));
}

/**
 * Restores the knowledge that the damaged archive was encrypted, which only its index entry records. If that entry is
 * lost, the archive must have been encrypted if its node may not read it.
 */
function withLostEncryption(repair: Repair, view: StoreView): Repair {
  const { damaged } = repair;
  if (damaged.isIncremental || damaged.sourceNodeId !== "" || mayReceive(repair, view))
    return repair;
  return { ...repair, damaged: { ...damaged, isSealed: true } };
}

/** Returns the node of the damaged file. Throws `failed-precondition` unless it may get the replacement. */
function receiverOf(repair: Repair, { store: { view } }: DataModules): Node {
  const node = view.node.resolve(repair.damaged.nodeId);
  if (node.description && !replacesBackups(node.description))
    throw failedPrecondition("its node has to be upgraded first");
  if (!mayReceive(repair, view)) throw failedPrecondition("its node may no longer read it");
  return node;
}

async function replaceByTree(repair: Repair, modules: DataModules, client: Client): Promise<void> {
  const file = replacementOf(repair);
  await using tree = new TreeTransfer(file, modules, client, true);
  await tree.begin();
  await tree.copyFrom(repair.source);
  receiverOf(repair, modules);
  repair.commit();
  await tree.finish(file);
}

/** The key with which the leader has to encrypt what it reads from the source; undefined if none. */
async function keyFor(
  { damaged, source }: Repair,
  modules: DataModules,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (damaged.isSealed) return storedKey(modules, signal);
  if (source.nodeId !== OFFSITE || !parseBackupId(damaged.id)?.isEncrypted) return undefined;
  const passphrase = await modules.backupPassphrase?.();
  if (passphrase) return passphrase;
  throw failedPrecondition("the leader has no passphrase to encrypt it");
}

/** Reads the source. restic's errors name the repository, which only admins may know, so they go only to the log. */
async function* readSource(
  source: StoredBackup,
  modules: DataModules,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  try {
    yield* readFile(modules, source, signal);
  } catch (error) {
    if (source.nodeId !== OFFSITE || signal.aborted || !isSwarmError(error)) throw error;
    modules.log.warn({ backup: source.id, err: error }, "an off-site copy cannot be read");
    throw new SwarmError(error.code, "its off-site copy cannot be read: see the leader's log");
  }
}

async function replaceByArchive(
  repair: Repair,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { damaged, source } = repair;
  const { nodes, random } = modules;
  const fullReason = damaged.isIncremental ? "it was repaired from an archive" : damaged.fullReason;
  const file = { ...replacementOf(repair), isIncremental: false, fullReason };
  const end = (step: Step, backup = file): End =>
    onFiles(file.nodeId, { step, backup, replaces: true });
  if (damaged.isIncremental) {
    if (file.isUnasked)
      await makeRoomInShare(receiverOf(repair, modules), [file], modules, client.signal, {
        mayEvict: false,
      });
    const sizeBytes = file.sizeBytes * ROOM_IN_ARCHIVES;
    await nodes.call(end(Step.CHECK_ROOM, { ...file, sizeBytes }), client.signal);
  }
  const key = await keyFor(repair, modules, client.signal);
  const isOpaque = source.nodeId !== OFFSITE && parseBackupId(source.id)?.isEncrypted;
  const progress = { step: "copy", subject: volumeOf(file), node: nodes.nameOf(file.nodeId) };
  const content = (signal: AbortSignal): AsyncIterable<Uint8Array> => {
    const read = withProgress(readSource(source, modules, signal), progress, client);
    // Verify the manifest too: the file's checksum only shows that the file is unchanged since it was stored.
    const archive = isOpaque
      ? read
      : withManifest(verified(read), { volume: volumeOf(file), dataId: file.dataId });
    return key === undefined ? archive : sealed(archive, key, random);
  };
  try {
    await nodes.call(end(Step.DISCARD_DRAFTS), client.signal);
    await upload(modules, end(Step.WRITE_DRAFT), content, client.signal);
    receiverOf(repair, modules);
    repair.commit();
    await nodes.call(end(Step.FINISH_DRAFT), client.signal);
  } catch (error) {
    // Leave the unfinished file (the draft) after an abort. The backup that caused the abort removes it, and may have
    // begun its own draft under that name.
    if (!client.signal.aborted) await discardDraft(end(Step.DISCARD_DRAFTS), modules, client);
    throw error;
  }
}

/**
 * Repairs a backup. The damaged file stays until its replacement is complete and verified, since most of it is still
 * usable.
 * @throws SwarmError `invalid` if the source is damaged too
 */
export async function repairFile(
  asked: Repair,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const repair = withLostEncryption(asked, modules.store.view);
  const { damaged, source } = repair;
  receiverOf(repair, modules);
  if (damaged.isIncremental && source.isIncremental && source.nodeId !== OFFSITE)
    try {
      return await replaceByTree(repair, modules, client);
    } catch (error) {
      // Read the whole source, so that its node marks it as damaged and it is not tried again.
      if (isSwarmError(error, "invalid"))
        for await (const _ of readFile(modules, source, client.signal));
      if (!isSwarmError(error, "unimplemented")) throw error;
    }
  await replaceByArchive(repair, modules, client);
}
