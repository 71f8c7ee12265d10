/** The worker's public interface, for the node that wires it. */
export { CDI_DIRS } from "./runtime/cdi.ts";
export { openRuntime, overlayObstacle } from "./runtime/open-runtime.ts";
export type { RuntimeChoice } from "./runtime/open-runtime.ts";
export { UNUSED_MIN_MS } from "./runtime/docker/images/collection.ts";
export type { ImageOptions } from "./runtime/docker/docker-runtime.ts";
export type { Runtime } from "./runtime/runtime.ts";
export { forgetManagers, loadManagers } from "./agent/managers.ts";
export { csiNodes } from "./volumes/csi-node.ts";
export type { DataPlane } from "./network/data-plane.ts";
export type { NodeNetworkCounts } from "./network/node-network.ts";
export { openDataPlane } from "./network/open-data-plane.ts";
export type { DataPlaneChoice } from "./network/open-data-plane.ts";
export type { MeasuredTasks } from "./task-access/measure-tasks.ts";
export { openWorker, Worker } from "./worker.ts";
export type { WorkerModules, WorkerOptions } from "./worker.ts";
