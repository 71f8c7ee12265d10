import { Option } from "commander";

/** `--team`, the team to act for. It has its own attribute name, because some commands have a `--team` of their own. */
export class TeamOption extends Option {
  constructor(description = "Team to act for, if you are in several (env SWARM_TEAM)") {
    super("--team <name>", description);
  }

  override attributeName(): string {
    return "swarmTeam";
  }
}
