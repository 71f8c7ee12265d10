import { createHash } from "node:crypto";
import { prepareRollback, rollbackPlan, rollBackStack } from "../../client/stack/rollback.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import type { StackRollback } from "../../contract/api/stack-types.ts";
import { failedPrecondition } from "../../lib/errors.ts";

/**
 * Plans a rollback, and carries it out if `planned` is not empty. It is never forced.
 * @throws SwarmError `failed-precondition` if `planned` is not the plan's ID, as after another deployment
 */
export async function rollBackAsPlanned(
  work: StackWork,
  stack: string,
  planned: string,
): Promise<Omit<StackRollback, "Warnings">> {
  const rollback = await prepareRollback(work.api, stack, false);
  const { previous, missing } = rollback;
  const plan = await rollbackPlan(work.api, rollback);
  const Missing = [...missing].map(([name, why]) => `${name}: ${why}`);
  const parts = [previous, plan.Services.map(({ Fields }) => Fields), plan.Removed, Missing];
  const ID = createHash("sha256").update(JSON.stringify(parts)).digest("hex");
  if (planned !== "" && planned !== ID)
    throw failedPrecondition(
      `stack ${stack} has changed since the rollback was planned: plan it again`,
      { details: { reason: "changed-meanwhile" } },
    );
  if (planned !== "") await rollBackStack(work, rollback, true);
  return { ...plan, ID, Deployments: previous.Skipped + 1, Missing };
}
