/** What a node's swarmd can do, as one number (docs/decisions/0014). */
import type { Node, NodeDescription } from "../proto/generated.ts";

/**
 * Increase this number, and add a line, when a manager has to treat nodes with a change differently from those without it.
 *
 * - 0: any release before 0.6.0. Such a node is refused.
 * - 1: release 0.6.0.
 * - 2: release 0.7.0. The node reports this number.
 */
const CAPABILITY_VERSION = 2;

/** The lowest capability version with which a node may register. */
const BASELINE_CAPABILITY_VERSION = 1;

/**
 * Release 0.6.0 has these feature names instead of a capability version. Its nodes report them, and its leader
 * withholds or stops the tasks of a node that lacks one. Never add to this list.
 */
const BASELINE_FEATURES: readonly string[] = `
  native-networks port-addresses data backups volume-reports keeps-replaced image-configs container-options volume-access
  probes extra-containers direct-transfers probe-headers sidecar-options direct-archives backup-pause volume-generations
  builds confinement sites project-files own-exits fixed-addresses stopped-sets incremental-sets shared-pause single-files
  offsite-trees local-ports`
  .trim()
  .split(/\s+/);

const BUILDERS = ["buildkit", "legacy-builder"] as const;

/** How a node's engine builds images. This depends on its machine, not on its swarmd. */
export type Builder = (typeof BUILDERS)[number];

type Capabilities = Pick<NodeDescription, "capabilityVersion" | "features">;

/** The fields with which this build describes itself. A node without an engine has no `builder`. */
export function ownCapabilities(builder?: Builder): Capabilities {
  const features = builder ? [...BASELINE_FEATURES, builder] : BASELINE_FEATURES;
  return { capabilityVersion: CAPABILITY_VERSION, features };
}

/** A manager of 0.6.0 drops the number from the descriptions that it stores, so a stored one may give too low a result. */
export function capabilityVersionOf({ capabilityVersion, features }: Capabilities): number {
  if (capabilityVersion > 0) return capabilityVersion;
  const hasAll = BASELINE_FEATURES.every((feature) => features.includes(feature));
  return hasAll ? BASELINE_CAPABILITY_VERSION : 0;
}

export function isSupported(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= BASELINE_CAPABILITY_VERSION;
}

/** Whether the node can mount a volume in place of a bind-mounted file that a task has changed. */
export function mountsFileVolumes(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node gives a task's files names that are not UTF-8 (lib/byte-paths.ts). */
export function keepsRawFileNames(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node records that a backup is encrypted with the swarm's key. */
export function keepsSealedSets(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node can keep a backup archive as an unfinished draft until the leader completes the backup. */
export function keepsArchiveDrafts(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node can replace a damaged backup. */
export function replacesBackups(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node, as a manager, stores that the swarm's backups are switched off. */
export function storesBackupSwitch(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/**
 * Whether the node keeps the image volumes (those that only an image declares) of every service for its next task, and
 * not only in Compose mode.
 */
export function keepsImageVolumes(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node can put back the data that a restore has replaced. */
export function putsDataBack(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node can pause processes, and not only containers. */
export function pausesProcesses(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node reports progress during data operations that send no data. */
export function reportsActivity(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Whether the node serves metrics when the swarm's setting says so. */
export function followsMetricsSetting(description: Capabilities): boolean {
  return capabilityVersionOf(description) >= 2;
}

/** Undefined for a node without an engine, or one that has not described itself. */
export function builderOf({ description }: Node): Builder | undefined {
  return BUILDERS.find((builder) => description?.features.includes(builder));
}
