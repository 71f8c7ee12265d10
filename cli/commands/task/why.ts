import { failedPrecondition, isSwarmError, onCode, SwarmError } from "../../../lib/errors.ts";
import { ifFound, send, type Api } from "../../../client/api.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import { hasEnded, isPaused } from "../../../contract/views/lifecycle.ts";
import { absenceText } from "../../../contract/views/state-texts.ts";
import {
  currentTask,
  hasFailed,
  nodeName,
  serviceName,
  slotsOf,
} from "../../../contract/views/swarm.ts";
import { createdAt, placeOf } from "../../../contract/views/task-place.ts";
import { readTask, tasksOf } from "../../../client/calls/tasks.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import type { TaskVerdicts } from "../../../contract/api/skep-types.ts";
import type { Node, Task } from "../../../contract/api/types.ts";
import { shellWord } from "../../../lib/words.ts";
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
    const nodes = await send(api, "GET /nodes");
    const { task, service } = await findTask(api, name, nodes);
    const verdicts = await send(api, "GET /skep/v1/tasks/:id/why", { id: task.ID });
    if (flags.format || flags.output) return printAnswer(verdicts, flags, whyText, context);
    const away = awayNodeOf(task, nodes);
    const pause = service ? pauseText(service) : "";
    // For a paused update, show its failures. The nodes that a healthy task would fit on would explain nothing.
    if (service && pause && isRunning(task) && !away && !task.NotReady)
      return context.out.write(
        pause + (await failuresText(api, await tasksOfUpdate(api, service))),
      );
    const text = away ? awayText(verdicts, away) : whyText(verdicts);
    context.out.write(
      `${pause && `${pause}\n`}${text}${await failuresText(api, await earlierTasks(api, task))}`,
    );
  });
}

const isRunning = ({ Status }: Task): boolean => Status.State === "running";

/** The node of a task that has not ended, if it is out of touch. The task's last report then says nothing about now. */
function awayNodeOf(task: Task, nodes: readonly Node[]): Node | undefined {
  if (hasEnded(task)) return undefined;
  return nodes.find(({ ID, Status }) => ID === task.NodeID && Status.State !== "ready");
}

/** Finds the task. For a service, this is the task that best shows what is wrong. */
async function findTask(
  api: Api,
  name: string,
  nodes: readonly Node[],
): Promise<{ readonly task: Task; readonly service?: Service }> {
  // The name of a service may also be the beginning of several tasks' IDs.
  const found = await send(api, "GET /services/:id", { id: name }).catch(
    onCode(undefined, "not-found", "invalid"),
  );
  const named =
    found && serviceName(found) === name ? undefined : await ifFound(readTask(api, name));
  if (named) return { task: named };
  const service =
    found ??
    (await send(api, "GET /services/:id", { id: name }).catch((error: unknown) => {
      if (!isSwarmError(error, "not-found")) throw error;
      throw new SwarmError(
        "not-found",
        `no such task or service: ${name}. "swarm task ls" and "swarm service ls" list them`,
        { cause: error },
      );
    }));
  const slots = slotsOf(await tasksOf(api, service.ID));
  const tasks = slots.flatMap((slot) => currentTask(slot.tasks) ?? []);
  const task =
    tasks.find((one) => !isRunning(one) && Boolean(one.Status.Err)) ??
    tasks.find((one) => !isRunning(one)) ??
    tasks.find((one) => awayNodeOf(one, nodes)) ??
    tasks.find((one) => one.NotReady) ??
    tasks[0];
  if (task) return { task, service };
  throw failedPrecondition(
    `service ${name} has no tasks: is it scaled to 0, or on no node? "swarm service ls" shows it`,
  );
}

function awayText({ State, Wait }: TaskVerdicts, node: Node): string {
  const name = nodeName(node);
  const reason = absenceText(node);
  const evict = `Start or reconnect the node. If the machine is off, end the wait for it: swarm node evict ${shellWord(name)}`;
  const lines = [
    `unknown: its node ${name} is ${node.Status.State}${reason && ` (${reason})`}`,
    `The task's last reported state was ${State}.`,
    ...(Wait ? [`To end the wait: ${Wait.Next}`, ...Wait.Alternatives] : [evict]),
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}

/** Why the service's update is paused, and how to go on; empty unless it is. */
function pauseText(service: Service): string {
  if (!isPaused(service)) return "";
  const { State, Message = "" } = service.UpdateStatus ?? {};
  const name = shellWord(serviceName(service));
  const isRollback = State === "rollback_paused";
  const lines = [
    `The ${isRollback ? "rollback" : "update"} of ${name} is paused (${Message.replace(/^(?:update|rollback) paused:? /, "")})`,
    ...(isRollback ? [] : [`Go back: swarm service update --abort ${name}`]),
    `Go on: swarm service update --continue ${name}`,
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}

/** The tasks that the service's latest update has created. */
async function tasksOfUpdate(api: Api, { ID, UpdateStatus }: Service): Promise<readonly Task[]> {
  const startedMs = Date.parse(UpdateStatus?.StartedAt ?? "");
  return (await tasksOf(api, ID)).filter((task) => createdAt(task) >= startedMs);
}

/** The tasks in the slot or on the node of a task that is not running. */
async function earlierTasks(api: Api, task: Task): Promise<readonly Task[]> {
  if (isRunning(task) || !task.ServiceID) return [];
  return (await tasksOf(api, task.ServiceID)).filter((one) => placeOf(one) === placeOf(task));
}

/** Describes the failures among `tasks`, and the last output; empty without failures. */
async function failuresText(api: Api, tasks: readonly Task[]): Promise<string> {
  const failed = tasks.filter(hasFailed);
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
