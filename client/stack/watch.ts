import type { ServiceRollout } from "../../contract/api/rollout-types.ts";
import type { Deployed } from "../../contract/api/stack-types.ts";
import type { Requests } from "../api.ts";
import type { Polling } from "../progress/poll.ts";
import { watchRollouts } from "../progress/rollouts.ts";

export interface ServiceProgress {
  readonly name: string;
  /** `converging` until there is a verdict. An `unplaceable` service has a task that no node has taken for 30 seconds. */
  readonly state: ServiceRollout["State"];
  /** Why it has failed, or is unplaceable. */
  readonly reason: string;
  /** Tasks that run or are complete, and how many should. */
  readonly done: number;
  readonly total: number;
  /** All that the manager has reported. Undefined if the service was removed. */
  readonly rollout: ServiceRollout | undefined;
}

/** Waits until each deployed service has a verdict, and returns those. `onProgress` is called after each poll. With `isRollback`, a service that is rolled back has not failed. */
export async function waitForStack(
  work: Polling & { readonly api: Requests },
  deployed: readonly Pick<Deployed, "ID" | "Name" | "Changed">[],
  onProgress: (services: readonly ServiceProgress[]) => void | Promise<void>,
  isRollback = false,
): Promise<readonly ServiceProgress[]> {
  const asked = {
    [isRollback ? "services" : "updated"]: deployed.flatMap(({ ID, Changed }) =>
      Changed ? ID : [],
    ),
    unchanged: deployed.flatMap(({ ID, Changed }) => (Changed ? [] : ID)),
  };
  let services: readonly ServiceProgress[] = [];
  for await (const rollouts of watchRollouts(work, asked)) {
    const byId = new Map(rollouts.map((one) => [one.Service.ID, one]));
    services = deployed.map(({ ID, Name: name }) => {
      const rollout = byId.get(ID);
      const { State: state = "failed", Done: done = 0, Total: total = 0 } = rollout ?? {};
      const reason = rollout ? (rollout.Reason ?? "") : "it was removed";
      return { name, state, reason, done, total, rollout };
    });
    await onProgress(services);
    if (services.every(({ state }) => state !== "converging")) break;
  }
  return services;
}
