import { createHash } from "node:crypto";
import {
  addressText,
  blockOf,
  ipv6At,
  ipv6Number,
  overlap,
  parseAddress,
  parseSubnet,
  sizeOf,
  subnetText,
  type Subnet,
} from "../../lib/subnet.ts";
import { make } from "../../proto/codec.ts";
import type { Cluster, Driver, IpamConfig, IpamOptions, Network } from "../../proto/generated.ts";
import { bitsIn, poolsOf } from "../../model/address-pools.ts";
import { ipv6Config, refusalOfIpv6 } from "../../model/address-space.ts";
import { networkWith, userOf, type UsedSubnet } from "../../model/used-subnets.ts";
import { VXLAN_IDS } from "../store/schema.ts";
import type { Refused } from "./network-addresses.ts";

/** Range of VXLAN ids for networks that request none, the same as Docker's. The ids have 24 bits (RFC 7348 §5). */
const VXLAN_ID_MIN = 4096;
const VXLAN_ID_MAX = 2 ** 24 - 1;

/** Existing allocations that a new network must not conflict with. */
export interface Surroundings {
  readonly cluster: Cluster | undefined;
  /** Networks that already have subnets. Of two that request the same subnet, the first one gets it. */
  readonly older: readonly Network[];
  /** Subnets that the other networks have or request. */
  readonly networks: readonly UsedSubnet[];
  /** Subnets of removed networks that still have tasks. */
  readonly left: readonly Subnet[];
  /** Subnets in use on nodes. */
  readonly nodes: readonly UsedSubnet[];
  readonly vxlanIds: ReadonlySet<number>;
  /** The id assigned last. The search continues after it, so that a freed id is not reused at once. */
  readonly lastVxlanId: number;
}

/** The fields of a network that the allocator writes. */
export interface NetworkState {
  readonly driverState: Driver;
  readonly ipam: IpamOptions;
  readonly ipv6: boolean;
}

/**
 * The VXLAN ids in the options of a network driver. Invalid ones are ignored, because a stored network may have
 * any text there.
 */
export function vxlanIdsOf(driver: Driver | null | undefined): readonly number[] {
  const ids = (driver?.options[VXLAN_IDS] ?? "").split(",").map(Number);
  const usable = ids.filter((id) => Number.isInteger(id) && id > 0 && id <= VXLAN_ID_MAX);
  return [...new Set(usable)];
}

export function missingSubnets({ spec, ipam }: Network): readonly IpamConfig[] {
  const asked = spec?.ipam?.configs ?? [];
  if (!ipam || asked.length === 0) return asked;
  const had = new Set(ipam.configs.map(({ subnet }) => blockOf(subnet)));
  return asked.filter(({ subnet }) => !had.has(blockOf(subnet)));
}

/**
 * Plans the subnets, gateways and VXLAN ids of a network: keeps existing ones, adds requested ones, and picks free ones
 * for the rest.
 */
export function planNetwork(network: Network, around: Surroundings): NetworkState | Refused {
  const { spec, ipam, driverState } = network;
  const name = spec?.annotations?.name ?? "";
  const asked = missingSubnets(network);
  for (const { subnet } of asked) {
    const other = networkWith(subnet, around.older);
    if (other)
      return {
        reason:
          `network ${name} requests ${subnet}, but network ${other.name} has ` +
          `${other.cidr}: remove one of the two`,
      };
  }
  const configs = [...(ipam?.configs ?? []), ...asked.map(completed)];
  // Clients of published ports may use either IP version. An existing network keeps its IPv6 setting.
  const ipv6 = ipam ? network.ipv6 : ((spec?.ipv6Enabled || spec?.ingress) ?? false);
  if (!configs.some(({ subnet }) => parseSubnet(subnet))) {
    const subnet = freeSubnet(around);
    if (!subnet) return noSubnet(name, around);
    configs.unshift(completed(make("IpamConfig", { subnet: subnetText(subnet) })));
  }
  if (ipv6) {
    const refusal = completeIpv6(network.id, configs);
    if (refusal !== "") return { reason: `network ${name}: ${refusal}` };
  }
  const count = configs.filter(({ subnet }) => parseSubnet(subnet)).length;
  const ids = pickVxlanIds(vxlanIdsOf(driverState ?? spec?.driver), count, around);
  if (typeof ids === "number")
    return {
      reason: `VXLAN id ${ids}, which network ${name} requests, is used by another network`,
    };
  const options = { ...spec?.driver?.options, [VXLAN_IDS]: ids.join(",") };
  return {
    driverState: make("Driver", { name: "overlay", options }),
    ipam: make("IpamOptions", {
      driver: spec?.ipam?.driver ?? make("Driver", { name: "default" }),
      configs,
    }),
    ipv6,
  };
}

/**
 * Adds an IPv6 subnet to `configs` if there is none, and the counterpart of the IPv4 gateway as its gateway. Returns
 * the reason if the subnet is too small.
 */
function completeIpv6(networkId: string, configs: IpamConfig[]): string {
  const found = ipv6Config(configs);
  const config = found ?? make("IpamConfig", { subnet: localSubnet(networkId) });
  const ipv4 = configs.filter(({ subnet }) => parseSubnet(subnet));
  const [first] = ipv4;
  const subnet = parseSubnet(first?.subnet ?? "");
  if (!first || !subnet) return "";
  const refusal = refusalOfIpv6(ipv4, config);
  if (refusal !== "") return refusal;
  const block = config.range || config.subnet;
  const taken = new Set(Object.values(config.reserved).map((each) => ipv6Number(block, each)));
  let at = (parseAddress(first.gateway) ?? subnet.first + 1) - subnet.first;
  while (taken.has(at)) at++;
  const complete = { ...config, gateway: config.gateway || ipv6At(block, at) };
  configs.splice(found ? configs.indexOf(found) : configs.length, found ? 1 : 0, complete);
  return "";
}

/** A unique local subnet (RFC 4193 §3.2): `fd`, followed by 56 bits derived from the network's random id. */
function localSubnet(networkId: string): string {
  const digits = createHash("sha256").update(networkId).digest("hex");
  const groups = [`fd${digits.slice(0, 2)}`, ...[2, 6, 10].map((at) => digits.slice(at, at + 4))];
  return `${ipv6At(`${groups.join(":")}::/64`, 0)}/64`;
}

/** `config` with its subnet in normal form, and with the first address that is not reserved as the default gateway. */
function completed(config: IpamConfig): IpamConfig {
  const subnet = parseSubnet(config.subnet);
  if (!subnet) return config;
  const reserved = new Set(Object.values(config.reserved).map(parseAddress));
  let gateway = subnet.first + 1;
  while (reserved.has(gateway)) gateway++;
  return {
    ...config,
    subnet: subnetText(subnet),
    gateway: config.gateway || addressText(gateway),
  };
}

function freeSubnet({ cluster, networks, left, nodes }: Surroundings): Subnet | undefined {
  // Removes duplicates: most nodes use the same subnets.
  const taken = new Map(
    [...networks, ...nodes].map(({ subnet }) => [subnetText(subnet), subnet] as const),
  );
  for (const subnet of left) taken.set(subnetText(subnet), subnet);
  const others = [...taken.values()];
  for (const pool of poolsOf(cluster)) {
    const bits = bitsIn(pool, cluster);
    const end = pool.first + sizeOf(pool);
    for (let first = pool.first; first < end;) {
      const subnet = { first, bits };
      const other = others.find((each) => overlap(each, subnet));
      if (!other) return subnet;
      first = Math.max(first + sizeOf(subnet), other.first + sizeOf(other));
    }
  }
  return undefined;
}

function noSubnet(name: string, { cluster, nodes }: Surroundings): Refused {
  const pools = poolsOf(cluster);
  const user = pools.map((pool) => userOf(pool, nodes)).find((each) => each);
  const because = user ? ` (${user.user} has ${subnetText(user.subnet)})` : "";
  return {
    reason:
      `no subnet left for network ${name} in ${pools.map(subnetText).join(", ")}${because}: ` +
      "remove unused networks, or create it with --subnet",
  };
}

/** Returns `count` ids, the requested ones first. If a requested id is taken, returns that id alone. */
function pickVxlanIds(
  asked: readonly number[],
  count: number,
  { vxlanIds, lastVxlanId }: Surroundings,
): readonly number[] | number {
  const ids = asked.slice(0, count);
  const taken = ids.find((id) => vxlanIds.has(id));
  if (taken !== undefined) return taken;
  // Always ends, because there are far more ids than networks.
  for (let id = lastVxlanId; ids.length < count;) {
    id = id >= VXLAN_ID_MAX || id < VXLAN_ID_MIN ? VXLAN_ID_MIN : id + 1;
    if (!vxlanIds.has(id) && !ids.includes(id)) ids.push(id);
  }
  return ids;
}
