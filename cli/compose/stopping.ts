/** Has the managers stop and start services of a project, and prints each step. */
import type { Api } from "../../client/api.ts";
import { runIntent } from "../../client/stack/intents.ts";
import type { IntentRequest } from "../../contract/api/intent-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { realDeadline } from "../../lib/deadline.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { workOf } from "../work.ts";
import type { ProjectService } from "./project.ts";

/** The services of the swarm in whose tasks `services` run, as far as they were deployed when the project was opened. */
export function deployedOf(services: readonly ProjectService[]): readonly Service[] {
  return [...new Set(services.flatMap(({ deployed }) => deployed ?? []))];
}

/** Stops, starts or restarts services, and waits for that, for `waitTimeout` seconds at most. As in Compose, the steps go to standard error. */
export async function changeState(
  api: Api,
  services: readonly Service[],
  { waitTimeout, ...request }: IntentRequest & { readonly waitTimeout?: number | undefined },
  context: Context,
): Promise<void> {
  const late = failedPrecondition(
    `not all services run after ${waitTimeout} seconds. The managers go on starting them. Next: swarm compose ps`,
  );
  using limit = waitTimeout
    ? realDeadline(context.clock, waitTimeout * 1_000, context.signal, late)
    : undefined;
  const work = { ...workOf(api, context), signal: limit?.signal ?? context.signal };
  await runIntent(
    work,
    { ...request, Services: services.map(({ ID }) => ID) },
    ({ Name }, step) => {
      if (!context.isQuiet) context.err.write(`Service ${Name} ${step}\n`);
    },
  );
}
