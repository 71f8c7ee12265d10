import type { Service } from "../../../contract/api/service-types.ts";
import type { Api } from "../../../client/api.ts";
import { readModifyWrite } from "../../../client/calls/read-modify-write.ts";
import { readService, writeService } from "../../../client/calls/services.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { watchService } from "../../progress/watch.ts";
import { addDetachFlags, type RunFlags } from "../../service/flags.ts";
import { actionOnEach } from "../../verbs/each.ts";

/** `swarm service restart`: replaces the tasks with a rolling update of the unchanged spec. */
export function addServiceRestart(command: SwarmCommand, context: Context): void {
  addDetachFlags(command);
  actionOnEach(command, "SERVICE", context, async (api, name, flags: RunFlags) => {
    const { ID } = await readModifyWrite(() => restart(api, name, context), context);
    context.out.write(`${name}\n`);
    if (!flags.detach) await watchService(api, ID, context, { isQuiet: flags.quiet === true });
  });
}

async function restart(api: Api, name: string, { err }: Context): Promise<Service> {
  const service = await readService(api, name);
  const { TaskTemplate } = service.Spec;
  const spec = {
    ...service.Spec,
    TaskTemplate: { ...TaskTemplate, ForceUpdate: (TaskTemplate.ForceUpdate ?? 0) + 1 },
  };
  const warnings = await writeService(api, service, spec, { registryAuthFrom: "spec" });
  for (const warning of warnings) err.write(`${warning}\n`);
  return service;
}
