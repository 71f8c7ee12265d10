import { detachedRunsOf, removeInOrder } from "../../../client/stack/intents.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import { cancelled } from "../../../lib/abort.ts";
import type { SwarmCommand } from "../../command.ts";
import { readContainers } from "../../compose/containers.ts";
import { announceDeletion, deleteVolumes, planVolumes } from "../../compose/delete-volumes.ts";
import { openProject, servicesNamed } from "../../compose/project.ts";
import { quietly } from "../../compose/quietly.ts";
import { deployedOf } from "../../compose/stopping.ts";
import { confirm } from "../../confirm.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { noteRemoval } from "../../stack/note-removal.ts";
import { stackWorkOf } from "../../stack/stack-work.ts";
import { isStopped } from "../../../contract/views/stopped.ts";
import { DETACHED_LABEL, SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import type { Service } from "../../../contract/api/service-types.ts";

interface Flags {
  readonly force?: boolean;
  readonly quiet?: boolean;
  readonly stop?: boolean;
  readonly volumes?: boolean;
}

/** `swarm compose rm`: removes the services that are stopped or have ended. As in Compose, their one-off runs stay. */
export function addComposeRm(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("f,force", "Do not ask for confirmation"),
      boolFlag("s,stop", "Also remove those that run"),
      boolFlag(
        "v,volumes",
        "Also delete the data in their volumes without a name, and in those of images",
      ),
    );
  command.action(async (keys: readonly string[], flags: Flags) => {
    const project = await openProject(command, context, keys);
    const owners = servicesNamed(project, keys).filter(({ key, owner }) => key === owner);
    const containers = await readContainers(project, owners);
    const hasEnded = (service: Service): boolean => {
      const own = containers.filter((one) => one.service.deployed === service);
      const isOver =
        own.length > 0 && own.every(({ state, isActive }) => state === "exited" && !isActive);
      return isOver && !service.Spec.Labels?.[SCHEDULE_LABEL];
    };
    const removed = deployedOf(owners).filter(
      (one) => flags.stop || isStopped(one.Spec) || hasEnded(one),
    );
    if (removed.length === 0) return context.err.write("No stopped services\n");
    const going = project.services.filter(({ deployed }) => deployed && removed.includes(deployed));
    const runs = await detachedRunsOf(project.api, project.name);
    const plan = flags.volumes && (await planVolumes(project, going, "unnamed", context, runs));
    if (plan) announceDeletion(plan, context);
    const question = `Remove ${removed.map(serviceName).join(", ")}?`;
    if (!flags.force && !(await confirm(question, "--force", context)))
      throw cancelled("nothing was removed");
    await quietly(flags, context, async (inner) => {
      const Services = removed.map(({ ID }) => ID);
      await removeInOrder(stackWorkOf(project.api, inner), { Services });
      if (plan) await deleteVolumes(project, plan, inner);
    });
    for (const run of runs)
      if (removed.some((one) => serviceName(one) === run.Spec.Labels?.[DETACHED_LABEL]))
        context.err.write(
          `The detached run ${serviceName(run)} stays. "swarm service rm" removes it\n`,
        );
    noteRemoval(project.name, removed, { hasVolumes: true }, context);
  });
}
