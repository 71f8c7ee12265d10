/** Deploys a project, or some of its services. */
import type { Stack } from "../../compose/load.ts";
import { selectServices } from "../../client/stack/select.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { applyStack, type ApplyFlags } from "../stack/apply.ts";
import type { Building } from "../stack/build-stack.ts";
import { openStack } from "../stack/open-stack.ts";
import { projectSourceOf } from "./project-flags.ts";
import type { Project, ProjectService } from "./project.ts";

export interface Selection {
  readonly project: Project;
  readonly services: readonly ProjectService[];
  /** Whether the deployed ones among them take nothing from the files. @default false */
  readonly keepsDeployed?: boolean;
}

export interface ProjectDeployment extends ApplyFlags {
  readonly building: Building;
  /** @default all active services */
  readonly only?: Selection | undefined;
  /** Changes the stack before its images are built. @default nothing is changed */
  readonly adjust?: (stack: Stack) => Stack;
}

function narrowed(stack: Stack, { project, services, keepsDeployed }: Selection): Stack {
  const deployed = project.services.flatMap((one) => (one.deployed ? one.name : []));
  const selected = services.filter((one) => !(keepsDeployed && one.deployed));
  return selectServices(stack, new Set(selected.map(({ name }) => name)), new Set(deployed));
}

/** Reads the project's files in full, with the images of its services. Nothing is deployed. */
export function openProjectStack(
  command: SwarmCommand,
  {
    building,
    only,
    adjust = (stack) => stack,
  }: Pick<ProjectDeployment, "building" | "only" | "adjust">,
  context: Context,
): ReturnType<typeof openStack> {
  const named = only?.services.flatMap(({ key, isActive }) => (isActive ? key : []));
  const source = { ...projectSourceOf(command), named, building };
  return openStack(command, source, context, (stack) =>
    adjust(only ? narrowed(stack, only) : stack),
  );
}

/** Returns what was deployed. */
export async function deployProject(
  command: SwarmCommand,
  deployment: ProjectDeployment,
  context: Context,
): Promise<Stack> {
  const startedAtMs = context.clock.monotonic();
  const { api, stack } = await openProjectStack(command, deployment, context);
  const { name, composeFile, projectDirectory, envFile } = projectSourceOf(command);
  const isInProject = !name && !composeFile && !projectDirectory && !envFile;
  await applyStack(
    api,
    stack,
    { ...deployment, sparesInactive: true, isInProject, startedAtMs, compose: true },
    context,
  );
  return stack;
}
