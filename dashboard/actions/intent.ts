/** Stops, starts, restarts and removals, which the managers store and finish. */
import { runIntent } from "../../client/stack/intents.ts";
import type { IntentRequest } from "../../contract/api/intent-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { swarmLine, type Action, type ActionWork } from "./action.ts";

/** Sends the request, and shows its progress. The managers refuse it if it affects other services than those `seen`, or one of them has changed. */
export function followIntent(
  work: ActionWork,
  request: IntentRequest,
  seen: readonly Service[],
): Promise<void> {
  const Seen = seen.flatMap(({ Fingerprints }) => Fingerprints?.Spec ?? []);
  return runIntent(
    work,
    { ...request, Seen },
    ({ Name }, step) => work.onStep(`${step} ${Name}`),
    work.onStored,
  );
}

export function start(service: Service): Action {
  const name = serviceName(service);
  return {
    label: "Start",
    title: `Start ${name}`,
    needs: "POST /services/:id/update",
    affects: ["It starts with its replicas and data. Other stopped services stay stopped."],
    command: () => swarmLine("start", name),
    run: (_, work) => followIntent(work, { Action: "start", Services: [service.ID] }, [service]),
  };
}
