/** Signals for the programs of services that go on running. */
import { constants } from "node:os";
import { send, type Api } from "../../client/api.ts";
import { tasksOf } from "../../client/calls/tasks.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { invalid } from "../../lib/errors.ts";
import type { Context } from "../context.ts";

/** The numbers that mean the same on the client's system and on Linux. */
const PORTABLE = [
  "SIGHUP",
  "SIGINT",
  "SIGQUIT",
  "SIGABRT",
  "SIGKILL",
  "SIGALRM",
  "SIGTERM",
] as const;

/** `SIGHUP` for `hup`, `SIGHUP` and `1`. The leader knows which names exist. */
export function signalName(text: string): string {
  if (!/^\d+$/.test(text)) return `SIG${text.toUpperCase().replace(/^SIG/, "")}`;
  const name = PORTABLE.find((one) => constants.signals[one] === Number(text));
  if (!name) throw invalid(`signal ${text} differs between systems: use its name, such as SIGUSR1`);
  return name;
}

/** Sends the signal to the main process of each task that has begun to run. */
export async function signalService(
  api: Api,
  service: Service,
  signal: string,
  { err }: Context,
): Promise<void> {
  const tasks = (await tasksOf(api, service.ID)).filter(
    ({ Status }) =>
      Status.State === "running" || (Status.State === "starting" && Status.ContainerStatus),
  );
  for (const { ID } of tasks)
    await send(api, "POST /skep/v1/tasks/:id/signal", { id: ID, query: { signal } });
  const result = tasks.length > 0 ? `got ${signal}` : "has no task that runs";
  err.write(`Service ${serviceName(service)} ${result}\n`);
}
