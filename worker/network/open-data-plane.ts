import { isIPv4, isIPv6 } from "node:net";
import type { BaseModules } from "../../lib/base-modules.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import type { DataPlane } from "./data-plane.ts";
import { mayAdminister } from "./kernel/requirements.ts";
import { openKernelPlane, type OpenKernelPlaneOptions } from "./open-kernel-plane.ts";
import { ProxyPlane } from "./proxy/proxy-plane.ts";
import { RootlessHost, type Place } from "./rootless/rootless-host.ts";
import { closeUserNamespace } from "./rootless/user-namespace.ts";

/** How the node is to carry its tasks' traffic; `auto` uses the kernel if it can. */
export type DataPlaneChoice = "auto" | "kernel" | "proxy";

export interface OpenDataPlaneOptions extends Omit<OpenKernelPlaneOptions, "openRootless"> {
  readonly choice: DataPlaneChoice;
  /** A private directory for the networks of a rootless node; created if missing. */
  readonly dir: string;
  readonly place: Place;
  /** Why the tasks of a rootless node cannot be on overlays, whatever its kernel allows; empty if they can. */
  readonly obstacle: string;
  /** The plane is opened only to remove what it has set up. @default false */
  readonly isLeaving?: boolean;
}

/**
 * Opens the data plane of this node. If the kernel cannot carry overlays, the node has none and reports why, and a
 * userland proxy serves the published ports. Throws `failed-precondition` with the reason if the kernel was asked
 * for explicitly.
 */
export async function openDataPlane(
  options: OpenDataPlaneOptions,
  modules: BaseModules,
): Promise<DataPlane> {
  const { choice, nodeId } = options;
  const found =
    choice === "proxy"
      ? "swarmd was started with --data-plane proxy"
      : await (mayAdminister()
          ? openKernelPlane(options, modules)
          : openRootless(options, modules));
  if (typeof found !== "string") return found;
  if (choice === "kernel")
    throw failedPrecondition(`--data-plane kernel is not possible: ${found}`);
  if (choice === "auto")
    modules.log.info(
      { lacks: found },
      "this node cannot have overlays; a userland proxy serves published ports",
    );
  return new ProxyPlane({ nodeId, lacks: found }, modules);
}

/** The overlays of a rootless node are in a user namespace. */
async function openRootless(
  { dir, place, obstacle, isLeaving, ...options }: OpenDataPlaneOptions,
  modules: BaseModules,
): Promise<DataPlane | string> {
  const lacks = (reason: string): string => `swarmd does not run as root, and ${reason}`;
  if (isLeaving) {
    await closeUserNamespace(dir, modules.clock);
    return lacks("the node is leaving");
  }
  if (obstacle !== "") return lacks(obstacle);
  const open = (): Promise<RootlessHost> => RootlessHost.open(dir, place, modules.clock);
  const found = await openKernelPlane({ ...options, dockerHost: "", openRootless: open }, modules);
  return typeof found === "string" ? lacks(found) : found;
}

export interface PlaceModules extends BaseModules {
  readonly plane: DataPlane;
}

/**
 * The data plane of a node at `place`. VXLAN tunnels run between addresses of one IP version: a node at an IPv6
 * address whose managers are at IPv4 addresses has no overlays and reports why, and a userland proxy serves its
 * published ports.
 */
export async function planeAt(
  { address, managers }: Place,
  nodeId: string,
  { plane, ...modules }: PlaceModules,
  signal: AbortSignal,
): Promise<DataPlane> {
  const isApart = isIPv6(address) && managers.some((at) => isIPv4(splitHostPort(at).host));
  if (!isApart || !(await plane.describe(signal)).overlays) return plane;
  // A previous run may have left overlays.
  await plane.clear();
  const lacks =
    `other nodes reach it at ${address}, but the managers are at IPv4 addresses, and overlays connect addresses of ` +
    "one IP version: " +
    "let it join again with --data-path-addr and an IPv4 address of its own";
  modules.log.warn(
    { lacks },
    "this node cannot have overlays; a userland proxy serves published ports",
  );
  return new ProxyPlane({ nodeId, lacks }, modules);
}
