import type { Option } from "commander";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { send, ifFound, type Api } from "../../client/api.ts";
import { readNode } from "../../client/calls/nodes.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { readTask, tasksOf } from "../../client/calls/tasks.ts";
import { withLostTasks } from "../../contract/views/swarm.ts";
import type { Task } from "../../contract/api/types.ts";
import { textFlag, uintFlag } from "../flags/option.ts";
import { chooseTask } from "../../client/views/choose-task.ts";

export interface ChoiceFlags {
  readonly task?: string;
  readonly slot?: number;
  readonly node?: string;
}

export function choiceFlags(): readonly Option[] {
  return [
    textFlag("task", "Choose the service's task with this ID"),
    uintFlag("slot", "Choose the service's task in this slot"),
    textFlag("node", "Choose a task of the service on this node"),
  ];
}

/** Finds the service that `name` refers to, or else the task. Throws `not-found`. */
export async function findTarget(
  api: Api,
  name: string,
): Promise<{ readonly service: Service } | { readonly task: Task }> {
  const service = await ifFound(send(api, "GET /services/:id", { id: name }));
  if (service) return { service };
  const task = await ifFound(readTask(api, name));
  if (task) return { task };
  throw new SwarmError(
    "not-found",
    `no such task or service: ${name}. "swarm task ls" and "swarm service ls" list them`,
  );
}

export async function findTask(api: Api, name: string, flags: ChoiceFlags): Promise<Task> {
  const target = await findTarget(api, name);
  if ("task" in target) {
    if ((flags.task ?? flags.slot ?? flags.node) === undefined) return target.task;
    const text = `${name} is a task: --task, --slot and --node choose among those of a service`;
    throw invalid(text);
  }
  const { service } = target;
  const nodeId = flags.node === undefined ? undefined : (await readNode(api, flags.node)).ID;
  const [tasks, nodes] = await Promise.all([tasksOf(api, service.ID), send(api, "GET /nodes")]);
  return chooseTask(service.Spec.Name ?? service.ID, withLostTasks(tasks, nodes), {
    ...(flags.slot === undefined ? {} : { slot: flags.slot }),
    ...(flags.task === undefined ? {} : { taskId: flags.task }),
    ...(nodeId === undefined ? {} : { nodeId }),
  });
}
