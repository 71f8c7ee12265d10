/** Finds out what a move or a drain would copy and leave, from the store and from the node's own list. */
import { failedPrecondition, isSwarmError, unavailable } from "../../../lib/errors.ts";
import { isAnonymousName, isIncomingName, isReplacedName } from "../../../contract/local-volume.ts";
import { storageAt } from "../../../model/data/bind-sources.ts";
import { isOutdated } from "../../../model/data/copy-state.ts";
import { hasWaitPolicy, staysWithData } from "../../../model/data/volume-policy.ts";
import { nameOf } from "../../../model/owner.ts";
import { isLive } from "../../../model/task-state.ts";
import {
  copyId,
  isDisposableCopy,
  leftClaims,
  volumeKey,
} from "../../../model/data/volume-copies.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeState,
  type LeftData,
  type MovesPlan,
  type MoveWork,
  type Node,
  type NodeVolume,
  type PlanMovesWork,
  type PlannedMove,
  type VolumeName,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { directoriesOn, volumeLookupOf } from "../../store/volume-lookup.ts";
import type { DataModules } from "../modules.ts";
import {
  groupOf,
  isLatest,
  leftOf,
  machineOf,
  residentsOf,
  type Group,
  type NodeContents,
} from "./move-group.ts";
import {
  bestMove,
  findReplica,
  isOnEachNode,
  mustBeMovable,
  mustFit,
  mustSuit,
  type MovePlan,
} from "./move-plan.ts";
import { hostnameOf } from "../../node-work/node-calls.ts";
import { replicaOf, volumesOf } from "../../../model/data/volume-mounts.ts";
import { isImageVolume } from "../../../contract/image-volume.ts";
import { fileVolumeNamesOf } from "../../../model/data/file-volumes.ts";

/** Asks the node for its volumes, and updates their `VolumeCopy` records. */
export async function contentsOf(
  { store, records }: DataModules,
  node: Node,
  signal: AbortSignal,
): Promise<NodeContents> {
  if (node.status?.state !== NodeState.READY)
    throw unavailable(`node ${hostnameOf(node)} is not ready. Next: swarm node ls`);
  const inventory = await records.refresh(node.id, signal);
  const listed = new Map(
    inventory.volumes.flatMap((one) => (one.volume ? [[volumeKey(one.volume), one] as const] : [])),
  );
  return { node, listed, residents: residentsOf(store.view, node) };
}

/** The replica `name` and those that must move with it, as the store has them now. */
export function groupNow({ store }: DataModules, contents: NodeContents, name: string): Group {
  const residents = residentsOf(store.view, contents.node);
  const first = residents.find((one) => one.name === name);
  if (first) return groupOf(first, { ...contents, residents });
  throw failedPrecondition(
    `${name} is no longer on node ${hostnameOf(contents.node)}. Next: swarm volume ls`,
  );
}

/**
 * Throws unless the target has each volume that is on a file server or with a plugin. Otherwise the task would create
 * an empty local one.
 */
function mustHaveRemote({ group, target }: MovePlan, there: NodeContents): void {
  const missing = group.remote.find((one) => there.listed.get(volumeKey(one))?.isLocal !== false);
  if (missing)
    throw failedPrecondition(
      `volume ${missing.name} is on a file server or with a plugin, and node ${hostnameOf(target)} has no such ` +
        `volume. First create it there with the same options: docker volume create`,
    );
}

/**
 * The move that a request asks for, and what is on its source.
 * @throws SwarmError `not-found`, `unavailable`, `exists`, or `failed-precondition` with what prevents the move
 */
export async function planMove(
  modules: DataModules,
  request: Omit<MoveWork, "leaveData" | "force" | "from"> & { readonly from?: string },
  signal: AbortSignal,
): Promise<MovePlan & { readonly contents: NodeContents }> {
  const { store } = modules;
  const { name, source, target } = findReplica(store.view, request);
  if (request.from && store.view.node.resolve(request.from).id !== source.id)
    throw failedPrecondition(
      `nothing was done, because ${name} has moved to node ${hostnameOf(source)} since you looked at it. Look at it again first`,
    );
  const contents = await contentsOf(modules, source, signal);
  const move = {
    group: groupNow(modules, contents, name),
    source,
    overwrite: request.overwrite,
    team: modules.team,
  };
  mustBeMovable(modules, move.group);
  const plan = target ? { ...move, target } : bestMove(store, move);
  mustFit(store, plan);
  mustHaveRemote(plan, await contentsOf(modules, plan.target, signal));
  mustSuit(store, plan);
  return { ...plan, contents };
}

function plannedOf({ members, copied, left }: Group): PlannedMove {
  const replicas = members.map(({ service, slot }) =>
    make("VolumeUser", { serviceName: nameOf(service), slot }),
  );
  return { replicas, volumes: copied.map(({ name }) => name), leavesData: left.length > 0 };
}

/**
 * What would stay behind because the group cannot be moved: its volumes, or its replicas if it has none. Empty if it
 * can be moved.
 */
function blockedOf(modules: DataModules, group: Group, source: Node): readonly LeftData[] {
  try {
    mustBeMovable(modules, group);
    bestMove(modules.store, { group, source, overwrite: false });
    return [];
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    if (group.copied.length === 0)
      return group.members.map((member) => leftOf(member, "waits-for-machine", member.name));
    return group.members.flatMap((member) =>
      group.copied
        .filter((volume) => member.volumes.has(volumeKey(volume)))
        .map(({ name }) =>
          isOnEachNode(member.service)
            ? leftOf(member, "global", name)
            : { ...leftOf(member, "blocked", name), reason: error.message.replaceAll("\n", "; ") },
        ),
    );
  }
}

/** Reports a volume that no replica on the node uses, if it may have data that exists nowhere else. */
function strayOf(view: StoreView, nodeId: string, found: NodeVolume): readonly LeftData[] {
  const { volume, isEmpty, isRemote, taskId } = found;
  if (!volume || isEmpty || isRemote || taskId !== "") return [];
  const { name } = volume;
  const copy = isAnonymousName(name) ? undefined : view.volumeCopy.get(copyId(nodeId, volume));
  if (copy ? isOutdated(copy) : isIncomingName(name) || isReplacedName(name)) return [];
  const [claim] = copy ? leftClaims(copy) : [];
  if (!claim) {
    const [service] = copy ? volumeLookupOf(view).mounting(copy) : [];
    return [
      make("LeftData", { kind: "unused", name, serviceName: service ? nameOf(service) : "" }),
    ];
  }
  const { service: serviceName, slot } = claim;
  return [make("LeftData", { kind: "left-behind", name, serviceName, slot })];
}

function drainOf(modules: DataModules, contents: NodeContents): MovesPlan {
  const { node, residents, listed } = contents;
  const [moves, left]: [PlannedMove[], LeftData[]] = [[], []];
  const grouped = new Set<string>();
  const [cluster] = modules.store.view.cluster.all();
  for (const resident of residents) {
    if (grouped.has(resident.name)) continue;
    const group = groupOf(resident, contents);
    for (const { name } of group.members) grouped.add(name);
    const isTied = group.members.some((one) => machineOf(one) !== "" && one.tasks.length > 0);
    const isUnused = (volume: VolumeName): boolean =>
      isImageVolume(volume.name) && listed.get(volumeKey(volume))?.isEmpty === true;
    const isNeeded = isTied || !group.copied.every(isUnused);
    // Move empty image volumes (those that only an image declares) too where possible, since a program may fill one
    // when it stops. Most never do, so they do not block a drain.
    const mayFill =
      group.copied.length > 0 &&
      group.members.some(
        ({ service, tasks }) => tasks.length > 0 && hasWaitPolicy(service.spec, cluster),
      );
    const isMoved = isNeeded || (mayFill && group.left.length === 0);
    const blocked = isMoved ? blockedOf(modules, group, node) : [];
    const unused = new Set(group.copied.filter(isUnused).map(({ name }) => name));
    left.push(...blocked.filter(({ name }) => isTied || !unused.has(name)), ...group.left);
    if (isMoved && blocked.length === 0) moves.push(plannedOf(group));
  }
  const used = new Set(residents.flatMap(({ volumes }) => [...volumes.keys()]));
  for (const [key, found] of listed)
    if (!used.has(key)) left.push(...strayOf(modules.store.view, node.id, found));
  return { moves, left, ...directoriesOn(modules.store.view, node.id) };
}

/**
 * What a drain that moves no data means for each replica's data: the replica either waits for the node, or starts
 * without the data. The node is not asked: it may be down.
 */
function plainDrainOf({ store: { view } }: DataModules, node: Node): MovesPlan {
  const [cluster] = view.cluster.all();
  const lookup = volumeLookupOf(view);
  const left = residentsOf(view, node).flatMap((one) => {
    const kind = staysWithData({ service: one.service, cluster, volumes: lookup })
      ? "waits"
      : "starts-empty";
    if (kind === "waits" && one.volumes.size === 0 && one.tasks.length > 0 && machineOf(one) !== "")
      return leftOf(one, "waits-for-machine", one.name);
    // Count only the volumes of the current spec. The records also include those that only a rollback would mount.
    const mounted = volumesOf(replicaOf(one.service, one.slot), node).map(volumeKey);
    const files = fileVolumeNamesOf(one.service);
    const hasImageData = (volume: VolumeName): boolean =>
      (isImageVolume(volume.name) || files.includes(volume.name)) &&
      !view.volumeCopy.get(copyId(node.id, volume))?.isEmpty;
    return [...(isOnEachNode(one.service) ? [] : one.volumes.values())]
      .filter((volume) => mounted.includes(volumeKey(volume)) || hasImageData(volume))
      .filter((volume) => {
        const copy = view.volumeCopy.get(copyId(node.id, volume));
        return !copy || !(copy.isRemote || (kind !== "waits" && isDisposableCopy(copy, lookup)));
      })
      .map(({ name }) => leftOf(one, kind, name));
  });
  for (const task of view.task.by("node", node.id)) {
    const service = view.service.get(task.serviceId);
    if (!service || task.slot === 0) continue;
    if (!(service.spec?.stopped ? isLatest(view, task) : isLive(task))) continue;
    const kind = staysWithData({ service, cluster, volumes: lookup })
      ? "waits-for-bind"
      : "leaves-bind";
    const serviceName = task.serviceAnnotations?.name ?? "";
    for (const name of storageAt(task, lookup, service.spec?.task).directories)
      left.push(make("LeftData", { kind, name, serviceName, slot: task.slot }));
  }
  return { moves: [], left, ...directoriesOn(view, node.id) };
}

/** See `PlanMovesWork`. */
export async function planMoves(
  request: PlanMovesWork,
  modules: DataModules,
  signal: AbortSignal,
): Promise<MovesPlan> {
  if (request.service !== "") {
    const { group } = await planMove(modules, { ...request, overwrite: true }, signal);
    return make("MovesPlan", { moves: [plannedOf(group)], left: group.left });
  }
  const node = modules.store.view.node.resolve(request.node);
  if (request.withoutData) return plainDrainOf(modules, node);
  return drainOf(modules, await contentsOf(modules, node, signal));
}
