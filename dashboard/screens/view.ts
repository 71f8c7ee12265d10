import type { Swarm } from "../../client/views/swarm.ts";
import type { Finding } from "../../lib/docker-api/skep-types.ts";

/** What every screen is drawn from. */
export interface View {
  readonly swarm: Swarm;
  readonly findings: readonly Finding[];
  /** Incremented when objects other than tasks have changed. */
  readonly changes: number;
  readonly now: number;
}
