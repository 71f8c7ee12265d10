import type { Difference, KernelPart } from "../difference.ts";
import { IPV4, IPV6, type Family } from "../family.ts";
import { FABRIC_END, HOST_END, TO_HOST_MARK, UPLINK_SUBNET } from "../names.ts";
import type { ChangedOverlays, ComparingReconciler, OverlaysInUse } from "../reconciler.ts";
import type { Tools } from "../tools.ts";

/** Large enough for any packet that the host and the overlays carry. */
const MTU = 65_000;
/**
 * The routing table for packets with {@link TO_HOST_MARK} in the fabric, the network namespace with the node's
 * overlays.
 */
const TO_HOST_TABLE = 83;
const SETTINGS = "/proc/sys/net";
const BATCH = ["-oneline", "-force", "-batch", "-"];

interface Fact {
  readonly part: KernelPart;
  readonly name: string;
  /** Whether the namespace's listings contain it. */
  readonly holds: (shown: string) => boolean;
  /** Shell command that applies it. */
  readonly fix: string;
}

/**
 * Keeps the link between the host's namespace and the fabric, the fabric's routes to it, and forwarding on both sides.
 * Forwarding stays on after the fabric is removed, because other programs may rely on it by then.
 */
export class Uplink implements ComparingReconciler {
  readonly #host: Tools;
  readonly #fabric: Tools;
  readonly #fabricFile: string;
  #hasIpv6 = false;

  /** @param fabricFile refers to the fabric */
  constructor(host: Tools, fabric: Tools, fabricFile: string) {
    this.#host = host;
    this.#fabric = fabric;
    this.#fabricFile = fabricFile;
  }

  /** Only the first overlay with IPv6 requires a change. */
  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    if (!this.#hasIpv6 && [...changed.values()].some(({ after }) => after?.ipv6))
      await this.reconcile(all);
  }

  compare(all: OverlaysInUse): Promise<readonly Difference[]> {
    return this.#examine(all, false);
  }

  reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    return this.#examine(all, true);
  }

  canRest(): boolean {
    return true;
  }

  /** Checks the settings, most of which the kernel changes without an event. */
  async isLost(): Promise<boolean> {
    for (const [tools, facts] of this.#sides(this.#hasIpv6 ? [IPV4, IPV6] : [IPV4])) {
      const shown = await showSettings(tools, facts);
      if (facts.some(({ part, holds }) => part === "setting" && !holds(shown))) return true;
    }
    return false;
  }

  #sides(families: readonly Family[]): readonly (readonly [Tools, readonly Fact[], string])[] {
    return [
      [this.#host, hostFacts(families, this.#fabricFile), HOST_END.device],
      [this.#fabric, fabricFacts(families), FABRIC_END.device],
    ];
  }

  async #examine(all: OverlaysInUse, isRepair: boolean): Promise<readonly Difference[]> {
    const hasIpv6 = [...all.values()].some(({ ipv6 }) => ipv6 !== "");
    const families = hasIpv6 ? [IPV4, IPV6] : [IPV4];
    const differences: Difference[] = [];
    for (const [tools, facts, device] of this.#sides(families)) {
      const shown = (await showSettings(tools, facts)) + (await showEnd(tools, device, families));
      const missing = facts.filter(({ holds }) => !holds(shown));
      differences.push(
        ...missing.map(({ part, name }) => ({ part, name, expected: name, actual: "" })),
      );
      if (isRepair && missing.length > 0)
        await tools.run("sh", ["-e"], missing.map(({ fix }) => `${fix}\n`).join(""));
    }
    if (isRepair) this.#hasIpv6 = hasIpv6;
    return differences;
  }
}

/** In all listings, what does not exist makes the program fail, and is left out. */
async function showSettings(tools: Tools, facts: readonly Fact[]): Promise<string> {
  const files = facts.flatMap(({ part, name }) =>
    part === "setting" ? `${SETTINGS}/${name}` : [],
  );
  return (await tools.try("grep", ["-H", ".", ...files])).out;
}

/** Each line begins with the command for its IP version, such as `ip -4`. */
async function showEnd(tools: Tools, device: string, families: readonly Family[]): Promise<string> {
  // The order matters: after `link show`, a batch prints no addresses of a named device.
  const batch = `address show up dev ${device}\nroute show table all dev ${device}\nrule show\nlink show dev ${device}\n`;
  let shown = "";
  for (const family of families) {
    const version = family === IPV4 ? "-4" : "-6";
    const { out } = await tools.try("ip", [version, ...BATCH], batch);
    shown += out.replaceAll(/^(?=.)/gm, `ip ${version} `);
  }
  return shown;
}

function has(part: KernelPart, name: string, pattern: string, fix: string): Fact {
  const expression = new RegExp(pattern, "m");
  return { part, name, holds: (shown) => expression.test(shown), fix };
}

function setting(path: string, value: number, before = ""): Fact {
  const file = `${SETTINGS}/${path}`;
  return has("setting", path, `^${file}:${value}$`, `${before}echo ${value} >${file}`);
}

function address(device: string, ip: string, subnet: string): readonly Fact[] {
  const cidr = ip.includes(":") ? `${ip}/126 nodad` : `${ip}/30`;
  const fix = `ip address replace ${cidr} dev ${device}; ip link set ${device} up`;
  const own = has("address", `address ${ip} dev ${device}`, ` ${ip}/`, fix);
  const way = `${subnet} dev ${device}`;
  const route = has("route", way, `^ip -[46] ${subnet} `, `ip route add ${way} proto kernel`);
  // The kernel adds the route with the address, but does not restore it if someone deletes it.
  return [own, { ...route, holds: (shown) => !own.holds(shown) || route.holds(shown) }];
}

/**
 * A host that forwards IPv6 packets ignores router advertisements, and would lose a default route learned from one,
 * unless the interface's `accept_ra` is 2.
 */
const KEEP_ADVERTISED = String.raw`for name in $(ip -6 route show proto ra | grep -o ' dev [^ ]*' | cut -c 6-); do
  echo 2 >"/proc/sys/net/ipv6/conf/$name/accept_ra"; done; `;

function hostFacts(families: readonly Family[], fabric: string): readonly Fact[] {
  const { device, mac } = HOST_END;
  const peer = `peer name ${FABRIC_END.device} address ${FABRIC_END.mac} mtu ${MTU} netns ${fabric}`;
  const hasIpv6 = families.includes(IPV6);
  return [
    has(
      "link",
      device,
      `: ${device}@`,
      `ip link add ${device} address ${mac} mtu ${MTU} type veth ${peer}`,
    ),
    ...(hasIpv6
      ? [
          setting(`ipv6/conf/${device}/disable_ipv6`, 0),
          setting(`ipv6/conf/${device}/accept_dad`, 0),
        ]
      : []),
    ...families.flatMap(({ name }) => address(device, HOST_END[name], UPLINK_SUBNET[name])),
    // Lets replies reach clients that have connected to a published port at 127.0.0.1.
    setting(`ipv4/conf/${device}/route_localnet`, 1),
    setting("ipv4/ip_forward", 1),
    ...(hasIpv6 ? [setting("ipv6/conf/all/forwarding", 1, KEEP_ADVERTISED)] : []),
  ];
}

function fabricFacts(families: readonly Family[]): readonly Fact[] {
  const { device } = FABRIC_END;
  return [
    // A client's address may be one of an overlay, even the node's own.
    setting(`ipv4/conf/${device}/rp_filter`, 0),
    setting(`ipv4/conf/${device}/accept_local`, 1),
    ...families.flatMap((family) => [
      ...address(device, FABRIC_END[family.name], UPLINK_SUBNET[family.name]),
      ...routeFacts(family),
    ]),
    setting("ipv4/ip_forward", 1),
    ...(families.includes(IPV6) ? [setting("ipv6/conf/all/forwarding", 1)] : []),
  ];
}

/** Marked packets go to the host, even those for the node's own addresses: their rule comes before the local table's. */
function routeFacts(family: Family): readonly Fact[] {
  const ip = family === IPV4 ? "ip -4" : "ip -6";
  const way = `default via ${HOST_END[family.name]}`;
  const add = (what: string): string =>
    `${ip} route replace ${way} dev ${FABRIC_END.device} ${what}`;
  const marked = `fwmark ${TO_HOST_MARK} lookup ${TO_HOST_TABLE}`;
  // A link's line also begins with a number and a colon.
  const rule = (preference: number): string => String.raw`^${ip} ${preference}:\s+from `;
  const first = has("route", "", rule(0), "");
  return [
    has("route", way, `^${ip} ${way} (?!table)`, add("")),
    has(
      "route",
      `${way} table ${TO_HOST_TABLE}`,
      `^${ip} ${way} table`,
      add(`table ${TO_HOST_TABLE}`),
    ),
    has("route", `${ip} rule ${marked}`, rule(10), `${ip} rule add pref 10 ${marked}`),
    has("route", `${ip} rule lookup local`, rule(20), `${ip} rule add pref 20 lookup local`),
    {
      ...first,
      name: `${ip} rule order`,
      holds: (shown) => !first.holds(shown),
      fix: `${ip} rule del pref 0`,
    },
  ];
}
