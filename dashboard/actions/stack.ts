/** The actions on all services of a stack. */
import { isStopped } from "../../contract/views/stopped.ts";
import { isJob, serviceName } from "../../contract/views/swarm.ts";
import { SCHEDULE_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { counted, namesText } from "../../lib/counted.ts";
import { swarmLine, type Action } from "./action.ts";
import { followIntent } from "./intent.ts";
import { rollBackStack } from "./service.ts";

const ACTIONS = { Stop: "stop", Start: "start", Restart: "restart" } as const;

function listed(all: readonly Service[]): string {
  return `${counted(all.length, "service")}: ${namesText(all.map(serviceName))}`;
}

function removeStack(name: string, services: readonly Service[]): Action {
  return {
    label: "Remove",
    title: `Remove stack ${name}`,
    needs: "DELETE /skep/v1/stacks/:name",
    isDestructive: true,
    affects: [
      `This removes ${listed(services)}.`,
      "The stack's networks, secrets, configs and stored Compose files are deleted. Named volumes stay.",
    ],
    command: () => swarmLine("stack rm", name),
    run: (_, work) => followIntent(work, { Action: "remove", Stack: name }, services),
    leadsTo: "#/stacks",
  };
}

/** The actions for the stack `name`, which has `services`. */
export function stackActions(name: string, services: readonly Service[]): readonly Action[] {
  const stopped = services.filter(({ Spec }) => isStopped(Spec));
  const others = services.filter(({ Spec }) => !isStopped(Spec));
  const action = (verb: keyof typeof ACTIONS, affects: readonly string[]): Action => ({
    label: verb,
    title: `${verb} stack ${name}`,
    needs: "POST /services/:id/update",
    isDestructive: verb === "Stop",
    affects,
    command: () => swarmLine(`${ACTIONS[verb]} -p`, name),
    run: (_, work) => followIntent(work, { Action: ACTIONS[verb], Stack: name }, services),
  });
  const jobs = services.filter((one) => isJob(one) && !one.Spec.Labels?.[SCHEDULE_LABEL]);
  const again = jobs.length > 0 ? [`Jobs run again: ${namesText(jobs.map(serviceName))}.`] : [];
  const start = action("Start", [
    `This starts ${listed(stopped)}, and those that have exited, each after those that it depends on.`,
    ...again,
  ]);
  const restart = action("Restart", [
    `This restarts ${listed(services)}. All replicas of a service stop at once, so it is unavailable for a moment.`,
    ...again,
  ]);
  const stop = action("Stop", [
    `This stops ${listed(others)}. They are unavailable until you start or deploy the stack.`,
    "Their data and settings stay.",
  ]);
  return [
    ...(stopped.length > 0 ? [start] : []),
    ...(others.length > 0 ? [restart, stop] : []),
    rollBackStack(name),
    removeStack(name, services),
  ];
}
