import type { Tools } from "../tools.ts";

/** Marks the security associations of release 0.6.0. */
const REQID = 0x5350;

/**
 * Removes what release 0.6.0 left on a host for its encrypted overlays. Its ESP policies would capture WireGuard's packets,
 * which have the same port. They keep its VXLAN interfaces from sending plain text, so call this only when those are gone.
 */
export async function removeEspAndRelay(tools: Tools, port?: number): Promise<void> {
  const commands = [
    ...(port === undefined ? [] : [`ip xfrm policy deleteall proto udp dport ${port} dir out`]),
    `ip xfrm state deleteall reqid ${REQID}`,
    "nft delete table inet skep-relay",
    "ip link del ovsink0",
    "ip -6 route del blackhole 100::ff00 table local",
  ];
  // Each command fails where there is nothing to remove.
  await tools.try("sh", ["-c", commands.join("; ")]);
}
