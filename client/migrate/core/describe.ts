/** Turns the answers of Docker's API into the parts of a snapshot. */
import { groupBy } from "../../../lib/group-by.ts";
import { byTime } from "../../../contract/views/by-time.ts";
import { isUpdating } from "../../../contract/views/lifecycle.ts";
import { currentTask, isWanted } from "../../../contract/views/swarm.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Network, Port, Task } from "../../../contract/api/types.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import type { MovedNetwork, MovedService } from "./snapshot.ts";
import { copiesOfSlot, onlyHost, recordedHost, type KnownCopies } from "./volumes.ts";

/** Each swarm assigns its own VXLAN ids. */
const VXLAN_IDS = "com.docker.network.driver.overlay.vxlanid_list";

export interface Surroundings {
  /** Host names by node id, and the names of networks by id. */
  readonly hostnames: ReadonlyMap<string, string>;
  readonly networkNames: ReadonlyMap<string, string>;
  readonly copies: KnownCopies;
  /** By the id of the service. */
  readonly anonymousVolumes: ReadonlyMap<string, readonly string[]>;
}

/** A network with its current subnets. Skep's ingress gets an IPv6 subnet automatically. */
export function describeNetwork(network: Network): MovedNetwork {
  const { Name, Driver, IPAM, Ingress = false, Internal = false, Attachable = false } = network;
  const { [VXLAN_IDS]: _ids, ...Options } = network.Options ?? {};
  const from = network.ConfigFrom?.Network;
  const Config = (IPAM?.Config ?? []).filter(
    ({ Subnet = "" }) => !Ingress || !Subnet.includes(":"),
  );
  return {
    Name,
    Driver,
    Scope: "swarm",
    Internal,
    Attachable,
    Ingress,
    EnableIPv6: !Ingress && (network.EnableIPv6 ?? false),
    Labels: network.Labels ?? {},
    Options,
    ...(from ? { ConfigFrom: { Network: from } } : { IPAM: { ...IPAM, Config } }),
  };
}

/** The ports of the spec, with the numbers that the swarm has chosen for the routing mesh. */
function fixedPorts({ Spec, Endpoint }: Service): readonly Port[] {
  const wanted = Spec.EndpointSpec?.Ports ?? [];
  const same = (a: Port, b: Port, key: "TargetPort" | "PublishedPort"): boolean =>
    a[key] === b[key] && (a.Protocol ?? "tcp") === (b.Protocol ?? "tcp");
  const chosen = (Endpoint?.Ports ?? []).filter(
    (port) =>
      port.PublishMode !== "host" && !wanted.some((one) => same(one, port, "PublishedPort")),
  );
  return wanted.map((port) => {
    if (port.PublishedPort || port.PublishMode === "host") return port;
    const at = chosen.findIndex((one) => same(one, port, "TargetPort"));
    const [given] = at < 0 ? [] : chosen.splice(at, 1);
    return given ? { ...port, PublishedPort: given.PublishedPort } : port;
  });
}

/** The spec with the names of its networks, in the place where current versions of the API expect them. */
export function portableSpec(service: Service, names: Surroundings["networkNames"]): ServiceSpec {
  const { Networks: beside, ...spec } = service.Spec;
  const attached = spec.TaskTemplate.Networks?.length ? spec.TaskTemplate.Networks : beside;
  const Networks = attached?.map(({ Target = "", ...rest }) => ({
    Target: names.get(Target) ?? Target,
    ...rest,
  }));
  const Ports = fixedPorts(service);
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ...(Networks && { Networks }) },
    ...(Ports.length > 0 && { EndpointSpec: { ...spec.EndpointSpec, Ports } }),
  };
}

export function hasStarted({ Status }: Task): boolean {
  return (
    ["starting", "running", "complete", "failed"].includes(Status.State) ||
    (Status.State === "shutdown" && Boolean(Status.ContainerStatus?.ContainerID))
  );
}

/**
 * Where each slot has its data: by Skep's records, or else where it has last run, or else on the only host with its volume.
 * A service that is scaled to zero has one slot. Its tasks prove nothing, because Docker deletes the last and keeps older ones.
 */
export function slotsOf(
  spec: ServiceSpec,
  tasks: readonly Task[],
  around: Pick<Surroundings, "hostnames" | "copies">,
): Pick<MovedService, "slots" | "isRenumbered" | "copies"> {
  const replicas = spec.Mode?.Replicated?.Replicas;
  if (replicas === undefined) return { slots: [], isRenumbered: false };
  const started = replicas === 0 ? [] : tasks.filter(hasStarted);
  const inOrder = started.toSorted((a, b) => byTime(a.CreatedAt, b.CreatedAt));
  const bySlot = groupBy(inOrder, ({ Slot = 0 }) => Slot);
  const wanted = new Set(tasks.filter(isWanted).map(({ Slot = 0 }) => Slot));
  for (let slot = 1; wanted.size < Math.max(1, replicas); slot++) wanted.add(slot);
  const numbers = [...wanted].toSorted((a, b) => a - b).slice(0, Math.max(1, replicas));
  const hostOf = (slot: number): string => {
    const copies = copiesOfSlot(spec, slot, around.copies);
    const task = currentTask(bySlot.get(slot) ?? []);
    const ranOn = around.hostnames.get(task?.NodeID ?? "") ?? "";
    const recorded = recordedHost(copies, spec.Name ?? "", slot);
    if (recorded === undefined) return ranOn || onlyHost(copies);
    // The record of a replica that has just started may not have been written yet.
    return task && isWanted(task) ? ranOn : recorded;
  };
  const copies = new Set(numbers.flatMap((slot) => copiesOfSlot(spec, slot, around.copies)));
  return {
    slots: numbers.map(hostOf),
    isRenumbered: numbers.some((slot, at) => slot !== at + 1),
    copies: [...copies].map(({ users: _users, ...copy }) => copy),
  };
}

function completionsOf(service: Service, tasks: readonly Task[]): number | undefined {
  if (!isJobSpec(service.Spec)) return undefined;
  const iteration = service.JobStatus?.JobIteration.Index ?? 0;
  const run = tasks.filter(({ JobIteration }) => (JobIteration?.Index ?? 0) === iteration);
  if (run.some(isWanted)) return undefined;
  const completed = run.filter(({ Status }) => Status.State === "complete").length;
  return Math.max(completed, service.ServiceStatus?.CompletedTasks ?? 0);
}

/** `tasks` are those of the service, also the ended ones. */
export function describeService(
  service: Service,
  tasks: readonly Task[],
  around: Surroundings,
): MovedService {
  const spec = portableSpec(service, around.networkNames);
  const given = new Set(service.Spec.EndpointSpec?.Ports?.map((port) => port.PublishedPort));
  return {
    id: service.ID,
    name: spec.Name ?? service.ID,
    spec,
    chosenPorts: (spec.EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort: port }) =>
      port && !given.has(port) ? port : [],
    ),
    ...slotsOf(spec, tasks, around),
    runningOn: tasks
      .filter((task) => isWanted(task) && task.Status.State === "running")
      .map(({ NodeID = "" }) => around.hostnames.get(NodeID) ?? ""),
    completions: completionsOf(service, tasks),
    isUpdating: isUpdating(service),
    anonymousVolumes: around.anonymousVolumes.get(service.ID) ?? [],
  };
}
