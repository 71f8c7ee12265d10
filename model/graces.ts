/** How long tasks wait for an unreachable node (docs/troubleshooting.md). */
import { DEFAULTS } from "../contract/defaults.ts";
import { NS_PER_MS } from "../lib/units.ts";
import type { Cluster, Grace, Node, Service, TaskSpec } from "../proto/generated.ts";
import { replicasOf } from "./scale.ts";
import { storageOf } from "./data/task-storage.ts";
import { isLost, isShuttingDown } from "./task-state.ts";

/** The cluster's settings with their defaults; Infinity stands for "never". See `NodeGraces`. */
export interface Graces {
  readonly heartbeatMs: number;
  readonly statelessMs: number;
  readonly statefulMs: number;
  readonly restartMs: number;
  readonly rebootMs: number;
}

export function graceMs(grace: Grace | null | undefined): number | undefined {
  if (!grace) return undefined;
  return grace.forever ? Infinity : grace.durationNs / NS_PER_MS;
}

export function gracesOf(cluster: Cluster | undefined): Graces {
  const { dispatcher, graces } = cluster?.spec ?? {};
  const heartbeatMs =
    (dispatcher?.heartbeatPeriodNs ?? 0) / NS_PER_MS || DEFAULTS.heartbeatPeriodMs;
  const statelessMs = graceMs(graces?.stateless) ?? DEFAULTS.statelessGraceMs;
  const byHeartbeat = heartbeatMs * DEFAULTS.statefulGraceHeartbeats;
  return {
    heartbeatMs,
    statelessMs,
    statefulMs: graceMs(graces?.stateful) ?? Math.max(statelessMs, byHeartbeat),
    restartMs: graceMs(graces?.restart) ?? DEFAULTS.restartGraceMs,
    rebootMs: graceMs(graces?.reboot) ?? DEFAULTS.rebootGraceMs,
  };
}

/** An existing task, or one that its service may create. */
export interface GraceSubject {
  readonly service: Service;
  readonly spec: TaskSpec | null;
  /** Whether the node has files in a volume that the service's image declares. @default false */
  readonly hasImageData?: boolean;
}

/** How long the task's node may be silent before the task is replaced. */
export function graceOf(task: GraceSubject, graces: Graces): number {
  const { service, spec, hasImageData = false } = task;
  const isStateless =
    service.spec?.mode === "replicated" &&
    replicasOf(service) > 1 &&
    !storageOf(spec).isStateful &&
    !hasImageData;
  return (
    graceMs(service.spec?.replaceAfter) ?? (isStateless ? graces.statelessMs : graces.statefulMs)
  );
}

/** Whether tasks with data on the node get the grace period of a reboot: it was shut down, or the whole swarm was off. */
export function isBootAwaited(node: Node | undefined): boolean {
  return isShuttingDown(node) || (node?.status?.absence?.mayBeBooting ?? false);
}

/** Whether the task no longer waits for `node`, which has been unreachable for longer than the task's grace period. */
export function isGivenUp(node: Node | undefined, task: GraceSubject, graces: Graces): boolean {
  if (!isLost(node)) return false;
  const absence = node?.status?.absence;
  // A node that is down without an absence record was removed, has left, or was evicted, so no grace period applies.
  if (!absence) return true;
  // A machine that reboots comes back with its data, so a task with data there waits at least for the boot.
  if ((storageOf(task.spec).holdsReplica || task.hasImageData) && isBootAwaited(node))
    return absence.countedMs >= Math.max(graceOf(task, graces), graces.rebootMs);
  // Nothing runs on a machine that was shut down, so only its data is worth waiting for.
  return isShuttingDown(node) || absence.countedMs >= graceOf(task, graces);
}
