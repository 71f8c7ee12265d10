import { invalid } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import { readContainers, type ProjectContainer } from "../../compose/containers.ts";
import { openProject, servicesNamed } from "../../compose/project.ts";
import type { Context } from "../../context.ts";
import { boolFlag, listFlag, textFlag } from "../../flags/option.ts";
import { CONTAINER_LISTING, containerRow, obstacleOf } from "../../render/container-rows.ts";
import { renderListing } from "../../render/listing.ts";
import { printable } from "../../render/printable.ts";

interface Flags {
  readonly all?: boolean;
  readonly filter?: readonly string[];
  readonly format?: string;
  readonly orphans?: boolean;
  readonly quiet?: boolean;
  readonly services?: boolean;
  readonly status?: readonly string[];
  readonly trunc: boolean;
}

const STATES = "created, running, paused, restarting, removing, exited, dead, unknown";

function statesOf({ status = [], filter = [] }: Flags): readonly string[] {
  const filtered = filter.map((text) => {
    if (!text.startsWith("status=")) throw invalid(`unknown filter ${text}: use status=STATE`);
    return text.slice("status=".length);
  });
  const states = [...status, ...filtered];
  const wrong = states.find((state) => !STATES.split(", ").includes(state));
  if (wrong !== undefined) throw invalid(`unknown status ${wrong}: use one of ${STATES}`);
  return states;
}

const isUp = ({ state }: ProjectContainer): boolean => state !== "created" && state !== "exited";

export function addComposePs(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("a,all", "Also show those that have ended, were stopped or have not started"),
      listFlag("filter", "Show only those with status=STATE"),
      textFlag("format", "Format output: table, table TEMPLATE, json or TEMPLATE"),
      boolFlag("no-trunc", "Do not truncate output"),
      boolFlag("orphans", "Include the services that are not in the files (default true)"),
      boolFlag("q,quiet", "Only display IDs"),
      boolFlag("services", "Only display the names of the services"),
      listFlag("status", `Show only those in this state: ${STATES}`),
    );
  command.action(async (keys: readonly string[], flags: Flags) => {
    const states = statesOf(flags);
    const project = await openProject(command, context, keys);
    const isEvery = keys.length === 0 && flags.orphans !== false;
    const all = await readContainers(
      project,
      isEvery ? project.services : servicesNamed(project, keys),
    );
    const shown = all.filter((one) =>
      states.length > 0 ? states.includes(one.state) : flags.all || isUp(one),
    );
    if (flags.quiet || flags.services) {
      const words = shown.map(({ id, service }) => (flags.quiet ? id : service.key));
      for (const word of new Set(words)) context.out.write(`${word}\n`);
      return;
    }
    const view = { project: project.name, now: context.clock.now(), noTrunc: !flags.trunc };
    const rows = shown.map((one) => containerRow(one, view));
    context.out.write(renderListing(CONTAINER_LISTING, rows, { format: flags.format }));
    if (flags.format) return;
    // Compose has no containers that wait to be started, and its table hides the state `created`. So name those here.
    for (const one of all.filter(({ state, isActive }) => isActive && state === "created"))
      context.err.write(
        `${one.name} has not started yet: ${printable(obstacleOf(one) || `it is ${one.task?.Status.State}`)}\n`,
      );
  });
}
