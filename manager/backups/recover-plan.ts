/**
 * Plans which volumes are recovered from backups after a node is lost, and where. Changes nothing. A "copy" is the
 * record of a volume on one node.
 */
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import {
  awaitsComparison,
  hasLostData,
  holdsData,
  isDeleted,
  isOutdated,
  roleOf,
} from "../../model/data/copy-state.ts";
import { hasEnded, isLost } from "../../model/task-state.ts";
import {
  copyId,
  isDisposableCopy,
  isUsedBy,
  lastUsed,
  namesCopy,
  replicaKey,
  replicaOfTask,
  volumeKey,
  type Replica,
  laterSelf,
} from "../../model/data/volume-copies.ts";
import {
  nodeScopeOf,
  replicaOf,
  volumeAt,
  possibleSources,
} from "../../model/data/volume-mounts.ts";
import { taskMounts } from "../../model/workload.ts";
import {
  NodeState,
  TaskState,
  type Node,
  type Task,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { factsOf } from "../scheduler/cluster-facts.ts";
import { outdatedCopyFilter } from "../scheduler/filters/volume-copies.ts";
import { NodeInfo } from "../scheduler/node-info.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { hostnameOf } from "../node-work/node-calls.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { inUseBy, isRetired, neededBy } from "../volumes/records/needs.ts";
import { obstacleIn } from "../volumes/replicas.ts";
import { IMAGE_PATH_LABEL, isImageVolume } from "../../contract/image-volume.ts";
import { STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { TEAM_ID_LABEL } from "../../model/data/volume-access.ts";
import { nameOf } from "../../model/owner.ts";
import { mayHaveBackups } from "../store/backup-coverage.ts";
import { imageVolumeObstacle } from "../../model/data/image-data.ts";
import { fileVolumeObstacle } from "../../model/data/file-volumes.ts";

/** Volumes that must be recovered to the same node, because replicas share them. */
export interface Group {
  readonly copies: readonly VolumeCopy[];
  /** The replicas that use the volumes, each as the task that its service would create now. */
  readonly tasks: readonly Task[];
}

export interface RecoveryPlan {
  readonly groups: readonly Group[];
  /** The copies that need no recovery, with the reason. */
  readonly skipped: readonly { readonly copy: VolumeCopy; readonly why: string }[];
}

/**
 * The replicas whose volumes are missing on a node that is not lost, such as the new machine of a restored manager.
 * @throws SwarmError `failed-precondition` while another node may turn out to have their data
 */
export function replicasLackingOn(view: StoreView, nodeId: string): readonly Replica[] {
  if (isLost(view.node.get(nodeId))) return [];
  const lacking = [...view.volumeCopy.by("node", nodeId)].filter(isDeleted);
  const open = lacking.find(awaitsComparison);
  if (open)
    throw failedPrecondition(
      `a node that has not returned yet may have newer data of volume ${open.name}. Bring back the nodes that "swarm node ls" does not show as Ready, or remove those that are lost: swarm node rm --force NODE`,
    );
  return lacking
    .filter((copy) => whySkipped(view, copy) === "")
    .flatMap((copy) => inUseBy(view, copy));
}

/** Throws if the replica still has a volume with data on the node. Restoring its backup set would overwrite that volume too. */
export function mustLackAll(view: StoreView, nodeId: string, replica: Replica): void {
  const intact = [...view.volumeCopy.by("node", nodeId)].find(
    (copy) =>
      isUsedBy(copy, replica) &&
      holdsData(copy) &&
      !copy.isEmpty &&
      (!isImageVolume(copy.name) || whySkipped(view, copy) === ""),
  );
  if (intact)
    throw failedPrecondition(
      `it still has volume ${intact.name}. To take all its volumes back to their latest set: swarm backup restore ${replicaKey(replica)}`,
    );
}

/** Throws if the lost node's disk is in the swarm again, under another node. */
export function mustNotHaveRejoined(
  view: StoreView,
  nodeId: string,
  copies: Iterable<VolumeCopy> = view.volumeCopy.by("node", nodeId),
): void {
  for (const copy of copies) {
    const same = laterSelf(copy, volumeLookupOf(view));
    if (same)
      throw failedPrecondition(
        `the machine with volume ${copy.name} has joined again as node ${same.hostname}. Its replicas return there once you remove the old entry: swarm node rm --force ${nodeId}`,
      );
  }
}

/** Throws unless the node is down, or was removed. */
export function mustBeLost(view: StoreView, nodeId: string): void {
  const node = view.node.get(nodeId);
  if (!node || node.status?.state === NodeState.DOWN) return;
  throw failedPrecondition(
    `node ${hostnameOf(node)} is not down, and its data is newer than any backup. If it has just failed, try again when "swarm node ls" shows it as Down. To empty it: swarm node drain --with-data`,
  );
}

/**
 * Resolves `ref` to a node id. A removed node is found by the id or host name in the records. Another machine may have
 * joined under the name of a lost one.
 */
export function lostNodeId(view: StoreView, ref: string): string {
  const named = [...view.volumeCopy.all()].filter(
    (copy) => (copy.nodeId === ref || copy.hostname === ref) && !isRetired(view, copy),
  );
  const isGone = ({ nodeId }: VolumeCopy): boolean =>
    (view.node.get(nodeId)?.status?.state ?? NodeState.DOWN) === NodeState.DOWN;
  const ids = [...new Set(named.filter(isGone).map(({ nodeId }) => nodeId))];
  const open = ids.filter((id) => planRecovery(view, id).groups.length > 0);
  if (open.length > 1)
    throw invalid(`several lost nodes were called ${ref}: name one by its ID (${open.join(", ")})`);
  try {
    return open[0] ?? ids[0] ?? view.node.resolve(ref).id;
  } catch (cause) {
    if (!isSwarmError(cause, "not-found")) throw cause;
    const text = `there is no node ${ref}, and no volume is recorded on one of that name. Next: swarm volume ls`;
    throw new SwarmError("not-found", text, { cause });
  }
}

const keyOf = (task: Task): string => replicaKey(replicaOfTask(task));

/** The source of the task's mount that resolves to the copy. */
export function sourceOf(view: StoreView, task: Task, copy: VolumeCopy): string | undefined {
  const lookup = volumeLookupOf(view);
  return possibleSources(task).find((source) => namesCopy(source, task, copy, lookup));
}

/**
 * The replicas that need the copy. Those of a global service count only if no other replica needs it, because their
 * data can go only to the node that replaces the lost one.
 */
function tasksNeeding(view: StoreView, copy: VolumeCopy): readonly Task[] {
  const lookup = volumeLookupOf(view);
  const all = neededBy(view, copy).flatMap(({ service: name, slot }) => {
    const service = lookup.service(name);
    return service ? [replicaOf(service, slot)] : [];
  });
  return all.some(({ slot }) => slot > 0) ? all.filter(({ slot }) => slot > 0) : all;
}

export function isGlobal({ tasks }: Pick<Group, "tasks">): boolean {
  return tasks.every(({ slot }) => slot === 0);
}

/**
 * Whether the replica now has its named volumes only on another node. Recovering a volume that only its image declares
 * must not pull it away from them.
 */
function hasGoneOn(view: StoreView, task: Task, copy: VolumeCopy): boolean {
  const replica = replicaOfTask(task);
  const named = [...volumeLookupOf(view).claimedBy(replica)].filter(
    (one) => !isImageVolume(one.name),
  );
  const isOpen = (one: VolumeCopy): boolean =>
    one.nodeId === copy.nodeId && whySkipped(view, one) === "";
  return task.slot > 0 && named.some((one) => isUsedBy(one, replica)) && !named.some(isOpen);
}

function whySkipped(view: StoreView, copy: VolumeCopy): string {
  const tasks = tasksNeeding(view, copy);
  if (tasks.length === 0) return "no service uses it";
  const isSaved = tasks.some(({ serviceId }) => mayHaveBackups(view, view.service.get(serviceId)));
  if (isGlobal({ tasks }) && !isSaved) return "it is that node's own data of a global service";
  if (isImageVolume(copy.name) && !tasks.some((task) => sourceOf(view, task, copy))) {
    if (!isSaved && copy.isEmpty) return "only an image declares it, and it was empty";
    const isAway = isLost(view.node.get(copy.nodeId));
    if (isAway && tasks.some((task) => hasGoneOn(view, task, copy)))
      return "only an image declares it, and its replica has its other volumes on another node";
  }
  const hasOwnSchedule = tasks.some(
    ({ serviceId }) => view.service.get(serviceId)?.spec?.volumeBackup,
  );
  if (!hasOwnSchedule && isDisposableCopy(copy, volumeLookupOf(view)))
    return "it has only temporary files or logs";
  const needsNone = ({ serviceId }: Task): boolean => {
    const spec = view.service.get(serviceId)?.spec;
    return spec?.needsNoBackup === true && !spec.volumeBackup;
  };
  if (tasks.every(needsNone)) return "its service has the label skep.backup.none";
  const successor = [...view.volumeCopy.all()].find(
    (other) => other.dataId === copy.dataId && other.id !== copy.id && roleOf(other) === "in-use",
  );
  const isDone = successor && roleOf(copy) !== "in-use";
  return isDone ? `it was recovered to ${successor.hostname} already` : "";
}

/** The superseded copy, on a ready node, from which the data of `copy` was last moved. */
export function predecessorOf(view: StoreView, copy: VolumeCopy): VolumeCopy | undefined {
  const earlier = [...view.volumeCopy.by("volume", volumeKey(copy))].filter(
    (other) =>
      roleOf(other) === "superseded" &&
      other.dataId === copy.dataId &&
      holdsData(other) &&
      view.node.get(other.nodeId)?.status?.state === NodeState.READY,
  );
  return lastUsed(earlier);
}

export function planRecovery(view: StoreView, nodeId: string): RecoveryPlan {
  // A deleted copy is included: its data may now exist only in a backup.
  const all = [...view.volumeCopy.by("node", nodeId)]
    .filter((copy) => !isOutdated(copy) && !copy.isRemote && (holdsData(copy) || hasLostData(copy)))
    .toSorted((a, b) => (volumeKey(a) < volumeKey(b) ? -1 : 1))
    .map((copy) => ({ copy, why: whySkipped(view, copy) }));
  // Invariant: no replica is in two groups, since it needs all its volumes on one node. So a copy merges all the groups
  // that share a replica with it.
  let groups: readonly Group[] = [];
  for (const { copy } of all.filter(({ why }) => why === "")) {
    const own = tasksNeeding(view, copy);
    const keys = new Set(own.map(keyOf));
    const joined = groups.filter(({ tasks }) => tasks.some((task) => keys.has(keyOf(task))));
    const others = joined.flatMap(({ tasks }) => tasks).filter((task) => !keys.has(keyOf(task)));
    const copies = [...joined.flatMap((group) => group.copies), copy];
    groups = [
      ...groups.filter((group) => !joined.includes(group)),
      { copies, tasks: [...others, ...own] },
    ];
  }
  return { groups, skipped: all.filter(({ why }) => why !== "") };
}

/** The volume that replaces `copy` on `node`. Its name differs if it is a template that includes the node. */
export function placeOn(
  view: StoreView,
  { tasks }: Group,
  copy: VolumeCopy,
  node: Node,
): PlacedVolume {
  const [volume = { runtime: copy.runtime, name: copy.name }] = tasks.flatMap((task) => {
    const source = sourceOf(view, task, copy);
    return source === undefined ? [] : [volumeAt(source, task, nodeScopeOf(node))];
  });
  return { nodeId: node.id, volume };
}

/**
 * The labels that a node puts on a volume that an image declares; none for other volumes. Without the team's labels,
 * the node would refuse the task.
 */
export function imageLabelsOf(
  view: StoreView,
  copy: VolumeCopy | undefined,
): Readonly<Record<string, string>> {
  if (!copy?.imagePath) return {};
  const team = view.team.get(copy.teamId);
  return {
    [STACK_LABEL]: copy.owner,
    [IMAGE_PATH_LABEL]: copy.imagePath,
    ...(team && { [TEAM_LABEL]: nameOf(team), [TEAM_ID_LABEL]: team.id }),
  };
}

/** The labels that the group's first task would give the volume if it created it. */
export function labelsOf(
  view: StoreView,
  { tasks }: Group,
  copy: VolumeCopy,
): Readonly<Record<string, string>> {
  if (copy.imagePath !== "") return imageLabelsOf(view, copy);
  const mounts = tasks.flatMap((task) => {
    const own = sourceOf(view, task, copy);
    return taskMounts(task.spec).filter(({ source }) => source === own);
  });
  return mounts[0]?.volume?.labels ?? {};
}

export function isIn({ tasks }: Group, replica: Replica): boolean {
  return tasks.some((task) => keyOf(task) === replicaKey(replica));
}

/** The copies on `node` that the group's data would replace. */
export function replacedOn(view: StoreView, group: Group, node: Node): readonly VolumeCopy[] {
  return group.copies.flatMap((copy) => {
    const there = view.volumeCopy.get(copyId(node.id, placeOn(view, group, copy, node).volume));
    return there ? [there] : [];
  });
}

/** What would have to change for the group to run on `node`; empty if nothing. */
export function obstacleFor(store: Store, group: Group, node: Node): string {
  const { view } = store;
  const there = replacedOn(view, group, node);
  for (const copy of there) {
    const other = neededBy(view, copy).find((claim) => !isIn(group, claim));
    if (other)
      return `move ${replicaKey(other)}, which has its own volume ${copy.name} on node ${hostnameOf(node)}`;
  }
  const info = new NodeInfo(node, factsOf(store));
  for (const task of view.task.by("node", node.id))
    if (!isIn(group, replicaOfTask(task))) info.add(task);
  for (const replica of group.tasks) {
    const endpoint = view.service.get(replica.serviceId)?.endpoint ?? null;
    const task = { ...replica, id: keyOf(replica), endpoint };
    const obstacle =
      fileVolumeObstacle(node, group.copies) ||
      imageVolumeObstacle(node, task, group.copies) ||
      obstacleIn(info, task, [outdatedCopyFilter]);
    if (obstacle !== "") return obstacle;
    info.add({ ...task, nodeId: node.id, desiredState: TaskState.RUNNING });
  }
  return "";
}

/**
 * The nodes that can take the group, best first: those on which its replicas have started meanwhile, then those without
 * data under its volume names. Ties go to the node with the fewest tasks.
 * @param only the user's choice; empty = any
 * @throws SwarmError `failed-precondition` if there is none
 */
export function targetsFor(store: Store, group: Group, only: string): readonly Node[] {
  const { view } = store;
  const rankOf = (node: Node): number => {
    const there = replacedOn(view, group, node);
    const isUsed = (copy: VolumeCopy): boolean =>
      group.tasks.some((task) => isUsedBy(copy, replicaOfTask(task)));
    return there.some(isUsed)
      ? 0
      : there.some((copy) => !isOutdated(copy) && holdsData(copy))
        ? 2
        : 1;
  };
  const ready = [...view.node.all()].filter(({ status }) => status?.state === NodeState.READY);
  const judged = (only === "" ? ready : [view.node.resolve(only)])
    .map((node) => ({
      node,
      rank: rankOf(node),
      load: [...view.task.by("node", node.id)].filter((task) => !hasEnded(task)).length,
      obstacle: obstacleFor(store, group, node),
    }))
    .toSorted((a, b) => a.rank - b.rank || a.load - b.load || (a.node.id < b.node.id ? -1 : 1));
  const fitting = judged.filter(({ obstacle }) => obstacle === "");
  if (fitting.length > 0) return fitting.map(({ node }) => node);
  const names = group.tasks.map(keyOf).join(", ");
  const first = judged[0]?.obstacle ?? "add a node";
  const mayBePinned =
    only === "" && group.tasks.some(({ spec }) => spec?.placement?.constraints.length);
  const lead = mayBePinned
    ? `If a constraint pins it to the lost node, follow "swarm task why SERVICE". Otherwise, first`
    : "First";
  throw failedPrecondition(`no node can run ${names}. ${lead} ${first}`);
}
