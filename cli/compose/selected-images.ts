/** The images of the services that `swarm compose build` or `pull` means. */
import type { Api } from "../../client/api.ts";
import { imageOf } from "../../contract/views/images.ts";
import type { Build } from "../../compose/build.ts";
import { containersIn } from "../../contract/api/extra-containers.ts";
import { invalid } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { readStack } from "../stack/read-stack.ts";
import { openProject, servicesNamed, withDependencies, type ProjectService } from "./project.ts";

export interface ServiceImage {
  readonly service: ProjectService;
  /** As the files name it. */
  readonly image: string;
  readonly build: Build | undefined;
}

/** @throws SwarmError for a key that is not in the files */
export async function selectImages(
  command: SwarmCommand,
  keys: readonly string[],
  hasDependencies: boolean,
  context: Context,
): Promise<{
  readonly api: Api;
  readonly stack: string;
  readonly images: readonly ServiceImage[];
  /** Also those of the other services. */
  readonly allBuilds: readonly Build[];
}> {
  const project = await openProject(command, context, keys, "required");
  const named = servicesNamed(project, keys);
  const orphan = named.find(({ isOrphan }) => isOrphan);
  if (orphan) throw invalid(`no such service: ${orphan.key} is deployed, but not in the files`);
  const { api, source } = project;
  const wanted = keys.length > 0 ? named.map(({ key }) => key) : [];
  const stack = await readStack(source.name, { ...source, named: wanted }, context);
  const images = (hasDependencies ? withDependencies(project, named) : named).map((service) => {
    const spec = stack.services.find(({ Name }) => Name === service.name);
    const build = stack.builds?.find(({ key }) => key === service.key);
    return { service, image: imageOf(containersIn(spec).get(service.container)), build };
  });
  return { api, stack: stack.name, images, allBuilds: stack.builds ?? [] };
}
