import { hasEnded, indexOf, isCompleted, isWanted } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import {
  ScheduleConcurrency,
  TaskState,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { belongsOn, endAll } from "./global.ts";
import { planRestarts } from "./restarts.ts";
import type { ServiceContext } from "./service-context.ts";
import { groupTasks, type Slot, type SlotRule, type Slots } from "./slot.ts";
import { planStarts } from "./starts.ts";
import { giveUp } from "./stops.ts";

export function runNumber(service: Service): number {
  return indexOf(service.jobStatus?.jobIteration ?? null);
}

function runsSideBySide({ spec }: Service): boolean {
  return spec?.schedule?.concurrency === ScheduleConcurrency.ALLOW;
}

/**
 * The slots of the job's current run only. Tasks of earlier runs are ended, and occupy their slots until they have
 * stopped. If runs may overlap, each finishes its tasks instead, under the restart policy. Tasks that have ended
 * are history.
 */
export function presentRun(ctx: ServiceContext, slots: Slots, rule: SlotRule, draft: Draft): Slots {
  const tasks = [...slots.values()].flatMap(({ wanted, past }) => [...wanted, ...past]);
  const sideBySide = runsSideBySide(ctx.service);
  if (sideBySide) planSideRuns(ctx, tasks, rule, draft);
  const present = runNumber(ctx.service);
  const isPresent = (task: Task): boolean => indexOf(task.jobIteration) === present;
  const run = groupTasks(
    tasks.filter((task) => isPresent(task) || (!sideBySide && !hasEnded(task))),
    rule,
  );
  for (const slot of run.values())
    for (const task of [...slot.wanted, ...slot.past])
      if (!isPresent(task) && !draft.full) giveUp(ctx, slot, task, draft, TaskState.REMOVE);
  return run;
}

export function endUnfinished(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  if (!slot.wanted.every(isCompleted)) endAll(ctx, slot, draft);
}

function planSideRuns(
  ctx: ServiceContext,
  tasks: readonly Task[],
  rule: SlotRule,
  draft: Draft,
): void {
  const present = runNumber(ctx.service);
  const open = tasks.filter((task) => isWanted(task) && !isCompleted(task));
  for (const index of new Set(open.map((task) => indexOf(task.jobIteration)))) {
    if (index === present) continue;
    const jobStatus = make("JobStatus", { ...ctx.service.jobStatus, jobIteration: { index } });
    const side = { ...ctx, service: { ...ctx.service, jobStatus } };
    const own = tasks.filter((task) => indexOf(task.jobIteration) === index);
    const slots: Slot[] = [];
    for (const slot of groupTasks(own, rule).values()) {
      if (mayContinue(ctx, slot)) slots.push(slot);
      else endUnfinished(ctx, slot, draft);
    }
    planRestarts(side, slots, draft);
    planStarts(side, slots, draft);
  }
}

/** Whether another task can follow in the slot: always, unless the job no longer belongs on the slot's node. */
function mayContinue(ctx: ServiceContext, { nodeId }: Slot): boolean {
  if (nodeId === "") return true;
  const node = ctx.node(nodeId);
  return node !== undefined && belongsOn(ctx, node);
}
