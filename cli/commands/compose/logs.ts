import { invalid, SwarmError } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import { readContainers } from "../../compose/containers.ts";
import { printProjectLogs, type ProjectLogOptions } from "../../compose/logs.ts";
import { openProject, servicesNamed } from "../../compose/project.ts";
import type { Context } from "../../context.ts";
import { boolFlag, textFlag, uintFlag } from "../../flags/option.ts";

const TIME = "a timestamp (2013-01-02T13:23:37Z) or a relative time (42m)";

export function addComposeLogs(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("f,follow", "Follow log output, until nothing runs any more"),
      uintFlag("index", "Show only the replica with this number"),
      boolFlag("no-color", "Produce monochrome output"),
      boolFlag("no-log-prefix", "Do not print the container's name before each line"),
      textFlag("since", `Show logs since ${TIME}`),
      textFlag(
        "n,tail",
        'Number of lines to show from the end of each container\'s log (default "all")',
      ),
      boolFlag("t,timestamps", "Show timestamps"),
      textFlag("until", `Show logs before ${TIME}`),
    );
  command.action(async (keys: readonly string[], flags: ProjectLogOptions) => {
    const { index } = flags;
    if (index && keys.length !== 1) throw invalid("--index requires one service to be selected");
    const project = await openProject(command, context, keys);
    const services = servicesNamed(project, keys);
    if (index && !(await readContainers(project, services)).some((one) => one.index === index))
      throw new SwarmError(
        "not-found",
        `service ${keys[0]} has no replica ${index}. See: swarm compose ps -a`,
      );
    await printProjectLogs(project, services, flags, context);
  });
}
