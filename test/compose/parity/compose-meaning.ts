/** Translates the output of `docker compose config`. A key that is not named here is passed on, so Skep must have it too. */
import fs from "node:fs";
import { join, relative, resolve } from "node:path";
import {
  asSet,
  beyondPatience,
  distinct,
  flattened,
  mapValues,
  type Json,
  type Meaning,
} from "./meaning.ts";

const NS: Json = { ns: 1, µs: 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 3600e9 };
const RESTARTS: Json = { no: "none", always: "any", "unless-stopped": "any" };
const ARCHITECTURES: Json = { amd64: "x86_64", arm64: "aarch64" };
const CONDITIONS = ["service_started", "service_healthy", "service_completed_successfully"];

const nanoseconds = (text?: string): number | undefined =>
  text === undefined
    ? undefined
    : [...text.matchAll(/([\d.]+)(\D+)/g)].reduce(
        (sum, [, n, unit]) => sum + Number(n) * NS[unit!],
        0,
      );
const withDurations = (map: Json): Json =>
  mapValues(map, (value, key) =>
    /^(delay|window|monitor|interval|timeout|start_\w+)$/.test(key) ? nanoseconds(value) : value,
  );
/** A limit of -1 is none. */
const limit = (value: Json): number | undefined => (Number(value) > 0 ? Number(value) : undefined);
const isWithin = (path: string, dir: string): boolean => !relative(dir, path).startsWith("..");
const isFile = (path: string): boolean => fs.existsSync(path) && fs.statSync(path).isFile();
const dashed = (name: string): string => name.replaceAll(".", "-");
const capabilities = (names: readonly string[] = []) =>
  asSet(names.map((name) => name.toUpperCase().replace(/^CAP_/, "")));

function filesBelow(path: string): readonly string[] {
  if (isFile(path)) return [path];
  return fs.existsSync(path)
    ? fs.readdirSync(path).flatMap((name) => filesBelow(join(path, name)))
    : [];
}

function tmpfsOf(text: string): [string, Json] {
  const [path = "", given = ""] = text.split(":");
  const options = given.split(",");
  const [, digits = 0, unit = ""] = /size=(\d+)([kmg]?)/i.exec(given) ?? [];
  const tmpfs = {
    size: Number(digits) * 1024 ** ["", "k", "m", "g"].indexOf(unit.toLowerCase()),
    mode: Number.parseInt(/mode=(\d+)/.exec(given)?.[1] ?? "0", 8),
    flags: options.filter((one) => !/^(size=.*|mode=.*|ro|rw|noexec|nosuid|nodev|)$/.test(one)),
  };
  return [resolve(path), { type: "tmpfs", read_only: options.includes("ro"), tmpfs }];
}

function buildOf({ context, dockerfile, extra_hosts, ssh, ...rest }: Json): Json {
  return {
    ...rest,
    context,
    dockerfile: context.startsWith("/") ? resolve(context, dockerfile ?? "Dockerfile") : dockerfile,
    extra_hosts: asSet(extra_hosts),
    secrets: asSet(rest.secrets?.map(({ source, target }: Json) => target ?? source)),
    ssh: asSet(ssh?.map((one: string) => one.replace(": ", "="))),
    tags: asSet(rest.tags),
    cache_from: asSet(rest.cache_from),
    cache_to: asSet(rest.cache_to),
    platforms: asSet(rest.platforms),
  };
}

/** Compose chooses one port of a published range. A swarm publishes them all. */
function portsOf(ports: readonly Json[] = []): Json {
  return Object.fromEntries(
    ports.flatMap(({ target, published, protocol, host_ip = "0.0.0.0", ...rest }) => {
      const [first = 0, last = first] = String(published ?? 0)
        .split("-")
        .map(Number);
      return Array.from({ length: last - first + 1 }, (_, at) => [
        `${host_ip === "::" ? "0.0.0.0" : host_ip}:${first + at}:${target}/${protocol.toLowerCase()}`,
        rest,
      ]);
    }),
  );
}

function devicesOf({ devices = [], gpus = [], deploy }: Json): Json {
  const requests: Json[] = [...gpus, ...(deploy?.resources?.reservations?.devices ?? [])];
  const shared = requests.flatMap(({ device_ids, count, driver }) =>
    (device_ids ?? (count > 0 ? [] : ["all"])).map((id: string) =>
      driver === "cdi" ? id : `nvidia.com/gpu=${id}`,
    ),
  );
  const paths = devices.map(({ source, target, permissions }: Json) =>
    source.startsWith("/")
      ? `${resolve(source)}:${resolve(target || source)}:${permissions || "rwm"}`
      : source,
  );
  return {
    devices: asSet([...paths, ...shared]),
    gpus: requests.reduce((sum, { count }) => sum + (limit(count) ?? 0), 0),
  };
}

function deployOf(service: Json, isAwaited: boolean, platforms: readonly string[]): Json {
  const { resources = {}, restart_policy, placement = {}, ...deploy } = service.deploy ?? {};
  const { limits = {}, reservations = {} } = resources;
  const [word, attempts] = (service.restart ?? "").split(":");
  const restart = restart_policy
    ? withDurations(restart_policy)
    : { condition: word, max_attempts: limit(attempts) };
  const given = RESTARTS[restart.condition] ?? restart.condition;
  const isJob =
    isAwaited &&
    given !== "any" &&
    !deploy.mode &&
    !deploy.update_config &&
    !deploy.rollback_config;
  const mode = isJob ? "replicated-job" : (deploy.mode ?? "replicated");
  const quota = (limit(service.cpu_quota) ?? 0) / (service.cpu_period ?? 100_000);
  return {
    ...deploy,
    mode,
    replicas: mode.startsWith("global") ? undefined : (deploy.replicas ?? service.scale ?? 1),
    restart_policy: { ...restart, condition: given || (isJob ? "none" : "any") },
    update_config: withDurations(deploy.update_config),
    rollback_config: withDurations(deploy.rollback_config),
    placement: {
      ...placement,
      preferences: asSet(placement.preferences?.map(({ spread }: Json) => spread)),
      constraints: asSet([
        ...(placement.constraints ?? []),
        ...platforms.flatMap((platform) => {
          const [os, arch = ""] = platform.split("/");
          return [`node.platform.os==${os}`, `node.platform.arch==${ARCHITECTURES[arch] ?? arch}`];
        }),
      ]),
    },
    resources: {
      limits: {
        cpus: limit(limits.cpus) ?? limit(service.cpus) ?? quota,
        memory: limit(limits.memory) ?? limit(service.mem_limit),
        pids: limit(limits.pids) ?? limit(service.pids_limit),
      },
      reservations: {
        cpus: limit(reservations.cpus),
        memory: limit(reservations.memory) ?? limit(service.mem_reservation),
        generic_resources: asSet(
          reservations.generic_resources?.map(
            ({ discrete_resource_spec: one }: Json) => `${one.kind}=${one.value}`,
          ),
        ),
      },
    },
  };
}

function healthcheckOf({ disable, ...check }: Json = {}): Json {
  if (disable || check.test?.[0] === "NONE") return { test: ["NONE"] };
  return { ...withDurations(check), start_period: beyondPatience(nanoseconds(check.start_period)) };
}

/** Keys that become part of others, or only select services. */
const FOLDED =
  /^(x-.*|profiles|container_name|links|restart|scale|platform|cpus|cpu_quota|cpu_period|mem_limit|mem_reservation|pids_limit|tmpfs|shm_size|label_file|secrets|configs)$/;

class Translation {
  readonly #project: Json;
  readonly #services: Json[];
  readonly #root: string;
  readonly #variables: Json;

  constructor(project: Json, root: string, variables: Json) {
    this.#project = project;
    this.#services = Object.values(project.services);
    this.#root = root;
    this.#variables = variables;
  }

  service(service: Json, key: string): Json {
    const { entrypoint, build, credential_spec: credentials, network_mode: mode } = service;
    const isAwaited = this.#services.some(
      (other) => other.depends_on?.[key]?.condition === CONDITIONS[2],
    );
    const own = Object.entries(service).filter(([name]) => !FOLDED.test(name));
    const hooks = (list: Json) => mapValues(list, (hook) => ({ ...hook, per_replica: undefined }));
    const { volumes, files } = this.#mounts(service);
    return {
      ...Object.fromEntries(own),
      ...devicesOf(service),
      image: service.image ?? `${this.#project.name}-${key}`.toLowerCase(),
      build: build && buildOf(build),
      entrypoint: entrypoint?.length === 0 ? [""] : entrypoint,
      cap_add: capabilities(service.cap_add).includes("ALL")
        ? ["ALL"]
        : capabilities(service.cap_add),
      cap_drop: capabilities(service.cap_drop).includes("ALL")
        ? ["ALL"]
        : capabilities(service.cap_drop),
      credential_spec: {
        ...credentials,
        config: credentials?.config && `${this.#project.name}_${credentials.config}`,
      },
      depends_on: this.#dependencies(key),
      deploy: deployOf(service, isAwaited, this.#platforms(key)),
      device_cgroup_rules: asSet(service.device_cgroup_rules),
      dns: distinct(service.dns),
      dns_opt: distinct(service.dns_opt),
      dns_search: distinct(service.dns_search),
      extra_hosts: asSet(service.extra_hosts),
      group_add: asSet(service.group_add),
      healthcheck: healthcheckOf(service.healthcheck),
      network_mode: /^(host|bridge|none)$/.test(mode) ? undefined : mode,
      networks: /^(host|bridge|none)$/.test(mode)
        ? { [mode]: { joined: true } }
        : this.#networks(service, key),
      ports: portsOf(service.ports),
      post_start: mapValues(service.post_start, (hook) => hook),
      pre_stop: mapValues(service.pre_stop, (hook) => hook),
      pre_start: mapValues(hooks(service.pre_start), (step) => ({
        ...step,
        image: step.image === service.image ? undefined : step.image,
      })),
      security_opt: asSet(
        service.security_opt?.map((one: string) =>
          one.replace(/[:=]true$/, "").replace(/^(\w+):/, "$1="),
        ),
      ),
      stop_grace_period: nanoseconds(service.stop_grace_period),
      ulimits: mapValues(service.ulimits, (one) =>
        typeof one === "object" ? one : { soft: one, hard: one },
      ),
      volumes,
      files,
    };
  }

  #ownerOf(key: string): string {
    const [, joined] = /^service:(.*)/.exec(this.#project.services[key]?.network_mode ?? "") ?? [];
    return joined ? this.#ownerOf(joined) : key;
  }

  /** A task needs a node that suits its sidecars too. */
  #platforms(key: string): readonly string[] {
    const own = Object.entries<Json>(this.#project.services).filter(
      ([one]) => this.#ownerOf(one) === key,
    );
    return [...new Set(own.flatMap(([, { platform }]) => platform || []))];
  }

  /** A sidecar's dependencies are its owner's. */
  #dependencies(key: string): Json {
    const { services } = this.#project;
    const entries = Object.keys(services)
      .filter((one) => this.#ownerOf(one) === key)
      .flatMap((one) => Object.entries<Json>(services[one].depends_on ?? {}))
      .filter(([name]) => name in services && this.#ownerOf(name) !== key)
      .map(([name, { condition }]) => [dashed(this.#ownerOf(name)), condition])
      .toSorted(([, a], [, b]) => CONDITIONS.indexOf(a) - CONDITIONS.indexOf(b));
    return Object.fromEntries(entries);
  }

  #networks(service: Json, key: string): Json {
    const links = this.#services
      .flatMap((other) => other.links ?? [])
      .map((link) => link.split(":"));
    const names = [
      key,
      service.container_name ?? key,
      ...links.filter(([name]) => name === key).map((link) => link.at(-1)),
    ];
    const entries = Object.entries<Json>(service.networks ?? {}).map(([network, given]) => {
      const { name, external, driver, driver_opts, ipam, ...definition } =
        this.#project.networks[network];
      const created = {
        ...definition,
        driver: !driver || driver === "bridge" ? "overlay" : driver,
        driver_opts,
        ipam: { ...ipam, config: { ...ipam?.config } },
      };
      const aliases = asSet([...(given?.aliases ?? []), ...names]);
      return [
        external ? name : dashed(name),
        { ...given, joined: true, aliases, network: external ? { external } : created },
      ];
    });
    return Object.fromEntries(entries);
  }

  /** The project's files and read-only directories count by their content, since they are sent along. */
  #mounts(service: Json): { readonly volumes: Json; readonly files: Json } {
    const volumes: Json = Object.fromEntries((service.tmpfs ?? []).map(tmpfsOf));
    if (limit(service.shm_size))
      volumes["/dev/shm"] = { type: "tmpfs", tmpfs: { size: service.shm_size } };
    const files = { ...this.#files(service, "secrets"), ...this.#files(service, "configs") };
    const isOwn = ({ type, source }: Json) => type === "bind" && isWithin(source, this.#root);
    const written = this.#services
      .flatMap((one) => one.volumes ?? [])
      .filter((mount) => isOwn(mount) && !mount.read_only && !isFile(mount.source));
    for (const { target: given, ...mount } of service.volumes ?? []) {
      const { type, source, read_only } = mount;
      const target = resolve(given);
      if (!isOwn(mount)) {
        const { name = source, ...definition } =
          (type === "volume" && this.#project.volumes?.[source]) || {};
        volumes[target] = {
          ...mount,
          source: name,
          bind: { ...mount.bind, create_host_path: undefined },
          volume: {
            ...mount.volume,
            ...definition,
            labels: { ...mount.volume?.labels, ...definition.labels },
          },
        };
      } else if (!isFile(source) && written.some((one) => isWithin(source, one.source)))
        volumes[target] = { type, source: resolve(source), read_only };
      else {
        if (!isFile(source)) volumes[target] = { type: "tmpfs", tmpfs: { mode: 0o755 } };
        for (const path of filesBelow(source))
          files[join(target, relative(source, path))] = {
            content: fs.readFileSync(path, "utf8") || "\n",
          };
      }
    }
    return { volumes, files };
  }

  #files(service: Json, kind: "secrets" | "configs"): Json {
    const entries = (service[kind] ?? []).map(
      ({ source, target = source, uid, gid, mode }: Json) => {
        const { file, environment, content, ...definition } = this.#project[kind][source];
        const text = file
          ? fs.readFileSync(file, "utf8")
          : (content ?? this.#variables[environment]);
        return [
          resolve(kind === "secrets" ? "/run/secrets" : "/", target),
          {
            ...definition,
            content: definition.external ? "" : text,
            uid: Number(uid ?? 0),
            gid: Number(gid ?? 0),
            mode: Number.parseInt(mode ?? "444", 8),
          },
        ];
      },
    );
    return Object.fromEntries(entries);
  }
}

/** Paths below `root` are the project's own. `variables` are those that secrets may be taken from. */
export function composeMeaning(project: Json, root: string, variables: Json): Meaning {
  const translation = new Translation(project, root, variables);
  const services = Object.entries<Json>(project.services).map(([key, service]) => {
    const meaning = translation.service(service, key);
    // The rest of `deploy` belongs to a sidecar's owner.
    const isSidecar = service.network_mode?.startsWith("service:");
    return [
      dashed(key),
      isSidecar
        ? { ...meaning, network_mode: "sidecar", deploy: { resources: meaning.deploy.resources } }
        : meaning,
    ];
  });
  return flattened({ name: project.name, services: Object.fromEntries(services) });
}
