/** Forecasts of what moving a replica or draining a node would copy, and which data it would leave behind. */
import type { MovesPlan } from "../../contract/api/data-types.ts";
import { send, type Requests } from "../api.ts";
import type { Replica } from "./inventory.ts";

/** The move of a replica to the node `to`, or else to the best one. Throws what would prevent it. */
export function planMove(
  api: Requests,
  { service, slot }: Replica,
  to: string | undefined,
): Promise<MovesPlan> {
  const input = { id: service, query: { slot, node: to } };
  return send(api, "GET /skep/v1/services/:id/move-plan", input);
}

/** The drain of a node, with or without the moves of its data. */
export function planDrain(api: Requests, node: string, withData: boolean): Promise<MovesPlan> {
  const input = { id: node, query: { withData } };
  return send(api, "GET /skep/v1/nodes/:id/drain-plan", input);
}
