/**
 * The leader's side of an incremental backup, a "tree". It runs the rsync passes that copy one volume to one backup
 * node (decision 39).
 */
import { invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { Scope } from "../../lib/scope.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import type { Fields } from "../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  VolumeWorkStep,
  type BackupFileWork,
  type Inventory,
  type StoredBackup,
  type TreePass,
  type WorkProgress,
} from "../../proto/generated.ts";
import { type Client, warn } from "../node-work/client.ts";
import { transferDirectly } from "../node-work/direct-transfer.ts";
import { volumeWork, type End } from "../node-work/node-calls.ts";
import type { DataModules } from "../volumes/modules.ts";
import { onFiles } from "./catalog.ts";
import type { FoundVolume } from "./find-copy.ts";
import { discardDraft, onChangedFiles, type Source } from "./transfer.ts";

/**
 * Limits the passes while the replica runs. A pass is repeated only if it was large, and at most half the size of the
 * previous one.
 */
const EARLY_PASSES_MAX = 3;
const LARGE_BYTES = 64 << 20;
/** A pass without traffic for this long is comparing files, which may take hours. */
const QUIET_MS = 60_000;

/**
 * Transfers one tree. Each method throws `unimplemented` if a node cannot take part, and the caller then makes an
 * archive instead.
 */
export class TreeTransfer implements AsyncDisposable {
  readonly #file: StoredBackup;
  readonly #modules: DataModules;
  readonly #client: Client;
  readonly #treeId: string;
  readonly #replaces: boolean;
  /** Runs the last pass, which may go on after the replica has started again. */
  readonly #scope: Scope;
  #mark = "";
  #isRelayed = false;
  #hasDraft = false;

  /**
   * @param file names the backup node, the replica, the volume and its lineage
   * @param replaces whether the result takes the place of the node's damaged tree
   */
  constructor(file: StoredBackup, modules: DataModules, client: Client, replaces = false) {
    this.#replaces = replaces;
    this.#file = file;
    this.#modules = modules;
    this.#client = client;
    this.#treeId = newId(modules.random);
    this.#scope = new Scope(client.signal);
  }

  /** Creates the draft on the backup node. Returns that node's backups of this volume that are known to be damaged. */
  async begin(): Promise<readonly StoredBackup[]> {
    this.#hasDraft = true;
    this.#reportCheck();
    const { backups } = await this.#call({ step: Step.BEGIN_TREE });
    const { nodeId } = this.#file;
    const hostname = this.#modules.nodes.nameOf(nodeId);
    return backups.map((backup) => ({ ...backup, nodeId, hostname }));
  }

  /** Copies the volume while it is in use. With `isBrief`, the last pass should have as little left as possible. */
  async copyAhead(found: FoundVolume, isBrief: boolean): Promise<void> {
    const { nodeId, volume } = found;
    const { signal } = this.#client;
    let hasSucceeded = false;
    for (let count = 1, beforeBytes = Infinity; ; count++) {
      const marking = { nodeId, work: volumeWork({ step: VolumeWorkStep.MARK, volume }) };
      for await (const output of this.#modules.nodes.outputs(marking, signal))
        if (output.kind === "stdout") this.#mark = Buffer.from(output.stdout).toString();
      const work = volumeWork({ step: VolumeWorkStep.SEND_TREE, volume, mark: this.#mark });
      const { wantedBytes, failure } = await this.#patientPass(
        { nodeId, work },
        false,
        this.#progress(found),
      );
      const isExhausted = count === EARLY_PASSES_MAX;
      // With a backup node of 0.6.0, a file that shrinks while it is read makes a pass fail.
      hasSucceeded ||= failure === "";
      if (isExhausted && !hasSucceeded)
        throw new SwarmError("unimplemented", `rsync cannot copy everything: ${failure}`);
      const pays = isBrief && wantedBytes > LARGE_BYTES && wantedBytes <= beforeBytes / 2;
      if (isExhausted || (failure === "" && !pays)) return;
      beforeBytes = wantedBytes;
    }
  }

  /** Begins the last pass, and returns as soon as the volume is no longer read. */
  async readRest(source: Source, mayStage: boolean): Promise<void> {
    const { nodeId, volume, requireUnmounted, freezeId } = source;
    // Reuse the previous mark (the time of the last filesystem sync): a new one would need a sync during the pause. With
    // the old one, recently changed files are merely sent again.
    const fields = { volume, requireUnmounted, freezeId, mayStage, mark: this.#mark };
    const sender = { nodeId, work: volumeWork({ step: VolumeWorkStep.SEND_TREE, ...fields }) };
    const released = Promise.withResolvers<void>();
    this.#scope.run(async (signal) => {
      const progress = this.#progress(source);
      const { changed, vanished, failure } = await this.#pass(sender, true, progress, signal, {
        onReleased: released.resolve,
      });
      if (changed + vanished > 0) onChangedFiles(source);
      if (failure !== "")
        warn(
          this.#client,
          `volume ${volume.name}: ${failure} was rewritten whenever it was read, so the set has an earlier version of it, or none. Rely only on the dump`,
        );
    });
    await Promise.race([released.promise, this.#scope.join()]);
    this.#client.signal.throwIfAborted();
  }

  /**
   * Copies the tree `from` from another backup node, in a single pass.
   * @throws SwarmError `invalid` if that is damaged, as does {@link finish}
   */
  async copyFrom(from: StoredBackup): Promise<void> {
    const node = this.#modules.nodes.nameOf(this.#file.nodeId);
    const sender = onFiles(from.nodeId, { step: Step.SEND_TREE, backup: from });
    const progress = { step: "copy", subject: volumeOf(from), node };
    const { changed, vanished } = await this.#patientPass(sender, true, progress);
    if (changed + vanished > 0)
      throw invalid(`backup ${from.id} is damaged: it differs from its index`);
  }

  /** Waits for the last pass. */
  async sent(): Promise<void> {
    await this.#scope.join();
  }

  /** Stores the result of the last pass as `file`. */
  async finish(file: StoredBackup): Promise<void> {
    await this.sent();
    this.#reportCheck();
    await this.#call({ step: Step.FINISH_TREE, backup: file });
    this.#hasDraft = false;
  }

  /**
   * Deletes an unfinished draft, also after a cancellation. The error of a pass is ignored here, since its caller has
   * received it.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.close().catch(() => {});
    if (!this.#hasDraft) return;
    this.#hasDraft = false;
    const end = this.#onBackupNode({ step: Step.DISCARD_TREE });
    await discardDraft(end, this.#modules, this.#client);
  }

  #onBackupNode(fields: Fields<BackupFileWork>): End {
    const common = { backup: this.#file, treeId: this.#treeId, replaces: this.#replaces };
    return onFiles(this.#file.nodeId, { ...common, ...fields });
  }

  #call(fields: Fields<BackupFileWork>): Promise<Inventory> {
    return this.#modules.nodes.call(this.#onBackupNode(fields), this.#client.signal);
  }

  /** The progress has no total, since the size of the changes is not known beforehand. */
  #progress({ nodeId, volume }: FoundVolume): Fields<WorkProgress> {
    return { step: "backup", subject: volume.name, node: this.#modules.nodes.nameOf(nodeId) };
  }

  /** Reports that the backup node is reading files. That step has no stall timer, so the silence does not abort the backup. */
  #reportCheck(): void {
    const node = this.#modules.nodes.nameOf(this.#file.nodeId);
    this.#client.report({ step: "check-files", subject: volumeOf(this.#file), node });
  }

  /** Runs a pass during which no replica is paused. It may be silent for long without counting as stalled. */
  async #patientPass(
    sender: End,
    isLast: boolean,
    progress: Fields<WorkProgress>,
  ): Promise<TreePass> {
    let cancel = (): void => {};
    const onTraffic = (): void => {
      cancel();
      cancel = this.#modules.clock.after(QUIET_MS, () => this.#reportCheck());
    };
    try {
      return await this.#pass(sender, isLast, progress, this.#client.signal, { onTraffic });
    } finally {
      cancel();
    }
  }

  async #pass(
    sender: End,
    isLast: boolean,
    progress: Fields<WorkProgress>,
    signal: AbortSignal,
    {
      onTraffic,
      onReleased,
    }: { readonly onTraffic?: () => void; readonly onReleased?: () => void },
  ): Promise<TreePass> {
    const modules = this.#modules;
    const receiver = this.#onBackupNode({ step: Step.RECEIVE_TREE, isLast });
    const onSent = (doneBytes: number): void => {
      this.#client.report({ ...progress, doneBytes });
      onTraffic?.();
    };
    const onProgress = ({ step }: WorkProgress): void => {
      if (step === "released") onReleased?.();
    };
    const subject = progress.subject ?? "";
    const send = (): End["work"] => sender.work;
    const transfer = { subject, senderId: sender.nodeId, send, receiver, onSent, onProgress };
    const direct = this.#isRelayed
      ? undefined
      : await transferDirectly(transfer, modules, { signal, report: () => {} });
    // Remember a failed direct connection, so that the last pass does not wait for the same timeout while tasks are
    // paused.
    this.#isRelayed = !direct;
    const { treePass } =
      direct ?? (await modules.nodes.relay({ sender, receiver, onProgress }, onSent, signal));
    if (treePass) return treePass;
    throw new SwarmError(
      "internal",
      `node ${modules.nodes.nameOf(receiver.nodeId)} has not ended its pass`,
    );
  }
}
