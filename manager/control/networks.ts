import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { inSlices } from "../../lib/in-slices.ts";
import { parseSubnet } from "../../lib/subnet.ts";
import { nameOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type ControlApi,
  type IpamConfig,
  type Network,
  type RunningContainers,
  type Task,
  type TaskSpec,
} from "../../proto/generated.ts";
import { ingressOf, isOverlay, usesIngress } from "../../model/overlay.ts";
import { networkWith, userOnNodes } from "../../model/used-subnets.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { readView, bindCalls, type ControlModules, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { addressUsage, HeldAddresses, networkUsage } from "./network-usage.ts";
import { usersOf } from "./service-update.ts";
import {
  checkConfigFrom,
  checkDriver,
  checkIpv6,
  checkNetwork,
  checkPoolCount,
} from "./validate/network.ts";
import { stateOf } from "../../model/task-state.ts";
import { PREDEFINED_LABEL } from "../../contract/api/labels.ts";

const getNetwork: Rpc<"getNetwork"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const network = view.network.resolve(request.ref);
  return { network, ...networkUsage(view, network) };
};

const listNetworks: Rpc<"listNetworks"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "network", request);
  return { networks: items, next };
};

const getAddressUsage: Rpc<"getAddressUsage"> = async (modules, { consistency }, call) => {
  const { store, clock } = modules;
  const view = await readView(modules, consistency, call);
  const held = new HeldAddresses();
  held.addOthers(view);
  // Copied, so that an address which passes to another task between two slices is not counted twice.
  await inSlices([...view.task.all()], (task) => held.addTask(task), clock, call.signal);
  call.signal.throwIfAborted();
  return addressUsage(store.view, held);
};

/** Refuses subnets that overlap with those of another network or with addresses in use on a node. */
function checkSubnets(view: StoreView, network: Network): void {
  const asked = network.spec?.ipam?.configs ?? [];
  if (asked.length === 0 || !isOverlay(network)) return;
  const nodes = [...view.node.all()];
  for (const { subnet } of asked) {
    const other = networkWith(subnet, view.network.all());
    const local = userOnNodes(subnet, nodes);
    const taken = other
      ? `${other.cidr} of network ${other.name}`
      : local && `${local.cidr} of ${local.user}`;
    if (taken === undefined) continue;
    const name = nameOf(network);
    throw failedPrecondition(
      `subnet ${subnet} of network ${name} overlaps with ${taken}: choose another --subnet, or none`,
      { details: { reason: "subnet-overlaps" } },
    );
  }
}

/** Refuses a new network that is invalid, or clashes with one in `view`. */
export function checkNewNetwork(view: StoreView, network: Network): void {
  const spec = checkNetwork(network.spec);
  checkDriver(spec);
  checkConfigFrom(spec);
  const ingress = spec.ingress ? ingressOf(view.network.all()) : undefined;
  if (ingress) throw new SwarmError("exists", `ingress network (${ingress.id}) is already present`);
  const name = nameOf(network);
  if (view.network.named(name).size > 0)
    throw new SwarmError("exists", `network with name ${name} already exists`);
  checkSubnets(view, network);
}

const createNetwork: Rpc<"createNetwork"> = async ({ store, random }, { spec }, call) => {
  const network = make("Network", { id: newId(random), spec });
  await store.update((tx) => {
    checkNewNetwork(tx.view, network);
    tx.create("network", network);
  }, call);
  return { network: store.view.network.get(network.id) ?? network };
};

/** Adds subnets to a network. The allocator starts using them without interrupting running tasks. */
const updateNetwork: Rpc<"updateNetwork"> = async ({ store }, { ref, addSubnets }, call) => {
  if (addSubnets.length === 0) throw invalid("an update of a network needs a subnet to add");
  const other = addSubnets.find(({ subnet }) => !parseSubnet(subnet));
  if (other)
    throw invalid(
      `subnet "${other.subnet}" cannot be added: it must be an IPv4 one, as 10.5.0.0/24`,
    );
  const written = await store.update((tx) => {
    const network = tx.view.network.resolve(ref);
    const { spec } = network;
    const { name = "" } = spec?.annotations ?? {};
    if (!spec || !isOverlay(network))
      throw failedPrecondition(`network ${name} is not an overlay: the nodes assign its addresses`);
    const withSubnets = (configs: readonly IpamConfig[]): Network => {
      const ipam = make("IpamOptions", { ...spec.ipam, configs: [...configs] });
      return { ...network, spec: { ...spec, ipam } };
    };
    checkPoolCount(addSubnets);
    checkSubnets(tx.view, withSubnets(addSubnets));
    const grown = withSubnets([...(spec.ipam?.configs ?? []), ...addSubnets]);
    checkNetwork(grown.spec);
    if (network.ipv6) checkIpv6([...(network.ipam?.configs ?? []), ...addSubnets]);
    tx.update("network", grown);
    return grown;
  }, call);
  return { network: store.view.network.get(written.id) ?? written };
};

function checkIngressUnused(view: StoreView): void {
  for (const service of view.service.all()) {
    if (!usesIngress(service.spec?.endpoint)) continue;
    throw failedPrecondition(
      `ingress network cannot be removed because service ${service.id} depends on it`,
    );
  }
}

/** Whether the task holds an address for a standalone container that exists but is not running. */
function isStoppedContainer(
  { spec, status, nodeId }: Task,
  running: RunningContainers | null,
): boolean {
  const { containerId = "", stopped = false } = status?.container ?? {};
  if (spec?.runtime !== "attachment" || containerId === "") return false;
  return running?.nodeId === nodeId ? !running.containerIds.includes(containerId) : stopped;
}

/** Names the standalone container behind the task, with advice; empty for a service's task. */
function containerAdvice(view: StoreView, task: Task): string {
  if (task.spec?.runtime !== "attachment") return "";
  const name = task.status?.container?.names[0] ?? task.annotations?.name ?? "";
  const node = view.node.get(task.nodeId)?.description?.hostname || task.nodeId;
  return `: container ${name} runs on node ${node}. Stop it there first: docker stop ${name}`;
}

/**
 * Refuses to remove a network while a service or a live task uses it, or a service may have to roll back to it. A
 * task whose service was removed does not count: it is being stopped, and `stack rm` removes networks right after
 * services. Neither does a stopped container.
 */
function checkUnused(view: StoreView, network: Network, running: RunningContainers | null): void {
  for (const service of view.service.by("network", network.id))
    throw failedPrecondition(`network ${network.id} is in use by service ${service.id}`);
  for (const task of view.task.by("network", network.id)) {
    if (task.serviceId !== "" && !view.service.get(task.serviceId)) continue;
    const live = task.desiredState <= TaskState.RUNNING && stateOf(task) <= TaskState.RUNNING;
    if (live && !isStoppedContainer(task, running))
      throw failedPrecondition(
        `network ${network.id} is in use by task ${task.id}${containerAdvice(view, task)}`,
      );
  }
  const isOn = (task: TaskSpec | null): boolean =>
    task?.networks.some(({ target }) => target === network.id) ?? false;
  const [service] = usersOf(view, (spec) => isOn(spec?.task ?? null)).rollback;
  if (service)
    throw failedPrecondition(
      `network ${network.id} is kept for a rollback of service ${service.id}, until its update has completed`,
    );
}

/** Removes a network that nothing in `view` uses. */
export function removeUnusedNetwork(
  tx: Transaction,
  ref: string,
  running: RunningContainers | null,
  view: StoreView = tx.view,
): void {
  const network = view.network.resolve(ref);
  const { name = "", labels = {} } = network.spec?.annotations ?? {};
  if (Object.hasOwn(labels, PREDEFINED_LABEL))
    throw failedPrecondition(`network ${name} is a swarm predefined network and cannot be removed`);
  if (network.spec?.ingress) checkIngressUnused(view);
  else checkUnused(view, network, running);
  // Remove the attachments of stopped containers. Their nodes then disconnect the containers.
  for (const task of Array.from(view.task.by("network", network.id)))
    if (task.spec?.runtime === "attachment") tx.remove("task", task);
  tx.remove("network", network);
}

const removeNetwork: Rpc<"removeNetwork"> = async ({ store }, { ref, running }, call) => {
  await store.update((tx) => removeUnusedNetwork(tx, ref, running), call);
  return {};
};

/** The calls on networks. A network can only grow, because its tasks have addresses from its subnets. */
export function networkApi(modules: ControlModules) {
  return {
    ...bindCalls(modules, {
      getNetwork,
      listNetworks,
      createNetwork,
      updateNetwork,
      removeNetwork,
      getAddressUsage,
    }),
  } satisfies Partial<ControlApi>;
}
