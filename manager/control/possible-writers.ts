/** The tasks of a node that is to be removed which may still write to shared storage. */
import { failedPrecondition } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { replicaKey, replicaOfTask } from "../../model/data/volume-copies.ts";
import { mayHaveStarted } from "../../model/replacement-phase.ts";
import { exclusiveShares, isSilentWriter, waitsForEviction } from "../../model/stop-rule.ts";
import { hasEnded, isLost } from "../../model/task-state.ts";
import { NodeState, type Node } from "../../proto/generated.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import type { StoreView } from "../store/tables.ts";

/**
 * Refuses to remove a node whose task may be the one writer of shared storage. The removal would start its successor, but
 * stops nothing on a machine that is cut off. `--force` does not say that the machine is off, so it changes nothing.
 * @param ref the name or id that the caller used
 */
export function mustHaveNoWriter(view: StoreView, node: Node, ref: string): void {
  for (const task of view.task.by("node", node.id)) {
    const service = view.service.get(task.serviceId);
    if (!service || hasEnded(task) || !mayHaveStarted(task)) continue;
    const ctx = ruleContextOf(service, view);
    if (!(isLost(node) ? isSilentWriter(ctx, task) : waitsForEviction(ctx, task))) continue;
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
