import { backupScheduleTimes } from "./backup-schedule-times.ts";
import type { Conversion } from "./conversion.ts";
import { defaultBackups } from "./default-backups.ts";
import { addNoneNetwork } from "./none-network.ts";
import { previousOrigins } from "./previous-origins.ts";
import { removedSites } from "./removed-sites.ts";
import { stackConfigs } from "./stack-configs.ts";

/** In the order in which they run. */
export const CONVERSIONS: readonly Conversion[] = [
  // First, because it reads the time of a service's last update, which another conversion may change.
  backupScheduleTimes,
  stackConfigs,
  previousOrigins,
  defaultBackups,
  addNoneNetwork,
  removedSites,
];
