import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { editService } from "../../../client/calls/edit-service.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { mustReportRollouts } from "../../../client/progress/rollouts.ts";
import { watchService } from "../../progress/watch.ts";
import { addDetachFlags, type RunFlags } from "../../service/flags.ts";
import { actionOnEach } from "../../verbs/each.ts";

/** `swarm service restart`: replaces the tasks with a rolling update of the unchanged spec. */
export function addServiceRestart(command: SwarmCommand, context: Context): void {
  addDetachFlags(command);
  actionOnEach(command, "SERVICE", context, async (api, name, flags: RunFlags) => {
    if (!flags.detach) await mustReportRollouts(api);
    const options = { registryAuthFrom: "spec" } as const;
    const { id, warnings } = await editService(api, name, restarted, context, options);
    for (const warning of warnings) context.err.write(`${warning}\n`);
    context.out.write(`${name}\n`);
    if (!flags.detach) await watchService(api, id, context, { isQuiet: flags.quiet === true });
  });
}

function restarted(spec: ServiceSpec): ServiceSpec {
  const { TaskTemplate: task } = spec;
  return { ...spec, TaskTemplate: { ...task, ForceUpdate: (task.ForceUpdate ?? 0) + 1 } };
}
