import { detachedRunsOf, removeInOrder } from "../../../client/stack/intents.ts";
import { DETACHED_LABEL } from "../../../contract/api/labels.ts";
import { invalid } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import { confirmDeletion, deleteVolumes, planVolumes } from "../../compose/delete-volumes.ts";
import {
  openProject,
  servicesNamed,
  type Project,
  type ProjectService,
} from "../../compose/project.ts";
import { quietly } from "../../compose/quietly.ts";
import { deployedOf } from "../../compose/stopping.ts";
import type { Context } from "../../context.ts";
import { boolFlag, uintFlag } from "../../flags/option.ts";
import { refusedFlags } from "../../flags/refused.ts";
import { noteRemoval } from "../../stack/note-removal.ts";
import { stackWorkOf } from "../../stack/stack-work.ts";

interface Flags {
  readonly quiet?: boolean;
  readonly removeOrphans?: boolean;
  readonly timeout?: number;
  readonly volumes?: boolean;
  readonly yes?: boolean;
}

/** As in Compose, the services that depend on a named one stay. */
function goingServices(
  project: Project,
  keys: readonly string[],
  flags: Flags,
): readonly ProjectService[] {
  const named = servicesNamed(project, keys);
  const sidecar = named.find(
    (one) => one.owner !== one.key && !named.some(({ key }) => key === one.owner),
  );
  if (sidecar && keys.length > 0)
    throw invalid(
      `${sidecar.key} is a sidecar in the tasks of ${sidecar.owner}: name that, or take ${sidecar.key} out of the files`,
    );
  const orphans = project.services.filter(({ isOrphan }) => isOrphan && flags.removeOrphans);
  return [...new Set([...named, ...orphans])];
}

function noteStaying(staying: readonly ProjectService[], { err }: Context): void {
  for (const { key, isOrphan } of staying)
    err.write(
      isOrphan
        ? `Service ${key} stays, because it is not in the files. --remove-orphans removes it\n`
        : `Service ${key} stays, because its profile is off. "swarm down ${key}" removes it\n`,
    );
}

export async function takeDown(
  command: SwarmCommand,
  keys: readonly string[],
  flags: Flags,
  context: Context,
): Promise<void> {
  const project = await openProject(command, context, keys);
  const going = goingServices(project, keys, flags);
  const plan =
    flags.volumes &&
    (await planVolumes(project, going, keys.length === 0 ? "whole" : "services", context));
  if (plan) await confirmDeletion(plan, flags, context);
  const removed = deployedOf(going);
  const staying = project.services.filter(
    ({ key, owner, deployed }) => key === owner && deployed && !removed.includes(deployed),
  );
  const runs = await detachedRunsOf(project.api, project.name);
  const goingRuns = runs.filter(
    ({ Spec }) =>
      keys.length === 0 || going.some(({ name }) => name === Spec.Labels?.[DETACHED_LABEL]),
  );
  const Services = [...goingRuns, ...removed].map(({ ID }) => ID);
  // A service or run that stays needs the networks, secrets and configs, so the caller needs no right to remove them.
  const Stack = staying.length === 0 && goingRuns.length === runs.length ? project.name : undefined;
  await removeInOrder(stackWorkOf(project.api, context), {
    Services,
    Stack,
    Timeout: flags.timeout,
  });
  if (plan) await deleteVolumes(project, plan, context);
  if (removed.length + goingRuns.length === 0)
    context.err.write(`No service of project ${project.name} had to be removed\n`);
  if (keys.length === 0) noteStaying(staying, context);
  noteRemoval(project.name, removed, { hasVolumes: !plan }, context);
}

/** `swarm compose down` and `swarm down`. The stack's record keeps the sites and backup settings for the next `up`. */
export function addComposeDown(command: SwarmCommand, context: Context): void {
  command.argument("[SERVICE...]").addOptions(
    boolFlag("remove-orphans", "Also remove the services that are not in the files"),
    uintFlag("t,timeout", "Seconds until the tasks are killed, instead of their stop grace period"),
    boolFlag("v,volumes", "Also delete the data in their volumes, but not directories or backups"),
    boolFlag("y,yes", "Do not ask before deleting volumes"),
    ...refusedFlags({
      "--rmi <type>":
        "other services may use the images of a node. Remove one there with docker rmi",
    }),
  );
  command.action((keys: readonly string[], flags: Flags) =>
    quietly(flags, context, (inner) => takeDown(command, keys, flags, inner)),
  );
}
