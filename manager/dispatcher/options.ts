import { DEFAULTS } from "../../contract/defaults.ts";
import type { HeartbeatRequest, HeartbeatResponse } from "../../proto/generated.ts";
import type { RaftNode } from "../../raft/index.ts";
import type { WithStore } from "../store/controller.ts";

/** Learns the load of services from the nodes' heartbeats. */
export interface LoadMeter {
  /** Whether any service is scaled by its load. */
  readonly isMeasuring: boolean;
  /** Takes what a node has measured. Returns what it is to measure before its next heartbeat. */
  exchange(
    nodeId: string,
    measured: Omit<
      HeartbeatRequest,
      "sessionId" | "volumesDigest" | "generationsDigest" | "clockOffset"
    >,
  ): Omit<HeartbeatResponse, "periodNs" | "standbySpreadMs" | "time" | "cloneAddrs">;
}

export interface DispatcherModules extends WithStore {
  readonly raft: Pick<RaftNode, "status" | "watchStatus">;
  /** @default none: nothing is measured */
  readonly meter?: LoadMeter;
  /** Takes the digest of a node's volumes from each of its heartbeats. @default it is ignored */
  readonly onVolumes?: (nodeId: string, digest: string, generations: string) => void;
  /** Called when a node is refused because it runs an unsupported release of Skep. @default nothing */
  readonly onUnsupported?: (nodeId: string) => Promise<unknown>;
}

/** Timeouts of the dispatcher, milliseconds. The heartbeat period is in the cluster's spec. */
export interface DispatcherTimes {
  /** How long a node may take to reconnect after its connection broke, before its tasks get no more traffic. */
  readonly suspectMs: number;
  /** How long it may take to reconnect before it is DOWN. The grace periods of tasks are in `model/graces.ts`. */
  readonly brokenStreamGraceMs: number;
  /** How long nodes may take to connect to a new leader before they are UNKNOWN. */
  readonly newLeaderGraceMs: number;
  /** How long a node may stay UNKNOWN before it is DOWN. */
  readonly unknownGraceMs: number;
  /** Number of missed heartbeats after which a node is DOWN. */
  readonly missedHeartbeatsMax: number;
  /** How long a node may take from its admission to its first registration before it is DOWN. */
  readonly firstRegistrationMs: number;
  /** How long a node may be DOWN before its tasks are ORPHANED, or it is removed if it never connected. */
  readonly orphanAfterMs: number;
}

export const DISPATCHER_TIMES: DispatcherTimes = {
  suspectMs: 1_000,
  brokenStreamGraceMs: DEFAULTS.statelessGraceMs,
  newLeaderGraceMs: 5_000,
  unknownGraceMs: 5_000,
  missedHeartbeatsMax: 3,
  firstRegistrationMs: 60_000,
  orphanAfterMs: 24 * 3600 * 1000,
};

/** {@link DISPATCHER_TIMES}, with each time until a node is DOWN multiplied by `factor`. */
export function widenedTimes(factor: number): DispatcherTimes {
  const times = DISPATCHER_TIMES;
  return {
    suspectMs: times.suspectMs * factor,
    brokenStreamGraceMs: times.brokenStreamGraceMs * factor,
    newLeaderGraceMs: times.newLeaderGraceMs * factor,
    unknownGraceMs: times.unknownGraceMs * factor,
    missedHeartbeatsMax: times.missedHeartbeatsMax * factor,
    firstRegistrationMs: times.firstRegistrationMs * factor,
    orphanAfterMs: times.orphanAfterMs,
  };
}

export const CHANGES_PER_TRANSACTION_MAX = 250;
