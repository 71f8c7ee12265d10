import { containersIn, MAIN_CONTAINER, withTask } from "../contract/api/extra-containers.ts";
import { withSiteSecrets } from "../contract/sites/site-secrets.ts";
import { withPortLabels } from "../contract/api/port-labels.ts";
import { isSwarmError } from "../lib/errors.ts";
import { isSkepLabel, optionOf, unknownLabel } from "../contract/options/labels.ts";
import { SERVICE_OPTIONS } from "../contract/options/table.ts";
import type { ServiceSpec } from "../contract/api/service-types.ts";
import type { Build } from "./build.ts";
import { containerSpec } from "./container.ts";
import { modeOf, placementOf, resourcesOf, restartPolicy, updateConfig } from "./deploy.ts";
import { endpointOf, networksOf } from "./endpoint.ts";
import { dependenciesOf } from "./dependencies.ts";
import { withKeys, type KeyFacts } from "./keys/index.ts";
import { refuseUnenforceable, UNSUPPORTED } from "./keys/unsupported.ts";
import { serviceNameOf } from "./objects.ts";
import { pick } from "./present.ts";
import { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";
import { DEPENDS_LABEL, IMAGE_LABEL, STACK_LABEL } from "../contract/api/labels.ts";
import { deployCommand } from "../contract/deploy-command.ts";

/** {@link IMAGE_LABEL} for any container of a service. */
export function imageLabel(container: string): string {
  return container === MAIN_CONTAINER ? IMAGE_LABEL : `${IMAGE_LABEL}.${container}`;
}

/** The spec with an {@link imageLabel} for each container that names an image. */
export function withImageLabels(spec: ServiceSpec): ServiceSpec {
  const Labels = { ...spec.Labels };
  for (const [name, { TaskTemplate }] of containersIn(spec))
    if (TaskTemplate.ContainerSpec?.Image)
      Labels[imageLabel(name)] = TaskTemplate.ContainerSpec.Image;
  return { ...spec, Labels };
}

/**
 * The spec of a service in Docker's JSON: what `docker stack deploy` sends, plus the dependencies of `depends_on` and
 * the keys that `docker stack` ignores (`keys/`).
 */
export function serviceSpec(
  key: string,
  service: Section,
  context: ServiceContext,
  build?: Build,
): { readonly spec: ServiceSpec; readonly facts: KeyFacts } {
  const { stack } = context;
  const deploy = service.section("deploy") ?? emptySection(service, "deploy", context);
  const image =
    build?.image ??
    service.text("image") ??
    (service.value("build") && context.builtImage(key)) ??
    "";
  const withBuild = `${deployCommand(context.isCompose)} --build`;
  if (image === "") {
    const hint =
      service.value("build") === undefined ? "" : `: name one, or build it with ${withBuild}`;
    service.error("image", `each service needs an image${hint}`);
  }
  service.value("profiles");
  const { volumes_from: _, ...inSidecar } = UNSUPPORTED;
  const { container_name: __, links: ___, ...withNames } = UNSUPPORTED;
  const ofOwner = context.isCompose ? withNames : UNSUPPORTED;
  service.ignore(context.ownerOf(key) === key ? ofOwner : inSidecar);
  refuseUnenforceable(service);
  service.value("volumes_from");
  if (!build) service.ignore({ build: `has no effect without ${withBuild}` });
  const update = updateConfig(deploy.section("update_config"));
  const rollback = updateConfig(deploy.section("rollback_config"));
  const dependencies = dependenciesOf(key, service, context);
  const logging = service.section("logging");
  const logDriver = logging && {
    ...pick("Name", logging.text("driver")),
    Options: logging.labels("options"),
  };
  logging?.finish();
  const resources = resourcesOf(deploy.section("resources"));
  const restart = restartPolicy(service, deploy);
  const spec: ServiceSpec = {
    Name: serviceNameOf(stack, key),
    Labels: {
      ...deploy.labels("labels"),
      ...(dependencies !== "" && { [DEPENDS_LABEL]: dependencies }),
      [STACK_LABEL]: stack,
      [IMAGE_LABEL]: image,
    },
    TaskTemplate: {
      ContainerSpec: containerSpec(service, image, context),
      ...(logDriver && { LogDriver: logDriver }),
      Resources: resources,
      ...(restart && { RestartPolicy: restart }),
      Placement: placementOf(deploy.section("placement")),
      Networks: networksOf(key, service, context),
    },
    Mode: modeOf(deploy),
    ...(update && { UpdateConfig: update }),
    ...(rollback && { RollbackConfig: rollback }),
    EndpointSpec: endpointOf(service, deploy, context),
  };
  const skepLabels = Object.keys(spec.Labels ?? {}).filter(isSkepLabel);
  const unknown = skepLabels.find((label) => !optionOf(SERVICE_OPTIONS, label));
  if (unknown) deploy.error("labels", unknownLabel(SERVICE_OPTIONS, unknown));
  const named = withSiteSecrets(spec, (name) => context.file("secrets", name)?.name);
  const result = withKeys(withAddresses(named, service), service, context);
  // A service whose completion another waits for becomes a job, unless the file sets its mode or configures updates,
  // which a job does not have.
  const isOpen = ["mode", "update_config", "rollback_config"].every((one) => !deploy.value(one));
  const job = isOpen && context.isAwaited(key) ? asJob(result.spec) : undefined;
  deploy.finish();
  service.finish();
  return job ? { spec: job, facts: { ...result.facts, isImpliedJob: true } } : result;
}

/** A service that is meant to end, as a job. As in Compose, it is restarted only on request. Undefined if it never ends. */
function asJob(spec: ServiceSpec): ServiceSpec | undefined {
  const { RestartPolicy: policy = { Condition: "none" } } = spec.TaskTemplate;
  const count = spec.Mode?.Replicated?.Replicas ?? 1;
  if ((policy.Condition ?? "any") === "any") return undefined;
  const Mode = { ReplicatedJob: { MaxConcurrent: count, TotalCompletions: count } };
  return { ...withTask(spec, { RestartPolicy: policy }), Mode };
}

function withAddresses(spec: ServiceSpec, service: Section): ServiceSpec {
  try {
    return withPortLabels(spec);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    service.error("ports", error.message);
    return spec;
  }
}

function emptySection(parent: Section, key: string, { problems }: ServiceContext): Section {
  const mapping = { kind: "mapping", entries: new Map(), at: parent.at } as const;
  return new Section(mapping, `${parent.path}.${key}`, problems);
}
