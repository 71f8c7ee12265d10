/**
 * Lets a manager that stores an incremental backup (a "tree") run restic on it itself, so that the data need not pass
 * through the leader.
 */
import type { Saved } from "../../../contract/offsite/repository.ts";
import type { Entry } from "../../../contract/offsite/entry.ts";
import { failedPrecondition, isSwarmError } from "../../../lib/errors.ts";
import { volumeOf } from "../../../model/backup-sets.ts";
import { make } from "../../../proto/codec.ts";
import { BackupFileWorkStep, NodeRole, type StoredBackup } from "../../../proto/generated.ts";
import type { Reporter } from "../../node-work/client.ts";
import { onFiles } from "../catalog.ts";
import { directoryOf } from "../retention.ts";
import type { DataModules } from "../../volumes/modules.ts";
import { backupLabel, backupsAmong, OFFSITE, type Site } from "./copies.ts";

/** Limits for fallback reasons, which are stored in a snapshot's tag and in the swarm's state. */
const REASON_CHARS_MAX = 400;
const REASONS_MAX = 20;

/** Why a backup must go through the leader, as an archive. */
export interface Fallback {
  readonly fallbackReason: string;
}

export class DirectCopies {
  readonly #site: Site;
  readonly #modules: DataModules & { readonly nodeId: string };
  readonly #reporter: Reporter;
  /** The complete snapshots, in the order in which they were marked as complete. */
  readonly #entries: Entry[];

  /**
   * @param entries the repository's snapshots, listed after this run has written one. A node proves that it reaches the
   * same repository by finding the latest
   */
  constructor(
    site: Site,
    entries: readonly Entry[],
    modules: DataModules & { readonly nodeId: string },
    reporter: Reporter,
  ) {
    this.#site = site;
    this.#modules = modules;
    this.#reporter = reporter;
    this.#entries = entries
      .filter(({ kind }) => kind === "whole")
      .toSorted((a, b) => a.serial - b.serial);
  }

  /** Adds snapshots that have become complete, so that later copies can use them as restic's `--parent`. */
  add(entries: readonly Entry[]): void {
    this.#entries.push(...entries);
  }

  /** Copies a backup from the first node that can do so itself. If none can, returns the reason. */
  async copy(files: readonly StoredBackup[]): Promise<Saved | Fallback> {
    const { nodes, nodeId: leaderId } = this.#modules;
    const { signal } = this.#reporter;
    const trees = files.filter(({ isIncremental }) => isIncremental);
    // Use the same node each time, if possible. To find unchanged files, restic may have to compare their inodes with
    // those in the parent snapshot, and inodes differ between nodes.
    const rank = ({ nodeId }: StoredBackup): string => (nodeId === leaderId ? "" : nodeId);
    const reasons: string[] = [];
    for (const file of trees.toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1))) {
      const refusal = this.#refusalOf(file);
      if (refusal !== "") reasons.push(`node ${nodes.nameOf(file.nodeId)} ${refusal}`);
      else
        try {
          return await this.#copyFrom(file);
        } catch (error) {
          if (signal.aborted || !isSwarmError(error)) throw error;
          reasons.push(error.message);
        }
    }
    const fallbackReason = reasons.join("; ") || "no node has it as an incremental set";
    return { fallbackReason: fallbackReason.slice(0, REASON_CHARS_MAX) };
  }

  /** The volumes whose latest copy has gone through the leader, each with the reason. Those that no node has any more are left out. */
  fallbacks(onNodes: readonly StoredBackup[]): readonly string[] {
    const present = new Set(onNodes.map(directoryOf));
    const copies = this.#entries.flatMap((entry) =>
      backupsAmong([entry]).map((copy) => ({ copy, fallbackReason: entry.about["detour"] })),
    );
    copies.sort((a, b) => (a.copy.id < b.copy.id ? -1 : 1));
    return [
      ...new Map(copies.map(({ copy, fallbackReason }) => [directoryOf(copy), fallbackReason])),
    ]
      .flatMap(([name, fallbackReason]) =>
        present.has(name) && typeof fallbackReason === "string"
          ? [`${name}: ${fallbackReason}`]
          : [],
      )
      .slice(0, REASONS_MAX);
  }

  /**
   * Why the file's node must not copy it; "" if it may. The repository's password also opens the swarm's state, so only
   * managers get it, and not one that is being demoted.
   */
  #refusalOf({ nodeId }: StoredBackup): string {
    const node = this.#modules.store.view.node.get(nodeId);
    if (node?.role !== NodeRole.MANAGER || node.spec?.desiredRole !== NodeRole.MANAGER)
      return "is not a manager, so it must not get the repository's password";
    return "";
  }

  async #copyFrom(file: StoredBackup): Promise<Saved> {
    const { store, nodes } = this.#modules;
    const { signal, report } = this.#reporter;
    const [offsite] = store.view.offsite.all();
    const label = backupLabel(this.#site.writer, file, { tree: true });
    const work = make("OffsiteTreeWork", {
      spec: offsite?.spec ?? null,
      host: label.host,
      tags: label.tags,
      parentId: this.#parentOf(file),
      witnessId: this.#entries.at(-1)?.id ?? "",
    });
    const progress = {
      step: "copy",
      subject: volumeOf(file),
      node: OFFSITE,
      totalBytes: file.sizeBytes,
    };
    report(progress);
    const step = BackupFileWorkStep.COPY_TREE_OFFSITE;
    const end = onFiles(file.nodeId, { step, backup: file, offsite: work });
    let id: string | undefined;
    for await (const output of nodes.outputs(end, signal))
      if (output.kind === "inventory") id = output.inventory.backups[0]?.snapshotId;
      else if (output.kind === "progress")
        report({ ...progress, doneBytes: output.progress.doneBytes });
    if (id) return { id, file: label.file };
    throw failedPrecondition(`node ${nodes.nameOf(file.nodeId)} has not named the new snapshot`);
  }

  /**
   * The snapshot for restic's `--parent`: the volume's latest tree. Restic reuses a parent's data unread, so while the
   * repository is damaged, only a snapshot that was verified since qualifies.
   */
  #parentOf(file: StoredBackup): string {
    const [offsite] = this.#modules.store.view.offsite.all();
    const damage = offsite?.status?.damage;
    const isSound = ({ id, serial }: Entry): boolean =>
      !damage || (damage.isSurveyed && serial <= damage.readSerial && !(id in damage.unreadable));
    const trees = backupsAmong(this.#entries.filter(isSound)).filter(
      (one) => one.isTreeCopy && directoryOf(one) === directoryOf(file),
    );
    return trees.toSorted((a, b) => (a.id < b.id ? -1 : 1)).at(-1)?.snapshotId ?? "";
  }
}
