import { send, callTo, type Api } from "../../client/api.ts";
import { listTasks, tasksOf } from "../../client/calls/tasks.ts";
import { errorExcerpt, SEARCHED_LINES } from "../../client/logs/error-excerpt.ts";
import { patiently } from "../../client/progress/poll.ts";
import { failedContainer, sidecarFailure } from "../../contract/views/task-containers.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { TaskVerdicts } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { messageOf, onCode } from "../../lib/errors.ts";
import { FrameReader } from "../logs/frames.ts";
import { portLines } from "../render/forecast-text.ts";
import type { RolloutTrouble } from "../../contract/api/rollout-types.ts";
import { UP_TO_DATE_FILTER } from "../../contract/api/extensions.ts";
import { outdatedVolumes, outdatedWarning } from "../../contract/views/outdated-volumes.ts";
import { nodeName, serviceName, tasksByService } from "../../contract/views/swarm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { workOf } from "../work.ts";

const OUTPUT_LINES = 5;

/** Lines that show the end of a task's output, or say why it cannot be shown. */
export async function lastOutput(api: Api, task: Task): Promise<readonly string[]> {
  const { ID, Spec } = task;
  let text = "";
  let failure = "";
  try {
    const stream = await api.stream(
      callTo("GET /tasks/:id/logs", {
        id: ID,
        query: { stdout: 1, stderr: 1, tail: SEARCHED_LINES, container: failedContainer(task) },
      }),
    );
    const reader = new FrameReader();
    for await (const chunk of stream) {
      if (Spec.ContainerSpec?.TTY) text += String(chunk).replaceAll("\r", "");
      for (const frame of Spec.ContainerSpec?.TTY ? [] : reader.push(chunk as Buffer)) {
        if (frame.stream === "error") failure = frame.payload.toString().trim();
        else text += frame.payload.toString();
      }
    }
  } catch (error) {
    failure = messageOf(error);
  }
  const lines = errorExcerpt(text.split("\n"), OUTPUT_LINES);
  if (lines.length > 0) return ["Its last output:", ...lines.map((line) => `  ${line}`)];
  return [failure === "" ? "It printed nothing." : `Its output is not available: ${failure}`];
}

/** Lines with the output of the service's failed init step; none if no step has failed. */
export async function stepAdvice(
  api: Api,
  { PreStart: step, Spec, UpdateStatus }: Service,
): Promise<readonly string[]> {
  if (!step?.Error) return [];
  // The job of a step that never started is gone.
  const [task] = await tasksOf(api, step.Job).catch(() => []);
  return [
    `Init step ${step.Step} of ${Spec.Name} failed: ${step.Error}`,
    ...(task
      ? [...(await lastOutput(api, task)), `Full output: swarm service logs ${step.Job}`]
      : []),
    ...(UpdateStatus?.State === "paused"
      ? [`Run the step again: swarm service update --continue ${Spec.Name}`]
      : []),
  ];
}

/** Reads the manager's explanation for the task; undefined when there is none. */
export async function verdictsOn(
  api: Api,
  { ID }: Pick<Task, "ID">,
): Promise<TaskVerdicts | undefined> {
  try {
    return await send(api, "GET /skep/v1/tasks/:id/why", { id: ID });
  } catch {
    return undefined;
  }
}

/** Warns of volumes whose options differ from the spec, and of failed sidecars. Returns the tasks that should run. */
export async function warnOfTasks(
  api: Api,
  services: readonly Service[],
  context: Context,
): Promise<readonly Task[]> {
  if (services.length === 0) return [];
  const service = services.map(({ ID }) => ID);
  const filters = { service, "desired-state": ["running"], [UP_TO_DATE_FILTER]: ["true"] };
  const [tasks, nodes] = await patiently(
    () => Promise.all([listTasks(api, filters), send(api, "GET /nodes")]),
    workOf(api, context),
  );
  const names = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  const byService = tasksByService(tasks);
  for (const one of services) {
    const own = byService.get(one.ID) ?? [];
    for (const volume of outdatedVolumes(one, own, names))
      context.err.write(`${printable(outdatedWarning(volume))}\n`);
    const sidecar = sidecarFailure(serviceName(one), own);
    if (sidecar) context.err.write(`Warning: ${printable(sidecar)}\n`);
  }
  return tasks;
}

/** Lines that explain why clients cannot reach a running service; empty when they can. */
export async function portAdvice(
  service: Service,
  task: Task,
  api: Api,
): Promise<readonly string[]> {
  const ports = service.Endpoint?.Ports ?? [];
  if (!ports.some(({ PublishMode }) => PublishMode === "ingress")) return [];
  const verdicts = await verdictsOn(api, task);
  return verdicts ? portLines(verdicts) : [];
}

/** Lines that explain why a service does not converge, and what to do about it. */
export async function adviceOn(
  { Kind: kind, TaskID: id, Text: text }: RolloutTrouble,
  { Spec, ID, PreviousSpec }: Service,
  api: Api,
): Promise<readonly string[]> {
  const name = Spec.Name ?? ID;
  // Advice that cannot be read must not end the wait.
  const task = await send(api, "GET /tasks/:id", { id }).catch(onCode(undefined));
  if (!task) return [text];
  if (kind === "waits" && !task.NotReady) {
    const change = (await verdictsOn(api, task))?.SmallestChange ?? "";
    return [
      text,
      ...(change === "" ? [] : [`It would fit if you: ${change}`]),
      `What each node lacks: swarm task why ${name}`,
    ];
  }
  const output = await lastOutput(api, task);
  const sites = Spec.Labels?.["skep.https"];
  const back = PreviousSpec ? `, or roll back: swarm service rollback ${name}` : "";
  return [
    text,
    ...output,
    ...(task.NotReady && sites ? [`Check that it listens at the port of its site ${sites}`] : []),
    `Full output: swarm service logs ${name}. Change the service: swarm service update ${name}${back}`,
  ];
}
