import { overlappingKeys } from "../../model/data/bind-sources.ts";
import { roleOf } from "../../model/data/copy-state.ts";
import { databaseKeysOf } from "../../model/data/database-servers.ts";
import { isStoppedOrAtZero } from "../../model/scale.ts";
import { gracesOf, isGivenUp } from "../../model/graces.ts";
import {
  availableSlots,
  isUnconfirmed,
  type RuleContext,
  type SlotId,
} from "../../model/stop-rule.ts";
import type { Node, Service, Task } from "../../proto/generated.ts";
import { handoverHoldOn } from "./handover-lookup.ts";
import type { StoreView } from "./tables.ts";
import { volumeLookupOf } from "./volume-lookup.ts";
import { ownerInName } from "../../contract/image-volume.ts";
import { imageOwnerOf, imageReplicaOf } from "../../model/data/image-volumes.ts";
import { isLost } from "../../model/task-state.ts";
import { isFileVolume } from "../../contract/file-volume.ts";
import { fileVolumeNamesOf } from "../../model/data/file-volumes.ts";

export interface StoredRuleContext extends RuleContext {
  /** Counts a slot as unavailable whose task the caller is about to stop. */
  readonly noteDown: (slot: SlotId) => void;
}

/** Whether the task's service was removed, or no longer serves one of `databases`. The task may still be running. */
function isFormerWriter(view: StoreView, task: Task, databases: readonly string[]): boolean {
  const own = view.service.get(task.serviceId);
  if (!own?.spec) return true;
  if (databases.length === 0) return false;
  const kept = isStoppedOrAtZero(own) ? [] : databaseKeysOf(own);
  return databaseKeysOf({ spec: { ...own.spec, task: task.spec } }).some(
    (key) => databases.includes(key) && !kept.includes(key),
  );
}

/**
 * What the stop rule knows about `service` in `view`. Only the orchestrator starts tasks, and adds what delays them.
 * @param nowMs given by those who stop tasks. Forecasts leave it out, and trust a node as soon as it is back.
 */
export function ruleContextOf(
  service: Service,
  view: StoreView,
  nowMs = Infinity,
): StoredRuleContext {
  const node = (id: string): Node | undefined => view.node.get(id);
  const [cluster] = view.cluster.all();
  const graces = gracesOf(cluster);
  // Most callers never ask, and a large service is not read for them.
  let available: Set<SlotId> | undefined;
  const down: SlotId[] = [];
  let hasUnconfirmed: boolean | undefined;
  const running = (): readonly Task[] => [...view.task.by("running", service.id)];
  const isConfirmed = (task: Task): boolean => !isUnconfirmed(task, node, nowMs);
  const former = new Map<string, readonly Task[]>();
  let databases: readonly string[] | undefined;
  const isFormer = (task: Task): boolean =>
    task.serviceId !== service.id &&
    isFormerWriter(view, task, (databases ??= databaseKeysOf(service)));
  const formerWritersOf = (key: string): readonly Task[] => {
    const tasks = former.get(key) ?? [...view.task.by("written", key)].filter(isFormer);
    former.set(key, tasks);
    return tasks;
  };
  const formerWriters = (task: Task): readonly Task[] => {
    const keys = overlappingKeys(task.spec);
    const imageUsers = view.task.by("imageReplica", imageReplicaOf(task));
    if (keys.length === 0 && imageUsers.size === 0) return [];
    const formerImageUsers = [...imageUsers].filter(
      ({ serviceId, nodeId }) =>
        !view.service.get(serviceId) && (task.slot > 0 || nodeId === task.nodeId),
    );
    return [...keys.flatMap(formerWritersOf), ...formerImageUsers];
  };
  const owner = imageOwnerOf(service);
  const isOwn = (name: string): boolean =>
    isFileVolume(name)
      ? fileVolumeNamesOf(service).includes(name)
      : owner !== "" && ownerInName(name) === owner;
  const hasImageData = (nodeId: string): boolean =>
    isLost(node(nodeId)) &&
    [...view.volumeCopy.by("node", nodeId)].some(
      (copy) => !copy.isEmpty && roleOf(copy) === "in-use" && isOwn(copy.name),
    );
  return {
    service,
    cluster,
    node,
    isGivenUp: (nodeId, spec) =>
      isGivenUp(node(nodeId), { service, spec, hasImageData: hasImageData(nodeId) }, graces),
    volumes: volumeLookupOf(view),
    held: "",
    isDelayed: () => false,
    available: () => {
      available ??= availableSlots(service, running().filter(isConfirmed), node);
      for (const slot of down.splice(0)) available.delete(slot);
      return available;
    },
    formerWriters,
    handoverHold: (task) => handoverHoldOn(view, task),
    hasUnconfirmed: () => (hasUnconfirmed ??= !running().every(isConfirmed)),
    noteDown: (slot) => void down.push(slot),
  };
}
