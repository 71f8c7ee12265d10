import { isOutdated, roleOf } from "../../../model/data/copy-state.ts";
import { copyId, isDisposableFor } from "../../../model/data/volume-copies.ts";
import {
  volumeSources,
  volumesOf,
  nodeScopeOf,
  volumeAt,
} from "../../../model/data/volume-mounts.ts";
import { VolumeWait, type Task, type VolumeCopy, type Node } from "../../../proto/generated.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";
import { hasKnownOwner, mountRefusal } from "../../../model/data/volume-access.ts";
import { taskMounts } from "../../../model/workload.ts";

/**
 * Refuses nodes on which the task would mount a copy (that node's local volume of the name) for which `isBarred` is
 * true.
 */
function copyFilter(
  name: string,
  isBarred: (copy: VolumeCopy, task: Task, node: Node) => boolean,
  {
    available,
    change,
  }: { readonly available: string; readonly change: (copy: VolumeCopy, node: string) => string },
): Filter {
  const barred = (task: Task, { id, node, facts }: NodeInfo): readonly VolumeCopy[] =>
    volumesOf(task, node)
      .flatMap((volume) => facts.volumeCopy(copyId(id, volume)) ?? [])
      .filter((copy) => isBarred(copy, task, node));
  return {
    name,
    about: "node",
    prepare: (task) =>
      volumeSources(task.spec).length === 0 ? undefined : (info) => barred(task, info).length === 0,
    shortages: (task, info) =>
      barred(task, info).map((copy) => ({
        what: `volume ${copy.name}`,
        needed: "its current copy",
        available,
        change: change(copy, nameOf(info)),
        cost: 2,
      })),
    explain: (count) => `${available} of a volume on ${nodes(count)}`,
  };
}

function isUnusable(copy: VolumeCopy, task: Task, node: Node): boolean {
  if (!isOutdated(copy)) return false;
  return roleOf(copy) !== "superseded" || !isDisposableFor(task, copy, { node: () => node });
}

/**
 * No task starts on old or incomplete data, unless a user has chosen that copy, or it is superseded and the task has
 * only temporary files or logs in it.
 */
export const outdatedCopyFilter: Filter = copyFilter("outdated-volume", isUnusable, {
  available: "an outdated copy",
  change: ({ name }, node) =>
    `remove the old copy of volume ${name} from node ${node}, or use it: swarm volume choose ${name} --node ${node}`,
});

/** No task starts on a copy while an operation needs it to stay unchanged. */
export const lockedCopyFilter: Filter = copyFilter("locked-volume", ({ isLocked }) => isLocked, {
  available: "a move or restore",
  change: ({ name }, node) => `wait for the command that works on volume ${name} on node ${node}`,
});

function isForbidden(copy: VolumeCopy, task: Task, node: Node): boolean {
  if (!task.volumeAccess || !hasKnownOwner(copy)) return false;
  return taskMounts(task.spec).some(
    (mount) =>
      volumeAt(mount.source, task, nodeScopeOf(node)).name === copy.name &&
      mountRefusal(task, mount, copy) !== "",
  );
}

/**
 * Refuses nodes on which a volume of the task has an owner whose data the task may not mount. The node would reject the
 * task, but by then the replica would be recorded as a user of that copy.
 */
export const forbiddenCopyFilter: Filter = copyFilter("forbidden-volume", isForbidden, {
  available: "another owner's copy",
  change: ({ name }) => `use another name for volume ${name}, or ask an admin to add the mount`,
});

function waitFilter(name: keyof typeof VolumeWait, available: string, change: string): Filter {
  const wait = VolumeWait[name];
  return {
    name: `${name.toLowerCase()}-volume`,
    about: "node",
    prepare: ({ volumeWait }) => (volumeWait === wait ? () => false : undefined),
    shortages: ({ volumeWait }) =>
      volumeWait === wait
        ? [{ what: "volumes", needed: "their current data", available, change, cost: 1 }]
        : [],
    explain: () => available,
  };
}

const CHOOSE = `see "swarm volume ls", then "swarm volume choose"`;

/**
 * One filter for each reason why a task waits for its volumes (`Task.volumeWait`). It refuses all nodes for tasks with
 * that reason.
 */
export const volumeWaitFilters: readonly Filter[] = [
  waitFilter(
    "UNCLEAR",
    "several nodes have its volume, and it is not known which copy is current",
    `choose the current copy: ${CHOOSE}`,
  ),
  waitFilter(
    "UNCONFIRMED",
    "a node that has not returned since the managers started may have newer data",
    `bring back the nodes that swarm doctor reports, remove those that are lost, or name the current copy: ${CHOOSE}`,
  ),
  waitFilter(
    "LOST",
    "its volume was deleted, or is on a node that was removed",
    `restore the volume from a backup, or start without its data: ${CHOOSE} with --empty`,
  ),
  waitFilter(
    "SPLIT",
    "its volumes are on different nodes",
    `bring the volumes to one node with "swarm service move", or start without one of them: ${CHOOSE} with --empty`,
  ),
];
