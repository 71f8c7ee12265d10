import { InvalidArgumentError, type Option } from "commander";
import type { SwarmCommand } from "../../command.ts";
import { choiceFlag, textFlag } from "../../flags/option.ts";
import type { VolumeQuery } from "../../../contract/api/request-types.ts";

/** Selects among volumes with the same name. */
export interface PlaceFlags {
  readonly node?: string;
  readonly runtime?: VolumeQuery["runtime"];
}

/** `--node`. It applies to every name on the command line, so two different values are refused. */
export function nodeFlag(description: string): Option {
  return textFlag("node", description).argParser((text, previous: string | undefined) => {
    if (previous === undefined || previous === text) return text;
    throw new InvalidArgumentError(
      `--node is ${previous} already, and applies to all volumes. Run one command for each node, or use "swarm volume prune"`,
    );
  });
}

/** The help of `--node` for backups and restores. */
export const CURRENT_COPY = "The volume's node (default: the one with its current copy)";

export function addPlaceFlags(
  command: SwarmCommand,
  nodeHelp = "The volume's node (default: the only one that has it)",
): SwarmCommand {
  const runtimes = ["docker", "process"];
  return command.addOptions(
    nodeFlag(nodeHelp),
    choiceFlag("runtime", "Whether it is a volume of containers or of processes", runtimes),
  );
}
