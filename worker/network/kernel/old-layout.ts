/** Removes what version 0.2.0 has set up for overlays in the host's namespace, which has the same VXLAN ids. */
import { sleep, type Clock } from "../../../lib/clock.ts";
import { IPV4, IPV6 } from "./family.ts";
import { isVxlan, TABLE } from "./names.ts";
import type { Tools } from "./tools.ts";

/** Time allowed for in-flight connections through published ports to finish, milliseconds. */
const FINISHING_MS = 1_500;
/** A table that keeps new clients of published ports waiting: they repeat a SYN that is dropped. */
const PAUSE_TABLE = "table inet skep-upgrade";
/** Maximum duration of the pause, even if swarmd exits meanwhile. */
const PAUSE_MAX = "30s";
/** The TUN interface of the 0.2.0 relay. */
const RELAY = "ovrelay";
const NEVER = new AbortController().signal;

/** Whether a name is that of an interface of that version. */
export function isOldDevice(name: string): boolean {
  return /^ovbr\d+$/.test(name) || isVxlan(name);
}

/**
 * Removes the interfaces and tables. Clients of published TCP ports wait until {@link resumeClients}.
 * @param links the host's interfaces
 */
export async function removeOldLayout(
  host: Tools,
  links: readonly string[],
  clock: Clock,
): Promise<void> {
  const ports = await publishedTcpPorts(host);
  if (ports.length > 0) {
    const elements = ports.map((port) => `${port} timeout ${PAUSE_MAX}`).join(", ");
    const pause = "tcp flags and (syn | ack) == syn tcp dport @paused fib daddr type local drop";
    const lines = [
      `${PAUSE_TABLE} {`,
      `set paused { type inet_service; flags timeout; elements = { ${elements} }; }`,
      `chain arriving { type filter hook prerouting priority -310; ${pause}; }`,
      `chain leaving { type filter hook output priority -310; ${pause}; }`,
      "}",
    ];
    await host.run("nft", ["-f", "-"], `${lines.join("\n")}\n`);
    await sleep(clock, FINISHING_MS, NEVER);
  }
  for (const { name, tracked } of [IPV4, IPV6]) {
    await host.try("nft", ["delete", "table", name, TABLE]);
    // Connections that the old layout routed to tasks, and those from tasks to the outside.
    for (const mark of ["0x53570000", "0x53580000"])
      await host.try("conntrack", ["-D", "-f", tracked, "--mark", `${mark}/0xffff0000`]);
  }
  // The relay's interface is removed last: packets for it would otherwise leave unencrypted.
  const names = [
    ...links.filter(isOldDevice).toSorted(),
    ...links.filter((name) => name === RELAY),
  ];
  await host.run("ip", ["-batch", "-"], `${names.map((name) => `link del ${name}`).join("\n")}\n`);
  await host.try("ip", ["-6", "rule", "del", "oif", RELAY, "lookup", "21328"]);
}

/** Ends the wait that {@link removeOldLayout} has begun. */
export async function resumeClients(host: Tools): Promise<void> {
  await host.try("nft", ["delete", ...PAUSE_TABLE.split(" ")]);
}

async function publishedTcpPorts(host: Tools): Promise<readonly string[]> {
  const { out } = await host.try("nft", ["list", "map", "ip", TABLE, "ports"]);
  return [...out.matchAll(/goto port-tcp-(\d+)/g)].map(([, port = ""]) => port);
}
