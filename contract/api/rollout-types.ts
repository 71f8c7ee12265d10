/** The JSON of `GET /skep/v1/rollouts`. */
import type { Service } from "./service-types.ts";

export interface RolloutQuery {
  /** The IDs of services that start together, besides `updated` and `unchanged`. One that does not exist is left out of the response. */
  readonly services?: readonly string[];
  /** Those that the caller has updated. Any rollback of these is a failure, and not only one that began by itself. */
  readonly updated?: readonly string[];
  /** Those that the caller has not changed. They are judged by their tasks, whatever an earlier update did. */
  readonly unchanged?: readonly string[];
  /** For how many milliseconds the caller has waited. No time limit counts from earlier. */
  readonly waited?: number;
  /** Whether a job with a schedule has to complete its run. */
  readonly schedules?: boolean;
}

/** Whether the rollout of a service is over. */
export interface ServiceRollout {
  readonly Service: Service;
  /** `running` also for a job that has completed, a stopped service whose tasks have ended, and a release that waits for a user. */
  readonly State: "converging" | "running" | "failed" | "unplaceable";
  /** Why it has failed, or is unplaceable. */
  readonly Reason?: string;
  /** It has only missed a time limit, and the swarm goes on trying. */
  readonly IsRetried?: boolean;
  /** Nothing of it is left to run: a job after its run, or a service in Compose mode whose replicas have exited with 0. */
  readonly IsComplete?: boolean;
  /** Tasks of the current spec that run or are complete, and how many should. */
  readonly Done: number;
  readonly Total: number;
  /** All tasks run, and must stay so for this many milliseconds. */
  readonly WatchMs?: number;
  readonly Trouble?: RolloutTrouble;
  /** Empty for more than 20. */
  readonly Slots: readonly RolloutSlot[];
}

/** What delays a rollout, and the task that shows it best. */
export interface RolloutTrouble {
  readonly Kind: "waits" | "fails";
  readonly TaskID: string;
  readonly Text: string;
}

export interface RolloutSlot {
  /** `2/6`, or a node's name. */
  readonly Name: string;
  /** That of its task. */
  readonly State: string;
  /** Why it makes no progress. */
  readonly Delay?: string;
}
