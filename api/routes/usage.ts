import type { Usage, UsagePoint } from "../../contract/api/skep-types.ts";
import type { UsagePoint as Point } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { json, type Reply, type Handlers } from "../route.ts";
import { findNode } from "./nodes.ts";
import { findService } from "./services.ts";

function pointJson(point: Point | null): UsagePoint {
  const { atMs = 0, cpus = 0, memoryBytes = 0, failures = 0 } = point ?? {};
  return {
    Time: new Date(atMs).toISOString(),
    CPUs: Number(cpus.toFixed(4)),
    MemoryBytes: memoryBytes,
    Failures: failures,
    Unmeasured: point?.unmeasured || undefined,
  };
}

async function usageOf(request: ApiRequest, id: string): Promise<Reply<Usage>> {
  const { points, deployments, latest } = await request.control().reportUsage({ id }, request.call);
  return json({
    Points: points.map(pointJson),
    Deployments: deployments.map(({ atMs, name }) => ({
      Time: new Date(atMs).toISOString(),
      Service: name,
    })),
    Latest: Object.fromEntries(latest.map((one) => [one.id, pointJson(one.point)])),
  });
}

export const usageRoutes = {
  "GET /skep/v1/usage": (request) => usageOf(request, ""),

  "GET /skep/v1/services/:id/usage": async (request, { id: ref }) =>
    usageOf(request, (await findService(request, ref)).id),

  "GET /skep/v1/nodes/:id/usage": async (request, { id: ref }) =>
    usageOf(request, (await findNode(request, ref)).id),
} satisfies Handlers;
