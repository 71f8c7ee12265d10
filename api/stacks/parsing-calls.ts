/** The planner's function that parses Compose files. Its thread loads it on demand, because `swarm` sends a parsed project. */
import type { StackSnapshot } from "../../contract/stack-changes.ts";
import { pack, type ReadDeployment } from "./planner-calls.ts";
import { readDeployment, type StackCall } from "./read-deployment.ts";
import { readEdit } from "./read-edit.ts";
import { readStack } from "./read-stack.ts";

export const PARSER = {
  /** @param snapshot has the stored files, if the request is an edit of them */
  readDeployment: (call: StackCall, snapshot: StackSnapshot | undefined): ReadDeployment =>
    pack(
      readDeployment(call, () =>
        snapshot ? readEdit(snapshot, call.body) : { stack: readStack(call.name, call.body) },
      ),
    ),
};
