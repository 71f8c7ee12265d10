import type { SwarmCommand } from "../../command.ts";
import { choiceFlag, textFlag } from "../../flags/option.ts";

/** Which of several volumes with one name is meant. */
export interface PlaceFlags {
  readonly node?: string;
  readonly runtime?: string;
}

/** Adds {@link PlaceFlags}. */
export function addPlaceFlags(command: SwarmCommand): SwarmCommand {
  const runtimes = ["docker", "process"];
  return command
    .addOption(textFlag("node", "The volume's node (default: the only one that has it)"))
    .addOption(
      choiceFlag("runtime", "Whether it is a volume of containers or of processes", runtimes),
    ) as SwarmCommand;
}
