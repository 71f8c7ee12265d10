/**
 * Transfers backup archives between volumes and backup nodes: directly if the two nodes can connect, or else through
 * the leader.
 */
import { parseBackupId } from "../../contract/backup-id.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { newStreamKey, sealed, unsealed } from "../../contract/sealed-stream.ts";
import { withManifest } from "../../contract/volume-archive/archive.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  BackupFileWorkStep,
  VolumeWorkStep,
  type NodeWork,
  type StoredBackup,
  type VolumeWork,
  type WorkProgress,
} from "../../proto/generated.ts";
import { transferDirectly, type Transfer } from "../node-work/direct-transfer.ts";
import { type Client, type Reporter, withProgress } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { volumeWork, type End } from "../node-work/node-calls.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { onFiles, readFile } from "./catalog.ts";
import type { FoundVolume } from "./find-copy.ts";
import { fillIncoming } from "./restore.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import { upload } from "./upload.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { convertedArchive, needsConversion } from "./old-backups.ts";

/**
 * How long to wait for a node to delete a draft (an unfinished backup); the node goes on after the timeout. The wait is
 * short after an abort, since this manager may be shutting down.
 */
const DISCARD_MS_MAX = { usual: 60_000, aborted: 2_000 };

/** A volume that is ready to be read. */
export interface Source extends FoundVolume {
  /** Whether all its tasks are stopped, so that its node must refuse if a container still mounts it. */
  readonly requireUnmounted: boolean;
  /** Whether a backup command has written a dump. Other files may then change while they are read. */
  readonly hasDump?: boolean;
  /** The ID of the pause or clone under which the node reads the volume, if there is one. */
  readonly freezeId?: string;
}

function exportOf({ volume, requireUnmounted, freezeId }: Source): VolumeWork {
  return make("VolumeWork", { step: VolumeWorkStep.EXPORT, volume, requireUnmounted, freezeId });
}

function dataIdOf({ nodeId, volume }: Source, { store }: DataModules): string {
  return store.view.volumeCopy.get(copyId(nodeId, volume))?.dataId ?? "";
}

export function changedMeanwhile({ volume: { name } }: FoundVolume): SwarmError {
  return failedPrecondition(
    `files of volume ${name} have changed while they were read, so the backup was not kept. A task has started meanwhile, or something writes to them that does not mount this volume, such as a service with the same directory under another name. Try again when that does not run`,
    { details: { reason: "changed-meanwhile", kind: "volume", name } },
  );
}

/** Handles a node's report that a file changed while it was read. That fails the backup, unless it has a dump. */
export function onChangedFiles(source: Source): void {
  if (!source.hasDump) throw changedMeanwhile(source);
}

function backupProgress(source: Source, { nodes }: DataModules): Fields<WorkProgress> {
  const { nodeId, volume, sizeBytes } = source;
  const totalBytes = Math.max(0, sizeBytes);
  return { step: "backup", subject: volume.name, node: nodes.nameOf(nodeId), totalBytes };
}

/** The error to report if the archive of `source` could not be made. */
function packingError(cause: unknown, source: Source, { nodes }: DataModules): unknown {
  if (!isSwarmError(cause, "invalid")) return cause;
  const text = `tar on node ${nodes.nameOf(source.nodeId)} has not made a sound backup (${cause.message}). That happens when a file shrinks while it is read: try again, or use --stop`;
  return new SwarmError("aborted", text, { cause });
}

export async function* tarOf(
  source: Source,
  { nodes }: DataModules,
  client: Reporter,
): AsyncIterable<Uint8Array> {
  const end = { nodeId: source.nodeId, work: volumeWork(exportOf(source)) };
  for await (const output of nodes.outputs(end, client.signal))
    if (output.kind === "stdout") yield output.stdout;
    else if (output.kind === "progress") onChangedFiles(source);
}

export async function* archiveOf(
  source: Source,
  modules: DataModules,
  client: Reporter,
): AsyncIterable<Uint8Array> {
  const origin = { volume: source.volume.name, dataId: dataIdOf(source, modules) };
  const archive = withManifest(tarOf(source, modules, client), origin);
  try {
    yield* withProgress(archive, backupProgress(source, modules), client);
  } catch (cause) {
    throw packingError(cause, source, modules);
  }
}

/** Returns false if the nodes cannot connect, so that nothing was sent. A node that is both ends connects to itself. */
async function sendDirectly(
  transfer: Omit<Transfer, "subject" | "onSent">,
  progress: Fields<WorkProgress>,
  modules: DataModules,
  { signal, report }: Reporter,
): Promise<boolean> {
  const subject = progress.subject ?? "";
  const onSent = (doneBytes: number): void => report({ ...progress, doneBytes });
  // Do not report the route to the client, who would see it for every volume of a backup set. It is still logged.
  const quiet = { signal, report: (): void => {} };
  return (await transferDirectly({ ...transfer, subject, onSent }, modules, quiet)) !== undefined;
}

function writing(file: StoredBackup): End {
  return onFiles(file.nodeId, { step: BackupFileWorkStep.WRITE, backup: file });
}

function reading(file: StoredBackup): Pick<Transfer, "senderId" | "send"> {
  const { nodeId, work } = onFiles(file.nodeId, { step: BackupFileWorkStep.READ, backup: file });
  return { senderId: nodeId, send: () => work };
}

/**
 * Sends the archive of `source` to `receiver`. It is encrypted if there is a `passphrase`.
 * `hasChanged` says that files have changed while they were read, which a node reports only after the archive.
 */
export async function sendArchive(
  source: Source,
  receiver: End,
  passphrase: string | undefined,
  modules: DataModules,
  client: Client,
): Promise<{ readonly hasChanged: boolean }> {
  let hasChanged = false;
  // The passphrase also opens the swarm's state and other nodes' backups, so the node gets only this file's key.
  const key = passphrase === undefined ? {} : await newStreamKey(passphrase, modules.random);
  const packArchive = make("PackArchiveWork", {
    exportWork: exportOf(source),
    dataId: dataIdOf(source, modules),
    ...key,
  });
  const transfer = {
    senderId: source.nodeId,
    send: (): NodeWork => ({ kind: "packArchive", packArchive }),
    receiver,
    onProgress: (): void => void (hasChanged = true),
  };
  try {
    if (await sendDirectly(transfer, backupProgress(source, modules), modules, client))
      return { hasChanged };
  } catch (cause) {
    throw packingError(cause, source, modules);
  }
  const content = (signal: AbortSignal): AsyncIterable<Uint8Array> => {
    const archive = archiveOf(source, modules, { signal, report: client.report });
    return passphrase === undefined ? archive : sealed(archive, passphrase, modules.random);
  };
  await upload(modules, receiver, content, client.signal);
  return { hasChanged };
}

/** Runs the step that removes a draft, also after the backup was cancelled. If it fails, the next backup removes the draft. */
export async function discardDraft(
  step: End,
  { clock, log, nodes }: DataModules,
  { signal }: Client,
): Promise<void> {
  const waitMs = DISCARD_MS_MAX[signal.aborted ? "aborted" : "usual"];
  using limit = deadline(clock, waitMs, new AbortController().signal);
  await nodes
    .call(step, limit.signal)
    .catch((err: unknown) => log.debug({ err }, "an unfinished backup was not removed"));
}

export async function copyFile(
  file: StoredBackup,
  copy: StoredBackup,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { nodeId } = copy;
  const progress = { step: "copy", subject: volumeOf(file), node: modules.nodes.nameOf(nodeId) };
  const receiver = writing(copy);
  if (await sendDirectly({ ...reading(file), receiver }, progress, modules, client)) return;
  const content = (signal: AbortSignal): AsyncIterable<Uint8Array> =>
    withProgress(readFile(modules, file, signal), progress, client);
  await upload(modules, receiver, content, client.signal);
}

/** Like {@link copyFile}, for a node that must not read the file. The leader encrypts it, so no node gets a key. */
export async function copySealed(
  file: StoredBackup,
  receiver: End,
  key: string,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const node = modules.nodes.nameOf(receiver.nodeId);
  const progress = { step: "copy", subject: volumeOf(file), node };
  const content = (signal: AbortSignal): AsyncIterable<Uint8Array> =>
    sealed(withProgress(readFile(modules, file, signal), progress, client), key, modules.random);
  await upload(modules, receiver, content, client.signal);
}

/** The archive in a stored backup, decrypted. */
export async function* openFile(
  file: StoredBackup,
  modules: DataModules,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const passphrase = async (): Promise<string> => {
    const known = await modules.backupPassphrase?.();
    if (known) return known;
    const text = `backup ${file.id} is encrypted, and the leader has no passphrase: add --passphrase-file`;
    throw failedPrecondition(text);
  };
  try {
    yield* unsealed(readFile(modules, file, signal), passphrase);
  } catch (error) {
    // Damage at the start looks like a wrong passphrase. The file's checksum distinguishes the two.
    if (isSwarmError(error, "unauthenticated"))
      for await (const _ of readFile(modules, file, signal));
    throw error;
  }
}

async function fillDirectly(
  { nodeId, volume }: PlacedVolume,
  file: StoredBackup,
  modules: DataModules,
  client: Client,
): Promise<boolean> {
  // The key of an encrypted file depends on the salt inside it, so the leader reads and decrypts such a file itself.
  if (file.isSealed || parseBackupId(file.id)?.isEncrypted) return false;
  if (file.nodeId === OFFSITE || needsConversion(file)) return false;
  const { nodes } = modules;
  const neededBytes = file.sizeBytes;
  const work = volumeWork({ step: VolumeWorkStep.PREPARE, volume, overwrite: true, neededBytes });
  await nodes.call({ nodeId, work }, client.signal);
  const unpackArchive = make("UnpackArchiveWork", {
    importWork: make("VolumeWork", { step: VolumeWorkStep.IMPORT, volume }),
    requireManifest: true,
  });
  const receiver: End = { nodeId, work: { kind: "unpackArchive", unpackArchive } };
  const node = nodes.nameOf(nodeId);
  const progress = { step: "restore", subject: volume.name, node, totalBytes: neededBytes };
  return sendDirectly({ ...reading(file), receiver }, progress, modules, client);
}

/**
 * Unpacks a stored backup beside the volume `to`, which is not changed.
 * @throws SwarmError `invalid` if the file is damaged
 */
export async function fillFromFile(
  to: PlacedVolume,
  file: StoredBackup,
  modules: DataModules,
  client: Client,
): Promise<void> {
  if (await fillDirectly(to, file, modules, client)) return;
  const content = (signal: AbortSignal): AsyncIterable<Uint8Array> =>
    convertedArchive(file, openFile(file, modules, signal));
  const manifest = await fillIncoming(
    to,
    { content, overwrite: true, neededBytes: file.sizeBytes },
    modules,
    client,
  );
  if (!manifest) throw invalid("it has no manifest");
}
