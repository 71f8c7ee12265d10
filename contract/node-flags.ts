/**
 * Node flags for swarmd, which can only be set at the start of the process. The young generation is smaller than Node's
 * default, so that its collection blocks the event loop for less time
 * (docs/decisions/0013-young-generation.md).
 */
export const SWARMD_NODE_FLAGS: readonly string[] = ["--max-semi-space-size=8"];

/**
 * Node flags for `skep-fabric`, the process that serves the overlays' DNS and the engine's network driver. It is to
 * stay small, so it runs without V8's optimizing compilers: `--no-opt` turns off only TurboFan. The unit
 * `skep-fabric.service` has the same.
 */
export const FABRIC_NODE_FLAGS: readonly string[] = [
  "--max-semi-space-size=1",
  "--no-opt",
  "--no-maglev",
];
