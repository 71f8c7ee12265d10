import type { Section } from "../section.ts";

/** The keys of a service that have no effect, and why. None of them takes rights away. */
export const UNSUPPORTED: Readonly<Record<string, string>> = {
  develop: "has no effect in a swarm: it is for work on one machine",
  container_name: "has no effect in a swarm: tasks have names of their own",
  expose: "has no effect in a swarm: services on one network reach all ports of each other",
  links: "has no effect in a swarm: services on one network know each other by name",
  external_links: "has no effect in a swarm",
  mac_address: "has no effect in a swarm",
  domainname: "has no effect in a swarm",
  pull_policy: "has no effect in a swarm: each node pulls what it lacks",
  pull_refresh_after: "has no effect in a swarm",
  attach: "has no effect in a swarm",
  volume_driver: "has no effect in a swarm: name the driver under the top-level volumes",
  volumes_from: "has no effect in a swarm: name the same volumes in both services",
  cpu_shares: "has no effect in a swarm: cpus sets a limit",
  cpu_rt_period: "has no effect in a swarm",
  cpu_rt_runtime: "has no effect in a swarm",
  oom_kill_disable: "has no effect in a swarm",
  annotations: "has no effect in a swarm: use labels",
  provider: "has no effect in a swarm",
  models: "has no effect in a swarm",
  use_api_socket: "has no effect in a swarm",
};

/** Limits that a swarm does not have, and what to do instead. */
const LIMITS: Readonly<Record<string, string>> = {
  cpuset: "set a limit with cpus instead",
  cpu_count: "set a limit with cpus instead",
  cpu_percent: "set a limit with cpus instead",
  cgroup_parent: "set limits with cpus, mem_limit and pids_limit instead",
  storage_opt: "remove it, or use read_only and a tmpfs with a size",
};

/** Runtimes that isolate no more than the default one. */
const PLAIN_RUNTIMES = /^(?:runc|crun|nvidia|io\.containerd\.runc\.v2)$/;
const IO_WEIGHTS = ["weight", "weight_device"];

/** An empty value sets no limit. Nor does 0, except that it names the first CPU in `cpuset`. */
function isLimit(service: Section, key: string): boolean {
  const value = service.value(key);
  if (value?.kind !== "scalar") return value !== undefined && service.names(key).length > 0;
  return value.text !== "" && (value.text !== "0" || key === "cpuset");
}

/** Refuses the keys that would restrict a container in a way that a swarm cannot. */
export function refuseUnenforceable(service: Section): void {
  for (const [key, advice] of Object.entries(LIMITS))
    if (isLimit(service, key)) service.refuse(key, advice);
  if (service.names("blkio_config").some((key) => !IO_WEIGHTS.includes(key)))
    service.refuse("blkio_config", "remove the limits for devices");
  else service.ignore({ blkio_config: "has no effect in a swarm" });
  const runtime = service.text("runtime");
  if (runtime && !PLAIN_RUNTIMES.test(runtime))
    service.refuse(
      "runtime",
      "make it the default-runtime of some nodes' engines, and replace this key by a constraint for those nodes",
      runtime,
    );
  else
    service.ignore({
      runtime:
        "has no effect in a swarm: each engine uses its default runtime, and gpus gives a task GPUs",
    });
}
