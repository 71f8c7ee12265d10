import type { Clock } from "./clock.ts";
import type { WithFaults } from "./faults.ts";
import type { Logger } from "./log.ts";
import type { Random } from "./random.ts";

/**
 * The clock, randomness and logger that most code with I/O gets as parameters, so that a simulation can replace them.
 */
export interface BaseModules extends WithFaults {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}
