/** The swarm's setting for WireGuard between nodes. */
import { DEFAULTS } from "./defaults.ts";

export const ENCRYPTION_LABEL = "skep.overlay-encryption";

export const ENCRYPTION_OFF_COMMAND = "swarm update --overlay-encryption off";

/** Why a node cannot encrypt that reports no reason of its own. */
export const OLD_SWARMD = "upgrade its swarmd";

/** Whether the options of a network ask for encryption, whatever the swarm's setting is. */
export function isEncrypted(options: Readonly<Record<string, string>> | undefined): boolean {
  const asked = options?.["encrypted"];
  return asked !== undefined && asked !== "false";
}

/** The UDP port of plain overlays in a swarm with this data path port; 0 stands for the default. */
export function plainPort(dataPathPort: number | undefined): number {
  return dataPathPort || DEFAULTS.dataPathPort;
}

/** The UDP port of WireGuard in a swarm with this data path port; 0 stands for the default. */
export function wireguardPort(dataPathPort: number | undefined): number {
  return plainPort(dataPathPort) + 1;
}
