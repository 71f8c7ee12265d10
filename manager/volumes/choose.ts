/**
 * `swarm volume choose`: makes one node's copy of a volume the current one, and restarts the replicas that run on other
 * copies. It deletes nothing.
 */
import { failedPrecondition, invalid, SwarmError, unavailable } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { isIncomingName, isReplacedName } from "../../contract/local-volume.ts";
import { isOutdated } from "../../model/data/copy-state.ts";
import { isBound, leftVolumesOf, withoutLeftVolumes } from "../../model/data/task-notes.ts";
import { nameOf } from "../../model/owner.ts";
import { servesDatabase } from "../../model/data/database-servers.ts";
import { separateCopiesOf } from "../../model/data/shared-data.ts";
import { slotCount } from "../../model/scale.ts";
import { hasEnded, isLive, isLost, isWanted } from "../../model/task-state.ts";
import { replicaOf, volumeRuntime } from "../../model/data/volume-mounts.ts";
import { isRecorded } from "../../model/data/volume-use.ts";
import { make } from "../../proto/codec.ts";
import { NodeState, type ChooseVolumeWork, type Task } from "../../proto/generated.ts";
import { factsOf } from "../scheduler/cluster-facts.ts";
import { outdatedCopyFilter } from "../scheduler/filters/volume-copies.ts";
import { NodeInfo } from "../scheduler/node-info.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { copiesOf, tasksInSlot, volumeLookupOf } from "../store/volume-lookup.ts";
import { putHolds } from "./holds.ts";
import { leaseVolume } from "./incoming.ts";
import { LeaseSet } from "../node-work/leases.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "./modules.ts";
import { noteChoice, type Choice, type ChosenReplica, type Outcome } from "./records/choice.ts";
import { CopyDraft, placeOf } from "./records/copy-draft.ts";
import {
  leaseReplica,
  mustStayAvailable,
  obstacleIn,
  replicaName,
  untilMoved,
} from "./replicas.ts";
import { untilStored } from "../node-work/until-stored.ts";
import { mustOwnAlone, mustOwnServices } from "./team-scope.ts";

const OCCASION = "the choice of a volume's copy";

export function asTask({ service, slot }: ChosenReplica): Task {
  return replicaOf(service, slot);
}

export function chosenName(replica: ChosenReplica): string {
  return replicaName(asTask(replica));
}

export function tasksOf(view: StoreView, { service, slot }: ChosenReplica): readonly Task[] {
  return tasksInSlot(view, { serviceId: service.id, slot, nodeId: "" });
}

/** Whether the replica has a running or starting task on another node. A task on a down node does not stop. */
function isElsewhere(view: StoreView, replica: ChosenReplica, nodeId: string): boolean {
  return tasksOf(view, replica).some((task) => {
    if (task.nodeId === nodeId || hasEnded(task)) return false;
    // A pending task that is bound to its data's node need not stop: the orchestrator binds it again after the choice.
    if (task.nodeId === "") return isWanted(task) && !isBound(task);
    return isWanted(task) || !isLost(view.node.get(task.nodeId));
  });
}

/**
 * Whether the replicas have stopped for their holds. A hold is a marker in the service that keeps a replica stopped.
 */
export function haveStopped(
  view: StoreView,
  replicas: readonly ChosenReplica[],
  nodeId: string,
): boolean {
  return replicas.every(
    (one) => !isElsewhere(view, one, nodeId) && !tasksOf(view, one).some(isWanted),
  );
}

function choiceOf(
  view: StoreView,
  { volume, node, service, slot, empty }: ChooseVolumeWork,
): Choice {
  const { name = "", runtime = "" } = volume ?? {};
  if (name === "" || node === "") throw invalid("name a volume and its node");
  if (isIncomingName(name) || isReplacedName(name))
    throw failedPrecondition(
      `no service mounts volume ${name}. To use its data, back it up and restore that`,
    );
  const { id: nodeId } = view.node.resolve(node);
  const copies = [...view.volumeCopy.named(name)].filter((copy) => copy.name === name);
  const here = copies.filter((copy) => copy.nodeId === nodeId);
  const services = [...view.service.by("volume", name)].map(({ spec }) =>
    volumeRuntime(spec?.task),
  );
  const known = (here.length > 0 ? here : copies).map((copy) => copy.runtime);
  const [only, other] = new Set(runtime ? [runtime] : known.length > 0 ? known : services);
  if (!only)
    throw new SwarmError("not-found", `no node has a volume ${name}. Next: swarm volume ls`);
  if (other) throw invalid(`both runtimes have a volume ${name}: choose one with --runtime`);
  const replica = service === "" ? undefined : { service, slot: slot || 1 };
  return { nodeId, volume: { runtime: only, name }, replica, empty };
}

/** Throws unless the replica could run on the node once the choice is made. */
export function mustFit({ store }: DataModules, replica: ChosenReplica, nodeId: string): void {
  const node = store.view.node.resolve(nodeId);
  const info = new NodeInfo(node, factsOf(store));
  const own = tasksOf(store.view, replica);
  for (const task of store.view.task.by("node", nodeId)) if (!own.includes(task)) info.add(task);
  const endpoint = make("Endpoint", { spec: replica.service.spec?.endpoint ?? null });
  const changes = obstacleIn(info, { ...asTask(replica), endpoint }, [outdatedCopyFilter]);
  if (changes === "") return;
  throw failedPrecondition(
    `${chosenName(replica)} cannot run on node ${node.description?.hostname}. First ${changes}`,
  );
}

/** Throws if the choice would put two replicas of a database server on one directory. */
export function mustJoinNoServers(
  view: StoreView,
  replicas: readonly ChosenReplica[],
  nodeId: string,
): void {
  for (const { service, slot } of replicas.filter((one) => servesDatabase(one.service))) {
    const there = separateCopiesOf(service, volumeLookupOf(view)).filter(
      (one) => one.nodeId === nodeId && one.slot <= slotCount(service),
    );
    if (slot > slotCount(service) || there.length === 0 || there.some((one) => one.slot === slot))
      continue;
    const name = nameOf(service);
    throw failedPrecondition(
      `${name}.${slot} and ${name}.${there[0]?.slot} would run two database servers on one directory, which damages it. First: swarm service scale ${name}=1`,
    );
  }
}

/** Stops the replicas with a hold if `nodeId` is undefined. Otherwise releases their holds, so that they start on that node. */
export function setHolds(
  tx: Transaction,
  replicas: readonly ChosenReplica[],
  nodeId: string | undefined,
): void {
  const held = replicas.map((one) => ({
    serviceId: tx.view.service.resolve(one.service.id).id,
    slot: one.slot,
    nodeId: nodeId ?? tasksOf(tx.view, one).find(isWanted)?.nodeId ?? "",
  }));
  putHolds(tx, held, nodeId === undefined ? "held" : "released");
}

/**
 * Runs {@link noteChoice}, and throws unless the caller's team owns all that the choice affects. Some checks come
 * before `noteChoice`, because its errors could reveal other teams' replicas.
 */
function ownChoice(choice: Choice, draft: CopyDraft, modules: DataModules): Outcome {
  const { view } = draft;
  for (const copy of copiesOf(view, choice.volume)) mustOwnAlone(modules, placeOf(copy));
  mustOwnServices(modules, [...view.service.by("volume", choice.volume.name)]);
  if (modules.team && choice.replica)
    mustOwnServices(modules, [view.service.resolve(choice.replica.service)]);
  const outcome = noteChoice(choice, draft, () => newId(modules.random));
  mustOwnServices(
    modules,
    outcome.replicas.map(({ service }) => service),
  );
  for (const copy of [...outcome.current, ...outcome.others]) mustOwnAlone(modules, placeOf(copy));
  return outcome;
}

/** Writes the choice, if no replica has started elsewhere since the held ones have stopped. */
function commit(
  tx: Transaction,
  choice: Choice,
  held: readonly ChosenReplica[],
  modules: DataModules,
): Outcome {
  const draft = new CopyDraft(tx.view);
  const outcome = ownChoice(choice, draft, modules);
  for (const replica of outcome.replicas) {
    if (isElsewhere(tx.view, replica, choice.nodeId))
      throw failedPrecondition(
        `${chosenName(replica)} has just started on another node: try again`,
      );
    for (const task of tasksOf(tx.view, replica))
      if (task.nodeId === choice.nodeId && isWanted(task) && leftVolumesOf(task))
        tx.update("task", withoutLeftVolumes(task));
  }
  draft.write(tx);
  setHolds(tx, held, choice.nodeId);
  return outcome;
}

/** Stops the replicas that run elsewhere, then writes the choice. If that fails, they restart where they were. */
async function switchOver(
  choice: Choice,
  planned: Outcome,
  modules: DataModules,
  client: Client,
): Promise<Outcome> {
  const { store, records } = modules;
  const { signal } = client;
  const held = planned.replicas.filter((one) => isElsewhere(store.view, one, choice.nodeId));
  // Refusals come before the first write, so that a refused choice stops nothing.
  const job = held.find(({ service }) => service.spec?.mode !== "replicated");
  if (job)
    throw failedPrecondition(
      `${chosenName(job)} is running on another copy: try again when it has ended`,
    );
  mustStayAvailable(
    modules,
    held.flatMap((one) => tasksOf(store.view, one).filter(isWanted)),
  );
  using taken = new LeaseSet();
  for (const copy of [...planned.current, ...planned.others])
    taken.add(leaseVolume(modules, placeOf(copy)));
  for (const one of held) taken.add(leaseReplica(modules, asTask(one)));
  // These copies are superseded only in the plan so far. The lock keeps new tasks off them until that is written.
  for (const copy of planned.others.filter(isOutdated)) await records.lock(placeOf(copy), signal);
  for (const one of held) client.report({ step: "stop-replica", subject: chosenName(one) });
  await store.update((tx) => setHolds(tx, held, undefined), decidedBy(OCCASION, signal));
  // Wait until the volume records include every task's start. A start that was recorded after the choice would mark the
  // old copy as in use again.
  const isSettled = (view: StoreView): true | undefined =>
    (haveStopped(view, held, choice.nodeId) &&
      planned.replicas.every((one) => tasksOf(view, one).every(isRecorded))) ||
    undefined;
  await untilStored(store, isSettled, signal);
  return await store.update((tx) => commit(tx, choice, held, modules), decidedBy(OCCASION, signal));
}

/** See `ChooseVolumeWork`. Resolves when the replicas that should run do so on the chosen copy. */
export async function chooseVolume(
  request: ChooseVolumeWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { store, records, nodes } = modules;
  const { id: nodeId, status } = store.view.node.resolve(request.node);
  const node = nodes.nameOf(nodeId);
  if (status?.state !== NodeState.READY)
    throw unavailable(
      `node ${node} is not ready, so its copy cannot be checked. Next: swarm node ls`,
    );
  await records.refresh(nodeId, client.signal);
  const choice = choiceOf(store.view, request);
  const planned = ownChoice(choice, new CopyDraft(store.view), modules);
  mustJoinNoServers(store.view, planned.replicas, nodeId);
  const starting = planned.replicas.filter((one) =>
    tasksOf(store.view, one).some((task) => isLive(task) && task.nodeId !== nodeId),
  );
  for (const replica of starting) mustFit(modules, replica, nodeId);
  const { current, others } = await switchOver(choice, planned, modules, client);
  for (const { name } of current) client.report({ step: "chosen", subject: name, node });
  for (const { name, hostname } of others.filter(isOutdated))
    client.report({ step: "superseded", subject: name, node: hostname });
  const replicated = starting.filter(({ service }) => service.spec?.mode === "replicated");
  await untilMoved(modules, replicated.map(asTask), nodeId, client);
}
