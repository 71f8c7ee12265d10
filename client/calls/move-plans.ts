/** What moves and drains would copy and leave behind. Undefined with 0.3.0 managers, which cannot plan this. */
import type { MovesPlan } from "../../lib/docker-api/data-types.ts";
import { hasReason } from "../../lib/errors.ts";
import { segment, type Call, type Requests } from "../api.ts";
import type { Replica } from "./inventory.ts";

async function readPlan(
  api: Requests,
  call: Pick<Call, "path" | "query">,
): Promise<MovesPlan | undefined> {
  try {
    return await api.request<MovesPlan>({ method: "GET", ...call });
  } catch (error) {
    if (hasReason(error, "unknown-request")) return undefined;
    throw error;
  }
}

/** The move of a replica to the node `to`, or else to the best one. Throws what would prevent it. */
export function planMove(
  api: Requests,
  { service, slot }: Replica,
  to: string | undefined,
): Promise<MovesPlan | undefined> {
  const path = `/skep/v1/services/${segment(service)}/move-plan`;
  return readPlan(api, { path, query: { slot, node: to } });
}

/** The drain of a node, with or without the moves of its data. */
export function planDrain(
  api: Requests,
  node: string,
  withData: boolean,
): Promise<MovesPlan | undefined> {
  return readPlan(api, { path: `/skep/v1/nodes/${segment(node)}/drain-plan`, query: { withData } });
}
