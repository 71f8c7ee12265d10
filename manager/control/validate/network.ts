import ipaddr from "ipaddr.js";
import { wrongOverlayOptions } from "../../../contract/api/bridge-options.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { SwarmError, invalid } from "../../../lib/errors.ts";
import { parseSubnet } from "../../../lib/subnet.ts";
import type { IpamConfig, NetworkSpec } from "../../../proto/generated.ts";
import {
  addressSpace,
  capacityOf,
  ipv6Config,
  refusalOfIpv6,
} from "../../../model/address-space.ts";
import { isOverlayDriver, MTU_OPTION } from "../../../model/overlay.ts";
import { VXLAN_IDS } from "../../store/schema.ts";
import { checkDnsName } from "./names.ts";
import { checkNumbers } from "./numbers.ts";
import { PREDEFINED_LABEL } from "../../../contract/api/labels.ts";

/** VXLAN ids have 24 bits (RFC 7348 §5). */
const VXLAN_ID_MAX = 2 ** 24 - 1;

/** Stands for the IPv4 subnet of a network that requests none. It has the default subnet size. */
const ANY_SUBNET = { subnet: `0.0.0.0/${DEFAULTS.subnetBits}` };

type Block = readonly [ipaddr.IPv4 | ipaddr.IPv6, number];

function parseBlock(text: string, what: string): Block {
  if (!ipaddr.isValidCIDR(text)) throw invalid(`ipam configuration: invalid ${what} ${text}`);
  return ipaddr.parseCIDR(text) as Block;
}

function contains([net, bits]: Block, address: ipaddr.IPv4 | ipaddr.IPv6): boolean {
  return net.kind() === address.kind() && address.match(net as never, bits);
}

function checkPool({ subnet, range, gateway }: IpamConfig): void {
  if (subnet === "") throw invalid("ipam configuration: subnet is required");
  const outer = parseBlock(subnet, "subnet");
  if (range !== "") {
    const inner = parseBlock(range, "range");
    if (!contains(outer, inner[0]) || inner[1] < outer[1])
      throw invalid(`ipam configuration: subnet ${subnet} does not contain range ${range}`);
  }
  if (gateway === "") return;
  if (!ipaddr.isValid(gateway) || gateway.includes("/"))
    throw invalid(`ipam configuration: invalid gateway ${gateway}`);
  if (!contains(outer, ipaddr.parse(gateway)))
    throw invalid(`ipam configuration: subnet ${subnet} does not contain gateway ${gateway}`);
}

/** Maximum number of subnets of any network. Each is compared with all others. */
const POOLS_MAX = 256;

export function checkPoolCount({ length }: readonly IpamConfig[]): void {
  if (length > POOLS_MAX)
    throw invalid(
      `ipam configuration: a network has at most ${POOLS_MAX} subnets, not ${length}: use larger ones`,
    );
}

function checkDisjoint(pools: readonly IpamConfig[]): void {
  const blocks = pools.map(({ subnet }) => parseBlock(subnet, "subnet"));
  for (const [i, a] of blocks.entries())
    for (const b of blocks.slice(i + 1))
      if (contains(a, b[0]) || contains(b, a[0]))
        throw invalid("ipam configuration: subnets of one network overlap");
}

/** Maximum number of IPv4 subnets of an overlay. Every node that uses the network has a bridge for each. */
const SUBNETS_MAX = 16;

function checkCount(name: string, pools: readonly IpamConfig[]): void {
  const count = pools.filter(({ subnet }) => parseSubnet(subnet)).length;
  if (count <= SUBNETS_MAX) return;
  throw invalid(
    `network ${name} requests ${count} IPv4 subnets, and an overlay has at most ${SUBNETS_MAX}: use larger ones, ` +
      "or a second network",
  );
}

function checkRoom(pool: IpamConfig): void {
  const space = addressSpace(pool);
  if (space && capacityOf(space) === 0)
    throw invalid(`ipam configuration: subnet ${pool.subnet} has no address left for tasks`);
}

/** Checks that the IPv6 subnet has an address for each address in the IPv4 subnets. */
export function checkIpv6(configs: readonly IpamConfig[]): void {
  const ipv6 = ipv6Config(configs);
  const ipv4 = configs.filter(({ subnet }) => parseSubnet(subnet));
  const refusal = ipv6 ? refusalOfIpv6(ipv4.length > 0 ? ipv4 : [ANY_SUBNET], ipv6) : "";
  if (refusal !== "") throw invalid(`ipam configuration: ${refusal}`);
}

function checkVxlanIds(list: string | undefined): void {
  if (!list) return;
  const ids = list.split(",");
  for (const id of ids)
    if (!/^[1-9]\d*$/.test(id) || Number(id) > VXLAN_ID_MAX)
      throw invalid(`invalid VXLAN id "${id}" in ${VXLAN_IDS}: use 1 to ${VXLAN_ID_MAX}`);
  if (new Set(ids).size < ids.length) throw invalid(`${VXLAN_IDS} contains an id twice`);
}

/** The minimum MTUs of IPv4 and IPv6 (RFC 791, RFC 8200 §5), and the maximum IPv4 packet size. */
const MTU = { min: 68, minOfIpv6: 1_280, max: 65_535 };

function checkMtu(text: string | undefined, hasIpv6: boolean): void {
  const min = hasIpv6 ? MTU.minOfIpv6 : MTU.min;
  if (text === undefined || (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= MTU.max))
    return;
  throw invalid(
    `invalid MTU "${text}" in ${MTU_OPTION}: use ${min} to ${MTU.max}, or leave it out to have it found`,
  );
}

export function checkNetwork(spec: NetworkSpec | null): NetworkSpec {
  if (!spec) throw invalid("a network spec is required");
  const { name, labels } = checkDnsName(spec.annotations);
  if (spec.ingress && spec.attachable) throw invalid("ingress network cannot be attachable");
  if (Object.hasOwn(labels, PREDEFINED_LABEL))
    throw new SwarmError("denied", `label ${PREDEFINED_LABEL} is reserved for predefined networks`);
  if (spec.driver?.name === "")
    throw invalid("driver name: if driver is specified name is required");
  if (spec.ipam?.driver && spec.ipam.driver.name === "")
    throw invalid("ipam driver name: if driver is specified name is required");
  const pools = spec.ipam?.configs ?? [];
  checkPoolCount(pools);
  for (const pool of pools) checkPool(pool);
  checkDisjoint(pools);
  if (isOverlayDriver(spec.driver?.name ?? "")) {
    checkCount(name, pools);
    for (const pool of pools) checkRoom(pool);
    const hasIpv6 = spec.ipv6Enabled || spec.ingress;
    if (hasIpv6) checkIpv6(pools);
    checkVxlanIds(spec.driver?.options[VXLAN_IDS]);
    checkMtu(spec.driver?.options[MTU_OPTION], hasIpv6);
  }
  checkNumbers(spec);
  return spec;
}

export function checkDriver({ driver, ingress, ipam }: NetworkSpec): void {
  const isOverlay = isOverlayDriver(driver?.name ?? "");
  if (ingress && !isOverlay)
    throw invalid("the ingress network is an overlay: use --driver overlay");
  const why = isOverlay ? wrongOverlayOptions(driver?.options) : undefined;
  if (why) throw invalid(why);
  const ipamDriver = ipam?.driver?.name ?? "default";
  if (isOverlay && ipamDriver !== "default")
    throw invalid(
      `IPAM driver "${ipamDriver}" is not supported: the managers assign the addresses of an overlay. ` +
        "Replace --ipam-driver by --subnet and --ip-range",
    );
}

/** Checks that a new network with `--config-from` has no settings that would be ignored. */
export function checkConfigFrom({ configFrom, driver, ipam, ipv6Enabled }: NetworkSpec): void {
  if (configFrom === "") return;
  if (isOverlayDriver(driver?.name ?? ""))
    throw invalid(
      "an overlay has the same settings on all nodes: replace --config-from by --subnet and --opt, or use " +
        "another --driver",
    );
  const options = Object.keys({ ...driver?.options, ...ipam?.driver?.options });
  const hasIpam =
    (ipam?.configs.length ?? 0) > 0 || (ipam?.driver?.name ?? "default") !== "default";
  if (options.length > 0 || hasIpam || ipv6Enabled)
    throw invalid(
      `a network with --config-from takes its addresses and options from ${configFrom} on each node: ` +
        'give them to "docker network create --config-only" there',
    );
}
