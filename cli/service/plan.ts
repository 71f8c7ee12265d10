import type { Api } from "../../client/api.ts";
import type { ServicePlan } from "../../lib/docker-api/skep-types.ts";
import type { Context } from "../context.ts";
import { planText } from "../render/forecast-text.ts";

/** Prints the effects that writing `spec` would have. `id` is the service to be updated. */
export async function printPlan(
  api: Api,
  spec: unknown,
  id: string | undefined,
  context: Context,
): Promise<void> {
  const path = "/skep/v1/services/plan";
  const plan = await api.request<ServicePlan>({
    method: "POST",
    path,
    query: { id },
    body: spec,
  });
  context.out.write(planText(plan));
}
