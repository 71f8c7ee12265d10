/** Stops and starts services of a project, and prints each step. */
import type { Api } from "../../client/api.ts";
import {
  startServices,
  stopServices,
  type StartOptions,
  type StopOptions,
  type StopWork,
} from "../../client/stack/stopping.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { workOf } from "../work.ts";
import type { Project, ProjectService } from "./project.ts";

/** As in Compose, the steps go to standard error. */
export function stopWorkOf(api: Api, context: Context): StopWork {
  return {
    ...workOf(api, context),
    random: context.random,
    onStep: (name, step) => {
      if (!context.isQuiet) context.err.write(`Service ${name} ${step}\n`);
    },
  };
}

/** The services of the swarm in whose tasks `services` run, as far as they were deployed when the project was opened. */
export function deployedOf(services: readonly ProjectService[]): readonly Service[] {
  return [...new Set(services.flatMap(({ deployed }) => deployed ?? []))];
}

/** Stops those of `services` that are deployed, dependents first, and waits until their tasks have ended. */
export function stopProjectServices(
  { api }: Project,
  services: readonly ProjectService[],
  context: Context,
  options: StopOptions = {},
): Promise<void> {
  return stopServices(stopWorkOf(api, context), deployedOf(services), options);
}

/** Starts those of `services` that are stopped or have exited, dependencies first, and waits until they run. */
export function startProjectServices(
  { api }: Project,
  services: readonly ProjectService[],
  context: Context,
  options: StartOptions = {},
): Promise<void> {
  return startServices(stopWorkOf(api, context), deployedOf(services), options);
}

/** Starts services in their order, and fails if that takes more than `waitTimeout` seconds. */
export async function startWithin(
  api: Api,
  services: readonly Service[],
  { mustRun, waitTimeout }: StartOptions & { readonly waitTimeout?: number | undefined },
  context: Context,
): Promise<void> {
  const late = failedPrecondition(
    `not all services run after ${waitTimeout} seconds, and those that wait for them stay stopped. Next: swarm compose ps`,
  );
  using limit = waitTimeout
    ? deadline(context.clock, waitTimeout * 1_000, context.signal, late)
    : undefined;
  const work = { ...stopWorkOf(api, context), signal: limit?.signal ?? context.signal };
  await startServices(work, services, { mustRun });
}
