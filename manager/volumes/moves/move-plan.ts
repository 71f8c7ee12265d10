/**
 * A planned move of a group of replicas with their volumes. The functions of this file check it, and change nothing.
 */
import { failedPrecondition, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { hasFiles, isOutdated } from "../../../model/data/copy-state.ts";
import { directoriesBefore } from "../../../model/data/task-notes.ts";
import { nameOf } from "../../../model/owner.ts";
import { sharesData } from "../../../model/data/shared-data.ts";
import { hasEnded, isLive, isWanted } from "../../../model/task-state.ts";
import { claimantsOf, copyId, lastUsed, volumeKey } from "../../../model/data/volume-copies.ts";
import {
  nodeScopeOf,
  replicaOf,
  volumeAt,
  volumeSources,
} from "../../../model/data/volume-mounts.ts";
import {
  VolumeWait,
  type MoveWork,
  type Node,
  type Service,
  type Task,
  type VolumeCopy,
  type VolumeName,
} from "../../../proto/generated.ts";
import type { Store } from "../../store/store.ts";
import type { StoreView } from "../../store/tables.ts";
import { dataOf, volumeLookupOf } from "../../store/volume-lookup.ts";
import type { DataModules } from "../modules.ts";
import { inUseBy } from "../records/needs.ts";
import type { PlacedVolume } from "../records/copy-draft.ts";
import type { Group, Resident } from "./move-group.ts";
import { hostnameOf } from "../../node-work/node-calls.ts";
import {
  mustBeHoldable,
  mustStayAvailable,
  obstacleOn,
  replicaName,
  usersOf,
} from "../replicas.ts";
import { mustOwnAlone, mustOwnServices } from "../team-scope.ts";
import { isImageVolume } from "../../../contract/image-volume.ts";
import { imageVolumeObstacle } from "../../../model/data/image-data.ts";
import { fileVolumeObstacle } from "../../../model/data/file-volumes.ts";

export interface MovePlan {
  readonly group: Group;
  readonly source: Node;
  readonly target: Node;
  /** Whether current data on the target may be replaced. */
  readonly overwrite: boolean;
  readonly team?: DataModules["team"];
}

/** Two maps from slot to node ID: where the service's replicas run, and where their volumes are. */
function placesOf(view: StoreView, service: Service): readonly Map<number, string>[] {
  const name = nameOf(service);
  const running = new Map<number, string>();
  const stopped = new Map<number, string>();
  for (const task of view.task.by("service", service.id))
    if (isLive(task) && task.nodeId !== "") running.set(task.slot, task.nodeId);
  for (const copy of view.volumeCopy.by("service", name))
    for (const claim of copy.isRemote || isOutdated(copy) ? [] : inUseBy(view, copy))
      // If a replica's volumes are on different nodes, those of its spec take precedence over those of its image.
      if (claim.service === name && !(isImageVolume(copy.name) && stopped.has(claim.slot)))
        stopped.set(claim.slot, copy.nodeId);
  return [running, stopped];
}

/**
 * The move that reunites a replica's data, if the replica waits because its data is on several nodes. The target is the
 * node that the user asked for, or else the one with its bind mounts, which cannot be copied, or else the one with its
 * most recently used volume.
 */
function reunionOf(
  view: StoreView,
  service: Service,
  slot: number | undefined,
  asked: Node | undefined,
): { readonly sourceId: string; readonly targetId: string } | undefined {
  const task = [...view.task.by("service", service.id)].find(
    (one) => one.slot === slot && isWanted(one) && one.volumeWait === VolumeWait.SPLIT,
  );
  if (!task) return undefined;
  const copies = dataOf(view, service, task.slot).volumes.flatMap(({ copy }) => copy ?? []);
  const targetId = asked?.id ?? (directoriesBefore(task) ?? lastUsed(copies))?.nodeId;
  const apart = copies.find(({ nodeId }) => nodeId !== targetId);
  return apart && targetId ? { sourceId: apart.nodeId, targetId } : undefined;
}

/**
 * The replica that a request refers to, the node that it runs on or has its data on, and the target, unless any will do.
 * @throws SwarmError `not-found`, or `failed-precondition` if there is no such replica
 */
export function findReplica(
  view: StoreView,
  request: Pick<MoveWork, "service" | "slot" | "node">,
): { readonly name: string; readonly source: Node; readonly target: Node | undefined } {
  const service = view.service.resolve(request.service);
  const name = nameOf(service);
  if (isOnEachNode(service))
    throw failedPrecondition(`${name} is not a replicated service, so its tasks cannot be moved`);
  const [running = new Map(), stopped = new Map()] = placesOf(view, service);
  const wanted = [...view.task.by("service", service.id)].filter(isWanted).map(({ slot }) => slot);
  const [only, other] = new Set<number>(
    wanted.length > 0 ? wanted.toSorted((a, b) => a - b) : stopped.keys(),
  );
  // Replicas that share data on one node move together, so the user need not name one.
  const isTogether =
    sharesData(service, volumeLookupOf(view)) &&
    new Set([...running.values(), ...stopped.values()]).size === 1;
  if (request.slot === 0 && other !== undefined && !isTogether)
    throw failedPrecondition(`${name} has several replicas: name one, as in ${name}.${only}`);
  const slot = request.slot || only;
  const asked = request.node === "" ? undefined : view.node.resolve(request.node);
  const reunion = reunionOf(view, service, slot, asked);
  const nodeId: string | undefined = reunion?.sourceId ?? running.get(slot) ?? stopped.get(slot);
  const replica = slot === undefined ? name : `${name}.${slot}`;
  if (nodeId === undefined)
    throw failedPrecondition(
      `${replica} does not run, and no data of it is known. Next: swarm service ps ${name}`,
    );
  const source = view.node.get(nodeId);
  const target = reunion ? view.node.get(reunion.targetId) : asked;
  if (source && (target || !reunion)) return { name: replica, source, target };
  throw failedPrecondition(
    `the node with the data of ${replica} was removed. Next: swarm volume ls`,
  );
}

/** Whether the service has a task on each node, with data of its own. */
export function isOnEachNode({ spec }: Service): boolean {
  return spec?.mode !== "replicated" && spec?.mode !== "replicatedJob";
}

/** The tasks that are stopped for the move. Those of jobs are waited for instead. */
export function heldTasks({ members }: Group): readonly Task[] {
  return members.flatMap(({ service, tasks }) =>
    service.spec?.mode === "replicated" ? tasks : [],
  );
}

/** Throws unless the group can leave its node. */
export function mustBeMovable(modules: DataModules, group: Group): void {
  const services = group.members.map(({ service }) => service);
  mustOwnServices(modules, services);
  const [first] = group.members;
  for (const member of group.members) {
    const { service } = member;
    const shares = member === first ? "" : ` has to stay with ${first?.name}, and`;
    if (isOnEachNode(service))
      throw failedPrecondition(
        `${nameOf(service)}${shares} runs on each node, so it cannot be moved. ` +
          `To copy the volume, use swarm backup volume save and swarm backup volume restore`,
      );
  }
  for (const task of heldTasks(group)) {
    if (task.slot === 0)
      throw failedPrecondition(
        `${replicaName(task)} cannot be stopped: it does not belong to a replicated service`,
      );
    mustBeHoldable(modules, task);
  }
  mustStayAvailable(modules, heldTasks(group));
  if (group.copied.length === 0 && heldTasks(group).length === 0)
    throw failedPrecondition(`${first?.name} does not run, and has no volume that can be copied`);
}

function tasksOf({ service, slot, tasks }: Resident): readonly Task[] {
  const specs = [service.spec, service.previousSpec];
  return [...tasks, ...specs.map((spec) => replicaOf(service, slot, spec))];
}

/** The name of a volume on the target, which differs if it is a template that includes the node. */
function nameOnTarget({ group, source, target }: MovePlan, from: VolumeName): VolumeName {
  for (const task of group.members.flatMap(tasksOf))
    for (const template of volumeSources(task.spec))
      if (volumeKey(volumeAt(template, task, nodeScopeOf(source))) === volumeKey(from))
        return volumeAt(template, task, nodeScopeOf(target));
  return from;
}

/** A volume of the source, and the one that takes its place on the target. */
export function endsOf(plan: MovePlan, volume: VolumeName): Record<"from" | "to", PlacedVolume> {
  const from = { nodeId: plan.source.id, volume };
  return { from, to: { nodeId: plan.target.id, volume: nameOnTarget(plan, volume) } };
}

/** Whether the copy has data that only `--overwrite` may replace.  */
function isInTheWay(copy: VolumeCopy): boolean {
  return !isOutdated(copy) && hasFiles(copy);
}

/** Throws unless the target's volume for `from` may be replaced. */
export function mustBeFree(view: StoreView, plan: MovePlan, from: VolumeName): void {
  const { group, target, overwrite } = plan;
  const to = nameOnTarget(plan, from);
  const there = hostnameOf(target);
  const name = group.members[0]?.name;
  const [user] = usersOf(view, target, to);
  if (user)
    throw failedPrecondition(
      `${replicaName(user)} uses volume ${to.name} on node ${there} too, so ${name} cannot be moved with it. ` +
        `Choose another node with --to`,
    );
  const copy = view.volumeCopy.get(copyId(target.id, to));
  if (overwrite || !copy || !isInTheWay(copy)) return;
  const [claim] = claimantsOf(copy);
  const whose = claim ? ` of ${claim.service}.${claim.slot}` : "";
  throw new SwarmError(
    "exists",
    `volume ${to.name} on node ${there} contains data${whose} already. ` +
      `To replace it, and keep it under another name: swarm service move --overwrite --to ${there} ${name}`,
  );
}

/** Throws unless all members could run on the target, with the specs that their services have now. */
export function mustFit(store: Store, { group, source, target }: MovePlan): void {
  const there = hostnameOf(target);
  const arrived: Task[] = [];
  for (const { service, slot, name, tasks } of group.members) {
    if (target.id === source.id)
      throw failedPrecondition(
        `${name} ${tasks.length > 0 ? "runs" : "has its data"} on node ${there} already`,
      );
    const task = tasks[0] ?? replicaOf(service, slot);
    const copies = group.copied.flatMap(
      (one) => store.view.volumeCopy.get(copyId(source.id, one)) ?? [],
    );
    const obstacle =
      fileVolumeObstacle(target, group.copied) ||
      imageVolumeObstacle(target, task, copies) ||
      obstacleOn(store, task, target, arrived);
    const [first] = group.members;
    const who = name === first?.name ? name : `${name}, which has to stay with ${first?.name},`;
    if (obstacle !== "")
      throw failedPrecondition(`${who} cannot run on node ${there}. First ${obstacle}`, {
        details: { reason: "unsuitable-node", name },
      });
    arrived.push(...tasks);
  }
}

/** Throws unless the group can run on the target, with exclusive use of its volumes there. */
export function mustSuit(store: Store, plan: MovePlan): void {
  mustFit(store, plan);
  const scope = { store, team: plan.team };
  for (const volume of plan.group.copied) {
    const { from, to } = endsOf(plan, volume);
    mustOwnAlone(scope, from);
    mustOwnAlone(scope, to);
    mustBeFree(store.view, plan, volume);
  }
}

const REFUSALS_SHOWN = 3;

/** The move to the suitable node with the fewest tasks. Nodes that have the group's remote volumes come first. */
export function bestMove(store: Store, move: Omit<MovePlan, "target">): MovePlan {
  const { view } = store;
  const ranked = [...view.node.all()]
    .filter(({ id }) => id !== move.source.id)
    .map((target) => ({
      target,
      lacks: move.group.remote.filter((one) => !view.volumeCopy.get(copyId(target.id, one))).length,
      load: [...view.task.by("node", target.id)].filter((task) => !hasEnded(task)).length,
    }))
    .toSorted((a, b) => a.lacks - b.lacks || a.load - b.load);
  const refusals: SwarmError[] = [];
  for (const { target } of ranked)
    try {
      mustSuit(store, { ...move, target });
      return { ...move, target };
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      refusals.push(error);
    }
  const [first] = refusals;
  if (!first) throw failedPrecondition("the swarm has no other node");
  // Show several refusals: the first node may be excluded on purpose, and the next only by a fault that the user can
  // repair.
  const texts = new Set(refusals.map(({ message }) => message));
  throw new SwarmError(first.code, [...texts].slice(0, REFUSALS_SHOWN).join("\n"), {
    details: first.details,
  });
}
