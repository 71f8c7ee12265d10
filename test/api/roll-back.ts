import { send, type Requests } from "../../client/api.ts";
import type { RollbackRequest, StackRollback } from "../../contract/api/stack-types.ts";

/** Without `Planned`, it only plans. */
export function askRollback(
  api: Requests,
  name: string,
  body: RollbackRequest = {},
): Promise<StackRollback> {
  return send(api, "POST /skep/v1/stacks/:name/rollback", { name, body });
}

/** Plans a stack's rollback, agrees to the plan, and has it stored. */
export async function rollBack(api: Requests, name: string, Force = false): Promise<StackRollback> {
  const { ID } = await askRollback(api, name, { Force });
  return askRollback(api, name, { Force, Planned: ID });
}
