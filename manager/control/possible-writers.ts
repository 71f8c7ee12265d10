/** The tasks of a node that is to be removed which may still write to shared storage. */
import { failedPrecondition } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { overlappingKeys } from "../../model/data/bind-sources.ts";
import { replicaKey, replicaOfTask } from "../../model/data/volume-copies.ts";
import { mayHaveStarted } from "../../model/replacement-phase.ts";
import {
  exclusiveShares,
  isSilentWriter,
  waitsForEviction,
  type RuleContext,
} from "../../model/stop-rule.ts";
import { hasEnded, isLost } from "../../model/task-state.ts";
import { NodeState, type Node, type Service, type Task } from "../../proto/generated.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import type { StoreView } from "../store/tables.ts";

/** The context of a service whose next task must not start beside `task`, if there is one. */
function waitingContext(view: StoreView, node: Node, task: Task): RuleContext | undefined {
  const own = view.service.get(task.serviceId);
  // A service that was renamed, or removed and created again, succeeds the tasks of the old one.
  const successors = (): readonly Service[] =>
    overlappingKeys(task.spec)
      .flatMap((key) => [...view.task.by("written", key)])
      .flatMap(({ serviceId }) => view.service.get(serviceId) ?? []);
  return [...new Set(own ? [own] : successors())]
    .map((service) => ruleContextOf(service, view))
    .find((ctx) => (isLost(node) ? isSilentWriter(ctx, task) : waitsForEviction(ctx, task)));
}

/**
 * Refuses to remove a node whose task may be the one writer of shared storage. The removal would start its successor, but
 * stops nothing on a machine that is cut off. `--force` does not say that the machine is off, so it changes nothing.
 * @param ref the name or id that the caller used
 */
export function mustHaveNoWriter(view: StoreView, node: Node, ref: string): void {
  for (const task of view.task.by("node", node.id)) {
    const ctx =
      hasEnded(task) || !mayHaveStarted(task) ? undefined : waitingContext(view, node, task);
    if (!ctx) continue;
    const risk = `${replicaKey(replicaOfTask(task))} may still write to ${exclusiveShares(ctx, task).join(", ")} there, and would then run twice`;
    const next =
      node.status?.state === NodeState.READY
        ? `First run: swarm node drain ${shellWord(ref)}`
        : `If that machine is off, first run: swarm node evict ${shellWord(ref)}`;
    throw failedPrecondition(`node ${ref} was not removed: ${risk}. ${next}`, {
      details: { reason: "node-may-write" },
    });
  }
}
