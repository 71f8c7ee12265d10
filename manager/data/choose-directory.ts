/** `swarm volume choose PATH`: says which node has the current data of a bind mount. It copies and deletes nothing. */
import { SwarmError } from "../../lib/errors.ts";
import { reportOn } from "../../model/bind-sources.ts";
import { replicasOf } from "../../model/scale.ts";
import { hostnameOf, isWanted } from "../../model/task-state.ts";
import { storageOf } from "../../model/task-storage.ts";
import { slotCount } from "../../model/volume-location.ts";
import { replicaOf } from "../../model/volume-mounts.ts";
import { make } from "../../proto/codec.ts";
import { BindSourceState, type ChooseVolumeWork, type Node } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { isElsewhere, mustFit, setHolds, tasksOf } from "./choose.ts";
import { LeaseSet, slotLease } from "./leases.ts";
import type { Client, DataModules } from "./modules.ts";
import type { ChosenReplica } from "./records/choice.ts";
import { refusal } from "./refusal.ts";
import { mustStayAvailable, replicaName, untilRunsAgain } from "./replicas.ts";
import { untilStored } from "./until-stored.ts";

const OCCASION = "the choice of a directory's node";

function nameOf({ service, slot }: ChosenReplica): string {
  return replicaName(replicaOf(service, slot));
}

/** The named replica, or otherwise all services that write to the directory. They have to stay together. */
function replicasOn(
  view: StoreView,
  path: string,
  request: ChooseVolumeWork,
): readonly ChosenReplica[] {
  const named = request.service === "" ? undefined : view.service.resolve(request.service);
  const writers = [...view.service.all()].filter(
    (one) =>
      !one.isOneOff && storageOf(one.spec?.task).directories.includes(path) && slotCount(one) > 0,
  );
  if (writers.length === 0 || (named && !writers.includes(named)))
    throw new SwarmError("not-found", `no such replica keeps data in a bind mount of ${path}`);
  if (named && slotCount(named) > 1) {
    if (request.slot > 0 && request.slot <= slotCount(named))
      return [{ service: named, slot: request.slot }];
    const text = `name one of the ${slotCount(named)} replicas of ${request.service} with --replica SERVICE.SLOT`;
    throw new SwarmError("invalid", text);
  }
  const single = writers.filter((one) => slotCount(one) === 1);
  if (!named && single.length < writers.length)
    throw refusal(`several replicas have their own ${path}: name one with --replica SERVICE.SLOT`);
  return single.map((service) => ({ service, slot: 1 }));
}

function mustHaveData(node: Node, path: string, { empty }: ChooseVolumeWork): void {
  const state = reportOn(node, path)?.state ?? BindSourceState.FILLED;
  if (empty || state === BindSourceState.FILLED) return;
  throw refusal(
    `node ${node.description?.hostname} has reported no files in ${path}. If you have just copied them, ` +
      "try again in 20 seconds. To start without data, use --empty",
  );
}

/** Makes the node the only one that the replicas' tasks remember. Those that have ended elsewhere are history. */
function forgetOthers(tx: Transaction, replicas: readonly ChosenReplica[], nodeId: string): void {
  const writtenNodes = [{ nodeId, hostname: hostnameOf(nodeId, (id) => tx.view.node.get(id)) }];
  for (const task of replicas.flatMap((one) => tasksOf(tx.view, one)))
    if (isWanted(task) && (task.nodeId === nodeId || task.nodeId === ""))
      tx.update("task", { ...task, origin: make("TaskOrigin", { ...task.origin, writtenNodes }) });
}

/** See `ChooseVolumeWork`. Resolves when the replicas that should run do so on the chosen node. */
export async function chooseDirectory(
  request: ChooseVolumeWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { store, leases, nodes } = modules;
  const path = request.volume?.name ?? "";
  if (modules.team)
    throw new SwarmError("denied", "only an admin can choose a directory of a node");
  const node = store.view.node.resolve(request.node);
  const replicas = replicasOn(store.view, path, request);
  mustHaveData(node, path, request);
  const moving = replicas.filter(
    (one) =>
      replicasOf(one.service) > 0 &&
      !tasksOf(store.view, one).some((task) => isWanted(task) && task.nodeId === node.id),
  );
  for (const replica of moving) mustFit(modules, replica, node.id);
  mustStayAvailable(
    modules,
    moving.flatMap((one) => tasksOf(store.view, one).filter(isWanted)),
  );
  const signal = decidedBy(OCCASION, client.signal);
  {
    // If the command ends early, its leases end too, and the replicas start again where they were.
    using taken = new LeaseSet();
    for (const one of moving) {
      taken.add(leases.take(slotLease(one.service.id, one.slot), nameOf(one)));
      client.report({ step: "stop-replica", subject: nameOf(one) });
    }
    await store.update((tx) => setHolds(tx, moving, undefined), signal);
    const haveStopped = (view: StoreView): true | undefined =>
      moving.every(
        (one) => !isElsewhere(view, one, node.id) && !tasksOf(view, one).some(isWanted),
      ) || undefined;
    await untilStored(store, haveStopped, client.signal);
    await store.update((tx) => setHolds(tx, moving, node.id), signal);
  }
  for (const one of moving)
    if (
      await untilRunsAgain(
        modules,
        { task: replicaOf(one.service, one.slot), nodeId: node.id },
        client,
      )
    )
      client.report({ step: "moved", subject: nameOf(one), node: nodes.nameOf(node.id) });
  await store.update((tx) => forgetOthers(tx, replicas, node.id), signal);
  client.report({ step: "chosen-directory", subject: path, node: nodes.nameOf(node.id) });
}
