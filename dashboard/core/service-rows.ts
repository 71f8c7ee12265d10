import { shortImage } from "../../client/views/service-changes.ts";
import {
  countOf,
  serviceName,
  tasksByService,
  type Count,
  type Swarm,
} from "../../client/views/swarm.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import { levelsOf, serviceState, type State } from "./states.ts";

export interface ServiceRow extends Count {
  readonly service: Service;
  readonly name: string;
  readonly state: State;
}

export function serviceRows(
  swarm: Swarm,
  findings: readonly Finding[],
  services = swarm.services,
): readonly ServiceRow[] {
  const tasks = tasksByService(swarm.tasks);
  const levels = levelsOf(findings);
  return services.map((service) => {
    const count = countOf(service, tasks.get(service.ID) ?? [], swarm);
    const state = serviceState(service, count, levels.get(service.ID));
    return { service, name: serviceName(service), state, ...count };
  });
}

/** The image of a service, or the command of its processes. */
export function whatRuns({ Spec }: Service): string {
  const { Image = "", Command = [], Args = [] } = Spec.TaskTemplate.ContainerSpec ?? {};
  const isProcess = Spec.Labels?.["skep.runtime"] === "process";
  return isProcess ? [...Command, ...Args].join(" ") : shortImage(Image);
}
