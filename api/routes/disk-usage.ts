import type { ApiRequest } from "../api-request.ts";
import { API_VERSION_MAX } from "../api-version.ts";
import { refuseLocal, requireLocal } from "../local/ask-local.ts";
import { looseFlag } from "../query.ts";
import { badRequest } from "../request-error.ts";
import { json, type Handlers, type ReplyTo } from "../route.ts";
import type { Json } from "../translate/common.ts";
import { diskUsageJson, USAGE_TYPES, type UsageType } from "../translate/disk-usage.ts";
import { can } from "../version-changes.ts";

function readTypes({ query, version }: ApiRequest): readonly UsageType[] {
  if (!can(version, "disk usage by type")) return [];
  const types = query.getAll("type");
  const unknown = types.find((type) => !USAGE_TYPES.has(type));
  if (unknown !== undefined) throw badRequest(`unknown object type: ${unknown}`);
  return types as readonly UsageType[];
}

/** The engine's answer, converted to the client's version if the engine is older. */
async function diskUsage(request: ApiRequest): Promise<ReplyTo<"GET /system/df">> {
  const { passthrough } = request.modules;
  const { version = API_VERSION_MAX, query } = request;
  await passthrough?.greet(request.call.signal);
  if (!passthrough || version <= (passthrough.versions?.max ?? 0)) return { kind: "local" };
  const types = readTypes(request);
  const local = await requireLocal(request, { method: "GET", path: "/system/df" });
  refuseLocal(local);
  const isVerbose = can(request.version, "disk usage totals") && looseFlag(query, "verbose");
  return json(diskUsageJson(local.body as Json, request.version, { types, isVerbose }));
}

export const diskUsageRoutes = {
  "GET /system/df": diskUsage,
} satisfies Handlers;
