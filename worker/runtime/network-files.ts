import { existsSync, readFileSync } from "node:fs";
import type { DnsConfig, ProcessSpec } from "../../proto/generated.ts";
import type { TaskInterface } from "./runtime.ts";

/** The files that configure name resolution. */
export const HOSTS = "/etc/hosts";
export const RESOLV_CONF = "/etc/resolv.conf";
/** Where tasks on overlays send their DNS queries, as in Docker. */
export const ENGINE_RESOLVER = "127.0.0.11";

/** Content of the task's own network files, by path; for the others it uses the node's. */
export type NetworkFiles = Readonly<Partial<Record<typeof HOSTS | typeof RESOLV_CONF, string>>>;

/**
 * Sockets of the node's own name services. Programs prefer them to resolv.conf, but they do not know the names of
 * overlays: a task on overlays must not see them.
 */
export const NAME_SERVICE_SOCKETS = [
  "/run/systemd/resolve/io.systemd.Resolve",
  "/run/nscd/socket",
] as const;

/** A file of the node; empty if it is missing. */
export function readNodeFile(path: string): string {
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}

const LOCALHOST = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n";
/** Option of resolv.conf: a name with at least this many dots is looked up as it is before the search list is tried. */
const NDOTS = "ndots:";

/**
 * The network files of a task on overlays, as an engine writes them; `first` is its first interface. The node's
 * DNS server answers all queries, and the task's hostname, if it has one, resolves to its address
 * there. `read` returns a file of the node, empty if it is missing.
 */
export function overlayFiles(
  { hosts, dnsConfig }: Pick<ProcessSpec, "hosts" | "dnsConfig">,
  hostname: string,
  first: TaskInterface,
  read: (path: string) => string,
): NetworkFiles {
  const own = hostname === "" ? [] : [`${first.address} ${hostname}`];
  return {
    [HOSTS]: hostsFile([...hosts, ...own], LOCALHOST),
    [RESOLV_CONF]: overlayResolvConf(dnsConfig, read(RESOLV_CONF)),
  };
}

/**
 * The `resolv.conf` of a task on overlays; `node` is the node's own file. Service
 * names have no dots and are looked up as they are first, unless the task's spec sets `ndots` itself; the node's
 * `ndots` is ignored.
 */
function overlayResolvConf(dnsConfig: DnsConfig | null, node: string): string {
  const isNdots = (option: string): boolean => option.startsWith(NDOTS);
  const asked = dnsConfig?.options ?? [];
  const said = asked.length > 0 ? asked : optionsOf(node).filter((option) => !isNdots(option));
  const options = said.some(isNdots) ? said : [...said, `${NDOTS}0`];
  const search = dnsConfig?.search ?? [];
  return resolvConf({ nameservers: [ENGINE_RESOLVER], search, options }, node);
}

/**
 * The network files that a spec asks for on the node's network, as an engine writes them for a container on the
 * host network: hosts are appended to the node's, and each part of the DNS configuration that is given replaces the
 * node's. `read` returns a file of the node, empty if it is missing.
 */
export function networkFiles(
  { hosts, dnsConfig }: Pick<ProcessSpec, "hosts" | "dnsConfig">,
  read: (path: string) => string,
): NetworkFiles {
  return {
    ...(hosts.length > 0 && { [HOSTS]: hostsFile(hosts, read(HOSTS)) }),
    ...(hasDns(dnsConfig) && { [RESOLV_CONF]: resolvConf(dnsConfig, read(RESOLV_CONF)) }),
  };
}

export function hasDns(config: DnsConfig | null): config is DnsConfig {
  if (!config) return false;
  return [config.nameservers, config.search, config.options].some((part) => part.length > 0);
}

function hostsFile(hosts: readonly string[], node: string): string {
  const lines = hosts.flatMap((line) => {
    const [address = "", ...names] = line.trim().split(/\s+/);
    return names.map((name) => `${address}\t${name}`);
  });
  const before = node === "" || node.endsWith("\n") ? node : `${node}\n`;
  return before + lines.map((line) => `${line}\n`).join("");
}

/** The words after the keyword, for each line of a resolv.conf that begins with one of `keywords`. */
function valuesOf(file: string, ...keywords: string[]): readonly (readonly string[])[] {
  const words = file.split("\n").map((line) => line.trim().split(/\s+/));
  return words.filter(([keyword = ""]) => keywords.includes(keyword)).map((line) => line.slice(1));
}

const optionsOf = (file: string): readonly string[] => valuesOf(file, "options").flat();

/** resolv.conf(5): the last `search` or `domain` wins; servers and options accumulate. */
function resolvConf(config: DnsConfig, node: string): string {
  const given = (own: readonly string[], others: readonly string[]): readonly string[] =>
    own.length > 0 ? own : others;
  const servers = given(config.nameservers, valuesOf(node, "nameserver").flat());
  const search = given(config.search, valuesOf(node, "search", "domain").at(-1) ?? []);
  const options = given(config.options, optionsOf(node));
  // A single dot means no search list, as for containers.
  const hasSearch = search.length > 0 && !(search.length === 1 && search[0] === ".");
  const lines = [
    ...servers.map((server) => `nameserver ${server}`),
    ...(hasSearch ? [`search ${search.join(" ")}`] : []),
    ...(options.length > 0 ? [`options ${options.join(" ")}`] : []),
  ];
  return `${lines.join("\n")}\n`;
}
