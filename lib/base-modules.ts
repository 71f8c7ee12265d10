import type { Clock } from "./clock.ts";
import type { WithFaults } from "./faults.ts";
import type { Logger } from "./log.ts";
import type { Random } from "./random.ts";

/** What most shells are given instead of using the machine's own, so that a simulation can replace it. */
export interface BaseModules extends WithFaults {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}
