import type { Node, TaskSpec } from "../proto/generated.ts";
import { containersOf, isEssential, taskExtrasOf } from "./containers.ts";

/**
 * Settings that an older version of swarmd would ignore instead of refusing. A node lists those that it supports in its
 * description, and gets no task that needs any other.
 */
export const NODE_FEATURES = [
  "native-networks",
  "port-addresses",
  "data",
  "backups",
  "volume-reports",
  "keeps-replaced",
  "image-configs",
  "container-options",
  "volume-access",
  "probes",
  "extra-containers",
  "direct-transfers",
  "probe-headers",
  "sidecar-options",
  "direct-archives",
  "backup-pause",
  "volume-generations",
  "builds",
  "confinement",
  "sites",
  "project-files",
  "own-exits",
  "fixed-addresses",
  "stopped-sets",
  "incremental-sets",
  "shared-pause",
  "single-files",
  "offsite-trees",
  "local-ports",
] as const;

/** A node with an engine also lists one of these, from 0.6.0 on. They depend on its machine, and not on its version. */
export type BuilderFeature = "buildkit" | "legacy-builder";

export type NodeFeature = (typeof NODE_FEATURES)[number];

export function hasFeature(node: Node | undefined, feature: NodeFeature | BuilderFeature): boolean {
  return node?.description?.features.includes(feature) ?? false;
}

/** Whether a task needs the feature "extra-containers", which came with hooks and secret variables. */
export function needsExtraContainers(spec: TaskSpec | null): boolean {
  if (spec?.runtime !== "container") return false;
  const { postStart, preStop, secretEnv } = spec.container;
  return taskExtrasOf(spec).length + postStart.length + preStop.length + secretEnv.length > 0;
}

export function needsProbeHeaders(spec: TaskSpec | null): boolean {
  return Boolean(spec?.readiness?.headers.length || spec?.liveness?.headers.length);
}

export function needsSidecarOptions(spec: TaskSpec | null): boolean {
  return spec?.sidecars.some((one) => !isEssential(one) || one.container?.sidecarStop) ?? false;
}

export function needsProjectFiles(spec: TaskSpec | null): boolean {
  return containersOf(spec).some(
    (one) => one.writableSecrets.length + one.readOnlyDirectories.length > 0,
  );
}
