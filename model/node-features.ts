import type { Node } from "../proto/generated.ts";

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
] as const;

export type NodeFeature = (typeof NODE_FEATURES)[number];

/** Whether the node has reported the feature. */
export function hasFeature(node: Node | undefined, feature: NodeFeature): boolean {
  return node?.description?.features.includes(feature) ?? false;
}
