/** The interface and the routes for the relay's sink of IPv6 (relay-path.ts). */
import { IPV6 } from "../family.ts";
import type { Tools } from "../tools.ts";
import { SINK_DEVICE, SINK_PEER, sinkOf } from "./relay-path.ts";

/** The relay accepts packets of any size. */
const MTU = 65_535;
/** The table `local` comes before any policy routing of the host. */
const ROUTE = `${sinkOf(IPV6)} table local`;
/** Keeps the packets off the default route while the interface is down or missing. */
const BLACKHOLE = `blackhole ${ROUTE} metric 2`;
const BATCH: readonly string[] = ["-6", "-batch", "-"];

/** Sets up the interface and routes. Returns whether anything was missing. */
export async function keepSink(tools: Tools): Promise<boolean> {
  const show = `link show ${SINK_DEVICE}\nroute show ${ROUTE}\n`;
  const { out } = await tools.try("ip", BATCH, show);
  const signs = [`NOARP,UP,LOWER_UP> mtu ${MTU} `, ` dev ${SINK_DEVICE} `, "\nblackhole "];
  if (signs.every((sign) => out.includes(sign))) return false;
  const pair = out === "" ? `link add ${SINK_DEVICE} type veth peer name ${SINK_PEER}\n` : "";
  await tools.run("ip", BATCH, `route replace ${BLACKHOLE}\n${pair}`);
  await tools.run("sh", ["-c", `echo 0 >/proc/sys/net/ipv6/conf/${SINK_DEVICE}/disable_ipv6`]);
  // Without ARP, frames have their sender's own MAC as destination, so the other end discards them.
  const lines = [
    ...[SINK_PEER, SINK_DEVICE].map((name) => `link set ${name} mtu ${MTU} arp off up`),
    `route replace ${ROUTE} dev ${SINK_DEVICE} metric 1`,
  ];
  await tools.run("ip", BATCH, `${lines.join("\n")}\n`);
  return true;
}

/** Deletes the tracked connections to the sink, if any: those that began without the relay's table have no DNAT. */
export async function forgetSinkConnections(tools: Tools): Promise<void> {
  await tools.try("conntrack", ["-D", "-f", IPV6.tracked, "-d", sinkOf(IPV6)]);
}

/** Removes the interface, if there is one. Packets for the sink are still discarded. */
export async function removeSinkDevice(tools: Tools): Promise<void> {
  const { failure } = await tools.try("ip", ["link", "show", SINK_DEVICE]);
  if (failure === null) await tools.run("ip", ["link", "del", SINK_DEVICE]);
}

/** Removes the remaining route, if any. No forwarding entry may still point to the sink. */
export async function removeSinkRoute(tools: Tools): Promise<void> {
  await tools.try("ip", BATCH, `route del ${BLACKHOLE}\n`);
}
