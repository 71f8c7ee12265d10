import { mayBeSame, rivalKeysOf } from "../../contract/database-files.ts";
import { overlappingKeys } from "../../model/data/bind-sources.ts";
import { roleOf } from "../../model/data/copy-state.ts";
import { databasesOf, databasesOfTask } from "../../model/data/database-servers.ts";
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

/** The tasks on the database files of `service` whose own services no longer serve those. They may still be running. */
function formerServersOf(view: StoreView, service: Service): readonly Task[] {
  const wanted = databasesOf(service);
  const near = new Set(rivalKeysOf(wanted).flatMap((key) => [...view.task.by("database", key)]));
  return [...near].filter((task) => {
    if (task.serviceId === service.id) return false;
    const common = databasesOfTask(task).filter((a) => wanted.some((b) => mayBeSame(a, b)));
    return common.some(({ key }) => {
      const own = view.service.get(task.serviceId);
      return !own || isStoppedOrAtZero(own) || databasesOf(own).every((kept) => kept.key !== key);
    });
  });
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
  let formerServers: readonly Task[] | undefined;
  const isFormer = ({ serviceId }: Task): boolean =>
    serviceId !== service.id && !view.service.get(serviceId)?.spec;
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
    formerServers ??= formerServersOf(view, service);
    return [...keys.flatMap(formerWritersOf), ...formerServers, ...formerImageUsers];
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
    dependencyWait: "",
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
