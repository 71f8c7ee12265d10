import type { Api } from "../../client/api.ts";
import { quotaLines } from "../../contract/api/quotas.ts";
import type { Context } from "../context.ts";
import { planText } from "../render/forecast-text.ts";
import type { ServiceSpec, Service } from "../../contract/api/service-types.ts";
import { planService } from "../../client/calls/services.ts";

/** Prints a dry run of `spec`. `service` is the one to update. */
export async function printPlan(
  api: Api,
  spec: ServiceSpec,
  service: Service | undefined,
  context: Context,
): Promise<void> {
  const plan = await planService(api, service, spec);
  context.out.write(planText(plan));
  for (const line of quotaLines(plan.Quota)) context.out.write(`${line}\n`);
}
