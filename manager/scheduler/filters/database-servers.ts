/**
 * Keeps the server of a known database off the files that another server uses, of its own service or of another. The
 * check of specs (`contract/second-server.ts`) cannot know whether two servers will meet on a node, or that a node's
 * volume is on shared storage (a share).
 */
import { SHARES_DATA_LABEL } from "../../../contract/api/labels.ts";
import type { ServerFiles } from "../../../contract/database-files.ts";
import { unreportedSources } from "../../../model/data/bind-sources.ts";
import { mayShareFiles, serverFilesOn } from "../../../model/data/database-servers.ts";
import { waitsForDependency } from "../../../model/replacement-phase.ts";
import { hostnameOf, isLost, isOff } from "../../../model/task-state.ts";
import { TaskState, type Node, type Task } from "../../../proto/generated.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { databaseKey, isActive, isDatabaseServer, type NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

/** A server that keeps the task off its files. */
interface Rival {
  readonly server: Task;
  /** The task's source with those files. */
  readonly source: string;
}

const serviceNameOf = ({ serviceAnnotations }: Task): string => serviceAnnotations?.name ?? "";

function areAllowed(task: Task, server: Task, facts: ClusterFacts): boolean {
  const other = facts.serviceSpec(server.serviceId)?.annotations ?? server.serviceAnnotations;
  return mayShareFiles(facts.serviceSpec(task.serviceId)?.annotations, other);
}

/** Whether the server was told to stop, or its service was removed. Neither can be undone. */
function isEnding(server: Task, facts: ClusterFacts): boolean {
  return !isActive(server) || !facts.serviceSpec(server.serviceId);
}

/**
 * Whether the task has to keep away from the server of another service. In the two exceptions, one of them is yet to be started,
 * and the stop rule delays that start until the other has ended (`manager/store/rule-context.ts`).
 */
function excludes(server: Task, task: Task, facts: ClusterFacts): boolean {
  if (task.desiredState === TaskState.READY && isEnding(server, facts)) return false;
  // A job may take its turn on the files, as for an upgrade, while the database's task waits for it.
  const isAwaited = task.jobIteration !== null && waitsForDependency(server);
  return !(isAwaited && facts.dependsOnJob(server.serviceId, task.serviceId));
}

/**
 * Whether `server` keeps the task off its files. A server in the task's own slot does not: the stop rule keeps those
 * two from running at once.
 */
function areRivals(task: Task, { id, facts }: NodeInfo, server: Task, nodeId: string): boolean {
  if (areAllowed(task, server, facts)) return false;
  return server.serviceId === task.serviceId
    ? (server.slot || nodeId) !== (task.slot || id)
    : excludes(server, task, facts);
}

/** The first rival that is registered under `key` on a node for which `isNear` holds. */
function rivalAt(
  task: Task,
  info: NodeInfo,
  key: string,
  isNear: (nodeId: string) => boolean = () => true,
): Task | undefined {
  return info.use
    .of(key)
    .values()
    .find(({ server, nodeId }) => server && areRivals(task, info, server, nodeId) && isNear(nodeId))
    ?.server;
}

/**
 * A server on any node that may run on the task's files through shared storage: `isShareOn` is true for its node or for
 * this one. One of the two is enough, since a file server has on its own disk what the others mount.
 */
function rivalOnShare(
  task: Task,
  info: NodeInfo,
  files: ServerFiles,
  isShareOn: (nodeId: string) => boolean,
): Task | undefined {
  return rivalAt(
    task,
    info,
    databaseKey(files),
    (nodeId) => !isOff(info.facts.node(nodeId)) && (isShareOn(info.id) || isShareOn(nodeId)),
  );
}

/**
 * The server beside which the task would be a second one if it ran on that node; undefined if there is none.
 * @param shares the task's `ClusterFacts.possibleShares`. Servers on other nodes are looked at only for these.
 */
function knownRival(task: Task, info: NodeInfo, shares: readonly string[]): Rival | undefined {
  for (const files of serverFilesOn(task, info.node)) {
    const { source } = files;
    const isShareOn = (nodeId: string): boolean =>
      info.facts.sharesOn(task, nodeId).includes(source);
    const server =
      rivalAt(task, info, databaseKey(files, info.id)) ??
      (shares.includes(source) ? rivalOnShare(task, info, files, isShareOn) : undefined);
    if (server) return { server, source };
  }
  return undefined;
}

/** The advice on how to let both servers write. */
function labelFor({ server }: Rival): string {
  return `set the label ${SHARES_DATA_LABEL}=${serviceNameOf(server)}`;
}

/** The advice on how to end another service's server, or how the service `name` can avoid it. */
function endOf(server: Task, name: string, facts: ClusterFacts): string {
  const other = serviceNameOf(server);
  if (!isEnding(server, facts))
    return `run swarm stop ${other}, or mount another source in ${name}`;
  if (!isLost(facts.node(server.nodeId))) return `wait until ${other} has stopped`;
  const host = hostnameOf(server.nodeId, facts.node);
  return `bring back node ${host}, where ${other} may still run, or if it is off, run swarm node evict ${host}`;
}

function unreportedOn(task: Task, { facts }: NodeInfo, node: Node | undefined): readonly string[] {
  return node ? unreportedSources(task, facts.serviceSpec(task.serviceId) ?? null, node) : [];
}

/** The server that may have the same files as the task, because this node or its own has not said whether they are on a share. */
function possibleRival(task: Task, info: NodeInfo): Rival | undefined {
  for (const files of serverFilesOn(task, info.node)) {
    const { source } = files;
    const server = rivalOnShare(task, info, files, (nodeId) =>
      unreportedOn(task, info, info.facts.node(nodeId)).includes(source),
    );
    if (server) return { server, source };
  }
  return undefined;
}

export const databaseServerFilter: Filter = {
  name: "database-server",
  about: "node",
  prepare(task) {
    if (!isDatabaseServer(task)) return undefined;
    let shares: readonly string[] | undefined;
    return (info) => !knownRival(task, info, (shares ??= info.facts.possibleShares(task)));
  },
  shortages(task, info) {
    const rival = knownRival(task, info, info.facts.possibleShares(task));
    if (!rival) return [];
    const [name, other] = [serviceNameOf(task), serviceNameOf(rival.server)];
    const isOwn = rival.server.serviceId === task.serviceId;
    const end = endOf(rival.server, name, info.facts);
    return [
      {
        what: "database files",
        needed: `${rival.source} without another server`,
        available: `in use by ${isOwn ? "another replica" : other}`,
        change: isOwn
          ? `run fewer replicas of ${name} (if all may write at once, ${labelFor(rival)}; {{.Task.Slot}} in a volume's name gives each its own, but starts the running ones empty)`
          : `${end} (if both may write at once, ${labelFor(rival)})`,
        cost: 2,
      },
    ];
  },
  explain: (count) => `another database server uses the same files on ${nodes(count)}`,
};

/** Holds a further server back until its node, and those of the other servers, have said whether its directory is a share. */
export const unreportedDirectoryFilter: Filter = {
  name: "unreported-directory",
  about: "node",
  prepare(task) {
    if (!isDatabaseServer(task)) return undefined;
    // Usually no node still owes its report. Then no server has to be compared with the others.
    let isAnyLate: boolean | undefined;
    return (info) => {
      const isLate = (node: Node): boolean => unreportedOn(task, info, node).length > 0;
      isAnyLate ??= Iterator.from(info.facts.nodes()).some(isLate);
      return !(isAnyLate || isLate(info.node)) || !possibleRival(task, info);
    };
  },
  shortages(task, info) {
    const rival = possibleRival(task, info);
    if (!rival) return [];
    const { source } = rival;
    const isLateHere = unreportedOn(task, info, info.node).includes(source);
    const node = isLateHere ? `node ${nameOf(info)}` : "the node of another server";
    return [
      {
        what: "database files",
        needed: `a report on whether ${source} is a share`,
        available: `none from ${node}`,
        change: `bring back or remove ${node} (if each node has its own ${source}, ${labelFor(rival)})`,
        cost: 2,
      },
    ];
  },
  explain: (count) =>
    `not yet reported whether another database server has the same directory on ${nodes(count)}`,
};
