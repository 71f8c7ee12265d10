import type { SystemTask } from "../system/cluster.ts";

/** A container of a service. */
export interface TaskContainer {
  readonly id: string;
  /** Name of its host. */
  readonly host: string;
  /** The task that it was created for. */
  readonly taskId: string;
}

/**
 * Describes what is wrong with the running containers of a service: tasks in `wanted` without a container, tasks
 * and slots with two, and containers without a wanted task. Empty if each task has exactly one container and no
 * other runs.
 */
export function containerMismatches(
  wanted: readonly SystemTask[],
  running: readonly TaskContainer[],
): readonly string[] {
  const tasks = new Map(wanted.map((task) => [task.ID, task]));
  const ids = new Set(running.map(({ id }) => id));
  const lost = wanted
    .filter((task) => !ids.has(containerOf(task)))
    .map((task) => `lost: container ${containerOf(task)} of ${named(task)}`);
  const others = running.flatMap(({ id, host, taskId }) => {
    const task = tasks.get(taskId);
    if (!task) return `left behind: container ${id} on ${host}, of task ${taskId}`;
    return containerOf(task) === id ? [] : `doubled: container ${id} on ${host}, of ${named(task)}`;
  });
  const duplicates = wanted
    .filter((task) =>
      wanted.some((other) => other.ID !== task.ID && placeOf(other) === placeOf(task)),
    )
    .map((task) => `doubled: ${named(task)}`);
  return [...lost, ...others, ...duplicates];
}

/** The key that is unique among tasks: the slot, or the node of a global service. */
function placeOf({ Slot, NodeID }: SystemTask): number | string | undefined {
  return Slot ?? NodeID;
}

function containerOf({ Status }: SystemTask): string {
  return Status.ContainerStatus?.ContainerID ?? "";
}

function named({ ID, Slot, NodeID }: SystemTask): string {
  return `task ${ID}, slot ${Slot} on node ${NodeID}`;
}
