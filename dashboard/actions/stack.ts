/** Stop, Start and Restart for all services of a stack. */
import { runIntent } from "../../client/stack/intents.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { isJob, serviceName } from "../../contract/views/swarm.ts";
import { SCHEDULE_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { counted, namesText } from "../../lib/counted.ts";
import { swarmLine, type Action } from "./action.ts";
import { removeStack, rollBackStack } from "./service.ts";

const ACTIONS = { Stop: "stop", Start: "start", Restart: "restart" } as const;

function action(verb: keyof typeof ACTIONS, stack: string, affects: readonly string[]): Action {
  return {
    label: verb,
    title: `${verb} stack ${stack}`,
    needs: "POST /services/:id/update",
    isDestructive: verb === "Stop",
    affects: [...affects, "The managers finish this even if you cancel or close this page."],
    command: () => swarmLine(`${ACTIONS[verb]} -p`, stack),
    run: (_, work) =>
      runIntent(work, { Action: ACTIONS[verb], Stack: stack }, ({ Name }, step) =>
        work.onStep(`${step} ${Name}`),
      ),
  };
}

/** The actions for the stack `name`, which has `services`. */
export function stackActions(name: string, services: readonly Service[]): readonly Action[] {
  const stopped = services.filter(({ Spec }) => isStopped(Spec));
  const others = services.filter(({ Spec }) => !isStopped(Spec));
  const listed = (all: readonly Service[]): string =>
    `${counted(all.length, "service")}: ${namesText(all.map(serviceName))}`;
  const jobs = services.filter((one) => isJob(one) && !one.Spec.Labels?.[SCHEDULE_LABEL]);
  const again = jobs.length > 0 ? [`Jobs run again: ${namesText(jobs.map(serviceName))}.`] : [];
  const start = action("Start", name, [
    `This starts ${listed(stopped)}, and those that have exited, each after those that it depends on.`,
    ...again,
  ]);
  const restart = action("Restart", name, [
    `This restarts ${listed(services)}. All replicas of a service stop at once, so it is unavailable for a moment.`,
    ...again,
  ]);
  const stop = action("Stop", name, [
    `This stops ${listed(others)}. They are unavailable until you start or deploy the stack.`,
    "Their data and settings stay.",
  ]);
  return [
    ...(stopped.length > 0 ? [start] : []),
    ...(others.length > 0 ? [restart, stop] : []),
    rollBackStack(name),
    removeStack(name, services.map(serviceName)),
  ];
}
