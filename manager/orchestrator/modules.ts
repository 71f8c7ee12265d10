import type { BaseModules } from "../../lib/base-modules.ts";
import type { Random } from "../../lib/random.ts";
import type { Store } from "../store/store.ts";

/** The modules that every controller of the orchestrator uses. */
export interface Modules extends Pick<BaseModules, "clock" | "log"> {
  readonly store: Store;
  /** Generates the ids of new tasks. */
  readonly random: Random;
}
