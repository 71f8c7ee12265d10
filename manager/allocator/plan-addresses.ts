import { isSameData } from "../../lib/same-data.ts";
import { refusalInSubnet, subnetWith } from "../../contract/fixed-address.ts";
import { make } from "../../proto/codec.ts";
import {
  EndpointSpecMode,
  type Endpoint,
  type Network,
  type NetworkAttachment,
  type NetworkAttachmentConfig,
  type Service,
  type Task,
  type TaskSpec,
  type VirtualIp,
} from "../../proto/generated.ts";
import { wantedEndpoint } from "../../model/endpoint.ts";
import { addressesOn, chosenNetworkIds, givenAddresses } from "../../model/fixed-addresses.ts";
import { ingressOf, isOverlay, usesIngress } from "../../model/overlay.ts";
import type { StoreView } from "../store/tables.ts";
import type { Allocations } from "./allocations.ts";
import type { Holder, Refused } from "./network-addresses.ts";
import { planPorts, type PortSpace } from "./ports.ts";

export interface PlanState {
  readonly view: StoreView;
  readonly allocations: Allocations;
  readonly ports: PortSpace;
  /** Why a network has no subnet; undefined if that has not been determined yet. */
  readonly whyNoSubnet: (networkId: string) => string | undefined;
}

/** A refusal that may end when an address on the network becomes free. */
export interface NoAddress extends Refused {
  readonly networkId: string;
  readonly isSpecific: boolean;
}

interface Membership {
  readonly network: Network;
  readonly config: NetworkAttachmentConfig;
}

const INGRESS = make("NetworkAttachmentConfig");

/** The overlays of a task spec, in the order of the task's addresses: ingress comes first. */
function overlaysOf(
  view: StoreView,
  task: TaskSpec | null,
  publishes: boolean,
): readonly Membership[] {
  const ingress = publishes ? ingressOf(view.network.all()) : undefined;
  const found = new Map<string, Membership>();
  if (ingress) found.set(ingress.id, { network: ingress, config: INGRESS });
  for (const config of task?.networks ?? []) {
    const network = view.network.get(config.target);
    if (network && isOverlay(network) && !found.has(network.id))
      found.set(network.id, { network, config });
  }
  return [...found.values()];
}

function pick(
  { allocations, whyNoSubnet }: PlanState,
  { network, config }: Membership,
  holder: Holder,
): string | NoAddress {
  // Networks without IPv6 have always ignored requests for IPv6 addresses.
  const [asked = ""] = config.addresses
    .filter((address) => network.ipv6 || !address.includes(":"))
    .toSorted((a, b) => Number(a.includes(":")) - Number(b.includes(":")));
  const addresses = allocations.network(network.id);
  const name = network.spec?.annotations?.name ?? "";
  const picked = addresses
    ? addresses.pick(holder, asked)
    : { reason: whyNoSubnet(network.id) ?? `network ${name} has no subnet yet` };
  if (typeof picked === "string") return picked;
  return { ...picked, networkId: network.id, isSpecific: addresses !== undefined && asked !== "" };
}

/**
 * Plans the addresses of a task on the overlays of its spec, and on the ingress network if `endpoint` publishes
 * ports there. Returns the reason if one is not available.
 */
export function planTask(
  task: Task,
  endpoint: Endpoint | null,
  state: PlanState,
): readonly NetworkAttachment[] | NoAddress {
  const holder = { owner: `task/${task.id}`, kind: "task", nodeId: task.nodeId } as const;
  const attachments: NetworkAttachment[] = [];
  const gone = task.spec?.networks.find(({ target }) => !state.view.network.get(target));
  if (gone) {
    const reason = `network ${gone.target} no longer exists: remove the task`;
    return { reason, networkId: gone.target, isSpecific: false };
  }
  const publishes = usesIngress(endpoint?.spec);
  for (const membership of overlaysOf(state.view, task.spec, publishes)) {
    const address = pick(state, membership, holder);
    if (typeof address !== "string") return address;
    const { network, config } = membership;
    const { aliases, driverOpts } = config;
    const ipv6 = state.allocations.network(network.id)?.ipv6With(address) ?? "";
    const addresses = ipv6 === "" ? [address] : [address, ipv6];
    attachments.push({ networkId: network.id, addresses, aliases, driverOpts });
  }
  return attachments;
}

/** The fixed addresses that the service has or can get on a network, as CIDR. It runs without those that are taken. */
function planFixed(
  service: Service,
  network: Network,
  { view, allocations }: PlanState,
): readonly string[] {
  const { fixedAddresses = [], task = null } = service.spec ?? {};
  if (fixedAddresses.length === 0 || !chosenNetworkIds(task).includes(network.id)) return [];
  const had = givenAddresses(service.endpoint, network.id);
  const isFree = (address: string): boolean =>
    allocations.network(network.id)?.isAssigned(address, `service/${service.id}`) === false &&
    ![...view.service.all()].some(({ endpoint }) =>
      givenAddresses(endpoint, network.id).includes(address),
    );
  return fixedAddresses.flatMap((address) => {
    const config = subnetWith(address, network.ipam?.configs ?? []);
    if (!config || refusalInSubnet(address, config) !== "") return [];
    return had.includes(address) || isFree(address)
      ? `${address}/${config.subnet.split("/")[1]}`
      : [];
  });
}

/** Whether the service waits for a fixed address on one of its overlays. */
export function lacksFixed({ spec, endpoint }: Service, view: StoreView): boolean {
  if (!spec || spec.fixedAddresses.length === 0) return false;
  return overlaysOf(view, spec.task, false).some(
    ({ network }) =>
      addressesOn(network, spec.fixedAddresses).length >
      givenAddresses(endpoint, network.id).length,
  );
}

/**
 * Plans the endpoint of a service: its ports, and a virtual address on each of its overlays. In DNS round-robin
 * mode it has them only where it has a fixed address. Existing ports and addresses are kept; if nothing changes, the existing
 * endpoint object is returned.
 */
export function planEndpoint(service: Service, state: PlanState): Endpoint | Refused {
  const spec = wantedEndpoint(service.spec);
  const ports = planPorts(service, state.ports, () =>
    [...state.view.node.all()]
      .flatMap(({ description }) => description?.hostPorts ?? [])
      .map((name) => Number.parseInt(name, 10)),
  );
  if ("reason" in ports) return ports;
  const virtualIps: VirtualIp[] = [];
  const hasVirtual = spec.mode === EndpointSpecMode.VIP;
  const task = service.spec?.task ?? null;
  // If the service was handing a domain over to another service and gets it back, it reuses its earlier virtual
  // address, to which the proxies still send requests.
  const kept = state.view.handover.get(service.id)?.virtualIp ?? [];
  const known = (service.endpoint?.virtualIps ?? []).concat(kept);
  for (const { network } of overlaysOf(state.view, task, usesIngress(spec))) {
    const fixed = planFixed(service, network, state);
    if (!hasVirtual && fixed.length === 0) continue;
    const before = known.find(({ networkId }) => networkId === network.id);
    const holder = { owner: `service/${service.id}`, kind: "service", nodeId: "" } as const;
    const addr = before?.addr || pick(state, { network, config: INGRESS }, holder);
    if (typeof addr !== "string") return addr;
    // No DNS name resolves to a virtual address on the ingress network.
    const isNamed = !network.spec?.ingress;
    const ipv6 = isNamed ? (state.allocations.network(network.id)?.ipv6With(addr) ?? "") : "";
    virtualIps.push({ networkId: network.id, addr, ipv6, fixed });
  }
  const endpoint: Endpoint = { spec, ports, virtualIps };
  return service.endpoint && isSameData(endpoint, service.endpoint) ? service.endpoint : endpoint;
}
