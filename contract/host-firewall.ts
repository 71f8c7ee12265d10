/**
 * Reads from a host's rules which ports its firewall closes. The result is only used for advice: the firewall itself judges
 * the connections. A port counts as closed only if no rule that names it accepts any client.
 */
import { isAddressIn } from "../lib/subnet.ts";
import {
  ALL_PORTS,
  drops,
  findPossiblyClosed,
  IPV6_PREFIX,
  rulesFor,
  type FirewallRule,
} from "./possibly-closed-ports.ts";

export interface HostFirewall {
  /** `ufw`, `firewalld`, `iptables` or `nftables`; empty if no rule closes a port. */
  readonly name: string;
  /**
   * The first rule for a port decides. A port without one is not known to be closed. If the firewall trusts some sources or
   * interfaces whatever the port is, a last rule accepts all ports; only {@link closesPortToAll} heeds it.
   */
  readonly rules: readonly FirewallRule[];
  /** The ports that are not accepted for every client, as rules that drop them. */
  readonly doubts: readonly FirewallRule[];
}

/** Prints the input of {@link parseFirewall}, without the elements of sets. A program that is missing prints nothing. */
export const FIREWALL_SCRIPT = `iptables -w -S 2>/dev/null || true; ip6tables -w -S 2>/dev/null | sed 's/^/${IPV6_PREFIX}/'; nft -n -t list ruleset 2>/dev/null || true`;

/** The most rules that are kept, because a node reports them as part of its description. */
const RULES_MAX = 200;
const LOOPBACK = ["127.0.0.0/8", "::1/128"];
const CLOSED = rulesFor(false, "", ALL_PORTS);

const TRUSTED = rulesFor(true, "", ALL_PORTS);

interface Closing extends Omit<HostFirewall, "doubts"> {
  /** Whether a rule without ports accepts some sources or interfaces, as `ufw allow from 10.0.0.0/24` does. */
  readonly trustsSome?: boolean;
}

export function parseFirewall(listing: string): HostFirewall {
  const found = [ofIptables(listing), ...listing.split(/^(?=table )/m).map(ofNftTable)];
  const closing = found.filter(({ rules }) => rules.some(({ allows }) => !allows));
  const { name: closingProgram, doubts } = findPossiblyClosed(listing);
  // Prefer the result of iptables, which comes first. It may keep its rules in nftables too, where they are harder to
  // read.
  const {
    name = closingProgram,
    rules = [],
    trustsSome = false,
  } = closing.find(isClosedByDefault) ?? closing[0] ?? {};
  const distinct = [...new Map(rules.map((rule) => [JSON.stringify(rule), rule])).values()];
  const kept = distinct.filter((_, at) => at < RULES_MAX || at === distinct.length - 1);
  return { name, rules: trustsSome ? [...kept, ...TRUSTED] : kept, doubts };
}

export function closesPort({ rules }: HostFirewall, port: number, protocol: string): boolean {
  return drops(rules, port, protocol);
}

/** Whether the port is closed even for trusted sources, which other nodes may be. */
export function closesPortToAll(firewall: HostFirewall, port: number, protocol: string): boolean {
  const last = firewall.rules.at(-1);
  const trustsSome = last?.allows === true && last.firstPort === 0 && last.protocol === "";
  return closesPort(firewall, port, protocol) && !trustsSome;
}

/** Whether the port is closed, or may be for some clients. */
export function mayClosePort(firewall: HostFirewall, port: number, protocol: string): boolean {
  return closesPort(firewall, port, protocol) || drops(firewall.doubts, port, protocol);
}

/** The commands that open ports such as `80/tcp` or `8000-8010/udp`. Other firewalls have none that would outlast a reboot. */
export function openingOf(firewall: string, ports: readonly string[]): string {
  if (firewall === "ufw")
    return ports.map((port) => `ufw allow ${port.replace("-", ":")}`).join(" && ");
  if (firewall !== "firewalld")
    return `accept ${ports.join(", ")} in the input chain of ${firewall}`;
  // `--reload` would drop the rules that are not permanent.
  const flags = ports.map((port) => `--add-port=${port}`);
  return flags
    .map((flag) => `firewall-cmd ${flag} && firewall-cmd --permanent ${flag}`)
    .join(" && ");
}

/** Names ports of one protocol as `80/tcp`, and joins consecutive ones: `8000-8010/tcp`. */
export function portRanges(ports: readonly number[], protocol: string): readonly string[] {
  const ranges: [number, number][] = [];
  for (const port of [...new Set(ports)].toSorted((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last?.[1] === port - 1) last[1] = port;
    else ranges.push([port, port]);
  }
  return ranges.map(
    ([first, last]) => `${first === last ? first : `${first}-${last}`}/${protocol}`,
  );
}

/** Whether a port that is published on these addresses is meant for other hosts. None stands for all. */
export function isForOtherHosts(addresses: readonly string[]): boolean {
  return addresses.length === 0 || addresses.some((one) => !isAddressIn(one, LOOPBACK));
}

function isClosedByDefault({ rules }: Closing): boolean {
  return rules.some((rule) => CLOSED.includes(rule));
}

function ofIptables(listing: string): Closing {
  const chains = Map.groupBy(listing.matchAll(/^-A (\S+) (.*)$/gm), ([, chain = ""]) => chain);
  const seen = new Set<string>();
  const walk = (chain: string, isForAll: boolean): readonly FirewallRule[] => {
    if (seen.has(chain)) return [];
    seen.add(chain);
    let isReached = isForAll;
    return (chains.get(chain) ?? []).flatMap(([, , text = ""]) => {
      const rule = text.replace(/-m comment --comment (?:"(?:[^"\\]|\\.)*"|\S+) /, "");
      const [, match = "", target = ""] = /^(.*?) ?-[jg] (\S+)/.exec(rule) ?? [];
      const [, protocol = ""] = /(?<!! )-p (\w+)/.exec(match) ?? [];
      const [, ports] = /(?<!! )--dports? (\S+)/.exec(match) ?? [];
      const hasCondition =
        match.replaceAll(/(-p|-m|--dports?) \S+|--(ct)?state NEW/g, "").trim() !== "";
      const isSure = isReached && !hasCondition;
      if (target === "RETURN") isReached = false;
      const mayAccept = chains.get(target)?.some(([line]) => line.endsWith("-j ACCEPT"));
      if (target === "ACCEPT" || (ports && mayAccept))
        return ports || isSure ? rulesFor(true, protocol, ports ?? ALL_PORTS) : [];
      if (!["DROP", "REJECT"].includes(target)) return walk(target, isSure && match === "");
      if (!isSure) return [];
      return match === "" ? CLOSED : rulesFor(false, protocol, ports ?? ALL_PORTS);
    });
  };
  const rules = [...walk("INPUT", true), ...(/^-P INPUT DROP$/m.test(listing) ? CLOSED : [])];
  const trustsSome = [...seen]
    .flatMap((chain) => chains.get(chain) ?? [])
    .some(([, , text = ""]) =>
      /^(?!.*(--dport|-p icmp|skep|docker))(.* )?(-s|-i(?! lo )|--match-set|--src-range) .*-j ACCEPT$/.test(
        text,
      ),
    );
  return { name: chains.has("ufw-before-input") ? "ufw" : "iptables", rules, trustsSome };
}

/** Does not follow jumps: firewalld's depend on zones, and only the zones in use have chains. */
function ofNftTable(table: string): Closing {
  const name = /^table \w+ firewalld /.test(table) ? "firewalld" : "nftables";
  const chains = table.split(/^(?=\tchain )/m);
  const isClosed = chains.some(
    (chain) =>
      chain.includes(" hook input ") &&
      /policy drop;|^\t\t(counter packets \d+ bytes \d+ )?(drop|reject)\b/m.test(chain),
  );
  const trustsAll = /^\t\t(goto|jump) filter_IN_trusted$/m.test(table);
  if (!isClosed || trustsAll || !/^table (ip|inet) /.test(table)) return { name, rules: [] };
  const inputs = chains.filter(
    (chain) => !/ hook (?!input)|^\tchain \S*(forward|fwd|output|docker)/i.test(chain),
  );
  const trustsSome = inputs.some((chain) =>
    /^(?!.*(dport|icmp|skep|docker|"br-|"lo")).*\b(saddr|iif|iifname) .*\b(accept|filter_IN_trusted)\b/m.test(
      chain,
    ),
  );
  const rules = inputs
    .flatMap((chain) => [...chain.matchAll(/\b(tcp|udp|sctp|th) dport (\{[^}]*\}|\S+)(.*)/g)])
    .flatMap(([, header = "", ports = "", rest = ""]) => {
      const protocol = header === "th" ? "" : header;
      // The ports of a set or a map are not known.
      if (!/^[\d{]/.test(ports))
        return /\b(drop|reject)\b/.test(rest) ? [] : rulesFor(true, protocol, ALL_PORTS);
      return /\b(accept|jump|goto)\b/.test(rest) ? rulesFor(true, protocol, ports) : [];
    });
  return { name, rules: [...rules, ...CLOSED], trustsSome };
}
