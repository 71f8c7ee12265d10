import { withPortLabels } from "../lib/docker-api/port-labels.ts";
import { isSwarmError } from "../lib/errors.ts";
import type { ServiceSpec } from "../lib/docker-api/service-types.ts";
import type { Build } from "./build.ts";
import { containerSpec } from "./container.ts";
import { modeOf, placementOf, resourcesOf, restartPolicy, updateConfig } from "./deploy.ts";
import { endpointOf, networksOf } from "./endpoint.ts";
import { dependenciesOf } from "./dependencies.ts";
import { NAMESPACE_LABEL } from "./objects.ts";
import { pick } from "./present.ts";
import { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

/** Label that keeps the image as the file names it; the spec may have it with its digest. */
export const IMAGE_LABEL = "com.docker.stack.image";
/** Label with the services that one waits for. */
export const DEPENDS_LABEL = "skep.depends-on";

/** Compose fields that a swarm ignores, and what to use instead. */
const IGNORED: Readonly<Record<string, string>> = {
  develop: "has no effect in a swarm: it is for work on one machine",
  container_name: "has no effect in a swarm: tasks have names of their own",
  expose: "has no effect in a swarm: services on one network reach all ports of each other",
  links: "has no effect in a swarm: services on one network know each other by name",
  external_links: "has no effect in a swarm",
  network_mode: "has no effect in a swarm: use networks",
  mac_address: "has no effect in a swarm",
  domainname: "has no effect in a swarm",
  cgroup_parent: "has no effect in a swarm",
  cgroup: "has no effect in a swarm",
  cgroupns_mode: "has no effect in a swarm",
  ipc: "has no effect in a swarm",
  pid: "has no effect in a swarm",
  privileged: "has no effect in a swarm: use the label skep.privileged under deploy.labels",
  devices: "has no effect in a swarm: use the label skep.devices under deploy.labels",
  gpus: "has no effect in a swarm: use deploy.resources.reservations.generic_resources",
  runtime: "has no effect in a swarm",
  security_opt: "has no effect in a swarm",
  shm_size: "has no effect in a swarm: mount a tmpfs of that size at /dev/shm",
  tmpfs: "has no effect in a swarm: use volumes, with type: tmpfs",
  userns_mode: "has no effect in a swarm",
  uts: "has no effect in a swarm",
  pull_policy: "has no effect in a swarm: each node pulls what it lacks",
  pull_refresh_after: "has no effect in a swarm",
  platform: "has no effect in a swarm: use a constraint on node.platform.arch",
  scale: "has no effect in a swarm: use deploy.replicas",
  attach: "has no effect in a swarm",
  storage_opt: "has no effect in a swarm",
  volume_driver: "has no effect in a swarm: name the driver under the top-level volumes",
  volumes_from: "has no effect in a swarm: name the same volumes in both services",
  cpus: "has no effect in a swarm: use deploy.resources.limits.cpus",
  cpu_shares: "has no effect in a swarm: use deploy.resources",
  cpu_quota: "has no effect in a swarm: use deploy.resources",
  cpu_count: "has no effect in a swarm: use deploy.resources",
  cpu_percent: "has no effect in a swarm: use deploy.resources",
  cpu_period: "has no effect in a swarm: use deploy.resources",
  cpu_rt_period: "has no effect in a swarm",
  cpu_rt_runtime: "has no effect in a swarm",
  cpuset: "has no effect in a swarm",
  mem_limit: "has no effect in a swarm: use deploy.resources.limits.memory",
  mem_reservation: "has no effect in a swarm: use deploy.resources.reservations.memory",
  mem_swappiness: "has no effect in a swarm",
  memswap_limit: "has no effect in a swarm",
  oom_kill_disable: "has no effect in a swarm",
  pids_limit: "has no effect in a swarm: use deploy.resources.limits.pids",
  blkio_config: "has no effect in a swarm",
  device_cgroup_rules: "has no effect in a swarm",
  dns_opt: "has no effect in a swarm",
  group_add: "has no effect in a swarm",
  annotations: "has no effect in a swarm: use labels",
  pre_start: "has no effect in a swarm: use a job and depends_on",
  post_start: "has no effect in a swarm",
  pre_stop: "has no effect in a swarm",
  provider: "has no effect in a swarm",
  models: "has no effect in a swarm",
  use_api_socket: "has no effect in a swarm",
  label_file: "has no effect in a swarm: use labels",
};

/** The spec of a service in Docker's JSON: what `docker stack deploy` sends, and the gates of `depends_on`. */
export function serviceSpec(
  key: string,
  service: Section,
  context: ServiceContext,
  build?: Build,
): ServiceSpec {
  const { stack } = context;
  const deploy = service.section("deploy") ?? emptySection(service, "deploy", context);
  const image = build?.image ?? service.text("image") ?? "";
  if (image === "") {
    const hint =
      service.value("build") === undefined
        ? ""
        : ": name one, or build it with swarm stack deploy --build";
    service.error("image", `each service needs an image${hint}`);
  }
  service.value("profiles");
  service.ignore(IGNORED);
  if (!build) service.ignore({ build: "has no effect without swarm stack deploy --build" });
  const update = updateConfig(deploy.section("update_config"));
  const rollback = updateConfig(deploy.section("rollback_config"));
  const dependencies = dependenciesOf(service, context);
  const logging = service.section("logging");
  const logDriver = logging && {
    ...pick("Name", logging.text("driver")),
    Options: logging.labels("options"),
  };
  logging?.finish();
  const resources = resourcesOf(deploy.section("resources"));
  const restart = restartPolicy(service, deploy);
  const spec: ServiceSpec = {
    Name: `${stack}_${key}`,
    Labels: {
      ...deploy.labels("labels"),
      ...(dependencies !== "" && { [DEPENDS_LABEL]: dependencies }),
      [NAMESPACE_LABEL]: stack,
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
  deploy.finish();
  service.finish();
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
