import type { Tools } from "../kernel/tools.ts";
import { askEngine } from "../kernel/used-subnets.ts";

/** The tables of iptables in which the engine creates a chain `DOCKER` when it starts. */
const ENGINE_TABLES = ["nat", "filter"] as const;
/** The table of an engine that uses nftables itself. */
const OWN_TABLE = "table ip docker-bridges {";
const BRIDGE_OPTION = "com.docker.network.bridge";
const CONNTRACK = "/proc/sys/net/netfilter/nf_conntrack";

export interface ConntrackUse {
  readonly count: number;
  /** The limit of each network namespace; 0 = none. */
  readonly max: number;
}

/** What is known of a network namespace, apart from Skep's own interfaces and rules. */
export interface HostNetworkFacts {
  /** The tables that have lost the engine's chains. Empty if the engine creates none here, or they are unreadable. */
  readonly lostEngineTables: readonly string[];
  /** Null if the kernel tracks no connections. */
  readonly conntrack: ConntrackUse | null;
}

/**
 * Reads the facts of the network namespace of `tools`, and changes nothing. Throws only if a program hangs.
 * @param dockerHost the engine's `unix:///path`; empty if there is none, or if the namespace is not the host's
 */
export async function readHostFacts(
  tools: Tools,
  dockerHost: string,
  signal: AbortSignal,
): Promise<HostNetworkFacts> {
  const bridge = await masqueradedBridge(dockerHost, signal);
  // The engine may be in another network namespace, as a rootless engine is.
  const isHere =
    bridge !== "" && (await outputOf(tools, "ip", "link", "show", "dev", bridge)) !== null;
  return {
    lostEngineTables: isHere ? await lostEngineTables(tools) : [],
    conntrack: await conntrackUse(tools),
  };
}

/**
 * The interface of the engine's default network, if the engine masquerades it; otherwise empty. An engine that is told to
 * leave the firewall alone, by a flag or in daemon.json, reports that it does not masquerade.
 */
async function masqueradedBridge(dockerHost: string, signal: AbortSignal): Promise<string> {
  const network = await askEngine(dockerHost, "/networks/bridge", signal);
  const { Options: options } = (network ?? {}) as { readonly Options?: Record<string, string> };
  const isMasqueraded = options?.[`${BRIDGE_OPTION}.enable_ip_masquerade`] === "true";
  return isMasqueraded ? (options[`${BRIDGE_OPTION}.name`] ?? "") : "";
}

/** The engine may use iptables on nftables, iptables-legacy or nftables, whatever the host's `iptables` is. */
async function lostEngineTables(tools: Tools): Promise<readonly string[]> {
  const listing = await outputOf(tools, "nft", "list", "chains", "ip");
  if (listing === null || listing.includes(OWN_TABLE)) return [];
  const tables = listing.split(/^(?=table )/m);
  const lost: string[] = [];
  for (const name of ENGINE_TABLES) {
    const table = tables.find((text) => text.startsWith(`table ip ${name} {`));
    if (!table?.includes("chain DOCKER {") && (await lacksLegacyChain(tools, name)))
      lost.push(name);
  }
  return lost;
}

/** False if the chain exists, or if that cannot be determined. */
async function lacksLegacyChain(tools: Tools, table: string): Promise<boolean> {
  // Listing a table that does not exist would create it.
  const tables = (await outputOf(tools, "cat", "/proc/net/ip_tables_names")) ?? "";
  if (!tables.split("\n").includes(table)) return true;
  const rules = await outputOf(tools, "iptables-legacy", "-w", "-t", table, "-S");
  return rules !== null && !rules.split("\n").includes("-N DOCKER");
}

async function conntrackUse(tools: Tools): Promise<ConntrackUse | null> {
  const text = await outputOf(tools, "cat", `${CONNTRACK}_count`, `${CONNTRACK}_max`);
  const [, count, max] = /^(\d+)\n(\d+)\n$/.exec(text ?? "") ?? [];
  return count === undefined ? null : { count: Number(count), max: Number(max) };
}

/** Null if the program fails or is missing. */
async function outputOf(
  tools: Tools,
  program: string,
  ...args: readonly string[]
): Promise<string | null> {
  const { out, failure } = await tools.try(program, args);
  return failure === null ? out : null;
}
