/** What `swarm task why` advises for a replica whose data is on a node that is down or was removed. */
import { emptyStartAdvice, recoveryAdvice } from "../../contract/lost-data.ts";
import { shellWord } from "../../lib/words.ts";
import { storageAt } from "../../model/data/bind-sources.ts";
import { nodeFits } from "../../model/constraint.ts";
import { directoriesBefore } from "../../model/data/task-notes.ts";
import { replicasOf } from "../../model/scale.ts";
import { isLost, isWanted } from "../../model/task-state.ts";
import { isUsedBy, replicaOfTask } from "../../model/data/volume-copies.ts";
import type { Task } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { dataOf, volumeLookupOf } from "../store/volume-lookup.ts";
import { isImageVolume } from "../../contract/image-volume.ts";

/** The advice for a replica whose data is on a lost node, and whose constraints allow no node that is up. */
function pinnedAdvice(view: StoreView, task: Task): string | undefined {
  const service = view.service.get(task.serviceId);
  const replica = replicaOfTask(task);
  const lost = [...volumeLookupOf(view).claimedBy(replica)].find(
    (copy) =>
      !isImageVolume(copy.name) && isUsedBy(copy, replica) && isLost(view.node.get(copy.nodeId)),
  );
  const texts = service?.spec?.task?.placement?.constraints ?? [];
  const [unmet = []] = [...view.node.all()]
    .filter((node) => !isLost(node))
    .map((node) => texts.filter((text) => !nodeFits(node, [text])))
    .toSorted((a, b) => a.length - b.length);
  if (!lost || unmet.length === 0 || service?.spec?.mode !== "replicated") return undefined;
  const flags = unmet.map((text) => `--constraint-rm ${shellWord(text)}`).join(" ");
  // Unless it is stopped, the replica starts empty, or its update misses the deadline and may be rolled back.
  const recover = `swarm service update -d --replicas 0 ${flags} ${replica.service} && swarm backup recover ${shellWord(lost.hostname)}`;
  // Not part of the chain, because a recovery also fails for the node's other volumes.
  const start = `swarm service scale ${replica.service}=${replicasOf(service)}`;
  return `bring node ${lost.hostname} back. If it is lost, and ${replica.service} has a backup: ${recover}. When its volumes are recovered, even if others are not: ${start}`;
}

/** The advice for a task that is on a lost node with its data, or waits for one. */
function waitingAdvice(view: StoreView, task: Task): string | undefined {
  const service = view.service.get(task.serviceId);
  if (!service || task.slot === 0 || !isWanted(task)) return undefined;
  const awaitedId = task.nodeId || task.volumeNodeId;
  if (awaitedId !== "" && !isLost(view.node.get(awaitedId))) return undefined;
  const copies = dataOf(view, service, task.slot)
    .volumes.flatMap(({ copy }) => copy ?? [])
    .filter(({ nodeId }) => isLost(view.node.get(nodeId)));
  const nodeId = awaitedId || copies[0]?.nodeId;
  if (!nodeId) return undefined;
  const { directories } = storageAt({ ...task, nodeId }, volumeLookupOf(view));
  if (copies.length + directories.length === 0) return undefined;
  const host = view.node.get(nodeId);
  const node =
    host?.description?.hostname || (copies[0] ?? directoriesBefore(task))?.hostname || nodeId;
  const data = { node, volumes: copies.map(({ name }) => name), directories };
  const first = host
    ? `bring node ${node} back. If it is lost,`
    : `replace the data of node ${node}, which was removed. For that,`;
  return `${first} ${recoveryAdvice(data)}. ${emptyStartAdvice(data)}`;
}

/** Undefined if no lost node is in the task's way. */
export function lostNodeAdvice(view: StoreView, task: Task): string | undefined {
  return pinnedAdvice(view, task) ?? waitingAdvice(view, task);
}
