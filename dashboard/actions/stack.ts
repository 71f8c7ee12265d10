/** Stop, Start and Restart for all services of a stack, by the code of the commands with these names. */
import { listServices } from "../../client/calls/services.ts";
import type { StopWork } from "../../client/stack/stopping.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { isJob, serviceName } from "../../contract/views/swarm.ts";
import { SCHEDULE_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { counted, namesText } from "../../lib/counted.ts";
import { SwarmError } from "../../lib/errors.ts";
import { swarmLine, type Action } from "./action.ts";
import { removeStack, rollBackStack } from "./service.ts";

type Verb = "Stop" | "Start" | "Restart";

const CANCELLING =
  "If you cancel or close this page meanwhile, the remaining services stay as they are.";

async function carryOut(verb: Verb, stack: string, work: StopWork): Promise<void> {
  // Loaded on demand, to keep the page small.
  const { mustHaveDependencies, restartServices, startServices, stopServices } =
    await import("../../client/stack/stopping.ts");
  // The page's list may lack a service that was deployed a moment ago.
  const listed = await listServices(work.api, { label: [`${STACK_LABEL}=${stack}`] }, false);
  const services = listed.filter(({ StepOf }) => StepOf === undefined);
  if (services.length === 0) throw new SwarmError("not-found", `Stack ${stack} has no services.`);
  if (verb === "Stop") return stopServices(work, services);
  const due = services.filter(({ Spec }) => verb === "Restart" || isStopped(Spec));
  await mustHaveDependencies(work.api, due);
  await (verb === "Start" ? startServices : restartServices)(work, services);
}

function action(verb: Verb, stack: string, affects: readonly string[]): Action {
  return {
    label: verb,
    title: `${verb} stack ${stack}`,
    needs: "POST /services/:id/update",
    isDestructive: verb === "Stop",
    affects: [...affects, CANCELLING],
    command: () => swarmLine(`${verb.toLowerCase()} -p`, stack),
    run: (_, work) =>
      carryOut(verb, stack, { ...work, onStep: (name, step) => work.onStep(`${step} ${name}`) }),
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
