/** Asks the managers what a change of a node would stop. */
import type { NodeLoss } from "../../contract/api/skep-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";

/** An update of a node, or its removal. An absent field leaves that setting as it is. */
export interface NodeChange {
  readonly availability?: string | undefined;
  readonly role?: string | undefined;
  /** `KEY=VALUE`. */
  readonly labelAdd?: readonly string[] | undefined;
  readonly labelRm?: readonly string[] | undefined;
  readonly remove?: boolean;
}

export function forecastLoss(api: Requests, node: string): Promise<NodeLoss> {
  return send(api, "GET /skep/v1/nodes/what-if", { query: { down: [node] } });
}

/** Managers of release 0.6.0 forecast only the loss of a node. That stands in for a drain or a removal; other changes throw. */
export async function forecastChange(
  api: Requests,
  node: string,
  change: NodeChange,
): Promise<NodeLoss> {
  try {
    return await send(api, "GET /skep/v1/nodes/:id/plan", { id: node, query: change });
  } catch (error) {
    const endsAllTasks = change.remove === true || change.availability === "drain";
    if (!endsAllTasks || !isSwarmError(error, "not-found", "unimplemented")) throw error;
    return forecastLoss(api, node);
  }
}
