import type { Logger } from "../../../lib/log.ts";
import type { BootstrapObject } from "../../../manager/control/bootstrap.ts";
import type { Caller } from "../../../proto/call.ts";
import type { Scheduler } from "../scheduler.ts";
import type { Server, Wire } from "./wire.ts";

export const CLUSTER_ID = "cluster";

/** What the managers and workers of a run have in common. It outlives their processes. */
export interface ClusterWorld {
  readonly scheduler: Scheduler;
  /** The wall clock at the start of the run. */
  readonly epochMs: number;
  readonly wire: Wire;
  readonly log: Logger;
  readonly bootstrap: readonly BootstrapObject[];
  /** Returns the process at a control address; undefined while there is none. */
  readonly manager: (addr: string) => Server | undefined;
  /** Ends the run with a failure. */
  readonly onViolation: (error: unknown) => void;
}

/** A caller with a manager's certificate. The users of its socket call as it, too. */
export function asManager(nodeId: string): Caller {
  return { nodeId, role: "manager", clusterId: CLUSTER_ID, addr: "" };
}
