/** What the conditions of a node mean for its tasks. */
import { ruleOf } from "../lib/node-conditions.ts";
import { make } from "../proto/codec.ts";
import { NodeState, type Node, type NodeCondition, type TaskSpec } from "../proto/generated.ts";

const NONE: readonly NodeCondition[] = [];

/** The conditions that the node has reported last. A version before 0.4.0 reports only that it cannot write. */
export function conditionsOf(node: Node | undefined): readonly NodeCondition[] {
  const { conditions = NONE, diskTrouble = "" } = node?.description ?? {};
  if (conditions.length > 0 || diskTrouble === "") return conditions;
  return [make("NodeCondition", { type: "Disk", reason: "disk-failing", detail: diskTrouble })];
}

/** The conditions of a node that is ready. What another one has said last may no longer be true. */
export function currentConditions(node: Node): readonly NodeCondition[] {
  return node.status?.state === NodeState.READY ? conditionsOf(node) : NONE;
}

/** The conditions that keep a new task with this spec off the node. */
export function refusingConditions(
  node: Node | undefined,
  spec: TaskSpec | null,
): readonly NodeCondition[] {
  const all = conditionsOf(node);
  if (all.length === 0) return all;
  return all.filter(({ reason }) => {
    const effect = ruleOf(reason)?.effect;
    return effect === "no-tasks" || (effect === "no-containers" && spec?.runtime === "container");
  });
}

/** Whether the node gets only tasks that fit nowhere else. */
export function isLastChoice(node: Node): boolean {
  return conditionsOf(node).some(({ reason }) => ruleOf(reason)?.effect === "last-choice");
}
