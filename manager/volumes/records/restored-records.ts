/**
 * Corrects the records of volumes from the nodes' disks when the swarm's state may be outdated: after its restore, or a
 * restart of all managers. Beside each volume, "notes" give the store version (generation) at which each replica last
 * started there. A record describes a "copy" (a volume on one node), and is "unconfirmed" until it has been compared
 * with the disks. Its "claims" name the replicas that use the copy, or have left it.
 */
import {
  awaitsComparison,
  holdsData,
  isDeleted,
  isMissing,
  leftInDoubt,
  roleOf,
  trustOf,
  unconfirmedAmong,
  usedBy,
} from "../../../model/data/copy-state.ts";
import { canListVolumes } from "../../../model/data/locator.ts";
import { hasWaitPolicy } from "../../../model/data/volume-policy.ts";
import { hasRegistered, isLost, keepsRunning } from "../../../model/task-state.ts";
import {
  activeClaims,
  copyId,
  isSameReplica,
  isUsedBy,
  replicaKey,
  replicaOfTask,
  type Replica,
} from "../../../model/data/volume-copies.ts";
import { highestOf } from "../../../model/data/volume-generations.ts";
import {
  VolumeCopyState as State,
  type Node,
  type NodeVolume,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { copiesOf, volumeLookupOf } from "../../store/volume-lookup.ts";
import type { CopyDraft } from "./copy-draft.ts";
import { leftByFormerUsers, RECORD_CHANGES_MAX } from "./node-report.ts";
import { mayBeNeededBy } from "./needs.ts";

/** After this many failed lists, a node is treated like one that is down. */
const FAILED_LISTS_MAX = 2;

/** The copies of each volume of which the node has an unconfirmed one. */
function* openOn(view: StoreView, nodeId: string): Iterable<readonly VolumeCopy[]> {
  for (const copy of view.volumeCopy.by("node", nodeId)) {
    const all = copiesOf(view, copy);
    if (unconfirmedAmong(all).includes(copy)) yield all;
  }
}

/**
 * Collects the nodes' volume lists, and applies the task starts that the disks show and the state lacks. The lists are
 * only in memory: a new leader asks again, as long as any record is unconfirmed.
 */
export class RestoredRecords {
  readonly #listed = new Set<string>();
  /** The listed nodes that have nothing left to confirm, so that their heartbeats cost nothing. */
  readonly #confirmed = new Set<string>();
  /** The notes on the disks, by copy ID. */
  readonly #seen = new Map<string, NodeVolume["generations"]>();
  /**
   * For each node, the replicas that have started on a volume with files there. Only they can have newer data on that
   * node, and then their empty volumes count too.
   */
  readonly #writers = new Map<string, ReadonlySet<string>>();
  readonly #failedLists = new Map<string, number>();
  /** The last node found whose list is missing. While it still is, other nodes' heartbeats skip the search. */
  #awaitedId = "";
  /** Whether any record is unconfirmed; undefined until that is computed. */
  #isOpen: boolean | undefined;

  /** Resets the cached results. Call it when records were marked as unconfirmed, or have passed to another node. */
  reopen(): void {
    this.#isOpen = undefined;
    this.#confirmed.clear();
  }

  /** Whether the node has to list its volumes, although its heartbeats match the records. */
  awaits(view: StoreView, nodeId: string): boolean {
    return this.#hasUnconfirmed(view) && !this.#listed.has(nodeId);
  }

  /** Stores a node's full volume list. The caller has applied it to the records already. */
  take(view: StoreView, nodeId: string, volumes: readonly NodeVolume[]): void {
    if (!this.#hasUnconfirmed(view)) return;
    this.#listed.add(nodeId);
    this.#confirmed.delete(nodeId);
    for (const { id } of view.volumeCopy.by("node", nodeId)) this.#seen.delete(id);
    for (const { volume, generations } of volumes)
      if (volume) this.#seen.set(copyId(nodeId, volume), generations);
    const filled = volumes.filter(({ isEmpty }) => !isEmpty);
    this.#writers.set(
      nodeId,
      new Set(filled.flatMap(({ generations }) => Object.keys(generations))),
    );
  }

  /** Whether the node has records that can be confirmed now, because every node is listed, or cannot be asked. */
  isDue(view: StoreView, nodeId: string): boolean {
    if (!this.#listed.has(nodeId) || this.#confirmed.has(nodeId)) return false;
    // After a restore, any node may have newer data. Under the volume policy `wait`, by which a replica never starts
    // without its data, even nodes that are down must answer first.
    const [cluster] = view.cluster.all();
    const waits = (copy: VolumeCopy): boolean => {
      const services = mayBeNeededBy(view, copy);
      if (services.length === 0) return hasWaitPolicy(null, cluster);
      return services.some(({ spec }) => hasWaitPolicy(spec, cluster));
    };
    const needsAll = [...view.volumeCopy.by("node", nodeId)].some(
      (copy) => trustOf(copy) === "restored" && holdsData(copy) && waits(copy),
    );
    const isAwaited = (node: Node | undefined): boolean => {
      if (!node || this.#listed.has(node.id)) return false;
      if (needsAll) return hasRegistered(node);
      return canListVolumes(node) && (this.#failedLists.get(node.id) ?? 0) < FAILED_LISTS_MAX;
    };
    if (isAwaited(view.node.get(this.#awaitedId))) return false;
    this.#awaitedId = [...view.node.all()].find(isAwaited)?.id ?? "";
    if (this.#awaitedId !== "") return false;
    const [open] = openOn(view, nodeId);
    if (!open) this.#confirmed.add(nodeId);
    return open !== undefined;
  }

  noteFailure(nodeId: string): void {
    this.#failedLists.set(nodeId, (this.#failedLists.get(nodeId) ?? 0) + 1);
  }

  /** Confirms the volumes that the node has a copy of, until the draft is full. */
  confirm(nodeId: string, draft: CopyDraft): void {
    for (const all of openOn(draft.view, nodeId)) {
      if (draft.size >= RECORD_CHANGES_MAX) return;
      const version = Math.min(...all.filter(awaitsComparison).map((copy) => copy.restoredVersion));
      const listed = unconfirmedAmong(all).filter((copy) => this.#listed.has(copy.nodeId));
      // 1. The disks know of starts that the restored state lacks. Each replica follows the latest of them.
      for (const key of new Set(listed.flatMap((copy) => Object.keys(this.#notesOf(copy))))) {
        const known = Math.min(version, this.#lastKnownStart(key, all));
        const startOf = (copy: VolumeCopy): number => this.#unknownStart(copy, key, known);
        const used = listed.filter(startOf).sort((a, b) => startOf(b) - startOf(a));
        this.#follow(key, used, all, draft);
      }
      // 2. Only copies whose node has sent its list are confirmed. The others stay open until theirs does.
      for (const copy of listed) {
        const generation = Math.max(copy.generation, highestOf(this.#notesOf(copy)));
        // Protect a superseded copy that may be newer than its record. Step 1 misses one whose disk has no notes, or whose
        // notes are of a service that this state lacks. No task starts on a superseded copy, so any unrecorded start
        // happened in the lost history.
        const known = copy.generation > 0 && awaitsComparison(copy) ? copy.generation : version;
        const mayBeNewer = generation === 0 ? copy.hasGoneBack : generation > known;
        if (mayBeNewer) protect(draft.latest(copy), all, draft);
        if (!awaitsComparison(copy))
          draft.put(leftByFormerUsers(draft.latest(copy), this.#notesOf(copy), draft));
        const hasGoneBack = isMissing(copy);
        const confirmed = { restoredVersion: 0, isConfirmed: true, generation, hasGoneBack };
        draft.put({ ...draft.latest(copy), ...confirmed });
      }
    }
  }

  #hasUnconfirmed(view: StoreView): boolean {
    this.#isOpen ??= [...view.volumeCopy.all()].some(awaitsComparison);
    return this.#isOpen;
  }

  #notesOf({ id }: VolumeCopy): NodeVolume["generations"] {
    return this.#seen.get(id) ?? {};
  }

  /**
   * The generation of the replica's latest start on its recorded copy; Infinity if that disk has no note. A later start
   * elsewhere is newer even if it is below the state's version, since versions repeat after managers are rolled back to
   * a snapshot.
   */
  #lastKnownStart(key: string, all: readonly VolumeCopy[]): number {
    const own = all.find((copy) => activeClaims(copy).map(replicaKey).includes(key));
    const noted = own && this.#notesOf(own)[key];
    return noted ? Math.max(noted, own.generation) : Infinity;
  }

  /** The generation of the replica's start on the copy, if the state at `version` does not include that start; otherwise 0. */
  #unknownStart(copy: VolumeCopy, key: string, version: number): number {
    const generation = this.#notesOf(copy)[key] ?? 0;
    const isNew = generation > knownUpTo(copy, version);
    return isNew && this.#writers.get(copy.nodeId)?.has(key) && !copy.isRemote ? generation : 0;
  }

  /**
   * Assigns the replica `key` the copy on which it started last, and marks the others as left behind.
   * @param used the copies on which it has started since the state was saved, the newest first
   */
  #follow(
    key: string,
    used: readonly VolumeCopy[],
    all: readonly VolumeCopy[],
    draft: CopyDraft,
  ): void {
    const dot = key.lastIndexOf(".");
    const replica = { service: key.slice(0, dot), slot: Number(key.slice(dot + 1)) };
    const [newest] = used;
    if (!newest || !volumeLookupOf(draft.view).service(replica.service)) return;
    const own = all.find((copy) => isUsedBy(copy, replica));
    // The replica stays on its recorded copy if that was confirmed before the newer copy's node returned, or if it still
    // runs there.
    const goesOn =
      own && !isDeleted(own) && (!awaitsComparison(own) || runsOn(own, replica, draft.view));
    const chosen = goesOn ? own : newest;
    draft.put(usedBy(draft.latest(chosen), replica));
    for (const copy of own ? [own, ...used] : used)
      if (copy !== chosen) draft.put(leftInDoubt(draft.latest(copy), replica));
  }
}

/** The highest generation that the state at `version` includes. That exceeds `version` if the state was rolled back before. */
function knownUpTo(copy: VolumeCopy, version: number): number {
  return Math.max(version, awaitsComparison(copy) ? copy.generation : 0);
}

/** Keeps a superseded copy from being pruned. */
function protect(copy: VolumeCopy, all: readonly VolumeCopy[], draft: CopyDraft): void {
  if (roleOf(copy) !== "superseded" || !holdsData(copy)) return;
  const related = all.filter(({ dataId }) => copy.dataId === "" || dataId === copy.dataId);
  const replicas = related.flatMap(activeClaims);
  // If no replica can claim it, make it an unclaimed current copy, which a plain prune does not remove either.
  const kept: VolumeCopy = replicas.length > 0 ? copy : { ...copy, state: State.CURRENT };
  draft.put(replicas.reduce(leftInDoubt, kept));
}

function runsOn({ nodeId }: VolumeCopy, replica: Replica, view: StoreView): boolean {
  if (isLost(view.node.get(nodeId))) return false;
  return [...view.task.by("node", nodeId)].some(
    (task) => keepsRunning(task) && isSameReplica(replicaOfTask(task), replica),
  );
}
