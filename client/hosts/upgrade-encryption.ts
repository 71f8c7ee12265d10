/** What an upgrade has to do and to say because nodes of 0.6.0 have no WireGuard. */
import type { Node } from "../../contract/api/types.ts";
import { installAdvice } from "../../contract/host-advice.ts";
import {
  ENCRYPTION_OFF_COMMAND,
  isEncrypted,
  wireguardPort,
} from "../../contract/overlay-encryption.ts";
import { nodeVersion } from "../../contract/views/node-versions.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import { wireguardScript } from "./distribution.ts";
import type { Host } from "./host.ts";
import { swarmInfo } from "./membership.ts";
import { whenDpkgIsFree } from "./package.ts";
import { refuseObstacles, type Obstacle, type RemoteHostFacts } from "./prerequisites.ts";
import type { HostWork } from "./until.ts";

export interface UpgradedHost {
  readonly node: Node;
  readonly host: Host;
  readonly facts: RemoteHostFacts;
}

async function encryptedOverlays(manager: Api): Promise<readonly string[]> {
  return (await send(manager, "GET /networks"))
    .filter(({ Driver, Options }) => Driver === "overlay" && isEncrypted(Options ?? {}))
    .map(({ Name }) => Name);
}

/** Returns what the user has to do if the installation fails. */
async function install(
  work: HostWork,
  { node, host, facts }: UpgradedHost,
): Promise<readonly Obstacle[]> {
  const { packageManager, missingWireguard } = facts;
  if (missingWireguard.length === 0) return [];
  const Remedy = installAdvice(packageManager, missingWireguard);
  work.onStep(`installing WireGuard: ${Remedy}`, nodeName(node));
  const script = wireguardScript(packageManager, missingWireguard);
  try {
    await whenDpkgIsFree(work, host, () => host.run(script));
    return [];
  } catch (error) {
    if (!isSwarmError(error, "failed-precondition")) throw error;
    const Cause = `it cannot encrypt, because WireGuard could not be installed: ${error.message}`;
    return [{ Subject: nodeName(node), Cause, Remedy }];
  }
}

/**
 * Says what changes for the overlays, and installs WireGuard where it is missing. If that fails, it throws where encrypted
 * overlays would stay cut, and otherwise warns. Returns whether the upgrade interrupts overlays.
 */
export async function prepareEncryption(
  work: HostWork,
  manager: Api,
  hosts: readonly UpgradedHost[],
): Promise<boolean> {
  const { OverlayEncryption, Cluster } = await swarmInfo(manager);
  const encrypted = await encryptedOverlays(manager);
  if (OverlayEncryption === "off" && encrypted.length === 0) return false;
  const isSwitching =
    hosts.length > 1 && hosts.some(({ node }) => nodeVersion(node).startsWith("0.6."));
  if (isSwitching)
    work.onWarning(
      `after this upgrade, nodes encrypt the traffic of tasks with WireGuard. Open UDP port ${wireguardPort(Cluster?.DataPathPort)} between them. To switch that off afterwards: ${ENCRYPTION_OFF_COMMAND}`,
    );
  const isInterrupted = isSwitching && encrypted.length > 0;
  if (isInterrupted)
    work.onWarning(
      `the encrypted overlays ${encrypted.join(", ")} are interrupted between a node with 0.6.0 and an upgraded one, and wherever that port is closed. They are never sent as plain text`,
    );
  const failed: Obstacle[] = [];
  for (const host of hosts) failed.push(...(await install(work, host)));
  if (isInterrupted) refuseObstacles(failed, "no node was upgraded");
  for (const { Subject, Cause, Remedy } of failed)
    work.onWarning(`${Subject}: ${Cause}. Next: ${Remedy}`);
  return isInterrupted;
}
