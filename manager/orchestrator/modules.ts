import type { BaseModules } from "../../lib/base-modules.ts";
import type { Random } from "../../lib/random.ts";
import type { Store } from "../store/store.ts";

export interface Modules extends Pick<BaseModules, "clock" | "log"> {
  readonly store: Store;
  /** Generates the ids of new tasks. */
  readonly random: Random;
}
