import { currentRun, type Run } from "../../contract/views/job-runs.ts";
import { ROLLBACK_NEWS_MS } from "../../contract/views/rollout.ts";
import { shortName, type Stack } from "../../contract/views/stacks.ts";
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
import { levelsOf, serviceState, type State } from "./states.ts";

export interface ServiceRow extends Count {
  readonly service: Service;
  readonly name: string;
  readonly state: State;
  /** The current run, for a job. */
  readonly run: Run | undefined;
}

export function serviceRows(
  swarm: Swarm,
  findings: readonly Finding[],
  services = swarm.services,
): readonly ServiceRow[] {
  const tasks = tasksByService(swarm.tasks);
  const levels = levelsOf(findings);
  // Findings are read less often than the lists, so that of a failed run may outlast the run.
  const ofCompleted = levelsOf(findings.filter(({ Code }) => Code !== "job-failed"));
  return services.map((service) => {
    const own = tasks.get(service.ID) ?? [];
    const count = countOf(service, own, swarm);
    const run = isJob(service) ? currentRun(service, own) : undefined;
    const level = (run?.state === "completed" ? ofCompleted : levels).get(service.ID);
    const state = serviceState(service, count, level, run);
    return { service, name: serviceName(service), state, run, ...count };
  });
}

/** What is wrong with a stack, whose services are `rows`, apart from what its deployment waits for. */
export function stackTroubles(
  stack: Stack,
  rows: readonly ServiceRow[],
  now: number,
): readonly string[] {
  return rows.flatMap(({ service, name, state, run }) => {
    const short = shortName(name, stack.name);
    const { Failure, CompletedAt = "" } = service.UpdateStatus ?? {};
    if (run?.state === "failed")
      return `${short} has failed: ${run.reason || "no reason was reported"}`;
    if (Failure && !(now - Date.parse(CompletedAt) > ROLLBACK_NEWS_MS))
      return `The last update of ${short} failed: ${Failure}`;
    const isUnwell = state.tone === "bad" || state.tone === "warn";
    return isUnwell && stack.waitsFor.length === 0 ? `${short} needs attention.` : [];
  });
}

/** The image of a service, or the command of its processes. */
export function whatRuns({ Spec }: Service): string {
  const { Image = "", Command = [], Args = [] } = Spec.TaskTemplate.ContainerSpec ?? {};
  const isProcess = Spec.Labels?.["skep.runtime"] === "process";
  return isProcess ? [...Command, ...Args].join(" ") : shortImage(Image);
}
