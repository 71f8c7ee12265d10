import type { ContainerInspectInfo } from "dockerode";

/** Parts of an inspected container, by name. */
export type Shape = Readonly<Record<string, unknown>>;

/** Fields that differ from container to container, or that depend on time and host. */
const OWN_LABELS = ["task.id", "task.name", "node.id", "service.id"];
/** Fields of a network endpoint that are new for each container. */
const DRAWN = ["EndpointID", "IPAddress", "MacAddress"];
/** Directory in which an engine keeps anonymous volumes. */
const ANONYMOUS = /^[0-9a-f]{64}$/;

/** The fields of a container that its service determines, in a normal form. */
export function shapeOf({
  Config,
  HostConfig,
  Mounts,
  NetworkSettings,
}: ContainerInspectInfo): Shape {
  const labels = Object.fromEntries(
    Object.entries(Config.Labels).filter(
      ([key]) => !OWN_LABELS.some((own) => key === `com.docker.swarm.${own}`),
    ),
  );
  const config: Record<string, unknown> = {
    ...Config,
    Labels: labels,
    Env: inOneOrder(Config.Env),
  };
  // Skep also passes the grace period to the engine, in case the engine itself stops.
  delete config["StopTimeout"];
  // The default host name of a container is its id.
  if (/^[0-9a-f]{12}$/.test(Config.Hostname)) config["Hostname"] = "";
  const mounts = Mounts.map((mount) => ({
    type: (mount as { Type?: string }).Type,
    name: ANONYMOUS.test(mount.Name ?? "") ? "" : mount.Name,
    driver: mount.Driver,
    target: mount.Destination,
    writable: mount.RW,
    propagation: mount.Propagation,
  })).sort((a, b) => a.target.localeCompare(b.target));
  const networks = Object.entries(NetworkSettings.Networks).map(([name, endpoint]) => [
    name,
    Object.fromEntries(Object.entries(endpoint).filter(([key]) => !DRAWN.includes(key))),
  ]);
  return {
    Config: withoutEmpty(config),
    HostConfig: withoutEmpty(HostConfig),
    mounts: withoutEmpty(mounts),
    networks: withoutEmpty(Object.fromEntries(networks)),
    ports: withoutEmpty(NetworkSettings.Ports),
  };
}

/** Docker lists generic resources in the order of a Go map, which is random. */
function inOneOrder(env: readonly string[] | null): readonly string[] {
  const isResource = (entry: string): boolean => entry.startsWith("DOCKER_RESOURCE_");
  const entries = env ?? [];
  return [
    ...entries.filter((entry) => !isResource(entry)),
    ...entries.filter(isResource).toSorted(),
  ];
}

function isEmpty(part: unknown): boolean {
  const isNothing = part === null || part === undefined || part === "";
  if (isNothing || part === false || part === 0) return true;
  return typeof part === "object" && Object.keys(part).length === 0;
}

/** An empty value is equal to a missing one. */
function withoutEmpty(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutEmpty);
  if (value === null || typeof value !== "object") return value;
  const parts = Object.entries(value)
    .map(([key, part]) => [key, withoutEmpty(part)] as const)
    .filter(([, part]) => !isEmpty(part));
  return Object.fromEntries(parts);
}
