import { send } from "../../client/api.ts";
import { tasksOf } from "../../client/calls/tasks.ts";
import { isRunning } from "../../client/views/choose-task.ts";
import { withLostTasks } from "../../contract/views/swarm.ts";
import type { Task } from "../../contract/api/types.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Project, ProjectService } from "./project.ts";

/** The tasks that are meant to run, in the order of their slots. A global service has none, so its nodes give the order. */
export async function wantedTasks(
  { api }: Project,
  { deployed }: ProjectService,
): Promise<readonly Task[]> {
  if (!deployed) return [];
  const [tasks, nodes] = await Promise.all([tasksOf(api, deployed.ID), send(api, "GET /nodes")]);
  return withLostTasks(tasks, nodes)
    .filter(({ DesiredState }) => ["running", "ready", "complete"].includes(DesiredState ?? ""))
    .toSorted(
      (a, b) => (a.Slot ?? 0) - (b.Slot ?? 0) || ((a.NodeID ?? "") < (b.NodeID ?? "") ? -1 : 1),
    );
}

/** Whether its container runs. A task is `starting` until its health check passes, and Compose enters it before that. */
export function canBeEntered(task: Task): boolean {
  const { State, ContainerStatus } = task.Status;
  return State === "running" || (State === "starting" && !!ContainerStatus?.PID);
}

/**
 * The replica with Compose's `index`, or with 0 the first that runs.
 * @param advice follows the error
 * @throws SwarmError `failed-precondition`
 */
export function replicaAt(
  tasks: readonly Task[],
  { key }: ProjectService,
  index: number,
  advice = `Next: swarm compose ps -a ${key}`,
): Task {
  const meant = tasks.filter((task, at) => index === 0 || (task.Slot || at + 1) === index);
  const task = meant.find(isRunning) ?? meant.find(canBeEntered);
  if (task) return task;
  const which = index === 0 ? "" : ` container #${index}`;
  throw failedPrecondition(`service "${key}" is not running${which}. ${advice}`);
}
