import { createHash } from "node:crypto";
import type { ObjectChange, ServiceChange, StackPlan } from "../../../contract/api/stack-types.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import { isChanged, newNetworks, removedBy, versionedSpec, type Prepared } from "./prepared.ts";
import { placementsIn } from "./deployed.ts";

const PLAN_ID_CHARS = 12;

/**
 * A digest of all that the plan depends on, except the content of secrets. A plan's ID may appear in a public log, so
 * the random ID of the ingress network salts it against guessing.
 */
function planIdOf({
  stack,
  snapshot,
  versions,
  services,
  pruned,
  replaced,
  plan,
}: Prepared): string {
  const parts = [
    [...snapshot.NetworkNames].find(([, name]) => name === "ingress")?.[0],
    // The services' versions are left out, because they also change with the progress of a rollout.
    snapshot.Services.map(({ ID, Spec }) => [ID, Spec]),
    snapshot.Networks.map(({ Id }) => Id),
    stack.configs.map(({ data }) => Buffer.from(data).toString("base64")),
    [...pruned, ...replaced].map(({ ID }) => ID),
    plan.uploads,
    plan.volumes.map(({ Name, Volume }) => [Name, Volume]),
    services.map((one) => versionedSpec(one, versions)),
    stack.networks,
    [...versions],
    ...services.flatMap(({ name, retry }) => (retry ? name : [])),
  ];
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, PLAN_ID_CHARS);
}

function* objectChanges(prepared: Prepared): Iterable<ObjectChange> {
  const { stack, versions } = prepared;
  for (const { name } of newNetworks(prepared))
    yield { Action: "create", Kind: "network", Name: name, Version: name };
  for (const Kind of ["secret", "config"] as const)
    for (const { name } of stack[`${Kind}s`]) {
      const version = versions.get(`${Kind}s/${name}`);
      if (version?.ID !== "") continue;
      yield {
        Action: version.name === name ? "create" : "update",
        Kind,
        Name: name,
        Version: version.name,
      };
    }
}

/** A plan without the leader's forecast of what happens to the tasks. */
export interface PlanOutline extends Omit<StackPlan, "Services"> {
  readonly Services: readonly Omit<ServiceChange, "Tasks">[];
}

export function outlineOf(prepared: Prepared): PlanOutline {
  const placements = placementsIn(prepared.snapshot);
  return {
    ID: planIdOf(prepared),
    Objects: [...objectChanges(prepared)],
    Services: prepared.services.filter(isChanged).map((one) => ({
      Action: one.service ? "update" : "create",
      Name: one.name,
      Spec: versionedSpec(one, prepared.versions),
      Fields: one.changes,
      ...(one.access && { HostAccess: one.access }),
      ...(one.retry && { Retry: one.retry }),
      Running: placements.get(one.service?.ID ?? "") ?? [],
    })),
    Removed: removedBy(prepared).map(serviceName),
    LeftOver: prepared.leftOver.map(serviceName),
    Effects: prepared.plan.effects,
  };
}
