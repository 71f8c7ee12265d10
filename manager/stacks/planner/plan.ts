import { createHash } from "node:crypto";
import type { ObjectChange, ServiceChange, StackPlan } from "../../../contract/api/stack-types.ts";
import type { Stack } from "../../../compose/load.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import type { ServicePlan } from "../../../contract/api/skep-types.ts";
import type { Task } from "../../../contract/api/types.ts";
import { send, type Api } from "../../../client/api.ts";
import { nodeName, serviceName, tasksByService } from "../../../contract/views/swarm.ts";
import type { Work } from "../../../client/work.ts";
import { withVersions } from "./file-versions.ts";
import { newKeyWarnings } from "./keys.ts";
import { prepare, type DeployOptions } from "./prepare.ts";
import { judgeable, namesakeOf, removedBy, type Prepared } from "./prepared.ts";
import { listTasks } from "../../../client/calls/tasks.ts";
import { planService } from "../../../client/calls/services.ts";

const PLAN_ID_CHARS = 12;

/**
 * The content of secrets is left out. The id of the ingress network, which is random, keeps others from guessing the
 * rest: a plan's id may appear in a public log.
 */
export function planIdOf({
  stack,
  present,
  versions,
  services,
  pruned,
  replaced,
  plan,
}: Prepared): string {
  const parts = [
    [...present.networkNames].find(([, name]) => name === "ingress")?.[0],
    // Not their versions, which also change with the progress of a rollout.
    present.services.map(({ ID, Spec }) => [ID, Spec]),
    present.networks.map(({ Id }) => Id),
    stack.configs.map(({ data }) => Buffer.from(data).toString("base64")),
    [...pruned, ...replaced].map(({ ID }) => ID),
    plan.uploads,
    plan.volumes.map(({ Name, Volume }) => [Name, Volume]),
    services.map(({ spec }) => withVersions(spec, versions)),
    stack.networks,
    [...versions],
    ...services.flatMap(({ name, retry }) => (retry ? name : [])),
  ];
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, PLAN_ID_CHARS);
}

function* objectChanges({ stack, present, versions }: Prepared): Iterable<ObjectChange> {
  const known = new Set(present.networks.map(({ Name }) => Name));
  for (const { name, isExternal } of stack.networks)
    if (!isExternal && !known.has(name))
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

/** Where the tasks of services are, by service id. */
export async function readPlaces(
  api: Api,
  services: readonly Service[],
): Promise<ReadonlyMap<string, ServicePlan["Placements"]>> {
  if (services.length === 0) return new Map();
  const filters = { service: services.map(({ ID }) => ID), "desired-state": ["running"] };

  const [tasks, nodes] = await Promise.all([listTasks(api, filters), send(api, "GET /nodes")]);
  const names = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  const placesOf = (own: readonly Task[]): ServicePlan["Placements"] => {
    const counts = new Map<string, number>();
    for (const { NodeID = "" } of own)
      if (names.has(NodeID)) counts.set(NodeID, (counts.get(NodeID) ?? 0) + 1);
    return [...counts].map(([NodeID, Tasks]) => ({
      NodeID,
      Hostname: names.get(NodeID) ?? "",
      Tasks,
    }));
  };
  return new Map([...tasksByService(tasks)].map(([id, own]) => [id, placesOf(own)]));
}

/**
 * Determines what deploying `stack` would change. Writes nothing.
 * @throws SwarmError `invalid` with every error, each with its place in the files
 */
export async function planStack(
  work: Work,
  stack: Stack,
  options: DeployOptions,
): Promise<StackPlan> {
  const { api } = work;
  const prepared = await prepare(work, stack, options);
  for (const warning of newKeyWarnings(prepared)) work.onWarning(warning);
  const places = await readPlaces(api, prepared.present.services);
  const Services: ServiceChange[] = [];
  for (const one of prepared.services) {
    const { name, spec, service, changes, access, retry } = one;
    if (service && changes.length === 0 && !retry) continue;
    const Tasks = await planService(api, namesakeOf(one, prepared), judgeable(spec, prepared));
    Services.push({
      Action: service ? "update" : "create",
      Name: name,
      Spec: withVersions(spec, prepared.versions),
      Fields: changes,
      ...(access && ({ HostAccess: access } satisfies Partial<ServiceChange>)),
      ...(retry && ({ Retry: retry } satisfies Partial<ServiceChange>)),
      Tasks,
      Running: places.get(service?.ID ?? "") ?? [],
    });
  }
  return {
    ID: planIdOf(prepared),
    Objects: [...objectChanges(prepared)],
    Services,
    Removed: removedBy(prepared).map(serviceName),
    LeftOver: prepared.leftOver.map(serviceName),
    Effects: prepared.plan.effects,
  };
}
