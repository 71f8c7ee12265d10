import { get } from "node:http";
import { json } from "node:stream/consumers";
import { OVERLAY_LABEL } from "../../../model/overlay.ts";
import { make } from "../../../proto/codec.ts";
import type { UsedSubnet } from "../../../proto/generated.ts";
import { HOST_END } from "./names.ts";
import type { Tools } from "./tools.ts";

/** A route as `ip -json route` prints it. */
export interface ShownRoute {
  readonly dst: string;
  readonly dev?: string;
  /** `kernel` for the route to an interface's own network. */
  readonly protocol?: string;
}

/** A network of the local Docker Engine, as its API describes it. */
export interface EngineNetwork {
  readonly Name: string;
  readonly Scope?: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly IPAM?: {
    readonly Config?: readonly { readonly Subnet?: string }[] | null;
  };
}

/**
 * Routes with this prefix length or a shorter one lead to a whole private range or a VPN. They do not count as in
 * use, because no range would be left for overlays.
 */
const WIDE_BITS = 12;
/** Timeout for the engine's answer, milliseconds; one that is frozen never answers. */
const SILENCE_MS = 2_000;

/**
 * Address ranges that overlays on this node should avoid: those of the engine's networks and those that the node
 * has routes to, except wide ones. The overlays themselves are not included, nor those of Docker's own swarm mode,
 * whose subnets `swarm migrate` carries over.
 */
export function usedSubnets(
  routes: readonly ShownRoute[],
  networks: readonly EngineNetwork[],
): readonly UsedSubnet[] {
  const users = new Map<string, string>();
  const ownDevices = new Set<string | undefined>([HOST_END.device]);
  for (const { Name: name, Labels: labels, IPAM: ipam, Scope: scope, Options } of networks) {
    const isOwn = labels?.[OVERLAY_LABEL] !== undefined;
    if (isOwn) ownDevices.add(Options?.["com.docker.network.bridge.name"]);
    if (isOwn || scope === "swarm") continue;
    for (const { Subnet: subnet } of ipam?.Config ?? [])
      if (subnet && isRange(subnet)) users.set(subnet, `docker network ${name}`);
  }
  for (const { dst, dev = "", protocol } of routes) {
    const subnet = dst.includes("/") ? dst : `${dst}/${dst.includes(":") ? 128 : 32}`;
    if (protocol !== "kernel" && Number(subnet.split("/")[1]) <= WIDE_BITS) continue;
    if (isRange(subnet) && !ownDevices.has(dev) && !users.has(subnet)) users.set(subnet, dev);
  }
  // The engine lists its networks in a random order, and each change of the node's description is a Raft write.
  return [...users]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([subnet, user]) => make("UsedSubnet", { subnet, user }));
}

/** Excludes default routes, and the link-local addresses that every interface has. */
function isRange(subnet: string): boolean {
  return /^[\d.]+\/\d+$|^[\da-f:]+:[\da-f:.]*\/\d+$/.test(subnet) && !subnet.startsWith("fe80:");
}

export async function readUsedSubnets(
  tools: Tools,
  dockerHost: string,
  signal: AbortSignal,
): Promise<readonly UsedSubnet[]> {
  // Every interface has a route to its own network. VPNs use tables of their own, so all tables are read.
  const show = ["-json", "route", "show", "table", "all", "type", "unicast"];
  const ipv4 = await tools.run("ip", ["-4", ...show]);
  // Fails where the kernel has no IPv6.
  const { out: ipv6 } = await tools.try("ip", ["-6", ...show]);
  const routes = [ipv4, ipv6].flatMap((shown): ShownRoute[] => JSON.parse(shown || "[]"));
  const networks = await askEngine(dockerHost, "/networks", signal);
  return usedSubnets(routes, Array.isArray(networks) ? networks : []);
}

/** The answer of the engine at `unix:///path`; undefined if no socket is named or the engine does not answer. */
export async function askEngine(
  dockerHost: string,
  path: string,
  signal: AbortSignal,
): Promise<unknown> {
  const [, socketPath] = /^unix:\/\/(.+)$/.exec(dockerHost) ?? [];
  if (!socketPath) return undefined;
  try {
    return await new Promise((resolve, reject) => {
      const options = { socketPath, path, timeout: SILENCE_MS, signal };
      const request = get(options, (response) => void json(response).then(resolve, reject));
      request.on("timeout", () => request.destroy(new Error("the engine does not answer")));
      request.on("error", reject);
    });
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}
