import { failedPrecondition } from "../../lib/errors.ts";
import { replicasOf } from "../../model/scale.ts";
import { make } from "../../proto/codec.ts";
import type { Rpc } from "./context.ts";

export const explainScale: Rpc<"explainScale"> = async ({ store, scalePlan }, { ref }) => {
  const service = store.view.service.resolve(ref);
  const name = service.spec?.annotations?.name ?? service.id;
  if (!service.spec?.autoscale)
    throw failedPrecondition(
      `service ${name} is not scaled by load: begin with ` +
        `"swarm service update --autoscale min=1,max=10,cpu=70%,dry-run ${name}"`,
    );
  const replicas = replicasOf(service);
  const plan = scalePlan?.(service.id);
  return make("ExplainScaleResponse", {
    replicas,
    planned: plan?.replicas ?? replicas,
    reason: plan?.reason ?? "the leader has no measurements yet",
    steps: service.loadScale?.steps ?? [],
  });
};
