import { currentRun, type Run } from "../../contract/views/job-runs.ts";
import { shortImage } from "../../contract/views/service-changes.ts";
import {
  countOf,
  isJob,
  serviceName,
  tasksByService,
  type Count,
  type Swarm,
} from "../../contract/views/swarm.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import { completedOf } from "../../contract/views/completion.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { levelsOf, serviceState, type State } from "./states.ts";

export interface ServiceRow extends Count {
  readonly service: Service;
  readonly name: string;
  readonly state: State;
  /** The current run, for a job. */
  readonly run: Run | undefined;
}

/**
 * The managers' task count, which `swarm status` shows too. Undefined for a stopped service, and for a job, whose count
 * is about its present run and so comes from its tasks.
 */
function managersCount(service: Service): Count | undefined {
  const { Spec, ServiceStatus: status } = service;
  if (!status || isJob(service) || isStopped(Spec)) return undefined;
  return { running: status.RunningTasks, goal: status.DesiredTasks - completedOf(service) };
}

export function serviceRows(
  swarm: Swarm,
  findings: readonly Finding[],
  services = swarm.services,
): readonly ServiceRow[] {
  const tasks = tasksByService(swarm.tasks);
  const levels = levelsOf(findings);
  // Findings are read less often than the lists, so a `job-failed` finding may still be there after the next run has
  // completed. It is ignored for completed runs.
  const ofCompleted = levelsOf(findings.filter(({ Code }) => Code !== "job-failed"));
  return services.map((service) => {
    const own = tasks.get(service.ID) ?? [];
    const count = managersCount(service) ?? countOf(service, own);
    const run = isJob(service) ? currentRun(service, own) : undefined;
    const level = (run?.state === "completed" ? ofCompleted : levels).get(service.ID);
    const state = serviceState(service, count, level, run);
    return { service, name: serviceName(service), state, run, ...count };
  });
}

/** The image of a service, or the command of its processes. */
export function whatRuns({ Spec }: Service): string {
  const { Image = "", Command = [], Args = [] } = Spec.TaskTemplate.ContainerSpec ?? {};
  const isProcess = Spec.Labels?.["skep.runtime"] === "process";
  return isProcess ? [...Command, ...Args].join(" ") : shortImage(Image);
}
