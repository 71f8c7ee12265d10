import { assert } from "../../lib/assert.ts";
import type { Usage, UsagePoint } from "../../lib/docker-api/skep-types.ts";
import type { UsagePoint as Point } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { json, param, type Reply, type Route } from "../route.ts";
import { findService } from "./services.ts";

function pointJson(point: Point | null): UsagePoint {
  const { atMs = 0, cpus = 0, memoryBytes = 0, failures = 0 } = point ?? {};
  return {
    Time: new Date(atMs).toISOString(),
    CPUs: Number(cpus.toFixed(4)),
    MemoryBytes: memoryBytes,
    Failures: failures,
  };
}

async function usageOf(request: ApiRequest, id: string): Promise<Reply> {
  const { points, deployments, latest } = await request.control().reportUsage({ id }, request.call);
  return json({
    Points: points.map(pointJson),
    Deployments: deployments.map(({ atMs, name }) => ({
      Time: new Date(atMs).toISOString(),
      Service: name,
    })),
    Latest: Object.fromEntries(latest.map((one) => [one.id, pointJson(one.point)])),
  } satisfies Usage);
}

async function ofService(request: ApiRequest): Promise<Reply> {
  return usageOf(request, (await findService(request, param(request, "id"))).id);
}

async function ofNode(request: ApiRequest): Promise<Reply> {
  const { call, consistency } = request;
  const { node } = await request
    .control()
    .getNode({ ref: param(request, "id"), consistency }, call);
  assert(node, "a response to getNode has a node");
  return usageOf(request, node.id);
}

/** Recent resource usage of tasks. */
export const usageRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/usage", handle: (request) => usageOf(request, "") },
  { method: "GET", path: "/skep/v1/services/:id/usage", handle: ofService },
  { method: "GET", path: "/skep/v1/nodes/:id/usage", handle: ofNode },
];
