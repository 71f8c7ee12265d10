import { counted } from "../../lib/counted.ts";
import { MAIN_CONTAINER } from "../api/extra-containers.ts";
import type { TaskContainer, Task } from "../api/types.ts";
import { shellWord } from "../../lib/words.ts";
import { placeOf } from "./task-place.ts";

/** What an init step's or a sidecar's state does not say: `exit code 1, 2 restarts`. Empty if there is nothing. */
export function containerRemarks({ State, ExitCode, Restarts }: TaskContainer): string {
  const exit = State === "failed" && ExitCode ? [`exit code ${ExitCode}`] : [];
  return [...exit, ...(Restarts ? [counted(Restarts, "restart")] : [])].join(", ");
}

/** The container whose output explains why the task has failed; undefined if it has only one. */
export function failedContainer({ Containers }: Task): string | undefined {
  return Containers && (Containers.find(({ State }) => State === "failed")?.Name ?? MAIN_CONTAINER);
}

/** A sidecar of the task that has failed, and has not recovered. */
export function failedSidecar({ Containers }: Task): TaskContainer | undefined {
  return Containers?.find(({ Err, State }) => Err && State !== "shutdown");
}

/** Says that one of the running `tasks` of service `name` lacks a sidecar; undefined if none does. */
export function sidecarFailure(name: string, tasks: readonly Task[]): string | undefined {
  const task = tasks.find((one) => one.Status.State === "running" && failedSidecar(one));
  const sidecar = task && failedSidecar(task);
  if (!sidecar) return undefined;
  return `${name}.${placeOf(task)} runs without its sidecar ${sidecar.Name}: ${sidecar.Err}. Next: swarm service ps ${shellWord(name)}`;
}
