import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { promisify } from "node:util";

const run = promisify(execFile);

const SUBNET_IPV6 = "fd77:77::";
const DEFAULT_LAYOUT: LanLayout = { subnet: "10.77.0", gateway: 1, firstHost: 11 };

/** The addresses of a LAN, which are visible only in its own namespaces. */
export interface LanLayout {
  /** The first three bytes of its IPv4 addresses. */
  readonly subnet: string;
  /** The last byte of the switch's address, and of that of host 0. */
  readonly gateway: number;
  readonly firstHost: number;
}

/** The IP versions of the hosts' addresses. */
export interface LanFamilies {
  readonly ipv4: boolean;
  readonly ipv6: boolean;
}

/** Network namespaces of hosts, connected by a switch in another one. Needs root. */
export class Lan {
  readonly #tag: string;
  readonly #families: LanFamilies;
  readonly #layout: LanLayout;
  readonly #hosts: string[] = [];

  private constructor(tag: string, families: LanFamilies, layout: LanLayout) {
    this.#tag = tag;
    this.#families = families;
    this.#layout = layout;
  }

  /** Creates the switch. All its network namespaces have names that begin with `prefix`. */
  static async open(
    prefix = "sl",
    families: LanFamilies = { ipv4: true, ipv6: false },
    layout = DEFAULT_LAYOUT,
  ): Promise<Lan> {
    // Interface names have at most fifteen characters.
    const lan = new Lan(`${prefix}${randomBytes(3).toString("hex")}`, families, layout);
    const { switch: name } = lan;
    await ip("netns", "add", name);
    // Without an address of its own, a bridge takes that of a port, and changes it when hosts come and go.
    const bridge = ["address", "02:00:77:00:01:00", "type", "bridge", "forward_delay", "0"];
    await ip("-n", name, "link", "add", "lan", ...bridge);
    await lan.#giveAddresses(name, "lan", layout.gateway);
    for (const device of ["lo", "lan"]) await ip("-n", name, "link", "set", device, "up");
    return lan;
  }

  get switch(): string {
    return `${this.#tag}sw`;
  }

  /** Number of hosts. */
  get size(): number {
    return this.#hosts.length;
  }

  /** The switch's own address. It forwards nothing, so the LAN is isolated. */
  get gateway(): string {
    const { subnet, gateway } = this.#layout;
    return this.#families.ipv4 ? `${subnet}.${gateway}` : `${SUBNET_IPV6}${gateway}`;
  }

  /** Address of a host, of IPv4 if the hosts have both. */
  address(host: number): string {
    const { subnet, firstHost } = this.#layout;
    return this.#families.ipv4 ? `${subnet}.${firstHost + host}` : this.ipv6(host);
  }

  /** IPv6 address of a host. */
  ipv6(host: number): string {
    return `${SUBNET_IPV6}${this.#layout.firstHost + host}`;
  }

  /** All addresses of a host, with their prefix lengths. */
  cidrs(host: number): readonly string[] {
    return this.#cidrs(this.#layout.firstHost + host);
  }

  /** Name of a host's network namespace. */
  namespace(host: number): string {
    return `${this.#tag}h${host}`;
  }

  /** Connects a host; returns the name of its network namespace. */
  async plug(): Promise<string> {
    const host = this.size;
    this.#hosts.push(this.namespace(host));
    await this.#connect(host);
    return this.namespace(host);
  }

  /** Gives a host a new, empty network namespace of the same name, as after a reboot. */
  async replug(host: number): Promise<void> {
    await ip("-n", this.switch, "link", "del", portOf(host));
    await ip("netns", "del", this.namespace(host));
    await this.#connect(host);
  }

  async #connect(host: number): Promise<void> {
    const name = this.namespace(host);
    const port = portOf(host);
    const mac = `02:00:77:00:00:${host.toString(16).padStart(2, "0")}`;
    await ip("netns", "add", name);
    const peer = ["peer", "name", "eth0", "address", mac, "netns", name];
    await ip("-n", this.switch, "link", "add", port, "type", "veth", ...peer);
    await ip("-n", this.switch, "link", "set", port, "master", "lan", "up");
    await this.#giveAddresses(name, "eth0", this.#layout.firstHost + host);
    for (const device of ["lo", "eth0"]) await ip("-n", name, "link", "set", device, "up");
    await ip("-n", name, "route", "add", "default", "via", this.gateway);
  }

  /** Also turns forwarding off, which a new namespace may have inherited: a new machine has it off. */
  async #giveAddresses(namespace: string, device: string, last: number): Promise<void> {
    for (const cidr of this.#cidrs(last)) {
      const flags = cidr.includes(":") ? ["nodad"] : [];
      await ip("-n", namespace, "addr", "add", cidr, "dev", device, ...flags);
    }
    await ip("netns", "exec", namespace, "sysctl", "-qw", "net.ipv4.ip_forward=0");
  }

  #cidrs(last: number): readonly string[] {
    return [
      ...(this.#families.ipv4 ? [`${this.#layout.subnet}.${last}/24`] : []),
      ...(this.#families.ipv6 ? [`${SUBNET_IPV6}${last}/64`] : []),
    ];
  }

  /** Cuts a host's link: packets are lost without an error. */
  cut(host: number): Promise<void> {
    return ip("-n", this.switch, "link", "set", portOf(host), "nomaster");
  }

  heal(host: number): Promise<void> {
    return ip("-n", this.switch, "link", "set", portOf(host), "master", "lan");
  }

  /** Drops everything that is sent to a host, while its own packets arrive. */
  deafen(host: number): Promise<void> {
    return dropIncoming(this.#hosts[host] ?? "", "eth0");
  }

  /** Drops everything that a host sends, while it receives packets of others. */
  silence(host: number): Promise<void> {
    return dropIncoming(this.switch, portOf(host));
  }

  /** Drops one in a hundred packets to a host. */
  loseSome(host: number): Promise<void> {
    return dropIncoming(this.#hosts[host] ?? "", "eth0", "numgen inc mod 100 0 drop");
  }

  /** Undoes {@link deafen}, {@link silence} and {@link loseSome}. */
  async hearAgain(host: number): Promise<void> {
    for (const [namespace, device] of [
      [this.#hosts[host] ?? "", "eth0"],
      [this.switch, portOf(host)],
    ] as const)
      await nft(namespace, `add table netdev ${device}; delete table netdev ${device}`);
  }

  async close(): Promise<void> {
    for (const name of [...this.#hosts, this.switch]) await ip("netns", "del", name);
  }
}

function portOf(host: number): string {
  return `port${host}`;
}

/** Makes the kernel drop packets that a device receives, before any other processing: all, unless a rule says which. */
function dropIncoming(namespace: string, device: string, rule = "drop"): Promise<void> {
  const hook = `type filter hook ingress device ${device} priority 0; ${rule};`;
  return nft(namespace, `add table netdev ${device}; add chain netdev ${device} in { ${hook} }`);
}

async function nft(namespace: string, commands: string): Promise<void> {
  await run("ip", ["netns", "exec", namespace, "nft", commands]);
}

async function ip(...args: readonly string[]): Promise<void> {
  await run("ip", args);
}
