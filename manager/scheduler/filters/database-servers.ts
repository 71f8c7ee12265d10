/**
 * Keeps a replica of a known database off the files that another replica of its service serves. The guard on specs
 * (`contract/second-server.ts`) cannot know whether replicas will meet on a node, or that a node's volume is a share.
 */
import { SHARES_DATA_LABEL } from "../../../contract/api/labels.ts";
import { unreportedSources } from "../../../model/data/bind-sources.ts";
import { oneServerFiles } from "../../../model/data/database-servers.ts";
import { isOff } from "../../../model/task-state.ts";
import type { Task } from "../../../proto/generated.ts";
import type { VolumeUser } from "../cluster-facts.ts";
import { isDatabaseServer, localKey, sharedKey, type NodeInfo } from "../node-info.ts";
import { nodes, type Filter } from "./filter.ts";

/**
 * The source on which the task would be a second server if it ran on that node; undefined if there is none.
 * @param shares the task's `ClusterFacts.possibleShares`. Servers on other nodes are looked at only for these.
 */
function takenSource(
  task: Task,
  { id, facts, use }: NodeInfo,
  shares: readonly string[],
): string | undefined {
  // The task of a forecast has the labels of a spec that is not stored yet.
  if (oneServerFiles(task, { annotations: task.serviceAnnotations }).length === 0) return undefined;
  // The stop rule orders the tasks of one slot.
  const rivalsAt = (key: string): IteratorObject<VolumeUser> =>
    use
      .of(key)
      .values()
      .filter(({ slot, nodeId }) => (slot || nodeId) !== (task.slot || id));
  const spec = facts.serviceSpec(task.serviceId) ?? null;
  const node = facts.node(id);
  // A directory counts as a share until the node has reported on it.
  const unreported = node ? unreportedSources(task, spec, node) : [];
  return oneServerFiles(task, spec).find(({ key, source }) => {
    if (rivalsAt(localKey(task, key, id)).some(() => true)) return true;
    const isUnreported = unreported.includes(source);
    if (!(isUnreported || shares.includes(source)) || source.includes(".Node.")) return false;
    const isShareOn = (nodeId: string): boolean =>
      isUnreported || facts.sharesOn(task, nodeId).includes(source);
    // One node's report is enough: a file server has on its own disk what the others mount.
    return rivalsAt(sharedKey(task, key)).some(
      ({ nodeId }) => !isOff(facts.node(nodeId)) && (isShareOn(id) || isShareOn(nodeId)),
    );
  })?.source;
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
        change: `run one replica of ${name}, or give each its own files with {{.Task.Slot}} in the mount's source (if all may write at once, set the label ${SHARES_DATA_LABEL}=${name})`,
        cost: 2,
      },
    ];
  },
  explain: (count) => `another replica's database server uses the same files on ${nodes(count)}`,
};
