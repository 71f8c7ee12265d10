/**
 * `swarm volume choose PATH`: says which node has the current data of a bind mount. It copies and deletes nothing. A
 * "copy" here is the directory or volume as it exists on one node.
 */
import { cleanPath } from "../../contract/bind-mount.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { askedPath, parentsOf, reportOn } from "../../model/data/bind-sources.ts";
import { holdsData } from "../../model/data/copy-state.ts";
import { Locator } from "../../model/data/locator.ts";
import { replicasOf, slotCount } from "../../model/scale.ts";
import { nameOf } from "../../model/owner.ts";
import { intendedDataOf, separateCopiesOf, sharesData } from "../../model/data/shared-data.ts";
import { hasEnded, hostnameOf, isLost, isWanted } from "../../model/task-state.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { isDisposableCopy } from "../../model/data/volume-copies.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import { isJob } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import {
  BindSourceState,
  TaskState,
  type ChooseVolumeWork,
  type Node,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import { recordDirectory, recordReplicas } from "../store/directory-record.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import {
  asTask,
  chosenName,
  haveStopped,
  mustFit,
  mustJoinNoServers,
  setHolds,
  tasksOf,
} from "./choose.ts";
import { mustNotBeHalfRestored } from "./holds.ts";
import { LeaseSet } from "../node-work/leases.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "./modules.ts";
import type { ChosenReplica } from "./records/choice.ts";
import { leaseReplica, mustStayAvailable, untilMoved } from "./replicas.ts";
import { untilStored } from "../node-work/until-stored.ts";

const OCCASION = "the choice of a directory's node";

/** How many replicas the service has, or had before it was scaled to 0. */
function slotsOf(view: StoreView, service: Service): number {
  let slots = slotCount(service);
  if (slots > 0) return slots;
  for (const { slot } of view.task.by("service", service.id)) slots = Math.max(slots, slot);
  return slots;
}

/**
 * The service's single replica, or all its replicas if they share data. Scaled-away slots are included, or they would
 * return to the old copy.
 */
function replicasIn(view: StoreView, service: Service): readonly ChosenReplica[] {
  const tasks =
    intendedDataOf(service, volumeLookupOf(view)).length > 0
      ? [...view.task.by("service", service.id)]
      : [];
  const slots = new Set(tasks.length > 0 ? tasks.map(({ slot }) => slot) : [1]);
  return [...slots].map((slot) => ({ service, slot }));
}

/** Whether the slot belongs to a replica that was removed by scaling down. */
function isScaledAway(view: StoreView, replica: ChosenReplica): boolean {
  const tasks = tasksOf(view, replica);
  if (tasks.length === 0) return replica.slot > Math.max(1, slotCount(replica.service));
  return tasks.every(({ desiredState }) => desiredState === TaskState.REMOVE);
}

/** Whether the service has one replica, or several that use the directories of one node. */
function hasOneCopy(view: StoreView, service: Service): boolean {
  if (slotsOf(view, service) <= 1) return true;
  const locator = new Locator(service, volumeLookupOf(view));
  const homes = replicasIn(view, service).flatMap(
    (replica) =>
      locator.locate(replica.slot, tasksOf(view, replica)).directories.copy?.nodeId ?? [],
  );
  return sharesData(service, volumeLookupOf(view)) && new Set(homes).size <= 1;
}

/**
 * The replicas that the choice applies to: the named one, or else those of all services that write to the directory,
 * which must stay together.
 */
function replicasOn(
  view: StoreView,
  path: string,
  request: ChooseVolumeWork,
): readonly ChosenReplica[] {
  const named = request.service === "" ? undefined : view.service.resolve(request.service);
  const writers = [...view.service.by("bindSource", askedPath(path))].filter(
    (one) => !one.isOneOff && storageOf(one.spec?.task).directories.includes(path),
  );
  if (named ? !writers.includes(named) : writers.length === 0 && !view.directory.get(path))
    throw new SwarmError("not-found", `no such replica keeps data in a bind mount of ${path}`);
  if (named && !hasOneCopy(view, named)) {
    const isKnown = separateCopiesOf(named, volumeLookupOf(view)).some(
      ({ slot }) => slot === request.slot,
    );
    if (isKnown || (request.slot > 0 && request.slot <= slotCount(named)))
      return [{ service: named, slot: request.slot }];
    const text = `name one of the ${slotCount(named)} replicas of ${request.service} with --replica SERVICE.SLOT. It must not be scaled away`;
    throw invalid(text);
  }
  const single = writers.filter((one) => hasOneCopy(view, one));
  // A directory on shared storage is one copy for all replicas, so the choice can apply to all of them.
  if (!named && single.length < writers.length && !view.directory.get(path)?.isShared)
    throw failedPrecondition(
      `several replicas have their own ${path}: name one with --replica SERVICE.SLOT`,
    );
  return [...single, ...dependentsOf(view, path, writers)].flatMap((service) =>
    replicasIn(view, service),
  );
}

/**
 * The other single-copy services that mount the directory or a subdirectory. They move too, or they would keep using
 * the old copy.
 */
function dependentsOf(
  view: StoreView,
  path: string,
  writers: readonly Service[],
): readonly Service[] {
  const isSingle = (one: Service): boolean =>
    one.spec?.mode === "replicated" && !one.isOneOff && hasOneCopy(view, one);
  for (const parent of parentsOf(path)) {
    const owner = [...view.service.by("bindSource", parent)].find(
      (one) => isSingle(one) && storageOf(one.spec?.task).directories.includes(parent),
    );
    if (owner)
      throw failedPrecondition(
        `${path} is a part of ${parent}, in which service ${owner.spec?.annotations?.name} keeps data: choose that directory`,
      );
  }
  if (view.directory.get(path)?.isShared) return [];
  const mounting = new Set([
    ...view.service.by("bindSource", path),
    ...view.service.by("bindParent", path),
  ]);
  return [...mounting].filter((one) => isSingle(one) && !writers.includes(one));
}

/**
 * Throws if the replica has a local volume on another node, which it would lose by moving. Disposable volumes and empty
 * volumes that only an image declares do not count. A volume is disposable if it has only temporary files or logs.
 */
function mustHaveVolumes(view: StoreView, replica: ChosenReplica, node: Node): void {
  const lookup = volumeLookupOf(view);
  const copies = [...view.volumeCopy.by("replica", chosenName(replica))]
    .filter((copy) => holdsData(copy) && !isDisposableCopy(copy, lookup))
    .filter(({ name, isEmpty }) => !(isEmpty && isImageVolume(name)));
  const away = copies.find(
    ({ name, isBound, isRemote }) =>
      !isBound && !isRemote && !copies.some((one) => one.name === name && one.nodeId === node.id),
  );
  if (away)
    throw failedPrecondition(
      `${chosenName(replica)} has to go with the directory, but its volume ${away.name} is on node ${away.hostname}. ` +
        `Next: swarm service move ${chosenName(replica)} --to ${node.description?.hostname} --leave-data`,
    );
}

function mustHaveData(node: Node, path: string, { empty }: ChooseVolumeWork): void {
  const state = reportOn(node, path)?.state ?? BindSourceState.FILLED;
  if (empty || state === BindSourceState.FILLED) return;
  throw failedPrecondition(
    `node ${node.description?.hostname} has reported no files in ${path}. If you have just copied them, ` +
      "try again in 20 seconds. To start without data, use --empty",
  );
}

/** Whether the replica is a job that is writing to the directory on another node, which is up. */
function isJobElsewhere(view: StoreView, replica: ChosenReplica, nodeId: string): boolean {
  const isThere = ({ nodeId: id }: Task): boolean =>
    id !== "" && id !== nodeId && !isLost(view.node.get(id));
  return (
    isJob(replica.service.spec) &&
    tasksOf(view, replica).some((task) => !hasEnded(task) && isThere(task))
  );
}

/** Records the chosen node as the only location of the directory, in the directory's record and in the replicas' tasks. */
function forgetOthers(
  tx: Transaction,
  path: string,
  replicas: readonly ChosenReplica[],
  { id: nodeId }: Node,
): void {
  const node = tx.view.node.get(nodeId);
  const chosen = { nodeId, hostname: hostnameOf(nodeId, () => node) };
  const isWhole = ({ service }: ChosenReplica): boolean =>
    slotsOf(tx.view, service) <= 1 ||
    (sharesData(service, volumeLookupOf(tx.view)) &&
      replicasIn(tx.view, service).every(({ slot }) =>
        replicas.some((one) => one.service.id === service.id && one.slot === slot),
      ));
  if (replicas.every(isWhole))
    for (const one of [path, ...volumeLookupOf(tx.view).directoriesIn(path)])
      recordDirectory(tx, one, reportOn(node, one)?.isNetwork ? null : chosen);
  for (const replica of replicas) {
    const name = nameOf(replica.service);
    for (const one of storageOf(replica.service.spec?.task).directories) {
      const places = (tx.view.directory.get(one)?.replicas ?? [])
        .filter(
          ({ service, slot }) =>
            service === name && (slot === replica.slot || slotsOf(tx.view, replica.service) <= 1),
        )
        .map(({ slot }) => ({ ...chosen, slot }));
      recordReplicas(tx, one, name, places);
    }
    const tasks = tasksOf(tx.view, replica);
    // A stopped replica's next task would go to the node of its last task. Removing the ended tasks makes it follow the
    // record.
    if (slotCount(replica.service) === 0 || isScaledAway(tx.view, replica))
      for (const task of tasks.filter(hasEnded)) tx.remove("task", task);
    else
      for (const task of tasks) {
        const origin = make("TaskOrigin", { ...task.origin, writtenNodes: [chosen] });
        if (isWanted(task) && (task.nodeId === nodeId || task.nodeId === ""))
          tx.update("task", { ...task, origin });
        // A job's next run would also follow its last task. That task must stay, or the job would run again, so it is
        // marked instead.
        else if (isJob(replica.service.spec) && hasStarted(task))
          tx.update("task", { ...task, origin, hasOutdatedDirectories: true });
      }
  }
}

/** See `ChooseVolumeWork`. Resolves when the replicas that should run do so on the chosen node. */
export async function chooseDirectory(
  request: ChooseVolumeWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { store, nodes } = modules;
  const path = cleanPath(request.volume?.name ?? "");
  if (modules.team)
    throw new SwarmError("denied", "only an admin can choose a directory of a node");
  const node = store.view.node.resolve(request.node);
  const replicas = replicasOn(store.view, path, request);
  mustHaveData(node, path, request);
  mustJoinNoServers(store.view, replicas, node.id);
  const moving = replicas.filter(
    (one) =>
      replicasOf(one.service) > 0 &&
      !isScaledAway(store.view, one) &&
      !tasksOf(store.view, one).some((task) => isWanted(task) && task.nodeId === node.id),
  );
  const stopping = replicas.find(
    (one) =>
      (one.service.spec?.stopped || slotCount(one.service) === 0) &&
      !tasksOf(store.view, one).every(hasEnded),
  );
  if (stopping)
    throw failedPrecondition(
      `${chosenName(stopping)} has not stopped yet, and its files may still change. If its node is gone: swarm node rm`,
    );
  const running = replicas.find((one) => isJobElsewhere(store.view, one, node.id));
  if (running)
    throw failedPrecondition(
      `${chosenName(running)} is running on another node: try again when it has ended`,
    );
  const signal = decidedBy(OCCASION, client.signal);
  mustNotBeHalfRestored(store.view, moving.map(asTask));
  for (const replica of replicas) mustHaveVolumes(store.view, replica, node);
  mustStayAvailable(
    modules,
    moving.flatMap((one) => tasksOf(store.view, one).filter(isWanted)),
  );
  // Clear the shared-storage record before the placement check, which would otherwise reject the directory as a missing
  // mount.
  const share = store.view.directory.get(path);
  if (share?.isShared) await store.update((tx) => forgetOthers(tx, path, replicas, node), signal);
  try {
    for (const replica of moving) mustFit(modules, replica, node.id);
  } catch (error) {
    // Restore the shared-storage record, since a refused command must change nothing.
    if (share?.isShared)
      await store.update(
        (tx) =>
          tx.update("directory", { ...share, meta: tx.view.directory.get(path)?.meta ?? null }),
        signal,
      );
    throw error;
  }
  {
    // If the command ends early, its in-memory leases on the replicas end too. That releases the holds that keep them
    // stopped, so they start again where they were.
    using taken = new LeaseSet();
    for (const one of moving) {
      taken.add(leaseReplica(modules, asTask(one)));
      client.report({ step: "stop-replica", subject: chosenName(one) });
    }
    await store.update((tx) => setHolds(tx, moving, undefined), signal);
    await untilStored(
      store,
      (view) => haveStopped(view, moving, node.id) || undefined,
      client.signal,
    );
    // Jobs go first: the replicas may not start before a migration or an init step has run.
    const jobs = replicas.filter(({ service }) => isJob(service.spec));
    await store.update((tx) => {
      if (jobs.length > 0) forgetOthers(tx, path, jobs, node);
      setHolds(tx, moving, node.id);
    }, signal);
  }
  await untilMoved(modules, moving.map(asTask), node.id, client);
  await store.update((tx) => forgetOthers(tx, path, replicas, node), signal);
  client.report({ step: "chosen-directory", subject: path, node: nodes.nameOf(node.id) });
}
