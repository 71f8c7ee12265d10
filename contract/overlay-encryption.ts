/** The swarm's setting for WireGuard between nodes. */
import { DEFAULTS } from "./defaults.ts";

export const ENCRYPTION_LABEL = "skep.overlay-encryption";

export const ENCRYPTION_OFF_COMMAND = "swarm update --overlay-encryption off";

/** Why a node cannot encrypt that reports no reason of its own. */
export const OLD_SWARMD = "upgrade its swarmd";

/** The UDP port of WireGuard in a swarm with this data path port; 0 stands for the default. */
export function wireguardPort(dataPathPort: number | undefined): number {
  return (dataPathPort || DEFAULTS.dataPathPort) + 1;
}
