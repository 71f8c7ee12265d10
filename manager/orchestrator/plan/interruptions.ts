/** When to replace a task that its node has interrupted, as when the node's Docker Engine or disk has failed. */
import { EVICTION_INTERVAL_MS } from "../../../contract/eviction-rate-limit.ts";
import { hasEngineFailed } from "../../../model/conditions.ts";
import { graceOf, gracesOf } from "../../../model/graces.ts";
import { isAbandoned } from "../../../model/stop-rule.ts";
import { isVacated, stateSince } from "../../../model/task-state.ts";
import { Interruption, type Task } from "../../../proto/generated.ts";
import type { ServiceContext } from "./service-context.ts";

/** The minimum wait. It lets the node's conditions arrive, which are sent separately. */
export const INTERRUPTION_WAIT_MS = 2_000;

/**
 * When to replace an ended task, or to check it again; 0 = now. While its node's engine is down, the task waits as it
 * would for a node that does not answer.
 */
export function replaceableAt(ctx: ServiceContext, task: Task): number {
  if ((task.status?.interruption ?? Interruption.NONE) === Interruption.NONE) return 0;
  const host = ctx.node(task.nodeId);
  if (isVacated(host) || isAbandoned(ctx, task)) return 0;
  const after = (ms: number): number => ctx.timeline.deadline(stateSince(task), ms);
  if (!hasEngineFailed(host)) return after(INTERRUPTION_WAIT_MS);
  const { hasFiles } = ctx.locator.imageVolumesAt(task.slot, [task]);
  const graceMs = graceOf(
    { service: ctx.service, spec: task.spec, hasImageData: hasFiles },
    gracesOf(ctx.cluster),
  );
  const waitMs = Math.max(graceMs, ctx.evictionDelays().get(task.nodeId) ?? 0);
  // Check again soon: other nodes may recover, which lifts the eviction rate limit and shortens the wait.
  return Math.min(waitMs === Infinity ? waitMs : after(waitMs), ctx.now + EVICTION_INTERVAL_MS);
}
