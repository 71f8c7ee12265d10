/**
 * Keeps replicas that share data on one node. The orchestrator binds a task to the node with that data. This filter is
 * for the tasks that were created before there was such a node, or that may leave it. Replicas that have separate
 * copies of the data are instead kept off each other's nodes.
 */
import { nodeFits } from "../../../model/constraint.ts";
import { isBound } from "../../../model/data/task-notes.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { mayShareData, mountsAny, type Sharing } from "../../../model/data/shared-data.ts";
import { hasEnded, isLost, isVacated, isWanted } from "../../../model/task-state.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import type { Task } from "../../../proto/generated.ts";
import { isPending } from "../decision.ts";
import { sharedKey, type NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

/**
 * Whether the filter may apply. It does not for the commands that move a replica or choose its data: they ask about
 * tasks that are not pending, and take all replicas along.
 */
export function mayFollowReplicas(task: Task): boolean {
  const isFree = task.nodeId === "" && !isBound(task);
  return isFree && isPending(task) && mayShareData(task);
}

/**
 * The latest task that shows which node has the shared data, although no replica runs there: a task that waits for that
 * node, or one that has run and ended since `task` was created.
 */
function witnessOf(task: Task, sources: readonly string[], { facts }: NodeInfo): Task | undefined {
  const sinceMs = task.meta?.createdAtMs ?? Infinity;
  const shows = (other: Task): boolean =>
    isWanted(other) && !hasEnded(other)
      ? other.nodeId !== "" || isBound(other)
      : hasStarted(other) && (other.meta?.createdAtMs ?? 0) >= sinceMs;
  return newestOf(
    [...facts.tasksOf(task.serviceId)],
    (other) => shows(other) && mountsAny(other, sources),
  );
}

/** The nodes that the task may go to; undefined if any will do. */
function homesOf(
  task: Task,
  sources: readonly string[],
  info: NodeInfo,
): readonly string[] | undefined {
  const { facts, use } = info;
  // Read the scheduler's own state of the nodes, which unlike the store includes the placements of this round.
  const users = sources.flatMap((source) => [...use.of(sharedKey(task, source)).values()]);
  const homes = [...new Set(users.map(({ nodeId }) => nodeId))].filter((id) => {
    const node = facts.node(id);
    const constraints = task.spec?.placement?.constraints ?? [];
    return node && !isLost(node) && !isVacated(node) && nodeFits(node, constraints);
  });
  if (homes.length > 0) return homes;
  const mustWait = sources.length > 0 && facts.waitsForVolumes(task.serviceId);
  const witness = mustWait ? witnessOf(task, sources, info) : undefined;
  return witness && [witness.nodeId || witness.volumeNodeId].filter(Boolean);
}

/** Whether the node has the copy of another replica, or is about to get it. */
function isTaken(task: Task, { separate }: Sharing, info: NodeInfo): boolean {
  if (separate.length === 0) return false;
  const here = separate.filter(({ nodeId }) => nodeId === info.id);
  if (here.length > 0) return !here.some(({ slot }) => slot === task.slot);
  return [...info.tasks].some(
    (one) => one.serviceId === task.serviceId && one.slot !== task.slot && isWanted(one),
  );
}

export const sharedDataFilter: Filter = {
  name: "shared-data",
  about: "node",
  prepare(task) {
    if (!mayFollowReplicas(task)) return undefined;
    let known: Sharing | undefined;
    return (info) => {
      const sharing = (known ??= info.facts.sharing(task));
      return (
        homesOf(task, sharing.sources, info)?.includes(info.id) ?? !isTaken(task, sharing, info)
      );
    };
  },
  shortages(task, info) {
    if (!mayFollowReplicas(task)) return [];
    const sharing = info.facts.sharing(task);
    const { sources } = sharing;
    if (isTaken(task, sharing, info)) {
      const change = "add a node, or join the separate copies of the replicas (swarm doctor)";
      return [
        {
          what: "shared data",
          needed: "a copy of its own",
          available: "that of another replica",
          change,
          cost: 2,
        },
      ];
    }
    if (homesOf(task, sources, info)?.includes(info.id) ?? true) return [];
    return [
      {
        what: "shared data",
        needed: sources.join(", "),
        available: "on the node of the other replicas",
        change: `move the other replicas with their data to node ${nameOf(info)} (swarm service move)`,
        cost: 2,
      },
    ];
  },
  explain: (count) => `the data of other replicas rules out ${nodes(count)}`,
};
