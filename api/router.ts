import findMyWay from "find-my-way";
import { splitKey, statusOf, type Route } from "../contract/routes/route.ts";
import { OWN_ROUTES, type OwnRouteKey } from "../contract/routes/table.ts";
import type { ApiRequest } from "./api-request.ts";
import { HEADER_BYTES_MAX } from "./listener.ts";
import { readInput } from "./route-input.ts";
import type { Handlers, Reply, Takeover } from "./route.ts";
import { accessPortRoutes } from "./routes/access-port.ts";
import { loginRoutes } from "./routes/login.ts";
import { accessRoutes } from "./routes/access.ts";
import { backupRoutes } from "./routes/backup.ts";
import { changeRoutes } from "./routes/changes.ts";
import { configRoutes } from "./routes/configs.ts";
import { containerReadRoutes } from "./routes/container-reads.ts";
import { containerStartRoutes } from "./routes/container-starts.ts";
import { containerRoutes } from "./routes/containers.ts";
import { dashboardRoutes } from "./routes/dashboard.ts";
import { dataRoutes } from "./routes/data.ts";
import { diskUsageRoutes } from "./routes/disk-usage.ts";
import { eventRoutes } from "./routes/events.ts";
import { identityProviderRoutes } from "./routes/identity-provider.ts";
import { offsiteRoutes } from "./routes/offsite.ts";
import { proxyRoutes } from "./routes/sites.ts";
import { logRoutes } from "./routes/logs.ts";
import { nodeLoadRoutes } from "./routes/node-load.ts";
import { nodeNetworkRoutes } from "./routes/node-networks.ts";
import { nodeRoutes } from "./routes/nodes.ts";
import { networkRoutes } from "./routes/networks.ts";
import { pruneImageRoutes } from "./routes/prune-images.ts";
import { pruneNetworkRoutes } from "./routes/prune-networks.ts";
import { runSpecRoutes } from "./routes/run-spec.ts";
import { taskAccessRoutes } from "./routes/task-access.ts";
import { receiverRoutes } from "./routes/receivers.ts";
import { secretRoutes } from "./routes/secrets.ts";
import { serviceRoutes } from "./routes/services.ts";
import { joinTokenRoutes } from "./routes/join-tokens.ts";
import { skepRoutes } from "./routes/skep.ts";
import { rolloutRoutes } from "./routes/rollouts.ts";
import { intentRoutes } from "./routes/intents.ts";
import { stackRecordRoutes } from "./routes/stack-records.ts";
import { stackRoutes } from "./routes/stacks.ts";
import { statusRoutes } from "./routes/status.ts";
import { steeringRoutes } from "./routes/steering.ts";
import { swarmRoutes } from "./routes/swarm.ts";
import { systemRoutes } from "./routes/system.ts";
import { taskRoutes } from "./routes/tasks.ts";
import { teamRoutes } from "./routes/teams.ts";
import { usageRoutes } from "./routes/usage.ts";
import { volumeBackupRoutes } from "./routes/volume-backups.ts";
import { volumeRoutes } from "./routes/volumes.ts";
import { traced } from "./traced.ts";
import { ownershipRoutes } from "./routes/ownership.ts";

const HANDLERS: Required<Handlers> = {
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
  ...teamRoutes,
  ...ownershipRoutes,
  ...accessPortRoutes,
  ...loginRoutes,
  ...accessRoutes,
  ...receiverRoutes,
  ...skepRoutes,
  ...changeRoutes,
  ...backupRoutes,
  ...statusRoutes,
  ...stackRoutes,
  ...rolloutRoutes,
  ...intentRoutes,
  ...stackRecordRoutes,
  ...nodeLoadRoutes,
  ...nodeNetworkRoutes,
  ...runSpecRoutes,
  ...taskAccessRoutes,
  ...dataRoutes,
  ...volumeBackupRoutes,
  ...usageRoutes,
  ...dashboardRoutes,
  ...identityProviderRoutes,
  ...offsiteRoutes,
  ...proxyRoutes,
};

export interface Found extends Route {
  readonly key: OwnRouteKey;
  readonly params: ApiRequest["params"];
  /** Validates the request, and runs its handler. */
  readonly handle: (request: ApiRequest) => Promise<Reply | Takeover>;
}

const router = findMyWay({ maxParamLength: HEADER_BYTES_MAX, caseSensitive: true });
for (const key of Object.keys(OWN_ROUTES) as OwnRouteKey[]) {
  const route = OWN_ROUTES[key];
  const { method, path } = splitKey(key);
  const status = statusOf(route);
  const plain = async (request: ApiRequest): Promise<(Reply | Takeover) & { status: number }> => ({
    status,
    ...(await HANDLERS[key](request, readInput(key, request) as never)),
  });
  const handle = route.traits.includes("traced") ? traced(key, plain) : plain;
  router.on(method as findMyWay.HTTPMethod, path, () => {}, { ...route, key, handle });
}

export function findRoute(method: string, path: string): Found | undefined {
  const found = router.find(method as findMyWay.HTTPMethod, path);
  return found ? { params: found.params, ...(found.store as Omit<Found, "params">) } : undefined;
}
