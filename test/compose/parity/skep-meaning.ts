/** Translates a loaded stack back to Compose's keys. */
import { join, resolve } from "node:path";
import type { Build } from "../../../compose/build.ts";
import type { Stack } from "../../../compose/load.ts";
import { parseBytes } from "../../../lib/units.ts";
import {
  asSet,
  beyondPatience,
  distinct,
  flattened,
  mapValues,
  type Json,
  type Meaning,
} from "./meaning.ts";

const CONDITIONS: Json = {
  started: "service_started",
  healthy: "service_healthy",
  completed: "service_completed_successfully",
};
const MODES: Json = {
  Replicated: "replicated",
  Global: "global",
  ReplicatedJob: "replicated-job",
  GlobalJob: "global-job",
};

const entriesOf = (label?: string): string[] => label?.split(",") ?? [];
const pairsOf = (entries: readonly string[] = []): Json =>
  Object.fromEntries(entries.map((entry) => entry.split(/=(.*)/s, 2)));
/** The manager renders each variable as a template. */
const environmentOf = (entries?: readonly string[]): Json =>
  pairsOf(entries?.map((entry) => entry.replaceAll('{{"{{"}}', "{{")));
const ownLabels = (labels: Json = {}): Json =>
  Object.fromEntries(
    Object.entries(labels).filter(([key]) => !/^(skep|com\.docker\.stack)\./.test(key)),
  );
/** `MaxAttempts` becomes `max_attempts`. */
const snakeCased = (map: Json = {}): Json =>
  Object.fromEntries(
    Object.entries(map ?? {}).map(([key, value]) => [
      key.replaceAll(/\B[A-Z]/g, "_$&").toLowerCase(),
      value,
    ]),
  );

function buildOf({ context, options, variables, secrets = [] }: Build): Json {
  const all = (flag: string) =>
    options.filter((one) => one.startsWith(`--${flag}=`)).map((one) => one.slice(flag.length + 3));
  return {
    context: context.startsWith("/") ? resolve(context) : context,
    dockerfile: context.startsWith("/")
      ? resolve(context, all("file")[0] ?? "Dockerfile")
      : (all("file")[0] ?? "Dockerfile"),
    target: all("target")[0],
    network: all("network")[0],
    shm_size: all("shm-size").map(parseBytes)[0],
    no_cache: options.includes("--no-cache"),
    no_cache_filter: all("no-cache-filter"),
    pull: options.includes("--pull"),
    args: { ...pairsOf(all("build-arg")), ...variables },
    labels: pairsOf(all("label")),
    additional_contexts: pairsOf(all("build-context")),
    extra_hosts: asSet(all("add-host").map((host) => host.replace(":", "="))),
    secrets: asSet(secrets.map(({ id }) => id)),
    ssh: asSet(all("ssh")),
    tags: asSet(all("tag")),
    cache_from: asSet(all("cache-from")),
    cache_to: asSet(all("cache-to")),
    platforms: asSet(all("platform")),
  };
}

function mountOf(mount: Json, stack: Stack): Json {
  const {
    Type: type,
    Source: source,
    ReadOnly: read_only,
    BindOptions: bind,
    VolumeOptions: volume,
    TmpfsOptions: tmpfs,
  } = mount;
  const directory = stack.compose?.directories.find((one) => one.volume === source);
  if (directory)
    return { type: "bind", source: join(directory.path, volume.Subpath ?? ""), read_only };
  // A volume without a name gets one for each replica.
  const isUnnamed = /\.[\da-f]{8}\.\{\{\.Task\.Slot\}\}$/.test(source ?? "");
  return {
    type,
    source: isUnnamed ? undefined : source,
    read_only,
    consistency: mount.Consistency,
    bind: { propagation: bind?.Propagation, recursive: bind?.NonRecursive && "disabled" },
    volume: volume && {
      nocopy: volume.NoCopy,
      subpath: volume.Subpath,
      external: !volume.Labels,
      labels: ownLabels(volume.Labels),
      driver: volume.DriverConfig?.Name,
      driver_opts: volume.DriverConfig?.Options,
    },
    tmpfs: {
      size: tmpfs?.SizeBytes,
      mode: tmpfs?.Mode,
      flags: tmpfs?.Options?.map((one: string[]) => one.join("=")),
    },
    image: { subpath: mount.ImageOptions?.Subpath },
  };
}

function filesOf({ Secrets = [], Configs = [] }: Json, stack: Stack): Json {
  const entries = [...Secrets, ...Configs.filter(({ File }: Json) => File)].map(
    ({ File, SecretName, ConfigName }) => {
      const { key, name, isExternal, labels, data, driver, templating } = (
        SecretName ? stack.secrets : stack.configs
      ).find((one) => one.name === (SecretName ?? ConfigName))!;
      const content = Buffer.from(data).toString();
      const isSentAlong = key === name && !isExternal;
      const declared = {
        name,
        external: isExternal,
        labels: ownLabels(labels),
        driver: driver?.Name,
        driver_opts: driver?.Options,
        template_driver: templating?.Name,
        uid: Number(File.UID),
        gid: Number(File.GID),
        mode: File.Mode,
      };
      return [
        resolve(SecretName ? "/run/secrets" : "/", File.Name),
        { content, ...(!isSentAlong && declared) },
      ];
    },
  );
  return Object.fromEntries(entries);
}

function networkOf({ Target, Aliases, DriverOpts }: Json, stack: Stack): [string, Json] {
  const { "com.docker.network.endpoint.ifname": interface_name, ...driver_opts } = DriverOpts ?? {};
  const { isExternal, create }: Json = stack.networks.find(({ name }) => name === Target) ?? {};
  const created = create && {
    driver: create.Driver,
    driver_opts: create.Options,
    labels: ownLabels(create.Labels),
    internal: create.Internal,
    attachable: create.Attachable,
    enable_ipv6: create.EnableIPv6,
    ipam: {
      driver: create.IPAM?.Driver,
      config: mapValues(create.IPAM?.Config, (one) => ({
        subnet: one.Subnet,
        gateway: one.Gateway,
        ip_range: one.IPRange,
        aux_addresses: one.AuxiliaryAddresses,
      })),
    },
  };
  return [
    Target,
    {
      joined: true,
      aliases: asSet(Aliases),
      interface_name,
      driver_opts,
      network: isExternal ? { external: true } : created,
    },
  ];
}

function portsOf({ EndpointSpec, Labels }: Json): Json {
  const entries = (EndpointSpec.Ports ?? []).flatMap(
    ({ PublishedPort = 0, TargetPort, Protocol = "tcp", PublishMode = "ingress" }: Json) =>
      entriesOf(
        Labels[`skep.publish.${PublishedPort || `target.${TargetPort}`}/${Protocol}`] ?? "0.0.0.0",
      )
        .map((address) => `${address}:${PublishedPort}:${TargetPort}/${Protocol}`)
        .map((port) => [port, { mode: PublishMode }]),
  );
  const ports: Json = {};
  // The manager refuses a port that is published twice.
  for (const [port, fields] of entries) ports[port] = { ...fields, repeated: port in ports };
  return ports;
}

function securityOf({
  NoNewPrivileges,
  Seccomp,
  AppArmor,
  SELinuxContext,
}: Json): readonly string[] {
  const options = [
    NoNewPrivileges && "no-new-privileges",
    Seccomp && `seccomp=${Seccomp.Mode}`,
    AppArmor?.Mode === "disabled" && "apparmor=unconfined",
    SELinuxContext?.Disable && "label=disable",
  ];
  return asSet(options.filter(Boolean));
}

function containerOf(
  { TaskTemplate: { ContainerSpec: spec, Resources = {}, LogDriver }, Labels = {} }: Json,
  stack: Stack,
): Json {
  const { Limits = {}, Reservations = {}, SwapBytes } = Resources;
  const generic = (Reservations.GenericResources ?? []).map(
    (one: Json) => one.DiscreteResourceSpec,
  );
  const host = (name: string) => entriesOf(Labels["skep.host-namespaces"]).includes(name) && "host";
  const capabilities = (names?: string[]) => asSet(names?.map((name) => name.replace("CAP_", "")));
  const hooks = (label: string) =>
    mapValues(JSON.parse(Labels[label] ?? "[]"), (hook) => ({
      command: hook.Command,
      user: hook.User,
      working_dir: hook.Dir,
      privileged: hook.Privileged,
      environment: environmentOf(hook.Env),
    }));
  const build = stack.builds?.find(({ image }) => image === spec.Image);
  const check = spec.Healthcheck ?? {};
  return {
    image: spec.Image,
    build: build && buildOf(build),
    entrypoint: spec.Command,
    command: spec.Args,
    environment: environmentOf(spec.Env),
    labels: ownLabels(spec.Labels),
    hostname: spec.Hostname,
    user: spec.User,
    working_dir: spec.Dir,
    init: spec.Init,
    tty: spec.TTY,
    stdin_open: spec.OpenStdin,
    read_only: spec.ReadOnly,
    isolation: spec.Isolation,
    oom_score_adj: spec.OomScoreAdj,
    stop_signal: spec.StopSignal,
    stop_grace_period: spec.StopGracePeriod,
    sysctls: spec.Sysctls,
    cap_add: capabilities(spec.CapabilityAdd),
    cap_drop: capabilities(spec.CapabilityDrop),
    group_add: asSet(spec.Groups),
    dns: distinct(spec.DNSConfig?.Nameservers),
    dns_search: distinct(spec.DNSConfig?.Search),
    dns_opt: distinct(spec.DNSConfig?.Options),
    extra_hosts: asSet(spec.Hosts?.map((line: string) => line.split(" ").toReversed().join("="))),
    credential_spec: snakeCased(spec.Privileges?.CredentialSpec),
    security_opt: securityOf(spec.Privileges ?? {}),
    healthcheck:
      check.Test?.[0] === "NONE"
        ? { test: check.Test }
        : { ...snakeCased(check), start_period: beyondPatience(check.StartPeriod) },
    ulimits: Object.fromEntries(
      (spec.Ulimits ?? []).map(({ Name, Soft, Hard }: Json) => [Name, { soft: Soft, hard: Hard }]),
    ),
    volumes: Object.fromEntries(
      (spec.Mounts ?? []).map((mount: Json, at: number, all: Json[]) => [
        resolve(mount.Target),
        // The engine refuses two mounts at one path.
        {
          ...mountOf(mount, stack),
          repeated: all
            .slice(0, at)
            .some(({ Target }) => resolve(Target) === resolve(mount.Target)),
        },
      ]),
    ),
    files: filesOf(spec, stack),
    logging: { driver: LogDriver?.Name, options: LogDriver?.Options },
    privileged: Labels["skep.privileged"],
    cgroup: host("cgroup"),
    ipc: host("ipc"),
    pid: host("pid"),
    uts: host("uts"),
    userns_mode: host("user"),
    devices: asSet(
      entriesOf(Labels["skep.devices"]).map((device) => {
        const [source = "", target = source, permissions = "rwm"] = device.split(":");
        return source.startsWith("/") ? `${source}:${target}:${permissions}` : device;
      }),
    ),
    device_cgroup_rules: asSet(entriesOf(Labels["skep.device-cgroup-rules"])),
    gpus: generic.find(({ Kind }: Json) => Kind === "gpu")?.Value,
    mem_swappiness: Resources.MemorySwappiness,
    memswap_limit: SwapBytes >= 0 ? SwapBytes + Limits.MemoryBytes : SwapBytes,
    post_start: hooks("skep.post-start"),
    pre_stop: hooks("skep.pre-stop"),
    pre_start: mapValues(JSON.parse(Labels["skep.pre-start"] ?? "[]"), (step) =>
      containerOf(step, stack),
    ),
    deploy: {
      resources: {
        limits: { cpus: Limits.NanoCPUs / 1e9, memory: Limits.MemoryBytes, pids: Limits.Pids },
        reservations: {
          cpus: Reservations.NanoCPUs / 1e9,
          memory: Reservations.MemoryBytes,
          generic_resources: asSet(
            generic
              .filter(({ Kind }: Json) => Kind !== "gpu")
              .map(({ Kind, Value }: Json) => `${Kind}=${Value}`),
          ),
        },
      },
    },
  };
}

function serviceOf(spec: Json, stack: Stack): Json {
  const {
    Labels,
    Mode,
    TaskTemplate: { Networks, Placement, RestartPolicy },
  } = spec;
  const container = containerOf(spec, stack);
  const [mode = ""] = Object.keys(Mode);
  const dependencies = entriesOf(Labels["skep.depends-on"]).map((entry) => {
    const [name = "", condition = "started"] = entry.split(":");
    return [name.slice(stack.name.length + 1), CONDITIONS[condition]];
  });
  return {
    ...container,
    depends_on: Object.fromEntries(dependencies),
    networks: Object.fromEntries(Networks.map((network: Json) => networkOf(network, stack))),
    ports: portsOf(spec),
    deploy: {
      ...container.deploy,
      mode: MODES[mode],
      replicas: mode.startsWith("Global")
        ? undefined
        : (Mode[mode].Replicas ?? Mode[mode].TotalCompletions ?? 1),
      labels: ownLabels(Labels),
      endpoint_mode: spec.EndpointSpec.Mode,
      restart_policy: { condition: "any", ...snakeCased(RestartPolicy) },
      update_config: snakeCased(spec.UpdateConfig),
      rollback_config: snakeCased(spec.RollbackConfig),
      placement: {
        constraints: asSet(Placement.Constraints),
        preferences: asSet(
          Placement.Preferences?.map(({ Spread }: Json) => Spread.SpreadDescriptor),
        ),
        max_replicas_per_node: Placement.MaxReplicas,
      },
    },
  };
}

export function skepMeaning(stack: Stack): Meaning {
  const services = stack.services.flatMap((spec) => [
    [spec.Name!.slice(stack.name.length + 1), serviceOf(spec, stack)],
    ...JSON.parse(spec.Labels?.["skep.sidecars"] ?? "[]").map((sidecar: Json) => [
      sidecar.Name,
      { ...containerOf(sidecar, stack), network_mode: "sidecar" },
    ]),
  ]);
  return flattened({ name: stack.name, services: Object.fromEntries(services) });
}
