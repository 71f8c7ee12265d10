import { send, type Api } from "../../client/api.ts";
import { quotaLines } from "../../lib/docker-api/quotas.ts";
import type { Context } from "../context.ts";
import { planText } from "../render/forecast-text.ts";
import type { ServiceSpec } from "../../lib/docker-api/service-types.ts";

/** Prints a dry run of `spec`. `id` identifies the service to update. */
export async function printPlan(
  api: Api,
  spec: ServiceSpec,
  id: string | undefined,
  context: Context,
): Promise<void> {
  const plan = await send(api, "POST /skep/v1/services/plan", { query: { id }, body: spec });
  context.out.write(planText(plan));
  for (const line of quotaLines(plan.Quota)) context.out.write(`${line}\n`);
}
