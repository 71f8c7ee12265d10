/**
 * Checks the fixed addresses of a service against its networks, and against the tasks, services and nodes that have
 * addresses there.
 */
import {
  FIXED_ADDRESSES_MAX,
  normalAddress,
  refusalInSubnet,
  subnetWith,
} from "../../contract/fixed-address.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import {
  addressesOn,
  chosenNetworkIds,
  hostOf,
  subnetConfigs,
} from "../../model/fixed-addresses.ts";
import { isOverlay } from "../../model/overlay.ts";
import { nameOf } from "../../model/owner.ts";
import { isJob } from "../../model/workload.ts";
import {
  TaskState,
  type Network,
  type NetworkAttachment,
  type Service,
  type ServiceSpec,
} from "../../proto/generated.ts";
import { heldNetworks } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";

const isIpv6 = (address: string): boolean => address.includes(":");

function networksOf(view: StoreView, { task }: ServiceSpec): readonly Network[] {
  return chosenNetworkIds(task).flatMap((id) => view.network.get(id) ?? []);
}

function overlayWith(networks: readonly Network[], address: string): Network | undefined {
  return networks.find((one) => isOverlay(one) && addressesOn(one, [address]).length > 0);
}

/**
 * Why a fixed address that is on none of the service's overlays is tolerated with a warning; empty if it must be
 * refused. A Compose file cannot know whether an external network is an overlay, or has IPv6.
 */
function excuseFor(networks: readonly Network[], address: string): string {
  const native = networks.find((one) => !isOverlay(one));
  if (native)
    return `network ${nameOf(native)} is not an overlay, and each node assigns its addresses`;
  const plain = networks.find(({ spec }) => isIpv6(address) && !spec?.ipv6Enabled);
  return plain ? `network ${nameOf(plain)} has no IPv6` : "";
}

/**
 * The task, service or node that was assigned `address` automatically, and the command that frees it. Undefined if the
 * address is free, or will be soon.
 */
function obstacleTo(
  view: StoreView,
  network: Network,
  address: string,
  selfId: string,
): { readonly holder: string; readonly next: string } | undefined {
  const has = (attachments: readonly NetworkAttachment[]): boolean =>
    attachments.some(
      ({ networkId, addresses }) =>
        networkId === network.id && addresses.map(hostOf).includes(address),
    );
  for (const task of view.task.by("network", network.id)) {
    if (task.desiredState > TaskState.COMPLETE || !has(heldNetworks(task))) continue;
    const name = task.serviceAnnotations?.name;
    return name
      ? { holder: `a task of ${name}`, next: `swarm service restart ${name}` }
      : { holder: `the container ${task.annotations?.name}`, next: "remove that container" };
  }
  const next = `remove the services on network ${nameOf(network)}, as swarm compose down does, and deploy them again`;
  for (const service of view.service.all()) {
    const given = service.endpoint?.virtualIps.find(({ networkId }) => networkId === network.id);
    if (service.id !== selfId && given && [given.addr, given.ipv6].map(hostOf).includes(address))
      return { holder: `service ${nameOf(service)}`, next };
  }
  const node = [...view.node.all()].find(({ attachments }) => has(attachments));
  return node && { holder: `node ${node.description?.hostname}`, next };
}

function checkShape(spec: ServiceSpec): void {
  const { fixedAddresses: addresses } = spec;
  if (addresses.length > FIXED_ADDRESSES_MAX)
    throw invalid(`a service can have ${FIXED_ADDRESSES_MAX} fixed addresses at most`);
  const wrong = addresses.find((address) => normalAddress(address) !== address);
  if (wrong !== undefined) throw invalid(`"${wrong}" is not an IP address in its shortest form`);
  if (isJob(spec)) throw invalid("a job cannot have a fixed address: remove the address");
  const most = spec.mode === "replicated" ? spec.replicated.replicas : Infinity;
  if (Math.max(most, spec.autoscale?.replicasMax ?? 0) > 1)
    throw invalid(
      `the fixed address ${addresses[0]} is for one replica: remove the address, or run only one`,
    );
}

/**
 * Refuses addresses that the service can never get, and those that a new service cannot get now. A service that exists
 * keeps running without them: see {@link addressWarnings}. The networks of `spec` must be ids.
 */
export function checkFixedAddresses(view: StoreView, spec: ServiceSpec, selfId: string): void {
  if (spec.fixedAddresses.length === 0) return;
  checkShape(spec);
  const networks = networksOf(view, spec);
  const places = new Set<string>();
  for (const address of spec.fixedAddresses) {
    const network = overlayWith(networks, address);
    const subnet = network && subnetWith(address, subnetConfigs(network));
    if (!network || !subnet) {
      if (excuseFor(networks, address) !== "") continue;
      const subnets = networks.flatMap((one) =>
        subnetConfigs(one).map((config) => `${nameOf(one)} has ${config.subnet}`),
      );
      throw invalid(
        `the fixed address ${address} is in no subnet of the service's networks (${[...new Set(subnets)].join(", ") || "they have none"}): ` +
          "choose another address, or remove the network and create it with that subnet",
      );
    }
    const refusal = refusalInSubnet(address, subnet);
    if (refusal) throw invalid(`${refusal}: choose another fixed address`);
    const place = `IPv${isIpv6(address) ? 6 : 4} address on network ${nameOf(network)}`;
    if (places.has(place)) throw invalid(`a service can have only one fixed ${place}`);
    places.add(place);
    const what = `the address ${address} of network ${nameOf(network)}`;
    for (const { id, spec: other } of view.service.all())
      if (
        id !== selfId &&
        other?.fixedAddresses.includes(address) &&
        chosenNetworkIds(other.task).includes(network.id)
      )
        throw invalid(
          `${what} is the fixed address of service ${other.annotations?.name}: choose another`,
        );
    const obstacle = selfId === "" && obstacleTo(view, network, address, selfId);
    if (obstacle)
      throw failedPrecondition(
        `${what} is in use by ${obstacle.holder}. Choose another address, or free it. Next: ${obstacle.next}`,
      );
  }
}

/** The fixed addresses at which a service that has just been written will not answer. */
export function addressWarnings(view: StoreView, { id, spec }: Service): readonly string[] {
  if (!spec || spec.fixedAddresses.length === 0) return [];
  const networks = networksOf(view, spec);
  return spec.fixedAddresses.flatMap((address) => {
    const text = `service ${spec.annotations?.name} does not answer at its fixed address ${address}`;
    const network = overlayWith(networks, address);
    if (!network) return `${text}: ${excuseFor(networks, address)}`;
    const obstacle = obstacleTo(view, network, address, id);
    return obstacle ? `${text} while ${obstacle.holder} has it. Next: ${obstacle.next}` : [];
  });
}
