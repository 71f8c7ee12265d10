/**
 * What a service gets in Compose mode (the rules of `swarm up`) beyond its file: the names that Compose gives it, and
 * safe defaults.
 */
import { withContainer } from "../contract/api/extra-containers.ts";
import { writesData } from "../contract/bind-mount.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { NODE_NETWORKS } from "../contract/api/host-access.ts";
import { COMPOSE_LABEL, STACK_LABEL } from "../contract/api/labels.ts";
import type { ServiceSpec } from "../contract/api/service-types.ts";
import { groupBy } from "../lib/group-by.ts";
import { NS_PER_MS } from "../lib/units.ts";
import { isProcess } from "./keys/edit.ts";
import type { Section } from "./section.ts";
import { mountsIn } from "../contract/views/containers.ts";

/** How long the first new task must run before the others are replaced. */
const MONITOR_NS = 10_000 * NS_PER_MS;

/** The `SERVICE[:ALIAS]` entries of `links`. */
export function linksOf(service: Section): readonly (readonly [name: string, alias: string])[] {
  return service.texts("links").map((link) => {
    const [name = "", alias = name] = link.split(":");
    return [name, alias];
  });
}

/** Gives the names besides its key by which Compose lets others find one of the `services`. */
export function otherNamesIn(
  services: ReadonlyMap<string, Section>,
): (key: string) => readonly string[] {
  const links = groupBy([...services.values()].flatMap(linksOf), ([name]) => name);
  return (key) => {
    const aliases = (links.get(key) ?? []).map(([, alias]) => alias);
    const names = [services.get(key)?.text("container_name"), ...aliases];
    return [...new Set(names)].flatMap((name) => (name && name !== key ? name : []));
  };
}

function usesNodeNetwork({ TaskTemplate: { Networks = [] } }: ServiceSpec): boolean {
  return Networks.some(({ Target = "" }) => NODE_NETWORKS.includes(Target));
}

/** Whether the service belongs to its machine, or reaches the others through it. */
function needsOneMachine(spec: ServiceSpec): boolean {
  const hasSocket = mountsIn(spec).some(({ Source = "" }) => Source.endsWith("/docker.sock"));
  const hasDevices = Boolean(spec.Labels?.["skep.devices"]);
  return Boolean(spec.Mode?.Replicated) && (hasSocket || hasDevices || usesNodeNetwork(spec));
}

/** Whether the service is in a stack that stays on one machine, because some service of it needs that. */
export function keepsToOneMachine({ Labels }: ServiceSpec): boolean {
  return Labels?.["skep.affinity"] === `${STACK_LABEL}=${Labels?.[STACK_LABEL]}`;
}

/**
 * Compose never ends an unhealthy container, but a swarm does. So the health check gets a start period of at least the
 * default deadline of an update: until then, failed checks do not count before the first success.
 */
function withStartPeriod(container: ServiceSpec): ServiceSpec {
  const { Healthcheck: check = {} } = container.TaskTemplate.ContainerSpec ?? {};
  if (check.Test?.[0] === "NONE") return container;
  const StartPeriod = Math.max(check.StartPeriod ?? 0, DEFAULTS.updateDeadlineMs * NS_PER_MS);
  return withContainer(container, { Healthcheck: { ...check, StartPeriod } });
}

/** Whether a task has something of its node that a second one cannot have at the same time. */
export function claimsNode(spec: ServiceSpec): boolean {
  const hasHostPort = spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === "host");
  return Boolean(hasHostPort || usesNodeNetwork(spec) || spec.Labels?.["skep.devices"]);
}

function withUpdateDefaults(spec: ServiceSpec): ServiceSpec {
  const isExclusive =
    claimsNode(spec) || mountsIn(spec).some((mount) => writesData(mount, spec.Labels));
  const common = {
    Parallelism: 1,
    MaxFailureRatio: 0,
    Order: isExclusive ? "stop-first" : "start-first",
  };
  return {
    ...spec,
    UpdateConfig: {
      ...common,
      FailureAction: "rollback",
      Monitor: MONITOR_NS,
      ...spec.UpdateConfig,
    },
    RollbackConfig: { ...common, ...spec.RollbackConfig },
  };
}

/** The fields and labels that {@link withComposeDefaults} has added to `written`, which gave `spec`. */
export function inferredIn(spec: ServiceSpec, written: ServiceSpec | undefined): readonly string[] {
  const added = (key: "Labels" | "UpdateConfig" | "RollbackConfig"): readonly string[] =>
    Object.keys(spec[key] ?? {})
      .filter((field) => field !== COMPOSE_LABEL && !Object.hasOwn(written?.[key] ?? {}, field))
      .map((field) => `${key}.${field}`);
  return [...added("Labels"), ...added("UpdateConfig"), ...added("RollbackConfig")];
}

/** Adds the defaults of Compose mode, wherever the files say nothing else. `all` are the services of the stack. */
export function withComposeDefaults(
  specs: readonly ServiceSpec[],
  stack: string,
  all: readonly ServiceSpec[] = specs,
): readonly ServiceSpec[] {
  const together = all.some(needsOneMachine) && { "skep.affinity": `${STACK_LABEL}=${stack}` };
  return specs.map((spec) => {
    // Services with one replica are also made sticky (they wait for their node) if the stack must stay on one machine.
    // A drain or a lost node would otherwise take them away from the service that has to stay.
    const follows =
      together &&
      spec.Labels?.["skep.affinity"] === undefined &&
      (spec.Mode?.Replicated?.Replicas ?? 1) === 1;
    const stays = spec.Mode?.Replicated && (follows || needsOneMachine(spec));
    const own = {
      ...together,
      ...(stays && { "skep.volume": "sticky" }),
    };
    const Labels = { ...own, ...spec.Labels, [COMPOSE_LABEL]: "true" };
    if (!spec.Mode?.Replicated && !spec.Mode?.Global) return { ...spec, Labels };
    const updated = withUpdateDefaults({ ...spec, Labels });
    return isProcess(spec) ? updated : withStartPeriod(updated);
  });
}
