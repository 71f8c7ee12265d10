import type { Clock } from "../../lib/clock.ts";
import { PRIVATE_MOUNTS_SCRIPT } from "../../contract/engine-mounts.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { DataPlane } from "./data-plane.ts";
import { FabricClient } from "./fabric/fabric-client.ts";
import { claimNetworks, type Claim } from "./kernel/claim.ts";
import { readUnderlay } from "./kernel/devices/underlay.ts";
import { IPV6 } from "./kernel/family.ts";
import { KernelPlane, type KernelPlaneModules } from "./kernel/kernel-plane.ts";
import { missingRequirement, supportedFamilies } from "./kernel/requirements.ts";
import { Tools } from "./kernel/tools.ts";
import { WireGuard } from "./kernel/tunnel/wireguard.ts";
import { readUsedSubnets } from "./kernel/used-subnets.ts";
import type { RootlessHost } from "./rootless/rootless-host.ts";

export interface OpenKernelPlaneOptions {
  readonly nodeId: string;
  /** Socket of the local engine, `unix:///path`; empty if the node runs no containers. */
  readonly dockerHost: string;
  /**
   * A private directory for `skep-fabric`, the process that serves the overlays' DNS and the engine's network driver;
   * created if missing.
   */
  readonly fabricDir: string;
  /** A private directory for the node's WireGuard key; created if missing. */
  readonly tunnelDir: string;
  /** Opens the namespaces that act as the host on a rootless node. @default the node has root */
  readonly openRootless?: () => Promise<RootlessHost>;
}

type OpenKernelPlaneModules = Pick<KernelPlaneModules, "clock" | "random" | "log">;

/** The data plane in the kernel; or why there can be none. */
export async function openKernelPlane(
  options: OpenKernelPlaneOptions,
  modules: OpenKernelPlaneModules,
): Promise<KernelPlane | string> {
  const claim = await claimHost(modules.clock);
  if (typeof claim === "string") return claim;
  let rootless: RootlessHost | undefined;
  try {
    rootless = await options.openRootless?.();
  } catch (error) {
    await claim.release();
    if (!isSwarmError(error)) throw error;
    return error.message;
  }
  const release = (): Promise<void> => {
    rootless?.leave();
    return claim.release();
  };
  const tools = new Tools(modules.clock, rootless?.enter);
  let plane: KernelPlane | undefined;
  try {
    const lacks = await missingRequirement(tools);
    if (lacks !== "") return lacks;
    plane = await openPlane(options, rootless, { ...modules, tools, claim: { release } });
    return plane;
  } finally {
    // Also on an error: otherwise this process's next attempt would find the claim taken.
    if (!plane) {
      tools.close();
      await release();
    }
  }
}

async function openPlane(
  { nodeId, dockerHost, fabricDir: dir, tunnelDir }: OpenKernelPlaneOptions,
  rootless: RootlessHost | undefined,
  modules: OpenKernelPlaneModules & Pick<KernelPlaneModules, "tools" | "claim">,
): Promise<KernelPlane> {
  const { tools, clock } = modules;
  const families = await supportedFamilies(tools);
  const wireguard = await WireGuard.open(tunnelDir, modules);
  const abilities = { overlays: true, ipv6: families.includes(IPV6) };
  const describe: DataPlane["describe"] = async (signal, address = "") => {
    const usedSubnets = await readUsedSubnets(tools, dockerHost, signal);
    const { mtu } = await readUnderlay(tools, address);
    return make("NodeNetworking", { ...abilities, usedSubnets, mtu });
  };
  const hasEngine = dockerHost !== "" && !rootless;
  const isEnginePrivate = async (): Promise<boolean> =>
    (await tools.run("sh", ["-c", PRIVATE_MOUNTS_SCRIPT])) !== "";
  const client = new FabricClient({ dir, hasEngine, userNamespace: rootless?.pid ?? 0 }, clock);
  return new KernelPlane(
    { nodeId },
    {
      ...modules,
      families,
      dockerHost,
      client,
      wireguard,
      describe,
      ...(hasEngine && { isEnginePrivate }),
      outside: rootless,
    },
  );
}

/** The exclusive claim on the overlays of this network namespace, or who has it. */
async function claimHost(clock: Clock): Promise<Claim | string> {
  const claim = await claimNetworks(clock);
  if (typeof claim !== "string") return claim;
  const holder = claim === "" ? "another swarmd" : `another swarmd (process ${claim})`;
  return `${holder} manages the networks of this host: stop it, or start this one in a network namespace of its own`;
}
