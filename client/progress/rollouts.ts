/** Follows the state of rollouts, which the managers compute. */
import type { RolloutQuery, ServiceRollout } from "../../contract/api/rollout-types.ts";
import { failedPrecondition, hasReason } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";
import { polls, type Polling } from "./poll.ts";

/** Yields the rollouts of the services that still exist after each poll. Ends only by throwing. */
export function watchRollouts(
  work: Polling & { readonly api: Requests },
  asked: RolloutQuery,
): AsyncGenerator<readonly ServiceRollout[]> {
  const beganMs = work.clock.monotonic();
  const waited = (): number => Math.floor(work.clock.monotonic() - beganMs) + 1;
  return polls(
    () => send(work.api, "GET /skep/v1/rollouts", { query: { ...asked, waited: waited() } }),
    work,
  );
}

/** Refuses a manager of 0.6.0 before a command changes a service whose rollout it could not follow. */
export async function mustReportRollouts(api: Requests): Promise<void> {
  await send(api, "GET /skep/v1/rollouts").catch((error: unknown) => {
    if (!hasReason(error, "unknown-request")) throw error;
    throw failedPrecondition(
      "this manager is too old to report a rollout, so nothing was changed. Use --detach, or first finish: swarm upgrade",
      { details: { reason: "unsupported-release" } },
    );
  });
}
