/** What the conditions of a node mean for its tasks. */
import {
  EVICTION_DELAY_MS,
  EVICTION_INTERVAL_MS,
  isMassFailure,
} from "../contract/eviction-rate-limit.ts";
import { ruleOf } from "../contract/node-conditions.ts";
import { NodeState, type Node, type NodeCondition, type TaskSpec } from "../proto/generated.ts";
import { isLost } from "./task-state.ts";

const NONE: readonly NodeCondition[] = [];

/** The node's last reported conditions. */
export function conditionsOf(node: Node | undefined): readonly NodeCondition[] {
  return node?.description?.conditions ?? NONE;
}

/** The conditions of a ready node. The last report of a node that is not ready may be outdated. */
export function currentConditions(node: Node): readonly NodeCondition[] {
  return node.status?.state === NodeState.READY ? conditionsOf(node) : NONE;
}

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

/** Whether the condition says that the Docker Engine does not work. */
export function isAboutRuntime({ type }: NodeCondition): boolean {
  return type === "Runtime";
}

export function hasEngineFailed(node: Node | undefined): boolean {
  return conditionsOf(node).some(isAboutRuntime);
}

/** How long the eviction rate limit delays replacing the tasks of each node with a failed engine; empty unless many have failed. */
export function evictionDelays(nodes: Iterable<Node>): ReadonlyMap<string, number> {
  const up = [...nodes].filter((node) => !isLost(node));
  const failed = up.filter(hasEngineFailed).map(({ id }) => id);
  if (!isMassFailure(failed.length, up.length)) return new Map();
  return new Map(
    failed.toSorted().map((id, at) => [id, EVICTION_DELAY_MS + at * EVICTION_INTERVAL_MS]),
  );
}

/** Whether a node with this condition gets only tasks that fit nowhere else. */
export function makesLastChoice({ reason }: NodeCondition): boolean {
  return ruleOf(reason)?.effect === "last-choice";
}

/** Whether the node gets only tasks that fit nowhere else. */
export function isLastChoice(node: Node): boolean {
  return conditionsOf(node).some(makesLastChoice);
}
