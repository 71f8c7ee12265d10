import { createHash } from "node:crypto";
import { prepareRollback, rollbackPlan, rollBackStack } from "../../client/stack/rollback.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import type { RollbackRequest, StackRollback } from "../../contract/api/stack-types.ts";
import { failedPrecondition } from "../../lib/errors.ts";

/**
 * Plans a rollback, and carries it out if `planned` is not empty.
 * @throws SwarmError `failed-precondition` if `planned` is not the plan's ID, as after another deployment
 */
export async function rollBackAsPlanned(
  work: StackWork,
  stack: string,
  { Planned: planned = "", Force = false, Unattended = false }: RollbackRequest,
): Promise<Omit<StackRollback, "Warnings">> {
  const rollback = await prepareRollback(work.api, stack, Force);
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
  const Release = rollback.recorded.record?.Releases.find((one) => one.Number === previous.Release);
  const reply = { ...plan, ID, Release, Deployments: previous.Skipped + 1, Missing };
  if (planned === "") return reply;
  return { ...reply, Deployed: await rollBackStack(work, rollback, !Unattended) };
}
