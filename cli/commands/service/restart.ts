import type { Service } from "../../../lib/docker-api/service-types.ts";
import type { Api } from "../../../client/api.ts";
import { readModifyWrite } from "../../../client/calls/read-modify-write.ts";
import { readService, writeService } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { watchService } from "../../progress/watch.ts";
import { addDetachFlags, type RunFlags } from "../../service/flags.ts";
import { forEachName } from "../../verbs/each.ts";

/** `swarm service restart`: replaces the tasks with a rolling update of the unchanged spec. */
export function addServiceRestart(command: SwarmCommand, context: Context): void {
  command.argument("SERVICE").argument("[SERVICE...]");
  addDetachFlags(command).action(
    async (first: string, rest: readonly string[], flags: RunFlags) => {
      const api = await apiOf(command, context);
      await forEachName([first, ...rest], context, async (name) => {
        const { ID } = await readModifyWrite(() => restart(api, name, context), context);
        context.out.write(`${name}\n`);
        if (!flags.detach) await watchService(api, ID, context, { isQuiet: flags.quiet === true });
      });
    },
  );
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
