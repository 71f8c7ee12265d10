/**
 * The firewall rules that Docker Engine 28.2 and later keeps for its bridge networks, so that the data plane can be
 * tried under them without such an engine. Modelled on moby 29 (`daemon/libnetwork/drivers/bridge/internal/iptabler`
 * and `…/nftabler`), for networks with the default gateway mode, `nat`.
 */

export const FIREWALL_BACKENDS = ["iptables", "nftables"] as const;
export type FirewallBackend = (typeof FIREWALL_BACKENDS)[number];

/** A port that the engine publishes for one container. */
export interface EnginePort {
  readonly published: number;
  readonly address: string;
  readonly target: number;
}

export interface EngineNetwork {
  readonly bridge: string;
  readonly subnet: string;
  readonly ports?: readonly EnginePort[];
}

/** The network that every engine has. */
const DEFAULT_NETWORK: EngineNetwork = {
  bridge: "docker0",
  subnet: "172.17.0.0/16",
};

/** A shell script that does what a starting engine does. Rules of others stay as they are. */
export function engineFirewall(backend: FirewallBackend, own: readonly EngineNetwork[]): string {
  const networks = [DEFAULT_NETWORK, ...own];
  return backend === "iptables" ? forIptables(networks) : forNftables(networks);
}

/** The engine's chains, except DOCKER-USER, whose rules it leaves alone. */
const CHAINS = ["DOCKER", "DOCKER-BRIDGE", "DOCKER-CT", "DOCKER-FORWARD", "DOCKER-INTERNAL"];

/** The rules of built-in chains, each of which comes first if it has to be added. */
const JUMPS = [
  "FORWARD -j DOCKER-FORWARD",
  "FORWARD -j DOCKER-USER",
  "PREROUTING -t nat -m addrtype --dst-type LOCAL -j DOCKER",
  "OUTPUT -t nat ! -d 127.0.0.0/8 -m addrtype --dst-type LOCAL -j DOCKER",
];

function forIptables(networks: readonly EngineNetwork[]): string {
  const filter: string[] = [];
  const nat: string[] = [];
  const masquerades: string[] = [];
  for (const { bridge, subnet, ports = [] } of networks) {
    masquerades.push(`POSTROUTING -t nat -s ${subnet} ! -o ${bridge} -j MASQUERADE`);
    for (const { address, target } of ports)
      filter.push(
        `-A DOCKER -d ${address} ! -i ${bridge} -o ${bridge} -p tcp --dport ${target} -j ACCEPT`,
      );
    filter.push(
      `-A DOCKER ! -i ${bridge} -o ${bridge} -j DROP`,
      `-A DOCKER-BRIDGE -o ${bridge} -j DOCKER`,
      `-A DOCKER-CT -o ${bridge} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`,
      `-A DOCKER-FORWARD -i ${bridge} -j ACCEPT`,
    );
    for (const { published, address, target } of ports)
      nat.push(
        `-A DOCKER ! -i ${bridge} -p tcp --dport ${published} -j DNAT --to-destination ${address}:${target}`,
      );
  }
  return [
    "iptables-restore --noflush <<'END' || exit",
    "*filter",
    ":FORWARD DROP",
    ...CHAINS.map((chain) => `:${chain} -`),
    ...["DOCKER-CT", "DOCKER-INTERNAL", "DOCKER-BRIDGE"].map((to) => `-A DOCKER-FORWARD -j ${to}`),
    ...filter,
    "COMMIT",
    "*nat",
    ":DOCKER -",
    ...nat,
    "COMMIT",
    "END",
    "iptables -N DOCKER-USER 2>/dev/null",
    ...[...JUMPS, ...masquerades].map(
      (rule) => `iptables -C ${rule} 2>/dev/null || iptables -I ${rule} || exit`,
    ),
  ].join("\n");
}

function forNftables(networks: readonly EngineNetwork[]): string {
  const established = "ct state established,related counter accept";
  const chains = networks.flatMap(({ bridge, ports = [] }) => [
    `chain filter-forward-in__${bridge} {`,
    established,
    `iifname "${bridge}" counter accept`,
    ...ports.map(({ address, target }) => `ip daddr ${address} tcp dport ${target} counter accept`),
    "counter drop",
    "}",
    `chain filter-forward-out__${bridge} {`,
    established,
    "counter accept",
    "}",
  ]);
  const jumps = (way: "in" | "out"): string => {
    const all = networks.map(({ bridge }) => `"${bridge}" : jump filter-forward-${way}__${bridge}`);
    return `map filter-forward-${way}-jumps { type ifname : verdict; elements = { ${all.join(", ")} }; }`;
  };
  const ports = networks.flatMap(({ bridge, ports: all = [] }) =>
    all.map(
      ({ published, address, target }) =>
        `iifname != "${bridge}" tcp dport ${published} counter dnat to ${address}:${target}`,
    ),
  );
  return [
    "nft -f - <<'END'",
    "add table ip docker-bridges",
    "delete table ip docker-bridges",
    "table ip docker-bridges {",
    ...chains,
    jumps("in"),
    jumps("out"),
    "chain nat-prerouting-and-output {",
    ...ports,
    "}",
    "chain filter-FORWARD {",
    "type filter hook forward priority filter; policy accept;",
    "oifname vmap @filter-forward-in-jumps",
    "iifname vmap @filter-forward-out-jumps",
    "}",
    "chain nat-OUTPUT {",
    "type nat hook output priority -100; policy accept;",
    "ip daddr != 127.0.0.0/8 fib daddr type local counter jump nat-prerouting-and-output",
    "}",
    "chain nat-POSTROUTING {",
    "type nat hook postrouting priority srcnat; policy accept;",
    ...networks.map(
      ({ bridge, subnet }) => `oifname != "${bridge}" ip saddr ${subnet} counter masquerade`,
    ),
    "}",
    "chain nat-PREROUTING {",
    "type nat hook prerouting priority dstnat; policy accept;",
    "fib daddr type local counter jump nat-prerouting-and-output",
    "}",
    "}",
    "END",
  ].join("\n");
}
