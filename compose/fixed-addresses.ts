/**
 * `ipv4_address` and `ipv6_address` in Compose mode (the rules of `swarm up`). Mistakes are found here, before a
 * network is created.
 */
import type { ServiceSpec } from "../contract/api/service-types.ts";
import type { Network } from "../contract/api/types.ts";
import {
  FIXED_ADDRESSES_LABEL,
  KEPT_ADDRESSES_LABEL,
  normalAddress,
  refusalInSubnet,
  subnetWith,
  type SubnetConfig,
} from "../contract/fixed-address.ts";
import type { StackNetwork } from "./objects.ts";
import type { Section } from "./section.ts";
import type { AskedAddress, ServiceContext } from "./service-context.ts";

export const ADDRESS_KEYS = ["ipv4_address", "ipv6_address"] as const;

type AddressKey = (typeof ADDRESS_KEYS)[number];

function subnetsOf({ create }: StackNetwork): readonly SubnetConfig[] {
  const { IPAM } = create as Pick<Network, "IPAM">;
  return (IPAM?.Config ?? []).map(({ Subnet = "", Gateway = "", AuxiliaryAddresses }) => ({
    subnet: Subnet,
    gateway: Gateway,
    reserved: AuxiliaryAddresses ?? {},
  }));
}

function whyWithoutEffect(key: AddressKey, network: StackNetwork, { Mode }: ServiceSpec): string {
  if (!Mode?.Replicated && !Mode?.Global) return "for a job";
  if (network.isExternal) return "";
  if (network.create.Driver !== "overlay") return "on a network that is not an overlay";
  return key === "ipv6_address" && !network.create.EnableIPv6 ? "without enable_ipv6" : "";
}

/**
 * Why the network cannot give the address; empty if it can. For a network that may have been created outside the stack,
 * and has no subnet in the files, the check is left to the managers.
 */
function refusalOf(address: string, network: StackNetwork, stack: string): string {
  const subnets = subnetsOf(network);
  const isOwn = !network.isExternal && network.name.startsWith(`${stack}_`);
  if (subnets.length === 0)
    return isOwn ? `network ${network.key} has no subnet: give it one under ipam.config` : "";
  const subnet = subnetWith(address, subnets);
  const why = subnet
    ? refusalInSubnet(address, subnet)
    : `${address} is not in ${subnets.map((one) => one.subnet).join(" or ")}`;
  return why && `${why}: choose another address of network ${network.key}`;
}

function mentions({ TaskTemplate: { ContainerSpec } }: ServiceSpec, address: string): boolean {
  const { Command = [], Args = [], Env = [] } = ContainerSpec ?? {};
  const separator = address.includes(":") ? /[^\da-f:]/ : /[^\d.]/;
  return [...Command, ...Args, ...Env].some((text) => text.split(separator).includes(address));
}

/** Checks one key, and adds its address to those of the stack. */
function ask(
  key: AddressKey,
  section: Section,
  { network, spec }: { readonly network: StackNetwork; readonly spec: ServiceSpec },
  { stack, askedAddresses, refusedAddresses }: ServiceContext,
): void {
  const text = section.text(key);
  if (!text) return;
  const withoutEffect = whyWithoutEffect(key, network, spec);
  if (withoutEffect) return section.warn(key, `has no effect ${withoutEffect}`);
  const refuse = (why: string): void => {
    const problem = { level: "error", message: `${key}: ${why}`, at: section.place(key) } as const;
    refusedAddresses.push({ service: spec.Name ?? "", problem });
  };
  const address = normalAddress(text);
  const version = key === "ipv6_address" ? 6 : 4;
  if (address?.includes(":") !== (version === 6))
    return refuse(`"${text}" is not an IPv${version} address`);
  if (spec.Mode?.Global || (spec.Mode?.Replicated?.Replicas ?? 1) > 1)
    return refuse("a fixed address is for one replica: remove it, or run only one");
  const refusal = refusalOf(address, network, stack);
  if (refusal) return refuse(refusal);
  const other = askedAddresses.find(
    (one) => one.address === address && one.network === network.name,
  );
  if (other) return refuse(`${other.service} has ${address} too: choose another address`);
  if (mentions(spec, address))
    section.warn(
      key,
      `the service answers at ${address}, but cannot listen on it: if its command or environment says so, use ${version === 6 ? "::" : "0.0.0.0"} there`,
    );
  askedAddresses.push({ address, network: network.name, service: spec.Name ?? "" });
}

/**
 * `spec` with the label for its fixed addresses. The label is not part of the task template, so changing it replaces no
 * task.
 */
export function withFixedAddresses(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  if (!context.isCompose || service.value("networks")?.kind !== "mapping") return spec;
  const before = context.askedAddresses.length;
  for (const [name, section] of service.sections("networks")) {
    const network = context.network(name);
    if (network) for (const key of ADDRESS_KEYS) ask(key, section, { network, spec }, context);
  }
  const own = context.askedAddresses.slice(before).map(({ address }) => address);
  if (own.length === 0) return spec;
  return { ...spec, Labels: { ...spec.Labels, [FIXED_ADDRESSES_LABEL]: own.toSorted().join(",") } };
}

/** `network` with the label that keeps the addresses free, also if only some of the services are deployed at first. */
export function withKeptAddresses(
  network: StackNetwork,
  asked: readonly AskedAddress[],
): StackNetwork {
  const kept = asked.flatMap((one) => (one.network === network.name ? one.address : []));
  if (kept.length === 0) return network;
  const Labels = { ...network.labels, [KEPT_ADDRESSES_LABEL]: kept.join(",") };
  return { ...network, create: { ...network.create, Labels } };
}
