import { bindSourceFilter, linkedServiceFilter } from "./bind-sources.ts";
import { conditionFilters } from "./conditions.ts";
import { constraintFilter } from "./constraints.ts";
import { databaseServerFilter, unreportedDirectoryFilter } from "./database-servers.ts";
import { deviceFilter } from "./devices.ts";
import { fileNameFilter } from "./file-names.ts";
import type { Filter } from "./filter.ts";
import { hostPortFilter } from "./host-port.ts";
import { maxReplicasFilter } from "./max-replicas.ts";
import { encryptionFilter, overlayFilter } from "./overlays.ts";
import { platformFilter } from "./platform.ts";
import { pluginFilter } from "./plugins.ts";
import { readyFilter } from "./ready.ts";
import { resourceFilter } from "./resources.ts";
import { runtimeFilter } from "./runtime.ts";
import { sharedDataFilter } from "./shared-data.ts";
import { stickyVolumeFilter } from "./sticky-volumes.ts";
import {
  lockedCopyFilter,
  outdatedCopyFilter,
  volumeWaitFilters,
  forbiddenCopyFilter,
} from "./volume-copies.ts";
import { volumeFilter } from "./volumes.ts";

/** All filters. A refusal is reported for the first one that applies. */
export const FILTERS: readonly Filter[] = [
  ...volumeWaitFilters,
  readyFilter,
  ...conditionFilters,
  resourceFilter,
  pluginFilter,
  runtimeFilter,
  fileNameFilter,
  constraintFilter,
  platformFilter,
  deviceFilter,
  overlayFilter,
  encryptionFilter,
  hostPortFilter,
  maxReplicasFilter,
  volumeFilter,
  stickyVolumeFilter,
  sharedDataFilter,
  databaseServerFilter,
  unreportedDirectoryFilter,
  forbiddenCopyFilter,
  outdatedCopyFilter,
  lockedCopyFilter,
  bindSourceFilter,
  linkedServiceFilter,
];
