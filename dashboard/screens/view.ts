import type { Swarm } from "../../contract/views/swarm.ts";
import type { Finding } from "../../contract/api/skep-types.ts";

export interface View {
  readonly swarm: Swarm;
  readonly findings: readonly Finding[];
  /** Incremented when objects other than tasks have changed. */
  readonly changes: number;
  readonly now: number;
}
