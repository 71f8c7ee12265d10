import { IPV4, IPV6, type Family } from "../family.ts";
import type { Tools } from "../tools.ts";
import { SINK_DEVICE, SINK_PEER, sinkOf } from "./relay-path.ts";

/** The relay takes packets of any size. */
const MTU = 65_535;

/** The table `local` comes before any policy routing of the host. */
function routeOf(family: Family): string {
  return `${sinkOf(family)} table local`;
}

/** Keeps the packets from the default route while the interface is down or gone. */
function blackholeOf(family: Family): string {
  return `blackhole ${routeOf(family)} metric 2`;
}

function batchOf(family: Family): readonly string[] {
  return [family === IPV6 ? "-6" : "-4", "-batch", "-"];
}

/** Sets up the interface and the routes of the sink (relay-path.ts). Returns whether anything was missing. */
export async function keepSink(tools: Tools, family: Family): Promise<boolean> {
  const show = `link show ${SINK_DEVICE}\nlink show ${SINK_PEER}\nroute show ${routeOf(family)}\n`;
  const { out } = await tools.try("ip", batchOf(family), show);
  const signs = [`NOARP,UP,LOWER_UP> mtu ${MTU} `, ` dev ${SINK_DEVICE} `, "\nblackhole "];
  if (signs.every((sign) => out.includes(sign))) return false;
  const pair = `link add ${SINK_DEVICE} type veth peer name ${SINK_PEER}\n`;
  const isThere = out.includes(`${SINK_DEVICE}@`);
  await tools.run(
    "ip",
    batchOf(family),
    `route replace ${blackholeOf(family)}\n${isThere ? "" : pair}`,
  );
  if (family === IPV6)
    await tools.run("sh", ["-c", `echo 0 >/proc/sys/net/ipv6/conf/${SINK_DEVICE}/disable_ipv6`]);
  // Without ARP, frames have their sender's own MAC as destination, so the other end discards them.
  const lines = [
    ...[SINK_PEER, SINK_DEVICE].map((name) => `link set ${name} mtu ${MTU} arp off up`),
    `route replace ${routeOf(family)} dev ${SINK_DEVICE} metric 1`,
  ];
  await tools.run("ip", batchOf(family), `${lines.join("\n")}\n`);
  return true;
}

/** Removes the interface, if there is one. Packets for the sink are still discarded. */
export async function removeSinkDevice(tools: Tools): Promise<void> {
  const { failure } = await tools.try("ip", ["link", "show", SINK_DEVICE]);
  if (failure === null) await tools.run("ip", ["link", "del", SINK_DEVICE]);
}

/** Removes the routes that are left then, if any. No forwarding entry may lead to the sink any more. */
export async function removeSinkRoutes(tools: Tools): Promise<void> {
  for (const family of [IPV4, IPV6])
    await tools.try("ip", batchOf(family), `route del ${blackholeOf(family)}\n`);
}
