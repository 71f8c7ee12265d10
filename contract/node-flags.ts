/**
 * Node flags for swarmd, which can only be set at the start of the process. The young generation has half of Node's
 * default size, so that its collection blocks the event loop half as long
 * (docs/decisions/0013-young-generation.md).
 */
export const SWARMD_NODE_FLAGS: readonly string[] = ["--max-semi-space-size=8"];

/**
 * Node flags for the fabric's process, which is to stay small: the optimizing compiler alone would add 12 MB. The unit
 * `skep-fabric.service` has the same.
 */
export const FABRIC_NODE_FLAGS: readonly string[] = ["--max-semi-space-size=1", "--no-opt"];
