import type { Node, NodeCondition } from "../api/types.ts";
import { conditionText } from "../node-conditions.ts";

/** The node's problems, excluding checks that it could not run. */
export function troublesOf({ Status }: Node): readonly NodeCondition[] {
  return (Status.Conditions ?? []).filter((condition) => condition.Status !== "unknown");
}

/** Whether a node without conditions has checked that it has none. */
export function reportsConditions(node: Node): boolean {
  return node.Status.State === "ready";
}

export function conditionLine({ Reason, Subject, Detail }: NodeCondition): string {
  return `${conditionText(Reason, Subject)}${Detail ? `: ${Detail}` : ""}`;
}
