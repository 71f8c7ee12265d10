import { Option } from "commander";

/** `-H`, the address of swarmd. It has its own attribute name, because `service create --host` maps host names. */
export class HostOption extends Option {
  constructor(
    flags = "-H, --host <url>",
    description = "Address of swarmd: unix://PATH, ssh://USER@HOST or tcp://HOST:PORT (env SWARM_HOST)",
  ) {
    super(flags, description);
  }

  override attributeName(): string {
    return "swarmHost";
  }
}
