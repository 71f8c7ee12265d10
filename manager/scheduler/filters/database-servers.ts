/**
 * Keeps a replica of a known database off the files that another replica of its service serves. The guard on specs
 * (`contract/second-server.ts`) cannot know whether replicas will meet on a node, or that a node's volume is a share.
 */
import { SHARES_DATA_LABEL } from "../../../contract/api/labels.ts";
import { unreportedSources } from "../../../model/data/bind-sources.ts";
import { oneServerFiles } from "../../../model/data/database-servers.ts";
import { isOff } from "../../../model/task-state.ts";
import type { Node, Task } from "../../../proto/generated.ts";
import type { VolumeUser } from "../cluster-facts.ts";
import { isDatabaseServer, localKey, sharedKey, type NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

/** The task's database files, unless its service lets several servers use them. */
function filesOf(task: Task, { facts }: NodeInfo): ReturnType<typeof oneServerFiles> {
  // The task of a forecast has the labels of a spec that is not stored yet.
  if (oneServerFiles(task, { annotations: task.serviceAnnotations }).length === 0) return [];
  return oneServerFiles(task, facts.serviceSpec(task.serviceId));
}

/** The servers of other slots that are registered under `key`. The stop rule orders the tasks of one slot. */
function rivalsAt(task: Task, { id, use }: NodeInfo, key: string): IteratorObject<VolumeUser> {
  return use
    .of(key)
    .values()
    .filter(({ slot, nodeId }) => (slot || nodeId) !== (task.slot || id));
}

/**
 * Whether another server may run on these files, with `isShareOn` true for its node or for this one. One node is enough: a
 * file server has on its own disk what the others mount.
 */
function meetsOnShare(
  task: Task,
  info: NodeInfo,
  { key, source }: ReturnType<typeof oneServerFiles>[number],
  isShareOn: (nodeId: string) => boolean,
): boolean {
  if (source.includes(".Node.")) return false;
  return rivalsAt(task, info, sharedKey(task, key)).some(
    ({ nodeId }) => !isOff(info.facts.node(nodeId)) && (isShareOn(info.id) || isShareOn(nodeId)),
  );
}

/**
 * The source on which the task would be a second server if it ran on that node; undefined if there is none.
 * @param shares the task's `ClusterFacts.possibleShares`. Servers on other nodes are looked at only for these.
 */
function takenSource(task: Task, info: NodeInfo, shares: readonly string[]): string | undefined {
  return filesOf(task, info).find((files) => {
    const { key, source } = files;
    if (rivalsAt(task, info, localKey(task, key, info.id)).some(() => true)) return true;
    const isShareOn = (nodeId: string): boolean =>
      info.facts.sharesOn(task, nodeId).includes(source);
    return shares.includes(source) && meetsOnShare(task, info, files, isShareOn);
  })?.source;
}

function unreportedOn(task: Task, { facts }: NodeInfo, node: Node | undefined): readonly string[] {
  return node ? unreportedSources(task, facts.serviceSpec(task.serviceId) ?? null, node) : [];
}

/** The source on which the task may be a second server, because this node or another server's has not said whether it is a share. */
function unclearSource(task: Task, info: NodeInfo): string | undefined {
  return filesOf(task, info).find((files) =>
    meetsOnShare(task, info, files, (nodeId) =>
      unreportedOn(task, info, info.facts.node(nodeId)).includes(files.source),
    ),
  )?.source;
}

export const databaseServerFilter: Filter = {
  name: "database-server",
  about: "node",
  prepare(task) {
    if (!isDatabaseServer(task)) return undefined;
    let shares: readonly string[] | undefined;
    return (info) =>
      takenSource(task, info, (shares ??= info.facts.possibleShares(task))) === undefined;
  },
  shortages(task, info) {
    const source = takenSource(task, info, info.facts.possibleShares(task));
    if (source === undefined) return [];
    const name = info.facts.serviceSpec(task.serviceId)?.annotations?.name ?? "";
    return [
      {
        what: "database files",
        needed: `${source} without another server`,
        available: "in use by another replica",
        change: `run fewer replicas of ${name} (if all may write at once, set the label ${SHARES_DATA_LABEL}=${name}; {{.Task.Slot}} in a volume's name gives each its own, but starts the running ones empty)`,
        cost: 2,
      },
    ];
  },
  explain: (count) => `another replica's database server uses the same files on ${nodes(count)}`,
};

/** Holds a further server back until its node, and those of the other servers, have said whether its directory is a share. */
export const unreportedDirectoryFilter: Filter = {
  name: "unreported-directory",
  about: "node",
  prepare(task) {
    if (!isDatabaseServer(task)) return undefined;
    // Usually no node is late. Then no server has to be compared with the others.
    let isAnyLate: boolean | undefined;
    return (info) => {
      const isLate = (node: Node): boolean => unreportedOn(task, info, node).length > 0;
      isAnyLate ??= Iterator.from(info.facts.nodes()).some(isLate);
      return !(isAnyLate || isLate(info.node)) || unclearSource(task, info) === undefined;
    };
  },
  shortages(task, info) {
    const source = unclearSource(task, info);
    if (source === undefined) return [];
    const isLateHere = unreportedOn(task, info, info.node).includes(source);
    const node = isLateHere ? `node ${nameOf(info)}` : "the node of another replica";
    const name = info.facts.serviceSpec(task.serviceId)?.annotations?.name ?? "";
    return [
      {
        what: "database files",
        needed: `a report on whether ${source} is a share`,
        available: `none from ${node}`,
        change: `bring back or remove ${node} (if each node has its own ${source}, set the label ${SHARES_DATA_LABEL}=${name})`,
        cost: 2,
      },
    ];
  },
  explain: (count) =>
    `not yet reported whether another replica's database server has the same directory on ${nodes(count)}`,
};
