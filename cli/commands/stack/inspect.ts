import { readJson } from "../../../compose/stored-compose.ts";
import { isSetting } from "../../../contract/stack-settings.ts";
import { nameOf, usesOf } from "../../../contract/views/storage.ts";
import { readDeployed } from "../../../client/stack/record.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { stackOrProject } from "../../short-names.ts";
import { recordedServices } from "../../../contract/views/recorded-services.ts";

function serviceJson(spec: ServiceSpec): object {
  const settings = Object.entries(spec.Labels ?? {}).filter(([label]) => isSetting(label));
  return {
    Name: spec.Name,
    Image: spec.TaskTemplate.ContainerSpec?.Image,
    Settings: Object.fromEntries(settings),
    Storage: usesOf(spec).map(({ target, source, subpath }) => ({
      Target: target,
      Source: source,
      ...(subpath && { Subpath: subpath }),
    })),
  };
}

/** `swarm stack inspect`: the record, with each service's image, sites, backup settings and storage. `stack cat` has the files. */
export function addStackInspect(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("inspect")
    .description("Show what the swarm has recorded about a stack, also about a removed one")
    .argument("[STACK]", "by default the project in this folder");
  command.action(async (named: string | undefined) => {
    const name = await stackOrProject(named, context);
    const { present, record } = await readDeployed(await apiOf(command, context), name);
    if (!record)
      throw new SwarmError(
        "not-found",
        `stack ${name} has no record. It gets one when swarm deploys it. Next: swarm stack ls`,
      );
    const { Name, IsCompose, Releases, Volumes, Notices, Removed = [] } = record;
    const origins = recordedServices(record, present.services);
    const shown = (spec: ServiceSpec): object => ({
      ...serviceJson(spec),
      ...origins.get(nameOf(spec)),
    });
    const json = {
      Name,
      IsCompose,
      Releases,
      Services: present.services.map(({ Spec }) => shown(Spec)),
      Removed: Removed.map(shown),
      Volumes,
      Notices,
      Previous: readJson<{ readonly Services?: unknown }>(record.Previous ?? "")?.Services,
    };
    context.out.write(`${JSON.stringify(json, null, 2)}\n`);
  });
}
