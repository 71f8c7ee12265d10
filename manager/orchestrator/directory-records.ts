import { isDeepStrictEqual } from "node:util";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { askedPath, reportOn, storageAt } from "../../model/data/bind-sources.ts";
import { keepsImageVolumes } from "../../model/capability.ts";
import { directoryUsesOf } from "../../model/data/directory-use.ts";
import { imageVolumeUseOf } from "../../model/data/image-volume-policy.ts";
import { hasOneNode, hasOneTask } from "../../model/data/linked-services.ts";
import { groupBy } from "../../lib/group-by.ts";
import { leftDirectoriesOf } from "../../model/data/task-notes.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { commonSourcesOf } from "../../model/data/shared-data.ts";
import { lastWithDirectories } from "../../model/data/slot-directories.ts";
import { replicaOf } from "../../model/data/volume-mounts.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import { hostnameOf, isRunning, isWanted, stateOf } from "../../model/task-state.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import {
  ImageVolumeUse,
  TaskState,
  type DirectoryUse,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import {
  recordDirectory,
  recordReplicas,
  recordSeparate,
  recordUse,
} from "../store/directory-record.ts";
import type { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { TRANSACTION_CHANGES_MAX } from "./plan/draft.ts";
import { WorkQueue } from "./work-queue.ts";

function writesToDirectory(task: Task): boolean {
  const hasRun =
    isRunning(task) || (stateOf(task) === TaskState.COMPLETE && !task.hasOutdatedDirectories);
  return hasRun && isWanted(task) && storageOf(task.spec).writtenPaths.length > 0;
}

/**
 * Whether the records of bind-mounted directories already reflect the task's new state. A task may need recording
 * again, because a sidecar is reported after the task's start.
 */
function isRecorded(old: Task | undefined, task: Task): boolean {
  if (!old || !writesToDirectory(old)) return false;
  return isDeepStrictEqual(directoryUsesOf(old), directoryUsesOf(task));
}

/** Why a task is looked at: its own status has changed, or its node or the leader has. */
type Cause = "status" | "rescan";

/**
 * Whether the task's status lists all of its image volumes (those that its image declares with `VOLUME`). Only a complete
 * list may be recorded: the next task would take an omitted volume for a new one that hides files of the directory.
 * Nodes do not report anonymous volumes, and nodes with 0.6.0 do not report the image volumes of every service. A rescan
 * trusts only running tasks, because a completed one may have run before its node was upgraded.
 */
function showsImageVolumes(view: StoreView, task: Task, service: Service, cause: Cause): boolean {
  const description = view.node.get(task.nodeId)?.description;
  if (!description || !keepsImageVolumes(description)) return false;
  const [cluster] = view.cluster.all();
  const stack = view.stack.get(labelOf(service.spec, STACK_LABEL));
  const isKept = imageVolumeUseOf(service, cluster, stack) === ImageVolumeUse.KEPT;
  return isKept && (cause === "status" || isRunning(task));
}

/**
 * Records which node has each replica's copy of a bind-mounted directory, if the replicas have written to that path on
 * several nodes. Returns whether the service's writers currently run on several nodes.
 */
function recordDivision(tx: Transaction, service: Service): boolean {
  const lookup = volumeLookupOf(tx.view);
  const first = replicaOf(service, 1);
  const common = commonSourcesOf(first);
  if (common.length === 0 || service.isOneOff) return false;
  const tasks = [...tx.view.task.by("service", service.id)];
  const lasts = [...groupBy(tasks, ({ slot }) => slot).values()]
    .flatMap((slot) => lastWithDirectories(service, slot.filter(hasStarted)) ?? [])
    .filter(({ hasOutdatedDirectories }) => !hasOutdatedDirectories);
  // Replicas that share a directory move to another node one by one. Ignore the nodes that they have left, or the move
  // would look like separate copies.
  const left = new Set(lasts.flatMap(leftDirectoriesOf).map(({ nodeId }) => nodeId));
  const name = nameOf(service);
  for (const path of storageAt(first, lookup).directories.filter((one) => common.includes(one))) {
    const users = lasts.filter((task) => storageAt(task, lookup).directories.includes(path));
    // Once the copies are recorded, only running tasks update the record, so that an old task cannot undo a user's
    // choice of node.
    const isKnown = lookup.directory(path)?.replicas.some((one) => one.service === name);
    const kept = new Set(users.map(({ nodeId }) => nodeId).filter((id) => !left.has(id)));
    if (!isKnown && kept.size < 2) continue;
    const places = (isKnown ? users.filter(writesToDirectory) : users).map(({ slot, nodeId }) => ({
      slot,
      nodeId,
      hostname: hostnameOf(nodeId, lookup.node),
    }));
    recordReplicas(tx, path, name, places);
  }
  return (
    new Set(
      tasks.filter((one) => isRunning(one) && writesToDirectory(one)).map(({ nodeId }) => nodeId),
    ).size > 1
  );
}

function record(tx: Transaction, task: Task, isSpread: boolean): void {
  const lookup = volumeLookupOf(tx.view);
  const service = tx.view.service.get(task.serviceId);
  const { nodeId } = task;
  for (const source of storageOf(task.spec).writtenPaths)
    if (reportOn(lookup.node(nodeId), askedPath(source))?.isNetwork)
      recordDirectory(tx, askedPath(source), null);
  if (!service || !hasOneNode(service, lookup)) return;
  // Replicas that already run on several nodes have a copy each, so no single node is recorded as having the directory.
  if (!hasOneTask(service) && isSpread) return;
  for (const path of storageAt(task, lookup).directories)
    // A one-off run may create the record of a directory, but never changes which node has the current copy.
    if (path === askedPath(path) && !(service.isOneOff && lookup.directory(path)))
      recordDirectory(tx, path, { nodeId, hostname: hostnameOf(nodeId, lookup.node) });
}

/** The directories of which the task has its own copy, because its service's replicas are not kept on one node. */
function separateOf(view: StoreView, task: Task, service: Service): readonly string[] {
  const lookup = volumeLookupOf(view);
  return hasOneNode(service, lookup) ? [] : storageAt(task, lookup).directories;
}

/**
 * Records on which nodes tasks write to bind-mounted directories. The records locate the data after the tasks are gone,
 * and identify a network share even while no node has it mounted.
 */
class DirectoryRecords implements Controller {
  readonly kinds = ["task", "node"] as const;
  readonly #modules: WithStore;
  readonly #dirty: WorkQueue<Cause>;

  constructor(modules: WithStore) {
    this.#modules = modules;
    this.#dirty = new WorkQueue("directory-records", "task", modules);
  }

  get isolation(): Isolation {
    return this.#dirty.isolation;
  }

  retry(key: string): void {
    this.#dirty.retry(key);
  }

  init(view: StoreView): void {
    for (const { id, spec } of view.service.all())
      if (storageOf(spec?.task).writtenPaths.length > 0) {
        this.#add(view.task.by("running", id), "rescan");
        // Stopped replicas may have written on several nodes too. Queuing any one task gets the whole service checked.
        const [any] = view.task.by("service", id);
        if (any) this.#dirty.add(any.id, "rescan");
      }
  }

  mark(event: StoreEvent): void {
    if (event.kind === "task" && !isRecorded(event.old, event.object))
      this.#add([event.object], "status");
    // A node may report on a path after its task has started, as in an upgrade.
    else if (event.kind === "node" && event.object.description?.binds?.sources.length)
      this.#add(this.#modules.store.view.task.by("node", event.object.id), "rescan");
  }

  act(signal: AbortSignal): Promise<number | undefined> {
    return this.#dirty.process(this.#modules, (tx) => this.#plan(tx), signal);
  }

  #add(tasks: Iterable<Task>, cause: Cause): void {
    for (const task of tasks)
      if (writesToDirectory(task) && (cause === "status" || !this.#dirty.has(task.id)))
        this.#dirty.add(task.id, cause);
  }

  #plan(tx: Transaction): void {
    const spread = new Map<Service, boolean>();
    const separate = new Map<string, Set<string>>();
    const uses = new Map<string, DirectoryUse>();
    for (const [id, cause] of this.#dirty) {
      if (tx.size + separate.size + uses.size >= TRANSACTION_CHANGES_MAX) break;
      const task = tx.view.task.get(id);
      const service = tx.view.service.get(task?.serviceId ?? "");
      if (service && !spread.has(service)) spread.set(service, recordDivision(tx, service));
      if (task && writesToDirectory(task)) {
        // The tasks of a global service never move, so no successor has to find their data.
        if (task.slot !== 0) record(tx, task, Boolean(service && spread.get(service)));
        for (const path of service ? separateOf(tx.view, task, service) : [])
          separate.getOrInsertComputed(task.nodeId, () => new Set()).add(path);
        if (service && showsImageVolumes(tx.view, task, service, cause))
          for (const [key, use] of directoryUsesOf(task)) uses.set(key, use);
      }
      this.#dirty.take(id);
    }
    for (const [nodeId, paths] of separate) recordSeparate(tx, nodeId, paths);
    for (const [key, use] of uses) recordUse(tx, key, use);
  }
}

export function runDirectoryRecords(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new DirectoryRecords(modules), modules, signal);
}
