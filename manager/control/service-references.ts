import { NONE_NETWORK } from "../../contract/api/host-access.ts";
import { depthFirst } from "../../lib/depth-first.ts";
import { failedPrecondition, invalid, noSuchObject, SwarmError } from "../../lib/errors.ts";
import { portKey } from "../../model/endpoint.ts";
import { nameOf } from "../../model/owner.ts";
import {
  PublishMode,
  type ConfigReference,
  type NetworkAttachmentConfig,
  type PortConfig,
  type SecretReference,
  type Service,
  type ServiceSpec,
} from "../../proto/generated.ts";
import { isOnLan, nativeNetworksOf, refusalOfProcess } from "../../model/native-network.ts";
import { ingressOf, usesIngress } from "../../model/overlay.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { StoreView } from "../store/tables.ts";
import { checkFixedAddresses } from "./fixed-addresses.ts";
import { checkOwnPorts } from "./own-ports.ts";
import { checkRestrictedPorts } from "./restricted-ports.ts";
import { behindProxy, checkSites } from "./sites/service-sites.ts";
import { checkSize, totalTasks } from "./size-limits.ts";
import { allOf } from "../../model/workload.ts";
import { effectiveContainers } from "../../model/containers.ts";
import { secretValue, targetOf } from "../../model/secret-env.ts";
import { PREDEFINED_LABEL } from "../../contract/api/labels.ts";

function resolveAttachment(
  view: StoreView,
  attachment: NetworkAttachmentConfig,
): NetworkAttachmentConfig {
  const network = view.network.resolve(attachment.target);
  const name = nameOf(network);
  if (network.pendingDelete) throw noSuchObject("network", attachment.target);
  if (network.spec?.ingress) {
    const text = `Service cannot be explicitly attached to the ingress network "${name}"`;
    throw invalid(text);
  }
  const isPredefined = Object.hasOwn(network.spec?.annotations?.labels ?? {}, PREDEFINED_LABEL);
  if ([attachment.target, name].includes(NONE_NETWORK) && !isPredefined)
    throw failedPrecondition(
      `the network ${name} of this swarm is not the predefined one, so it would not isolate the tasks. ` +
        `Move its services to another network, then: swarm network rm ${network.id}`,
    );
  return { ...attachment, target: network.id, nodeNetwork: isPredefined ? name : "" };
}

/** `spec` with network names replaced by ids. Predefined networks of the nodes also keep their name. */
export function resolveNetworks(view: StoreView, spec: ServiceSpec): ServiceSpec {
  const { task } = spec;
  if (!task || task.networks.length === 0) return spec;
  const networks = task.networks.map((attachment) => resolveAttachment(view, attachment));
  return { ...spec, task: { ...task, networks } };
}

/** Refuses whatever would connect a task on the network `none`. */
function checkNoneNetwork({ task, endpoint }: ServiceSpec): void {
  if (!task?.networks.some(({ nodeNetwork }) => nodeNetwork === NONE_NETWORK)) return;
  if (task.runtime !== "container")
    throw invalid(
      "only a container can be on the network none: use an image, or put the process on an internal overlay",
    );
  if (task.networks.length > 1)
    throw invalid("a service on the network none cannot be on another network: remove one of them");
  if (endpoint?.ports.length)
    throw invalid(
      "a service on the network none cannot publish ports: remove them, or that network",
    );
}

/** Refuses a process on a network that only a container engine can provide, and ports that the engine would ignore. */
function checkNativeNetworks(view: StoreView, { task, endpoint }: ServiceSpec): void {
  const native = nativeNetworksOf(task, (id) => view.network.get(id));
  const [first] = native;
  if (!task || !first) return;
  if (task.runtime === "process") throw invalid(refusalOfProcess(first));
  const [port] = endpoint?.ports ?? [];
  if (port && !usesIngress(endpoint) && native.filter(isOnLan).length === task.networks.length)
    throw invalid(
      `port ${port.targetPort} cannot be published in host mode: the tasks are only on macvlan or ipvlan networks, ` +
        "where clients use their own addresses. Leave the port out, or add another --network",
    );
}

const publishedPorts = (ports: readonly PortConfig[] | undefined): readonly PortConfig[] =>
  (ports ?? []).filter((port) => port.publishedPort !== 0);

/** All published ports that `service` requests or was given. */
function portsOf(service: Service): readonly PortConfig[] {
  return [
    ...publishedPorts(service.spec?.endpoint?.ports),
    ...publishedPorts(service.endpoint?.ports),
  ];
}

/**
 * Refuses a published port that another service uses. An ingress port is taken on every node, so it conflicts with
 * any other use; host ports conflict only with ingress ports.
 */
export function checkPorts(
  view: StoreView,
  spec: ServiceSpec,
  selfId: string,
  references?: References,
): void {
  const wanted = new Map<number, PortConfig>();
  for (const port of publishedPorts(spec.endpoint?.ports)) wanted.set(portKey(port), port);
  if (wanted.size === 0) return;
  const others = references
    ? new Set(wanted.keys().flatMap((key) => references.portUsers.get(key) ?? []))
        .values()
        .flatMap((id) => [view.service.get(id) ?? []].flat())
    : view.service.all();
  for (const service of others) {
    if (service.id === selfId) continue;
    for (const port of portsOf(service)) {
      const mine = wanted.get(portKey(port));
      if (!mine) continue;
      const ingress = port.publishMode === PublishMode.INGRESS;
      if (!ingress && mine.publishMode !== PublishMode.INGRESS) continue;
      const name = nameOf(service);
      const kind = ingress ? "an ingress" : "a host-published";
      throw invalid(
        `port '${port.publishedPort}' is already in use by service '${name}' (${service.id}) ` +
          `as ${kind} port`,
        { details: { field: "EndpointSpec.Ports", value: String(port.publishedPort) } },
      );
    }
  }
}

/**
 * Throws the error that the store would throw for a new service whose name is taken. For dry runs, which do not reach
 * the store.
 */
export function checkNewName(view: StoreView, spec: ServiceSpec | null): void {
  const name = nameOf({ spec });
  if (view.service.named(name).size > 0)
    throw new SwarmError(
      "exists",
      `name conflicts with an existing object: service ${name} already exists`,
      { details: { reason: "name-taken", kind: "service" } },
    );
}

export function notFound(noun: string, names: readonly string[]): void {
  if (names.length === 0) return;
  const plural = names.length > 1 ? "s" : "";
  throw invalid(`${noun}${plural} not found: ${names.join(", ")}`);
}

/** Refuses references to secrets and configs unless one exists with both that id and that name. */
function checkSecretsAndConfigs(view: StoreView, spec: ServiceSpec): void {
  const secrets = allOf(spec.task, "secrets");
  const configs = allOf(spec.task, "configs");
  const secretOk = ({ secretId, secretName }: SecretReference): boolean =>
    view.secret.get(secretId)?.spec?.annotations?.name === secretName;
  const configOk = ({ configId, configName }: ConfigReference): boolean =>
    view.config.get(configId)?.spec?.annotations?.name === configName;
  notFound(
    "secret",
    secrets.filter((secret) => !secretOk(secret)).map(({ secretName }) => secretName),
  );
  notFound(
    "config",
    configs.filter((config) => !configOk(config)).map(({ configName }) => configName),
  );
}

/**
 * Refuses secret variables whose secret cannot be the value of an environment variable. Templated secrets are skipped:
 * only a node can check their result.
 */
function checkSecretValues(view: StoreView, { task }: ServiceSpec): void {
  const entries = new Map<string, string>();
  for (const { secrets, secretEnv } of effectiveContainers(task)) {
    const ids = new Map(secrets.map(({ file, secretId }) => [file?.name, secretId]));
    for (const entry of secretEnv) entries.set(ids.get(targetOf(entry)) ?? "", entry);
  }
  for (const [id, entry] of entries) {
    const spec = view.secret.get(id)?.spec;
    if (spec && !spec.templating?.name) secretValue(entry, spec.data);
  }
}

/** The names of the services that must be ready before service `name` starts. */
function dependenciesOf(view: StoreView, name: string): readonly string[] {
  const [service] = view.service.named(name);
  return service?.spec?.dependsOn.map(({ serviceName }) => serviceName) ?? [];
}

/**
 * Facts about all services that the checks of each service need. They are computed once, since a search for each
 * service would take quadratic time.
 */
export interface References {
  readonly hasNoCycle: boolean;
  readonly tasks: number;
  /** The ids of services, by {@link portKey}. */
  readonly portUsers: ReadonlyMap<number, readonly string[]>;
}

/** @param view has the services called `names` with the specs that are to be checked */
export function referencesOf(view: StoreView, names: readonly string[]): References {
  const lower = (all: readonly string[]): readonly string[] => all.map((one) => one.toLowerCase());
  const portUsers = new Map<number, string[]>();
  for (const service of view.service.all())
    for (const port of portsOf(service)) portUsers.getOrInsert(portKey(port), []).push(service.id);
  return {
    hasNoCycle: !depthFirst(lower(names), (name) => lower(dependenciesOf(view, name))).cycle,
    tasks: totalTasks(view),
    portUsers,
  };
}

/** Refuses circular dependencies: the services would wait for each other forever. */
function checkNoCycle(view: StoreView, spec: ServiceSpec): void {
  const self = spec.annotations?.name ?? "";
  if (spec.dependsOn.length === 0) return;
  const root = self.toLowerCase();
  // Maps lower-case names to their original spelling.
  const written = new Map([[root, self]]);
  const needed = (key: string): readonly string[] =>
    (key === root
      ? spec.dependsOn.map(({ serviceName }) => serviceName)
      : dependenciesOf(view, key)
    ).map((name) => {
      const lower = name.toLowerCase();
      if (!written.has(lower)) written.set(lower, name);
      return lower;
    });
  const { cycle } = depthFirst([root], needed);
  if (cycle?.[0] === root)
    throw invalid(
      `services would wait for each other: ${[...cycle, root].map((key) => written.get(key)).join(" → ")}`,
    );
}

/**
 * Checks a service's references against the state. Returns its spec with network names replaced by ids.
 * @param selfId the id of the service itself; empty for a new one
 * @param references computed from the state that includes this spec
 * @throws SwarmError `not-found`, `invalid`, `failed-precondition`
 */
export function checkReferences(
  view: StoreView,
  { members }: RaftStatus,
  spec: ServiceSpec,
  selfId: string,
  references?: References,
): ServiceSpec {
  const resolved = resolveNetworks(view, behindProxy(view, spec));
  const before = view.service.get(selfId)?.spec ?? null;
  checkSize(view, resolved, before, references?.tasks);
  checkOwnPorts(view, members, resolved, before);
  checkNoneNetwork(resolved);
  checkNativeNetworks(view, resolved);
  checkFixedAddresses(view, resolved, selfId);
  checkPorts(view, resolved, selfId, references);
  checkRestrictedPorts(resolved);
  if (usesIngress(resolved.endpoint) && !ingressOf(view.network.all()))
    throw failedPrecondition("service needs ingress network, but no ingress network is present");
  checkSecretsAndConfigs(view, resolved);
  checkSecretValues(view, resolved);
  if (!references?.hasNoCycle) checkNoCycle(view, resolved);
  checkSites(view, resolved, selfId);
  return resolved;
}
