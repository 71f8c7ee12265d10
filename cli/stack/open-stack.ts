import type { Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import type { Stack } from "../../compose/load.ts";
import { folderOf, mustBeNewProject } from "../../client/stack/same-folder.ts";
import { COMPOSE_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import type { Building } from "./build-stack.ts";
import { identityOf } from "./folder-identity.ts";
import { readStack, type StackSource } from "./read-stack.ts";
import { isInComposeMode } from "../../contract/views/mode.ts";

async function composeStacks(api: Api): Promise<ReadonlySet<string>> {
  const services = await listServices(api, { label: [`${COMPOSE_LABEL}=true`] }, false);
  const specs = services.map(({ Spec }) => Spec).filter(isInComposeMode);
  return new Set(specs.map(({ Labels }) => Labels?.[STACK_LABEL] ?? ""));
}

/**
 * Reads a stack and pins its built images. Unless the caller chooses, it is read in Compose mode (by the rules of
 * `swarm up`) if it is deployed in that mode. `adjust` is applied before the builds.
 */
export async function openStack(
  command: SwarmCommand,
  {
    name,
    building,
    ...source
  }: StackSource & { readonly name: string; readonly building: Building },
  context: Context,
  adjust: (stack: Stack) => Stack = (stack) => stack,
): Promise<{ readonly api: Api; readonly stack: Stack }> {
  const opening = apiOf(command, context);
  // Connection errors are ignored here, so that errors in the files are reported first. The deployment checks the mode again.
  const remembered = await opening
    .then((api) => (source.compose === undefined ? composeStacks(api) : undefined))
    .catch(() => undefined);
  const whole = await readStack(name, source, context, { remembered });
  const api = await opening;
  const folder = folderOf(whole, identityOf);
  if (folder && name === "") await mustBeNewProject(api, whole, folder, identityOf);
  const stack = adjust(whole);
  if (building !== "all" && !stack.builds?.length) return { api, stack };
  const { buildStack } = await import("./build-stack.ts");
  return { api, stack: await buildStack(api, stack, building, context) };
}
