/**
 * Refuses to delete tasks and nodes while a task may still write data. The task's record is what makes its successor
 * wait.
 */
import { failedPrecondition } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { overlappingKeys } from "../../model/data/bind-sources.ts";
import { hasImplicitVolumes } from "../../model/data/image-volumes.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { replicaKey, replicaOfTask } from "../../model/data/volume-copies.ts";
import { mayHaveStarted } from "../../model/replacement-phase.ts";
import {
  exclusiveShares,
  isSilentWriter,
  waitsForEviction,
  type RuleContext,
} from "../../model/stop-rule.ts";
import { hasEnded, hostnameOf, isLost } from "../../model/task-state.ts";
import { NodeState, type Node, type Service, type Task } from "../../proto/generated.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import type { StoreView } from "../store/tables.ts";

const mayRun = (task: Task): boolean => !hasEnded(task) && mayHaveStarted(task);

/**
 * The context for deciding when tasks may stop and start (model/stop-rule.ts), for the service whose next task must not
 * start while `task` may run; undefined if there is no such service.
 */
function waitingContext(view: StoreView, node: Node, task: Task): RuleContext | undefined {
  if (!mayRun(task)) return undefined;
  const own = view.service.get(task.serviceId);
  // If the task's service is gone, as after a rename, its successors are in the services that write to the same
  // storage.
  const successors = (): readonly Service[] =>
    overlappingKeys(task.spec)
      .flatMap((key) => [...view.task.by("written", key)])
      .flatMap(({ serviceId }) => view.service.get(serviceId) ?? []);
  return [...new Set(own ? [own] : successors())]
    .map((service) => ruleContextOf(service, view))
    .find((ctx) => (isLost(node) ? isSilentWriter(ctx, task) : waitsForEviction(ctx, task)));
}

/**
 * The ids of the services whose next task would start only after `swarm node evict`, if these nodes were silent. A task that has
 * been told to stop counts too, because a silent node has not heard that.
 */
export function servicesAwaitingEviction(
  view: StoreView,
  nodeIds: Iterable<string>,
): readonly string[] {
  return [...nodeIds]
    .flatMap((id) => view.node.get(id) ?? [])
    .flatMap((node) =>
      [...view.task.by("node", node.id)].flatMap(
        (task) => waitingContext(view, node, task)?.service.id ?? [],
      ),
    );
}

/**
 * Refuses to delete a task that may still write. Without its record, its successor would not wait, and files that it
 * saves while stopping would go unnoticed.
 */
export function mustNotWrite(view: StoreView, task: Task): void {
  const node = view.node.get(task.nodeId);
  if (!node || !mayRun(task)) return;
  const mayWrite = isLost(node)
    ? waitingContext(view, node, task) !== undefined
    : storageOf(task.spec).isWritable || hasImplicitVolumes(task);
  if (!mayWrite) return;
  const next = isLost(node)
    ? `If that machine is off, first run: swarm node evict ${shellWord(hostnameOf(node.id, () => node))}`
    : `To replace it in order, run: swarm service restart ${shellWord(replicaOfTask(task).service)}`;
  throw failedPrecondition(
    `task ${task.id} was not deleted: ${replicaKey(replicaOfTask(task))} may still write its data, and its successor would not wait for that. ${next}`,
  );
}

/**
 * Refuses to remove a node whose task may be the only permitted writer of shared storage. The removal would start the
 * task's successor, but cannot stop the task on a machine that is cut off. `--force` does not confirm that the machine
 * is off, so it does not skip this check.
 * @param ref the name or id that the caller used
 */
export function mustHaveNoWriter(view: StoreView, node: Node, ref: string): void {
  for (const task of view.task.by("node", node.id)) {
    const ctx = waitingContext(view, node, task);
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
