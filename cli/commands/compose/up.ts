import { invalid } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import { deployProject, type Selection } from "../../compose/deploy.ts";
import { openProject, servicesNamed, withDependencies } from "../../compose/project.ts";
import type { Context } from "../../context.ts";
import { boolFlag, listFlag } from "../../flags/option.ts";
import { refusedFlags } from "../../flags/refused.ts";
import type { ApplyFlags } from "../../stack/apply.ts";
import { addApplyFlags, buildingFor } from "../stack/deploy.ts";

interface Flags extends ApplyFlags {
  readonly build?: boolean;
  readonly deps: boolean;
  readonly removeOrphans?: boolean;
  readonly wait?: boolean;
}

async function select(
  command: SwarmCommand,
  keys: readonly string[],
  flags: Flags,
  context: Context,
): Promise<Selection | undefined> {
  if (keys.length === 0) return undefined;
  const project = await openProject(command, context, keys, "required");
  const named = servicesNamed(project, keys);
  const orphan = named.find(({ isOrphan }) => isOrphan);
  if (orphan) throw invalid(`no such service: ${orphan.key} is deployed, but not in the files`);
  return { project, services: flags.deps ? withDependencies(project, named) : named };
}

/** `swarm compose up` and `swarm up`: `stack deploy --compose` with the flags of `docker compose up`. */
export function addComposeUp(command: SwarmCommand, context: Context): void {
  command.argument("[SERVICE...]").addOptions(
    boolFlag("build", "Build all images again, not only those that are missing"),
    listFlag("https", "Serve a service at a name, as SERVICE=NAME:PORT. The stack remembers this"),
    boolFlag("no-deps", "Do not deploy the services that the named ones depend on"),
    boolFlag("remove-orphans", "The same as --prune"),
    ...refusedFlags({
      "-w, --watch": "a swarm runs images. Deploy a change with swarm up --build",
      "--menu": "there are no keyboard shortcuts. swarm top has some",
      "-V, --renew-anon-volumes": "only down --volumes deletes data",
    }),
    boolFlag("wait", "Wait for the services to run, even with --detach"),
  );
  addApplyFlags(command).action(async (keys: readonly string[], flags: Flags) => {
    const detach = flags.detach && !flags.wait && command.parent?.name() !== "compose";
    const prune = flags.prune || flags.removeOrphans;
    const building = buildingFor(flags);
    const only = await select(command, keys, flags, context);
    await deployProject(command, { ...flags, detach, prune, building, only }, context);
  });
}
