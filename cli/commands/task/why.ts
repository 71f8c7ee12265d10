import { failedPrecondition, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { ifFound, send, type Api } from "../../../client/api.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import { currentTask, hasFailed, slotsOf } from "../../../contract/views/swarm.ts";
import { createdAt, placeOf } from "../../../contract/views/task-place.ts";
import { readTask, tasksOf } from "../../../client/calls/tasks.ts";
import type { Task } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { lastOutput } from "../../progress/advice.ts";
import { whyNotText, whyText } from "../../render/forecast-text.ts";
import { printable } from "../../render/printable.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../../verbs/answer.ts";

export function addTaskWhy(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("why")
    .readOnly()
    .description("Explain why a task waits or fails, and what it lacks on each node")
    .argument("TASK|SERVICE");
  addAnswerFlags(command).action(async (name: string, flags: AnswerFlags) => {
    const api = await apiOf(command, context);
    const task = await findTask(api, name);
    const verdicts = await send(api, "GET /skep/v1/tasks/:id/why", { id: task.ID });
    printAnswer(verdicts, flags, whyText, context);
    if (!flags.format && !flags.output) context.out.write(await failuresText(api, task));
  });
}

/** Finds the task. For a service, this is the task that best shows what is wrong. */
async function findTask(api: Api, name: string): Promise<Task> {
  const named = await ifFound(readTask(api, name));
  if (named) return named;
  const { ID } = await send(api, "GET /services/:id", { id: name }).catch((error: unknown) => {
    if (!isSwarmError(error, "not-found")) throw error;
    throw new SwarmError(
      "not-found",
      `no such task or service: ${name}. "swarm task ls" and "swarm service ls" list them`,
      { cause: error },
    );
  });
  const tasks = slotsOf(await tasksOf(api, ID)).flatMap((slot) => currentTask(slot.tasks) ?? []);
  const isRunning = ({ Status }: Task): boolean => Status.State === "running";
  const task =
    tasks.find((one) => !isRunning(one) && Boolean(one.Status.Err)) ??
    tasks.find((one) => !isRunning(one)) ??
    tasks.find((one) => one.NotReady) ??
    tasks[0];
  if (task) return task;
  throw failedPrecondition(
    `service ${name} has no tasks: is it scaled to 0, or on no node? "swarm service ls" shows it`,
  );
}

/** Describes the failures and last output in the slot or node of a task that is not running; empty without failures. */
async function failuresText(api: Api, task: Task): Promise<string> {
  if (task.Status.State === "running" || !task.ServiceID) return "";
  const place = placeOf(task);
  const there = (await tasksOf(api, task.ServiceID)).filter((one) => placeOf(one) === place);
  const failed = there.filter(hasFailed);
  const last = failed.toSorted((a, b) => createdAt(a) - createdAt(b)).at(-1);
  if (!last) return "";
  const times = failed.length === 1 ? "once" : `${failed.length} times`;
  const reason = (last.Status.Err || last.Status.Message || "no reason given").replaceAll(
    "\n",
    " ",
  );
  const printed = (await lastOutput(api, last)).map((line) => `${printable(line)}\n`).join("");
  return `\nIt failed ${times}: ${printable(reason)}\n${printed}Full output: swarm task logs ${last.ID}\n`;
}

export function addTaskWhyNot(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("why-not")
    .readOnly()
    .description("Explain why a task is not on a given node")
    .argument("TASK")
    .argument("NODE");
  addAnswerFlags(command).action(async (name: string, node: string, flags: AnswerFlags) => {
    const api = await apiOf(command, context);
    const { ID } = await readTask(api, name);
    const query = { node: (await readNode(api, node)).ID };
    const verdicts = await send(api, "GET /skep/v1/tasks/:id/why", { id: ID, query });
    printAnswer(verdicts, flags, whyNotText, context);
  });
}
