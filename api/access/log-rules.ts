/** The options of log drivers that an operator may set. The engine opens what they name, as root and on the node's network. */
import ipaddr from "ipaddr.js";
import type { Driver, Node } from "../../proto/generated.ts";

/** Options that name no file and no address. */
const PLAIN_OPTIONS: readonly RegExp[] = [
  /^(mode|max-buffer-size|max-size|max-file|compress|tag|(labels|env)(-regex)?)$/,
  /^cache-(disabled|max-size|max-file|compress)$/,
  /^syslog-(facility|format|tls-skip-verify)$/,
  /^gelf-(compression-(type|level)|tcp-(max-reconnect|reconnect-delay))$/,
  /^fluentd-(async(-connect|-reconnect-interval)?|buffer-limit|retry-wait|max-retries)$/,
  /^fluentd-(sub-second-precision|request-ack|(read|write)-timeout)$/,
  /^splunk-(token|source|sourcetype|index|caname|insecureskipverify|format|verify-connection)$/,
  /^splunk-(gzip|gzip-level|index-acknowledgment)$/,
  /^awslogs-(region|group|stream|create-(group|stream)|datetime-format|multiline-pattern|format)$/,
  /^awslogs-(force-flush-interval-seconds|max-buffered-events)$/,
  /^gcp-(project|log-cmd|meta-(zone|name|id))$/,
  /^loki-(external-labels|timeout|batch-(wait|size)|(min|max)-backoff|retries|tenant-id)$/,
  /^(loki-(pipeline-stages|relabel-config|tls-(server-name|insecure-skip-verify))|no-file|keep-file)$/,
];
const ADDRESS_OPTION = /^((syslog|gelf|fluentd)-address|(splunk|loki)-url)$/;
const NETWORK_SCHEME = /^(tcp|udp|tls|tcp\+tls|https?):\/\//;

/** Ranges that can contain other machines. */
const REMOTE_RANGES: readonly string[] = [
  "unicast",
  "private",
  "uniqueLocal",
  "carrierGradeNat",
  "reserved",
];

/** Whether a log destination is a network address that is neither local nor the address or host name of a node. */
function isRemote(address: string, nodeNames: readonly string[]): boolean {
  // With the scheme http, the parser also normalises forms such as 127.1 and 0x7f000001.
  const url = `http://${address.replace(NETWORK_SCHEME, "")}`;
  // What the engine's parser might read differently is refused, and so are the schemes of sockets.
  if (!/^http:\/\/([\w.%-]+(:[\w.%-]*)?@)?([\w.-]+|\[[\da-f:.]+\])(:\d+)?(\/|$)/i.test(url))
    return false;
  if (!URL.canParse(url)) return false;
  const host = new URL(url).hostname.replace(/^\[|\]$|\.$/g, "");
  const ip = ipaddr.isValid(host) ? ipaddr.process(host) : undefined;
  if (ip) return REMOTE_RANGES.includes(ip.range()) && !nodeNames.includes(ip.toString());
  const isLocal = /(^|\.)(ip6-)?(localhost|loopback)\d?(\.|$)/.test(host);
  return !isLocal && !nodeNames.some((name) => name.toLowerCase() === host);
}

/** Describes the options of `driver` that need an admin. */
export function logPrivileges(
  driver: Driver | null,
  nodeNames: readonly string[],
): readonly string[] {
  return Object.entries(driver?.options ?? {}).flatMap(([key, value]) => {
    if (PLAIN_OPTIONS.some((pattern) => pattern.test(key))) return [];
    // The value may contain a password.
    if (!ADDRESS_OPTION.test(key)) return `the log option ${key}`;
    return isRemote(value, nodeNames) ? [] : `a socket or address of a node as ${key}`;
  });
}

/** The addresses and host names of the nodes. */
export function nodeNamesOf(nodes: readonly Node[]): readonly string[] {
  return nodes.flatMap(({ status, description }) => [
    status?.addr ?? "",
    description?.hostname ?? "",
  ]);
}
