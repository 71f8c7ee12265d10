import { missingSources, type MissingSource } from "../../../model/data/bind-sources.ts";
import { nodeFits } from "../../../model/constraint.ts";
import { nodeToCopyFrom } from "../../../model/data/slot-directories.ts";
import { missingDevices } from "../../../model/devices.ts";
import { mayBeLinked } from "../../../model/data/linked-services.ts";
import { isSchedulable } from "../../../model/task-state.ts";
import { hostPathOf, storageOf } from "../../../model/data/task-storage.ts";
import { taskMounts } from "../../../model/workload.ts";
import type { Node, Task, TaskSpec } from "../../../proto/generated.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { isPending, schedulerOf } from "../decision.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

function meetsConstraints(node: Node, spec: TaskSpec | null): boolean {
  return nodeFits(node, spec?.placement?.constraints ?? []);
}

/**
 * The bind sources that `node` lacks although another node has them. Only nodes that meet the constraints count as
 * having a path.
 */
function missingOn(
  spec: TaskSpec | null,
  node: Node,
  facts: ClusterFacts,
): readonly MissingSource[] {
  function* candidatesWith(path: string): Iterable<Node> {
    for (const other of facts.nodesWith(path)) if (meetsConstraints(other, spec)) yield other;
  }
  return missingSources(spec, node, { nodesWith: candidatesWith, directory: facts.directory });
}

/** A task of a global service is not filtered: its node is fixed, and rejects it as in Docker if a path is missing. */
function missing({ spec, slot }: Task, { node, facts }: NodeInfo): readonly MissingSource[] {
  return slot === 0 ? [] : missingOn(spec, node, facts);
}

/**
 * The advice on how the node gets a path that it lacks. If the replica has written to that path on another node, a new
 * directory would start it empty, so copying is advised.
 */
function provision(task: Task, path: string, info: NodeInfo): string {
  const { directories, volumes } = storageOf(task.spec);
  const isData = taskMounts(task.spec).some(
    (one) =>
      hostPathOf(one).startsWith(path) &&
      (directories.includes(hostPathOf(one)) || volumes.includes(one.source)),
  );
  const home = nodeToCopyFrom(path, task, [...info.facts.slotOf(task)], info.facts);
  if (!isData || !home) return `create ${path} on node ${nameOf(info)}`;
  const from = home.description?.hostname || home.id;
  return `stop the service, copy ${path} from node ${from} to node ${nameOf(info)}, and choose that node (swarm volume choose)`;
}

/** Accepts nodes that have the task's bind sources, if any node has them. */
export const bindSourceFilter: Filter = {
  name: "bind-sources",
  about: "node",
  prepare(task) {
    if (!taskMounts(task.spec).some(hostPathOf)) return undefined;
    return (info) => missing(task, info).length === 0;
  },
  shortages: (task, info) =>
    missing(task, info).map(({ path, isUnmounted }) => ({
      what: "bind source",
      needed: path,
      available: isUnmounted ? "no network file system" : "missing",
      change: isUnmounted
        ? `mount the network file system at ${path} on node ${nameOf(info)}`
        : provision(task, path, info),
      cost: 1,
    })),
  explain: (count) => `bind source missing on ${nodes(count)}`,
};

/**
 * A check for the first task of linked services, which must run on one node, as when they mount the same data. It
 * accepts the nodes that suit them all, or any node if there is none.
 */
function linkedCheck(task: Task, facts: ClusterFacts): (node: Node) => boolean {
  // The commands that move a replica or choose its data ask the filters too, about tasks that are not pending. They
  // check each of the linked services themselves.
  const isFree = isPending(task) && task.nodeId === "" && task.volumeNodeId === "";
  const isFirst = isFree && schedulerOf(task) === "";
  const linked = isFirst
    ? facts.linkedTo(task.serviceId).map(({ spec }) => spec?.task ?? null)
    : [];
  if (linked.length === 0) return () => true;
  const suits = (node: Node): boolean =>
    [task.spec, ...linked].every(
      (spec) =>
        meetsConstraints(node, spec) &&
        missingOn(spec, node, facts).length === 0 &&
        missingDevices(spec, node).length === 0,
    );
  const isPossible = [...facts.nodes()].some((node) => isSchedulable(node) && suits(node));
  return isPossible ? suits : () => true;
}

/** The other linked services follow the first one to its node, so that node has to suit them too. */
export const linkedServiceFilter: Filter = {
  name: "linked-services",
  about: "node",
  prepare(task) {
    if (!mayBeLinked(task.spec)) return undefined;
    let check: ((node: Node) => boolean) | undefined;
    return ({ node, facts }) => (check ??= linkedCheck(task, facts))(node);
  },
  shortages(task, info) {
    if (linkedCheck(task, info.facts)(info.node)) return [];
    const change = `give node ${nameOf(info)} the bind sources and labels that the services with the same volumes need`;
    return [
      { what: "linked services", needed: "a node for all", available: "some", change, cost: 2 },
    ];
  },
  explain: (count) => `services with the same volumes cannot run on ${nodes(count)}`,
};
