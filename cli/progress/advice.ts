import { send, callTo, type Api } from "../../client/api.ts";
import { tasksOf } from "../../client/calls/tasks.ts";
import { failedContainer } from "../../contract/views/task-containers.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { TaskVerdicts } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { messageOf } from "../../lib/errors.ts";
import { FrameReader } from "../logs/frames.ts";
import { portLines } from "../render/forecast-text.ts";
import type { Snapshot } from "../../contract/views/snapshot.ts";
import type { Trouble } from "../../client/progress/trouble.ts";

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
        query: { stdout: 1, stderr: 1, tail: OUTPUT_LINES, container: failedContainer(task) },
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
  const lines = text
    .trimEnd()
    .split("\n")
    .slice(-OUTPUT_LINES)
    .filter((line) => line !== "");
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

/** Lines that explain why clients cannot reach a running service; empty when they can. */
export async function portAdvice(
  { service, tasks }: Snapshot,
  api: Api,
): Promise<readonly string[]> {
  const [task] = tasks;
  const ports = service.Endpoint?.Ports ?? [];
  if (!task || !ports.some(({ PublishMode }) => PublishMode === "ingress")) return [];
  const verdicts = await verdictsOn(api, task);
  return verdicts ? portLines(verdicts) : [];
}

/** Lines that explain why a service does not converge, and what to do about it. */
export async function adviceOn(
  { kind, task, text }: Trouble,
  { Spec, ID, PreviousSpec }: Service,
  api: Api,
): Promise<readonly string[]> {
  const name = Spec.Name ?? ID;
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
