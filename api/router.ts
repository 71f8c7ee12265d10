import findMyWay from "find-my-way";
import { HEADER_BYTES_MAX } from "./listener.ts";
import { backupRoutes, backupUpgrades } from "./routes/backup.ts";
import { changeRoutes } from "./routes/changes.ts";
import { configRoutes } from "./routes/configs.ts";
import { containerReadRoutes } from "./routes/container-reads.ts";
import { containerStartRoutes } from "./routes/container-starts.ts";
import { containerRoutes } from "./routes/containers.ts";
import { dashboardRoutes } from "./routes/dashboard.ts";
import { dataRoutes, dataUpgrades } from "./routes/data.ts";
import { diskUsageRoutes } from "./routes/disk-usage.ts";
import { eventRoutes } from "./routes/events.ts";
import { healthRoutes } from "./routes/health.ts";
import { logRoutes } from "./routes/logs.ts";
import { nodeLoadRoutes } from "./routes/node-load.ts";
import { nodeNetworkRoutes } from "./routes/node-networks.ts";
import { nodeRoutes } from "./routes/nodes.ts";
import { networkRoutes } from "./routes/networks.ts";
import { pruneImageRoutes } from "./routes/prune-images.ts";
import { pruneNetworkRoutes } from "./routes/prune-networks.ts";
import { taskAccessRoutes, taskAccessUpgrades } from "./routes/task-access.ts";
import { receiverRoutes } from "./routes/receivers.ts";
import { secretRoutes } from "./routes/secrets.ts";
import { serviceRoutes } from "./routes/services.ts";
import { joinTokenRoutes } from "./routes/join-tokens.ts";
import { skepRoutes } from "./routes/skep.ts";
import { stackRoutes } from "./routes/stacks.ts";
import { statusRoutes } from "./routes/status.ts";
import { steeringRoutes } from "./routes/steering.ts";
import { swarmRoutes } from "./routes/swarm.ts";
import { systemRoutes } from "./routes/system.ts";
import { taskRoutes } from "./routes/tasks.ts";
import { usageRoutes } from "./routes/usage.ts";
import { volumeBackupRoutes, volumeBackupUpgrades } from "./routes/volume-backups.ts";
import { volumeRoutes } from "./routes/volumes.ts";
import type { Route } from "./route.ts";
import type { UpgradeRoute } from "./upgrades.ts";

/** All routes that the API handles itself. */
export const ROUTES: readonly Route[] = [
  ...systemRoutes,
  ...swarmRoutes,
  ...nodeRoutes,
  ...serviceRoutes,
  ...steeringRoutes,
  ...taskRoutes,
  ...networkRoutes,
  ...pruneImageRoutes,
  ...pruneNetworkRoutes,
  ...containerRoutes,
  ...containerReadRoutes,
  ...containerStartRoutes,
  ...secretRoutes,
  ...configRoutes,
  ...volumeRoutes,
  ...logRoutes,
  ...diskUsageRoutes,
  ...eventRoutes,
  ...joinTokenRoutes,
  ...receiverRoutes,
  ...skepRoutes,
  ...changeRoutes,
  ...backupRoutes,
  ...statusRoutes,
  ...healthRoutes,
  ...stackRoutes,
  ...nodeLoadRoutes,
  ...nodeNetworkRoutes,
  ...taskAccessRoutes,
  ...dataRoutes,
  ...volumeBackupRoutes,
  ...usageRoutes,
  ...dashboardRoutes,
];

/** Routes that take over their connection. */
export const UPGRADE_ROUTES: readonly UpgradeRoute[] = [
  ...taskAccessUpgrades,
  ...backupUpgrades,
  ...dataUpgrades,
  ...volumeBackupUpgrades,
];

/** A route and the values of its path parameters. */
export interface Found<R> {
  readonly route: R;
  readonly params: Readonly<Record<string, string | undefined>>;
}

/** Finds routes by method and path (without version and query). */
export type Router<R> = (method: string, path: string) => Found<R> | undefined;

type Placed = Pick<Route, "method" | "path">;

function routerOf<R extends Placed>(routes: readonly R[]): Router<R> {
  const router = findMyWay({ maxParamLength: HEADER_BYTES_MAX, caseSensitive: true });
  for (const route of routes) router.on(route.method, route.path, () => {}, route);
  return (method, path) => {
    const found = router.find(method as findMyWay.HTTPMethod, path);
    return found ? { route: found.store as R, params: found.params } : undefined;
  };
}

/** Creates the router for ordinary requests. */
export function createRouter(): Router<Route> {
  return routerOf(ROUTES);
}

/** Creates the router for requests that take over their connection. */
export function createUpgradeRouter(): Router<UpgradeRoute> {
  return routerOf(UPGRADE_ROUTES);
}
