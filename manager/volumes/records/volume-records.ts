/**
 * The controller that maintains `VolumeCopy` records, one for each local volume on each node. A record is "unconfirmed"
 * while it may be older than the disk.
 */
import { deadline } from "../../../lib/deadline.ts";
import { isSwarmError, messageOf, onCode } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import { inSlices } from "../../../lib/in-slices.ts";
import { hasRegistered } from "../../../model/task-state.ts";
import {
  awaitsComparison,
  confirmedAmong,
  doubted,
  isDeleted,
} from "../../../model/data/copy-state.ts";
import { hasImageVolumes } from "../../../model/data/image-volumes.ts";
import { canListVolumes } from "../../../model/data/locator.ts";
import { isNodeOwn, type Replica } from "../../../model/data/volume-copies.ts";
import { generationsDigest, volumesDigest } from "../../../proto/volumes-digest.ts";
import { ChangeKind, type Inventory, type Task } from "../../../proto/generated.ts";
import { decidedBy, type Occasion } from "../../store/asker.ts";
import type { Controller, WithStore } from "../../store/controller.ts";
import { Isolation } from "../../store/isolation.ts";
import { versionOf } from "../../store/table.ts";
import type { StoreEvent, StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import type { Leases } from "../../node-work/leases.ts";
import { listVolumesWork, type NodeCalls } from "../../node-work/node-calls.ts";
import { mayHaveAnonymousFiles, noteAnonymousFiles } from "./anonymous-use.ts";
import { noteLocked } from "./operation-records.ts";
import { CopyDraft, type Moment, type PlacedVolume } from "./copy-draft.ts";
import { identifiesMachine, neededBy } from "./needs.ts";
import { noteReport, RECORD_CHANGES_MAX, rejoined, type NodeReport } from "./node-report.ts";
import { noteRejoinedDirectories } from "./rejoined-directories.ts";
import { RestoredRecords } from "./restored-records.ts";
import { hasNewUse, noteUse } from "./task-use.ts";
import { mayHaveBackups } from "../../store/backup-coverage.ts";

const TASKS_PER_TRANSACTION_MAX = 64;
/** Maximum number of nodes that list their volumes at once because their heartbeats differ from the records. */
const LISTED_AT_ONCE = 8;
const LIST_WAIT_MS = 30_000;
/** How often a node of release 0.6.0 is asked for the anonymous volumes of its tasks. */
const ANONYMOUS_LIST_PERIOD_MS = 30_000;

interface Modules extends WithStore {
  readonly nodes: Pick<NodeCalls, "call">;
  readonly leases: Pick<Leases, "has">;
}

/** Keeps the records of local volumes, from what tasks do and what nodes report. */
export class VolumeRecords implements Controller {
  readonly kinds = ["task", "node", "service"] as const;
  readonly #modules: Modules;
  readonly isolation: Isolation;
  readonly #life: AbortSignal;
  /** Changed tasks in their last seen state, because they may be removed before they are processed. */
  readonly #tasks = new Map<string, Task>();
  /** For each node, the digest that is known to match the records. */
  readonly #agreed = new Map<string, string>();
  /** For each node, when it is next checked for anonymous volumes, on the monotonic clock. */
  readonly #anonymousDueMs = new Map<string, number>();
  readonly #listing = new Set<string>();
  readonly #restored = new RestoredRecords();
  #hasScanned = false;
  #hasRemovals = true;

  /** @param life aborts when the leadership ends */
  constructor(modules: Modules, life: AbortSignal) {
    this.#modules = modules;
    this.#life = life;
    this.isolation = new Isolation({ loop: "volumeRecords", kind: "task" }, modules);
  }

  init(_view: StoreView): void {
    // Scan everything again, since changes were missed if the loop has restarted.
    this.#hasScanned = false;
    this.#hasRemovals = true;
  }

  mark(event: StoreEvent): void {
    if (event.kind === "task") return this.#markTask(event.object);
    if (event.change !== ChangeKind.REMOVE) return;
    this.#agreed.delete(event.object.id);
    this.#anonymousDueMs.delete(event.object.id);
    this.#hasRemovals = true;
  }

  async act(signal: AbortSignal): Promise<undefined> {
    const { store, clock } = this.#modules;
    if (!this.#hasScanned)
      await inSlices(store.scan("task"), (task) => this.#markTask(task), clock, signal);
    this.#hasScanned = true;
    while (this.#hasTasksToNote()) {
      const noted = await this.#write((tx) => this.#noteTasks(tx), signal);
      for (const task of noted ?? []) {
        if (this.#tasks.get(task.id) === task) this.#tasks.delete(task.id);
        // Compare the node's digest again: a task's status may have reported files that were deleted before the next
        // digest.
        if (hasImageVolumes(task)) this.#agreed.delete(task.nodeId);
      }
    }
    while (this.#hasRemovals) {
      this.#hasRemovals = false;
      const isDone = await this.#write((tx) => this.#dropUnneeded(tx), signal);
      this.#hasRemovals ||= isDone !== true;
      this.#restored.reopen();
    }
    return undefined;
  }

  /**
   * Marks the records as unconfirmed, so that no replica starts before the nodes have listed their volumes. The managers
   * may all have been put back to snapshots, or a forced new cluster may lack the last changes.
   */
  async doubt(signal: AbortSignal): Promise<void> {
    const { store, log } = this.#modules;
    const { version } = store;
    if (store.view.node.size < 2) return;
    // Only a node that has registered, and is still in the swarm, can confirm its records.
    const trusted = confirmedAmong(store.view.volumeCopy.all()).filter(
      (copy) =>
        hasRegistered(store.view.node.get(copy.nodeId)) && !isNodeOwn(copy) && !copy.isRemote,
    );
    try {
      for (let at = 0; at < trusted.length; at += RECORD_CHANGES_MAX)
        await store.update(
          (tx) => {
            for (const copy of trusted.slice(at, at + RECORD_CHANGES_MAX))
              tx.update("volumeCopy", doubted(copy, version));
          },
          decidedBy("the start of the managers", signal),
        );
    } catch (error) {
      if (signal.aborted) return;
      // Do not fail: a leader with a full disk must still be able to lead.
      if (!isSwarmError(error)) throw error;
      log.warn({ reason: error.message }, "the records of volumes are trusted without a check");
    }
    this.#restored.reopen();
  }

  /**
   * Handles the digests of a node's volumes that come with each heartbeat. If they differ from those of the records,
   * the node is asked for its list of volumes.
   */
  onHeartbeat(nodeId: string, volumes: string, generations = ""): void {
    if (this.#listing.has(nodeId)) return;
    const { store, log, faults } = this.#modules;
    const digest = volumes + generations;
    // Records are confirmed only with a fresh list, so ask again when that becomes possible, as when the last awaited node
    // goes down.
    const mustList =
      this.#restored.awaits(store.view, nodeId) ||
      this.#restored.isDue(store.view, nodeId) ||
      this.#takeAnonymousTurn(nodeId);
    if (this.#agreed.get(nodeId) === digest && !mustList) return;
    // Ask even without a digest, which a node's first heartbeat lacks, because replicas are waiting for the list.
    const isUrgent = mustList && canListVolumes(store.view.node.get(nodeId));
    if ((digest === "" && !isUrgent) || this.#listing.size >= LISTED_AT_ONCE) return;
    if (!mustList && this.#digestOf(nodeId) === digest)
      return void this.#agreed.set(nodeId, digest);
    this.#listing.add(nodeId);
    const work = { loop: "volumeRecords", kind: "node", id: nodeId };
    this.refresh(nodeId, this.#life)
      .then(() => {
        faults?.passed(work);
        // An unconfirmed record keeps its old generation and cannot match the digest. Accept the digest, to avoid listing
        // at every heartbeat.
        const isOpen = [...store.view.volumeCopy.by("node", nodeId)].some(awaitsComparison);
        if (digest === "" || isOpen) this.#agreed.set(nodeId, digest);
      })
      .catch((error: unknown) => {
        if (this.#life.aborted) return;
        this.#restored.noteFailure(nodeId);
        faults?.caught(work, error);
        log.warn({ nodeId, reason: messageOf(error) }, "the volumes of a node could not be listed");
      })
      .finally(() => this.#listing.delete(nodeId));
  }

  /** Asks the node for its volumes, and updates its records. Returns its list. */
  async refresh(nodeId: string, signal: AbortSignal): Promise<Inventory> {
    const { store, nodes, clock } = this.#modules;
    using limit = deadline(clock, LIST_WAIT_MS, signal);
    const { version } = store;
    const inventory = await nodes.call({ nodeId, work: listVolumesWork() }, limit.signal);
    await this.note(nodeId, inventory, { version, name: "" }, signal);
    return inventory;
  }

  /** Updates a node's records from its list of volumes (all, or those with `name`), made after store `version`. */
  async note(
    nodeId: string,
    { volumes, volumeRuntimes }: Inventory,
    { version, name }: Pick<NodeReport, "version" | "name">,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, leases } = this.#modules;
    const report = {
      nodeId,
      runtimes: volumeRuntimes,
      volumes,
      version,
      name,
      isBusy: (id: string) => leases.has(id),
    };
    this.#agreed.delete(nodeId);
    // Records that have changed since the node was asked are left as they are, so this list cannot confirm them.
    let isOvertaken: boolean | undefined;
    for (let isDone = false; !isDone;)
      isDone =
        (await this.#write((tx) => {
          const own = [...tx.view.volumeCopy.by("node", nodeId)];
          isOvertaken ??= own.some((copy) => versionOf(copy) > version);
          const draft = new CopyDraft(tx.view);
          const hasAll = noteReport(report, draft, this.#moment());
          draft.write(tx);
          noteRejoinedDirectories(tx, draft.rejoinedNodes);
          return hasAll;
        }, signal)) ?? false;
    if (name === "" && volumes.some(({ taskId }) => taskId !== ""))
      await this.#write((tx) => noteAnonymousFiles(tx, nodeId, volumes), signal);
    if (name !== "" || isOvertaken) return;
    this.#restored.take(store.view, nodeId, volumes);
    if (!this.#restored.isDue(store.view, nodeId)) return;
    // Records that do not fit into this transaction are confirmed after the node's next heartbeat.
    await this.#write((tx) => {
      const draft = new CopyDraft(tx.view);
      this.#restored.confirm(nodeId, draft);
      draft.write(tx);
    }, signal);
  }

  /** Keeps new tasks off a volume on one node until the caller's in-memory lease on that volume ends. */
  async lock(placed: PlacedVolume, signal: AbortSignal): Promise<void> {
    const build = (tx: Transaction): true => {
      noteLocked(tx, placed, this.#moment().newId);
      return true;
    };
    while (!(await this.#write(build, decidedBy("a copy of volumes", signal))));
  }

  /** Whether to ask the node for its anonymous volumes now. */
  #takeAnonymousTurn(nodeId: string): boolean {
    const { store, clock } = this.#modules;
    const nowMs = clock.monotonic();
    const isEarly = nowMs < (this.#anonymousDueMs.get(nodeId) ?? -Infinity);
    if (isEarly || this.#listing.size >= LISTED_AT_ONCE) return false;
    this.#anonymousDueMs.set(nodeId, nowMs + ANONYMOUS_LIST_PERIOD_MS);
    return mayHaveAnonymousFiles(store.view, nodeId);
  }

  #moment(): Moment {
    const { clock, random } = this.#modules;
    return { nowMs: clock.now(), newId: () => newId(random) };
  }

  #markTask(task: Task): void {
    if (hasNewUse(task)) this.#tasks.set(task.id, task);
    else this.#tasks.delete(task.id);
  }

  /** Returns undefined if every attempt conflicted with other writers of the same records or tasks. */
  async #write<T>(build: (tx: Transaction) => T, occasion: Occasion): Promise<T | undefined> {
    return this.#modules.store
      .update(build, occasion)
      .catch(onCode(undefined, "out-of-sequence", "not-found", "exists"));
  }

  #hasTasksToNote(): boolean {
    for (const id of this.#tasks.keys()) if (!this.isolation.has(id)) return true;
    return false;
  }

  #noteTasks(tx: Transaction): readonly Task[] {
    const draft = new CopyDraft(tx.view);
    const noted: Task[] = [];
    const marks: Task[] = [];
    for (const seen of this.#tasks.values()) {
      if (noted.length >= TASKS_PER_TRANSACTION_MAX || draft.size >= RECORD_CHANGES_MAX) break;
      if (this.isolation.has(seen.id)) continue;
      const stored = tx.view.task.get(seen.id);
      const marked = this.isolation.attempt(seen.id, () =>
        noteUse(stored ?? seen, draft, this.#moment()),
      );
      // The failed task may have left partial changes in the draft. Discard it; the next round records the other tasks.
      if (!marked) return [];
      if (stored) marks.push(marked);
      noted.push(seen);
    }
    for (const marked of marks) tx.update("task", marked);
    draft.write(tx);
    return noted;
  }

  /**
   * Drops the records of deleted copies (a copy is a volume on one node) that no service needs, and of copies on
   * removed nodes. Of the latter, it keeps those that a recreated service or a recovery may need, and some superseded
   * ones ({@link identifiesMachine}). If the machine has rejoined, its records pass to the new node. Returns false if
   * more remain to be done.
   */
  #dropUnneeded(tx: Transaction): boolean {
    const draft = new CopyDraft(tx.view);
    const all = [...tx.view.volumeCopy.all()];
    const endsWithNode = ({ service, slot }: Replica): boolean =>
      slot === 0 &&
      ![...tx.view.service.named(service)].some((one) => mayHaveBackups(tx.view, one));
    const removed = new Set(
      all.filter(({ nodeId }) => !tx.view.node.get(nodeId)).map(({ instanceId }) => instanceId),
    );
    for (const copy of all) {
      const isUnneeded = isDeleted(copy)
        ? neededBy(tx.view, copy).length === 0
        : !tx.view.node.get(copy.nodeId) &&
          copy.claims.every(endsWithNode) &&
          !identifiesMachine(tx.view, copy);
      if (isUnneeded) draft.remove(copy);
      else if (removed.has(copy.instanceId) && tx.view.node.get(copy.nodeId))
        draft.put(rejoined(copy, draft));
      if (draft.size >= RECORD_CHANGES_MAX) break;
    }
    draft.write(tx);
    noteRejoinedDirectories(tx, draft.rejoinedNodes);
    return draft.size < RECORD_CHANGES_MAX;
  }

  #digestOf(nodeId: string): string {
    const { view } = this.#modules.store;
    const runtimes = view.node.get(nodeId)?.description?.runtimes ?? [];
    const copies = [...view.volumeCopy.by("node", nodeId)].filter(({ runtime }) =>
      runtimes.includes(runtime),
    );
    // A copy that a task has used is expected to exist, even if no list has shown it yet.
    const expected = copies.filter(
      (copy) => copy.isPresent || (copy.lastUsedAtMs > 0 && copy.lostAtMs === 0),
    );
    return volumesDigest(expected) + generationsDigest(expected);
  }
}
