/** The problems that a reachable node can have, and their effects (docs/troubleshooting.md). */
import { PRIVATE_MOUNTS } from "./engine-mounts.ts";

export const CONDITION_TYPES = [
  "Runtime",
  "Disk",
  "Memory",
  "Network",
  "Clock",
  "Identity",
  "Daemon",
] as const;

export type ConditionType = (typeof CONDITION_TYPES)[number];

/** What a condition means for new tasks. Tasks that run are never stopped because of one. */
export type ConditionEffect =
  | "no-tasks"
  | "no-containers"
  /** The node gets only tasks that fit on no other node. */
  | "last-choice"
  | "none";

export interface ConditionRule {
  readonly type: ConditionType;
  readonly effect: ConditionEffect;
  /** A short human-readable description. */
  readonly text: string;
  /** For how long it must be observed before it is reported. */
  readonly raiseMs: number;
  /** For how long it must be gone before it is withdrawn. */
  readonly clearMs: number;
  /** Whether it means that the check is not possible, rather than that something is wrong. @default false */
  readonly isUnknown?: boolean;
}

/** A larger difference between two clocks makes timestamps misleading. */
export const CLOCK_SKEW_MS_MAX = 1_000;

/** How a clock differs from another: `90.0 s behind`. */
export function skewText(aheadMs: number): string {
  return `${(Math.abs(aheadMs) / 1_000).toFixed(1)} s ${aheadMs > 0 ? "ahead" : "behind"}`;
}

const AT_ONCE = { raiseMs: 0, clearMs: 0 } as const;

/** Every reason of a condition. It is also the code of its finding. */
export const CONDITIONS = {
  // These three need no delay: the container runtime has already waited before it reports one of them.
  "engine-down": {
    type: "Runtime",
    effect: "no-containers",
    text: "the Docker Engine is down",
    ...AT_ONCE,
  },
  "engine-hung": {
    type: "Runtime",
    effect: "no-containers",
    text: "the Docker Engine hangs",
    ...AT_ONCE,
  },
  "engine-failing": {
    type: "Runtime",
    effect: "no-containers",
    text: "the Docker Engine cannot run containers",
    ...AT_ONCE,
  },
  "disk-failing": { type: "Disk", effect: "no-tasks", text: "a disk rejects writes", ...AT_ONCE },
  "disk-full": { type: "Disk", effect: "no-tasks", text: "a disk is full", ...AT_ONCE },
  "inodes-exhausted": {
    type: "Disk",
    effect: "no-tasks",
    text: "a disk has no inodes left",
    ...AT_ONCE,
  },
  "disk-pressure": {
    type: "Disk",
    effect: "last-choice",
    text: "a disk is nearly full",
    raiseMs: 15_000,
    clearMs: 10_000,
  },
  "inode-pressure": {
    type: "Disk",
    effect: "last-choice",
    text: "a disk has few inodes left",
    raiseMs: 15_000,
    clearMs: 10_000,
  },
  "disk-unknown": {
    type: "Disk",
    effect: "none",
    text: "a disk cannot be checked",
    raiseMs: 15_000,
    clearMs: 0,
    isUnknown: true,
  },
  // The delay lets a worker that adopts its machine's new address do so before this is raised.
  "address-lost": {
    type: "Network",
    effect: "last-choice",
    text: "an address of the node is gone",
    raiseMs: 5_000,
    clearMs: 0,
  },
  "engine-mounts-private": {
    type: "Network",
    effect: "last-choice",
    text: PRIVATE_MOUNTS,
    ...AT_ONCE,
  },
  // The network doctor has found each of these twice already.
  "firewall-rules-lost": {
    type: "Network",
    effect: "last-choice",
    text: "the firewall has been reset",
    ...AT_ONCE,
  },
  "network-misconfigured": {
    type: "Network",
    effect: "last-choice",
    text: "overlays are not set up as they should be",
    raiseMs: 15_000,
    clearMs: 0,
  },
  "dns-down": {
    type: "Network",
    effect: "last-choice",
    text: "tasks cannot resolve names",
    raiseMs: 15_000,
    clearMs: 0,
  },
  "mtu-too-large": {
    type: "Network",
    effect: "none",
    text: "large packets to other nodes are lost",
    raiseMs: 15_000,
    clearMs: 0,
  },
  "conntrack-full": {
    type: "Network",
    effect: "last-choice",
    text: "the conntrack table is full",
    raiseMs: 0,
    clearMs: 15_000,
  },
  "conntrack-pressure": {
    type: "Network",
    effect: "none",
    text: "the conntrack table is nearly full",
    raiseMs: 15_000,
    clearMs: 15_000,
  },
  "network-unknown": {
    type: "Network",
    effect: "none",
    text: "the networks cannot be checked",
    raiseMs: 60_000,
    clearMs: 0,
    isUnknown: true,
  },
  "probes-not-running": {
    type: "Network",
    effect: "none",
    text: "a probe cannot run, so its task may have failed unnoticed",
    raiseMs: 30_000,
    clearMs: 0,
  },
  "clock-skew": {
    type: "Clock",
    effect: "none",
    text: "the clock is wrong",
    raiseMs: 10_000,
    clearMs: 0,
  },
  "memory-pressure": {
    type: "Memory",
    effect: "last-choice",
    text: "memory is nearly exhausted",
    raiseMs: 15_000,
    clearMs: 15_000,
  },
  // A new leader learns of a clone only after some seconds.
  "node-cloned": {
    type: "Identity",
    effect: "none",
    text: "another machine has a copy of the node's identity",
    raiseMs: 0,
    clearMs: 10_000,
  },
  // Only the clone itself shows this one.
  "node-is-clone": {
    type: "Identity",
    effect: "no-tasks",
    text: "this machine is a clone of the node",
    ...AT_ONCE,
  },
  // Needs no delay, since the loop has failed several times already. Only workers have this condition: managers report
  // their faults in more detail when they are asked.
  "loop-failing": {
    type: "Daemon",
    effect: "none",
    text: "a part of swarmd keeps failing",
    ...AT_ONCE,
  },
  "process-hung": {
    type: "Daemon",
    effect: "none",
    text: "a process has hung and was restarted",
    ...AT_ONCE,
  },
  "metrics-unavailable": {
    type: "Daemon",
    effect: "none",
    text: "swarmd cannot open the port for metrics",
    ...AT_ONCE,
  },
} as const satisfies Record<string, ConditionRule>;

export type ConditionReason = keyof typeof CONDITIONS;

/** The rule of a reason; undefined if it comes from a newer version. */
export function ruleOf(reason: string): ConditionRule | undefined {
  return Object.hasOwn(CONDITIONS, reason) ? CONDITIONS[reason as ConditionReason] : undefined;
}

/** A short description of a condition, with its subject: `a disk is full (/var/lib/docker)`. */
export function conditionText(reason: string, subject: string = ""): string {
  const text = ruleOf(reason)?.text ?? reason;
  return subject === "" ? text : `${text} (${subject})`;
}

/** The status message of a node that runs, but has no session. It gets the grace period of a restart. */
export const CUT_OFF_MESSAGE = "it reaches another manager, but not the leader";

/** The status message of a node that has said that it leaves. It never returns under its ID. */
export const LEFT_MESSAGE = "the node has left the swarm";

/** Status messages in Docker's words. Texts for people use `absenceText`. */
export const NEW_LEADER_MESSAGE = `Node moved to "unknown" state due to leadership change in cluster`;
export const NO_HEARTBEAT_MESSAGE = "heartbeat failure";
