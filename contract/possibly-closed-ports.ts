/**
 * Finds the ports that a host's input chains may close for some client: those that a dropping rule or policy can reach before
 * a rule has accepted them unconditionally. A condition that is not understood counts as one that some clients meet.
 */

export interface FirewallRule {
  readonly allows: boolean;
  /** `tcp`, `udp` or `sctp`; empty for all. */
  readonly protocol: string;
  readonly firstPort: number;
  readonly lastPort: number;
}

/** Starts each line of `ip6tables` in a listing. */
export const IPV6_PREFIX = "ipv6 ";
/** Beyond this many distinct rules in a chain, or ranges in the result, all remaining ports count as possibly closed. */
const RULES_MAX = 200;
const PROTOCOLS = ["tcp", "udp", "sctp"];
const PROTOCOL_NAMES: Readonly<Record<string, string>> = { 6: "tcp", 17: "udp", 132: "sctp" };
export const ALL_PORTS = "0-65535";
const DROP_ALL = rulesFor(false, "", ALL_PORTS);

/** A rule of iptables or nftables. */
interface Step {
  /** `accept`, `drop`, `return`, `jump` or `goto`. */
  readonly verdict: string;
  readonly target: string;
  readonly protocol: string;
  readonly ports: string;
  /** Whether it matches anything but the protocol and the ports. */
  readonly hasCondition: boolean;
}

type Chains = ReadonlyMap<string, readonly Step[]>;

/** @param ports such as `80,443`, `8000:8010` or `{ 22, 8000-8010 }` */
export function rulesFor(
  allows: boolean,
  protocol: string,
  ports: string,
): readonly FirewallRule[] {
  return [...ports.matchAll(/(\d+)(?:[-:](\d+))?/g)].map(([, first, last = first]) => ({
    allows,
    protocol: PROTOCOL_NAMES[protocol] ?? protocol,
    firstPort: Number(first),
    lastPort: Number(last),
  }));
}

/** Whether the first of the rules for this port drops it. */
export function drops(rules: readonly FirewallRule[], port: number, protocol: string): boolean {
  const rule = rules.find(
    (one) => [protocol, ""].includes(one.protocol) && one.firstPort <= port && port <= one.lastPort,
  );
  return rule?.allows === false;
}

/** The ranges of possibly closed ports, as rules that drop them, and the first program whose rules may close one. */
export function findPossiblyClosed(listing: string): {
  readonly name: string;
  readonly doubts: readonly FirewallRule[];
} {
  const inputs = [
    ...["", IPV6_PREFIX].map((prefix) => ({
      name: "iptables",
      rules: ofIptables(listing, prefix),
    })),
    ...listing
      .split(/^(?=table )/m)
      .filter((table) => /^table (ip6?|inet) (?!skep[ -])/.test(table) && !isCopy(table, listing))
      .flatMap((table) => (/^table \w+ firewalld /.test(table) ? byInterface(table) : table))
      .flatMap(ofNftTable)
      .map((rules) => ({ name: "nftables", rules })),
  ].filter(({ rules }) => rules.some(({ allows }) => !allows));
  const edges = inputs.flatMap(({ rules }) =>
    rules.flatMap(({ firstPort, lastPort }) => [firstPort, lastPort + 1]),
  );
  const starts = [...new Set(edges)].toSorted((a, b) => a - b);
  const doubts = PROTOCOLS.flatMap((protocol) =>
    starts.flatMap((firstPort, at) =>
      inputs.some(({ rules }) => drops(rules, firstPort, protocol))
        ? { allows: false, protocol, firstPort, lastPort: starts[at + 1]! - 1 }
        : [],
    ),
  );
  const name = doubts.length === 0 ? "" : inputs[0]!.name;
  return { name, doubts: doubts.length > RULES_MAX ? DROP_ALL : doubts };
}

/** In order, what a chain surely accepts and what it may drop. */
function rulesOf(
  chain: string,
  chains: Chains,
  known: Map<string, readonly FirewallRule[]> = new Map(),
): readonly FirewallRule[] {
  const earlier = known.get(chain);
  if (earlier) return earlier;
  known.set(chain, []);
  const found = new Map<string, FirewallRule>();
  let isReachedByAll = true;
  for (const { verdict, target, protocol, ports, hasCondition } of chains.get(chain) ?? []) {
    const own = ["accept", "drop"].includes(verdict)
      ? rulesFor(verdict === "accept", "", ALL_PORTS)
      : rulesOf(target, chains, known);
    for (const rule of within(own, rulesFor(true, protocol, ports)))
      if (!rule.allows || (isReachedByAll && !hasCondition)) found.set(JSON.stringify(rule), rule);
    if (found.size > RULES_MAX) break;
    if (!["return", "goto"].includes(verdict)) continue;
    if (!hasCondition && protocol === "" && ports === ALL_PORTS) break;
    isReachedByAll = false;
  }
  const rules = [...found.values()].slice(0, RULES_MAX);
  if (found.size > RULES_MAX) rules.push(...DROP_ALL);
  known.set(chain, rules);
  return rules;
}

function within(
  rules: readonly FirewallRule[],
  ranges: readonly FirewallRule[],
): readonly FirewallRule[] {
  return rules.flatMap((rule) =>
    ranges.flatMap((range) => {
      const protocol = rule.protocol || range.protocol;
      const firstPort = Math.max(rule.firstPort, range.firstPort);
      const lastPort = Math.min(rule.lastPort, range.lastPort);
      const overlaps = [protocol, ""].includes(range.protocol) && firstPort <= lastPort;
      return overlaps ? { allows: rule.allows, protocol, firstPort, lastPort } : [];
    }),
  );
}

function ofIptables(listing: string, prefix: string): readonly FirewallRule[] {
  const lines = listing.matchAll(new RegExp(`^${prefix}-A (\\S+) (.*)$`, "gm"));
  const chains = new Map<string, readonly Step[]>();
  for (const [chain, own] of Map.groupBy(lines, ([, name = ""]) => name))
    chains.set(
      chain,
      own.flatMap(([, , text = ""]) => iptablesSteps(text)),
    );
  const isClosed = new RegExp(`^${prefix}-P INPUT DROP$`, "m").test(listing);
  return [...rulesOf("INPUT", chains), ...(isClosed ? DROP_ALL : [])];
}

/** None for a rule that the first packet of an ordinary connection does not match. */
function iptablesSteps(text: string): readonly Step[] {
  const rule = text.replace(/-m comment --comment (?:"(?:[^"\\]|\\.)*"|\S+) /, "");
  const [, match = "", flag, target = ""] = /^(.*?) ?-([jg]) (\S+)/.exec(rule) ?? [];
  if (/(?<!! )--((ct)?state (?!\S*NEW)|rt-type 0)/.test(match) || target === "ufw-not-local")
    return [];
  const [, protocol = ""] = /(?<!! )-p (\S+)/.exec(match) ?? [];
  const [, ports = ALL_PORTS] = /(?<!! )--dports? (\S+)/.exec(match) ?? [];
  const hasCondition = match.replaceAll(/(-p|-m|--dports?|--(ct)?state) \S+/g, "").trim() !== "";
  const verdicts = { ACCEPT: "accept", DROP: "drop", REJECT: "drop", RETURN: "return" };
  const verdict = new Map(Object.entries(verdicts)).get(target) ?? (flag === "g" ? "goto" : "jump");
  return [{ verdict, target, protocol, ports, hasCondition }];
}

/** Whether this is the table in which `iptables` keeps the input rules that it has listed itself. */
function isCopy(table: string, listing: string): boolean {
  const prefix = table.startsWith("table ip6 ") ? IPV6_PREFIX : "";
  return (
    /^table ip6? filter /.test(table) &&
    table.includes("\tchain INPUT {") &&
    new RegExp(`^${prefix}(-A INPUT |-P INPUT DROP)`, "m").test(listing)
  );
}

/** The table as each group of interfaces sees it, and as all others do: firewalld chooses a zone by the interface. */
function byInterface(table: string): readonly string[] {
  const rule = /^\t\t(iifname (?:\{[^}]*\}|"[^"]*") )(.*)$/gm;
  const groups = new Set(table.matchAll(rule).map(([, group]) => group));
  return ["", ...groups].map((own) =>
    table.replaceAll(rule, (_, group: string, rest: string) =>
      group === own ? `\t\t${rest}` : "",
    ),
  );
}

/** The rules of each chain on the input hook. */
function ofNftTable(table: string): readonly (readonly FirewallRule[])[] {
  const bodies = [...table.matchAll(/^\tchain (\S+) \{$(.*?)^\t\}/gms)];
  const chains = new Map(
    bodies.map(([, name = "", body = ""]) => [name, body.split("\n").flatMap(nftSteps)]),
  );
  return bodies
    .filter(([body]) => body.includes(" hook input "))
    .map(([body, name = ""]) =>
      rulesOf(name, chains).concat(body.includes("policy drop;") ? DROP_ALL : []),
    );
}

/** None for a rule that the first packet of an ordinary connection does not match. `nft -n` prints the state `new` as 0x8. */
function nftSteps(line: string): readonly Step[] {
  const rule = line.replaceAll(/"[^"]*"/g, '""').replaceAll(/counter packets \d+ bytes \d+/g, "");
  const state = /\bct state (?!!=)(?:vmap )?(\{[^}]*\}|\S+)/;
  const [, states = "new"] = state.exec(rule) ?? [];
  if (rule.includes(" hook ") || !/\b(new|0x8)\b/.test(states)) return [];
  const [, match = "", word, target = ""] =
    /^(.*?)(?<!\S)(accept|drop|reject|return|jump|goto|vmap)(?!\S) ?(\S*)/.exec(rule) ?? [];
  if (word === undefined) return [];
  const port = /\b(tcp|udp|sctp|th) dport (\{[^}]*\}|\d\S*)/;
  const transport = /\b(?:meta l4proto|ip protocol|ip6 nexthdr) (\w+)|\b(icmp(?:v6)?) type/;
  const [, header = "th", ports = ALL_PORTS] = port.exec(match) ?? [];
  const [, number, icmp] = transport.exec(match) ?? [];
  const protocol = header === "th" ? (number ?? icmp ?? "") : header;
  const rest = match.replace(port, "").replace(transport, "").replace(state, "");
  // A verdict map may drop anything.
  const verdict = ["reject", "vmap"].includes(word) ? "drop" : word;
  return [{ verdict, target, protocol, ports, hasCondition: rest.trim() !== "" }];
}
