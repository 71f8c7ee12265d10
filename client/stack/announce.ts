import type { Service } from "../../contract/api/service-types.ts";
import type { PlanEffect } from "../../contract/api/stack-types.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { inOrder } from "../../contract/views/dependencies.ts";
import type { StackWork } from "./steps.ts";

/** Reports the services that a deployment or rollback has removed, each before those that it depends on. */
export function announceRemovals({ onStep }: StackWork, services: readonly Service[]): void {
  for (const service of inOrder(services, ({ Spec }) => Spec).toReversed())
    onStep({ Action: "remove", Kind: "service", Name: serviceName(service), ID: service.ID });
}

/** Says what a user has to know even without a plan. */
export function announceEffects({ onWarning }: StackWork, effects: readonly PlanEffect[]): void {
  for (const { Weight, Text } of effects) if (Weight !== "routine") onWarning(Text);
}
