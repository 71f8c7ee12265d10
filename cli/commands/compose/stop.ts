/** `swarm compose stop`, `start`, `restart` and `kill`. */
import { readService } from "../../../client/calls/services.ts";
import { ifFound, type Api } from "../../../client/api.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { depthFirst } from "../../../lib/depth-first.ts";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import { projectSourceOf } from "../../compose/project-flags.ts";
import {
  findService,
  openProject,
  servicesNamed,
  withDependencies,
  type Project,
  type ProjectService,
} from "../../compose/project.ts";
import { changeState, deployedOf } from "../../compose/stopping.ts";
import type { Context } from "../../context.ts";
import { boolFlag, textFlag, uintFlag } from "../../flags/option.ts";
import { signalName, signalService } from "../../compose/signal.ts";

interface Flags {
  readonly deps?: boolean;
  readonly removeOrphans?: boolean;
  readonly signal?: string;
  readonly timeout?: number;
  readonly wait?: boolean;
  readonly waitTimeout?: number;
}

type Choose = (project: Project, named: readonly ProjectService[]) => readonly ProjectService[];

const TIMEOUT_HELP = "Seconds until the tasks are killed, instead of their stop grace period";

/** The service with exactly that name or ID. A short name such as `db` must not be taken for the beginning of an ID. */
async function findNamed(api: Api, name: string): Promise<Service | undefined> {
  const service = await ifFound(readService(api, name));
  return service && (serviceName(service) === name || service.ID === name) ? service : undefined;
}

async function readNamed(api: Api, name: string): Promise<Service> {
  const service = await findNamed(api, name);
  if (service) return service;
  throw new SwarmError(
    "not-found",
    `no such service: ${name}. This folder has no Compose file, so give its full name (swarm service ls), or its project with -p`,
  );
}

/**
 * The deployed services that a command means. Names are those of the project, or else those of the swarm, so that advice about
 * another service works in any folder. With `-f` or `-p`, only the project counts.
 */
async function find(
  command: SwarmCommand,
  keys: readonly string[],
  context: Context,
  choose: Choose,
): Promise<{ readonly api: Api; readonly services: readonly Service[] }> {
  let project: Project;
  try {
    project = await openProject(command, context, keys);
  } catch (error) {
    const hasFile = Boolean(projectSourceOf(command).composeFile?.length);
    if (keys.length === 0 || hasFile || !isSwarmError(error, "not-found")) throw error;
    const api = await apiOf(command, context);
    return { api, services: await Promise.all(keys.map((key) => readNamed(api, key))) };
  }
  const { api, source } = project;
  const isChosen = source.name !== "" || Boolean(source.composeFile?.length);
  if (!isChosen && keys.length > 0 && !keys.some((key) => findService(project, key))) {
    const others = await Promise.all(keys.map((key) => findNamed(api, key)));
    if (others.every((one) => one !== undefined)) return { api, services: others };
  }
  return { api, services: deployedOf(choose(project, servicesNamed(project, keys))) };
}

/** A sidecar runs in the tasks of its owner, so the two stop together. */
function withoutLoneSidecar(named: readonly ProjectService[]): readonly ProjectService[] {
  const lone = named.find(({ owner }) => !named.some(({ key }) => key === owner));
  if (!lone) return named;
  throw invalid(
    `${lone.key} is a sidecar in the tasks of ${lone.owner}, and stops only with them: name ${lone.owner}`,
    { details: { reason: "is-sidecar", name: lone.key } },
  );
}

export function addComposeStop(command: SwarmCommand, context: Context): void {
  command.argument("[SERVICE...]").addOptions(uintFlag("t,timeout", TIMEOUT_HELP));
  command.action(async (keys: readonly string[], { timeout }: Flags) => {
    const { api, services } = await find(command, keys, context, (_, named) =>
      withoutLoneSidecar(named),
    );
    await changeState(api, services, { Action: "stop", Timeout: timeout }, context);
  });
}

export function addComposeKill(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("remove-orphans", "Also kill the services that are not in the files"),
      textFlag(
        "s,signal",
        "Signal to send, by default SIGKILL. Only that and SIGTERM stop the service",
      ),
    );
  command.action(async (keys: readonly string[], { removeOrphans, signal = "KILL" }: Flags) => {
    const name = signalName(signal);
    const { api, services } = await find(command, keys, context, (project, named) => [
      ...withoutLoneSidecar(named),
      ...project.services.filter(({ isOrphan }) => isOrphan && removeOrphans),
    ]);
    // As in Docker, these two also keep the restart policy from starting the service again.
    if (name === "SIGKILL" || name === "SIGTERM") {
      const Timeout = name === "SIGKILL" ? 0 : undefined;
      return changeState(api, services, { Action: "stop", Timeout }, context);
    }
    for (const service of services) await signalService(api, service, name, context);
  });
}

export function addComposeStart(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("wait", "Fail if the program of a service ends with an error"),
      uintFlag("wait-timeout", "Seconds to wait at most"),
    );
  const choose: Choose = (project, named) => {
    const [first] = named;
    if (!project.services.some(({ deployed }) => deployed))
      throw failedPrecondition(
        `${first ? `service "${first.key}"` : `project ${project.name}`} has no container to start. Next: swarm up`,
      );
    for (const { key } of named.filter(({ deployed }) => !deployed))
      context.err.write(`Service ${key} is not deployed. "swarm up ${key}" deploys it\n`);
    return withDependencies(project, named);
  };
  command.action(async (keys: readonly string[], { wait, waitTimeout }: Flags) => {
    const { api, services } = await find(command, keys, context, choose);
    await changeState(api, services, { Action: "start", MustRun: wait, waitTimeout }, context);
  });
}

export function addComposeRestart(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("no-deps", "Do not restart the services that depend on these with restart: true"),
      uintFlag("t,timeout", TIMEOUT_HELP),
    );
  command.action(async (keys: readonly string[], { deps, timeout }: Flags) => {
    const { api, services } = await find(command, keys, context, (project, named) => {
      const dependents = ({ key }: ProjectService): readonly ProjectService[] =>
        project.services.filter((one) => deps && one.isActive && one.restartsWith.includes(key));
      return depthFirst(withoutLoneSidecar(named), dependents).order;
    });
    await changeState(api, services, { Action: "restart", Timeout: timeout }, context);
  });
}
