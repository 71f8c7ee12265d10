/** Reads a running swarm, of Docker or of Skep. It changes nothing. */
import { SERVICE_ID_LABEL } from "../../contract/api/labels.ts";
import { groupBy } from "../../lib/group-by.ts";
import { send, ifFound, type Api } from "../api.ts";
import { listVolumes } from "../calls/inventory.ts";
import { networkNames } from "../calls/networks.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { nodeAddress } from "../hosts/destinations.ts";
import { forEach } from "../hosts/each.ts";
import { listNodes, swarmInfo } from "../hosts/membership.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Network, Node } from "../../contract/api/types.ts";
import { onCode } from "../../lib/errors.ts";
import {
  describeNetwork,
  describeService,
  portableSpec,
  type Surroundings,
} from "./core/describe.ts";
import type { AttachedContainer, MovedFile, MovedNode, Snapshot } from "./core/snapshot.ts";
import type { KnownCopies, KnownCopy } from "./core/volumes.ts";
import type { ListedContainer, InspectedContainer } from "../../contract/api/engine-types.ts";

/** The service that reads secrets. It is no part of the swarm that is moved. */
export const READER_SERVICE = "skep-migrate-secrets";

/** The label of a task's container with the name of its service. */
export const SERVICE_NAME = "com.docker.swarm.service.name";

interface OnHost {
  readonly hostname: string;
  readonly volumes: readonly string[];
  readonly containers: readonly ListedContainer[];
  readonly attached: readonly AttachedContainer[];
}

/** The networks of the swarm. A manager also lists those of its own engine. */
export async function swarmNetworks(manager: Api): Promise<readonly Network[]> {
  const all = await send(manager, "GET /networks");
  return all.filter(({ Scope }) => Scope === "swarm");
}

export async function endpointsOf(
  engine: Api,
  id: string,
): Promise<NonNullable<InspectedContainer["NetworkSettings"]["Networks"]>> {
  const found = await send(engine, "GET /containers/:id/json", { id });
  return found.NetworkSettings.Networks ?? {};
}

async function readHost(
  hostname: string,
  engine: Api,
  networks: readonly string[],
): Promise<OnHost> {
  const { Volumes } = await send(engine, "GET /volumes");
  const containers = await send(engine, "GET /containers/json", { query: { all: true } });
  const attached: AttachedContainer[] = [];
  for (const { Id: id, Names, Labels, NetworkSettings } of containers) {
    const own = Object.keys(NetworkSettings?.Networks ?? {}).filter((one) =>
      networks.includes(one),
    );
    if (own.length === 0 || Labels?.[SERVICE_ID_LABEL]) continue;
    const endpoints = await endpointsOf(engine, id);
    for (const network of own) {
      const { Aliases, IPAMConfig } = endpoints[network] ?? {};
      const name = Names[0]?.slice(1) ?? id;
      attached.push({ hostname, id, name, network, endpoint: { Aliases, IPAMConfig } });
    }
  }
  return { hostname, volumes: (Volumes ?? []).map(({ Name }) => Name), containers, attached };
}

export function anonymousMounts({
  Labels,
  Mounts,
}: ListedContainer): readonly { readonly Name: string; readonly Destination: string }[] {
  if (!Labels?.[SERVICE_ID_LABEL]) return [];
  return (Mounts ?? []).flatMap(({ Name = "", Destination }) =>
    /^[\da-f]{64}$/.test(Name) ? { Name, Destination } : [],
  );
}

/** The volumes of the engines, as Skep lists them. Docker does not have the route. */
export async function engineVolumes(manager: Api): Promise<readonly NodeVolume[]> {
  const found = await ifFound(listVolumes(manager, { size: false }));
  return found?.Volumes.filter(({ Runtime }) => Runtime === "docker") ?? [];
}

/** Adds to `copies` what the swarm has recorded of them. `hostnames` are by node id. */
export async function readCopies(
  manager: Api,
  copies: readonly KnownCopy[],
  hostnames: Surroundings["hostnames"],
): Promise<KnownCopies> {
  const key = ({ hostname, volume }: KnownCopy): string => `${hostname}/${volume}`;
  const all = new Map(copies.map((copy) => [key(copy), copy]));
  for (const { NodeID, Name: volume, State: state, Users } of await engineVolumes(manager)) {
    const hostname = hostnames.get(NodeID);
    if (hostname === undefined || state === undefined) continue;
    const users = Users.filter(({ HasLeft }) => !HasLeft).map((user) => ({
      service: user.Service,
      slot: user.Slot,
    }));
    all.set(key({ hostname, volume }), { volume, hostname, state, users });
  }
  return groupBy(all.values(), ({ volume }) => volume);
}

function anonymousVolumes(hosts: readonly OnHost[]): Surroundings["anonymousVolumes"] {
  const mounts = hosts
    .flatMap(({ containers }) => containers)
    .flatMap((container) =>
      anonymousMounts(container).map(
        ({ Destination }) => [container.Labels?.[SERVICE_ID_LABEL] ?? "", Destination] as const,
      ),
    );
  const byService = [...groupBy(mounts, ([id]) => id)];
  return new Map(byService.map(([id, own]) => [id, [...new Set(own.map(([, path]) => path))]]));
}

async function namesOfNetworks(
  manager: Api,
  services: readonly Service[],
): Promise<ReadonlyMap<string, string>> {
  const listed = new Map((await swarmNetworks(manager)).map(({ Id, Name }) => [Id, Name]));
  // Those that every engine has, such as `host`, are not listed.
  const specs = services.map((service) => portableSpec(service, new Map()));
  return new Map([...listed, ...(await networkNames(manager, specs, listed))]);
}

/** The specs of all services, by name, as a snapshot has them. */
export async function readSpecs(manager: Api): Promise<ReadonlyMap<string, ServiceSpec>> {
  // Leave out the jobs that run other services' init steps. In another swarm, that of a failed step would run again.
  const services = (await send(manager, "GET /services")).filter(({ StepOf }) => !StepOf);
  const names = await namesOfNetworks(manager, services);
  return new Map(services.map((one) => [one.Spec.Name ?? one.ID, portableSpec(one, names)]));
}

async function readFiles(manager: Api, kind: "configs" | "secrets"): Promise<readonly MovedFile[]> {
  return (await send(manager, `GET /${kind}`)).map(({ ID, Spec }) => {
    const { Name, Labels, Templating, Driver } = Spec;
    return { id: ID, Name, Labels: Labels ?? {}, Templating, Driver };
  });
}

/** Skep has no such services, and refuses to list them. */
async function pluginServices(manager: Api): Promise<readonly string[]> {
  const query = { filters: { runtime: ["plugin"] } };
  const services = await send(manager, "GET /services", { query }).catch(onCode([], "invalid"));
  return services.map(({ Spec }) => Spec.Name ?? "");
}

function describeNode(node: Node, destination: string): MovedNode {
  return {
    id: node.ID,
    hostname: nodeName(node),
    address: nodeAddress(node),
    destination,
    spec: node.Spec,
    state: node.Status.State,
    os: node.Description.Platform?.OS ?? "linux",
  };
}

/** The nodes, in the order of their names. `destinations` has their SSH destinations, by id. */
export async function readNodes(
  manager: Api,
  destinations: (nodes: readonly Node[]) => ReadonlyMap<string, string>,
): Promise<readonly MovedNode[]> {
  const nodes = await listNodes(manager);
  const ways = destinations(nodes);
  return nodes
    .map((node) => describeNode(node, ways.get(node.ID) ?? ""))
    .toSorted((a, b) => a.hostname.localeCompare(b.hostname) || b.state.localeCompare(a.state));
}

/** Reads the rest of a snapshot. `engines` are those that can be asked, by host name. */
export async function readSwarm(
  manager: Api,
  nodes: readonly MovedNode[],
  engines: ReadonlyMap<string, Api>,
  signal: AbortSignal,
): Promise<Snapshot> {
  const { NodeID } = await swarmInfo(manager);
  const { Spec, DefaultAddrPool, SubnetSize, DataPathPort } = await send(manager, "GET /swarm");
  const networks = (await swarmNetworks(manager)).map(describeNetwork);
  const names = networks.map(({ Name }) => Name);
  const hosts = await forEach([...engines], signal, ([name, engine]) =>
    readHost(name, engine, names),
  );
  const withSteps = await send(manager, "GET /services", { query: { status: true } });
  const listed = withSteps.filter(({ StepOf }) => !StepOf);
  const services = listed.filter((service) => service.Spec.Name !== READER_SERVICE);
  const all = await send(manager, "GET /tasks");
  const tasks = groupBy(all, ({ ServiceID }) => ServiceID ?? "");
  const hostnames = new Map(nodes.map(({ id, hostname }) => [id, hostname]));
  const copies = hosts.flatMap(({ hostname, volumes }) =>
    volumes.map((volume) => ({ volume, hostname })),
  );
  const around: Surroundings = {
    hostnames,
    networkNames: await namesOfNetworks(manager, services),
    copies: await readCopies(manager, copies, hostnames),
    anonymousVolumes: anonymousVolumes(hosts),
  };
  const { Volumes } = await send(manager, "GET /volumes");
  return {
    cluster: {
      Spec,
      DefaultAddrPool: DefaultAddrPool ?? [],
      SubnetSize: SubnetSize ?? 0,
      DataPathPort: DataPathPort ?? 0,
    },
    lastManager: around.hostnames.get(NodeID) ?? "",
    nodes,
    networks: networks.toSorted((a, b) => a.Name.localeCompare(b.Name)),
    configs: await readFiles(manager, "configs"),
    secrets: await readFiles(manager, "secrets"),
    services: services
      .map((service) => describeService(service, tasks.get(service.ID) ?? [], around))
      .toSorted((a, b) => a.name.localeCompare(b.name)),
    containers: hosts.flatMap(({ attached }) => attached),
    clusterVolumes: (Volumes ?? []).flatMap(({ Name, ClusterVolume }) =>
      ClusterVolume ? Name : [],
    ),
    pluginServices: await pluginServices(manager),
  };
}
