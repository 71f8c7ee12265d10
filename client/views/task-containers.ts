import { MAIN_CONTAINER } from "../../lib/docker-api/extra-containers.ts";
import type { TaskContainer, Task } from "../../lib/docker-api/types.ts";

/** What an init step's or a sidecar's state does not say: `exit code 1, 2 restarts`. Empty if there is nothing. */
export function containerRemarks({ State, ExitCode, Restarts }: TaskContainer): string {
  const exit = State === "failed" && ExitCode ? [`exit code ${ExitCode}`] : [];
  return [...exit, ...(Restarts ? [`${Restarts} restart${Restarts === 1 ? "" : "s"}`] : [])].join(
    ", ",
  );
}

/** The container whose output explains why the task has failed; undefined if it has only one. */
export function failedContainer({ Containers }: Task): string | undefined {
  return Containers && (Containers.find(({ State }) => State === "failed")?.Name ?? MAIN_CONTAINER);
}
