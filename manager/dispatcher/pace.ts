/** How often the leader and its nodes talk. Small swarms and small changes are never slowed down. */
import type { Cancel, Clock } from "../../lib/clock.ts";
import { isUpdating, updateOptions } from "../../model/update-options.ts";
import type { Service } from "../../proto/generated.ts";

/** Heartbeats are spread out to 50 a second across all nodes, unless that exceeds the longest period. */
const HEARTBEAT_MS_PER_NODE = 20;
const HEARTBEAT_PERIOD_MAX_MS = 60_000;
/** Heartbeats arrive in groups at this interval, because waking up costs an idle leader more than a message does. */
const HEARTBEAT_GROUP_MS = 500;

/** After a burst of 250, messages of one kind are spread out to 250 a second, unless that exceeds the longest wait. */
const MESSAGE_INTERVAL_MS = 4;
const BURST_MS = 1_000;
/**
 * The longest wait for a turn to send: the time in which 5,000 nodes get one turn each. A shorter limit would give each
 * node more turns, and the leader more messages per task.
 */
const WAIT_MAX_MS = 20_000;
const LULL_MS = 200;
const LULL_TASKS_MAX = 20_000;
const LULL_NODES_MAX = 2_000;

/**
 * Whether a pause in the changes (a lull) ends the nodes' waits for their turns. Not in large swarms, where all nodes
 * would start and report their tasks at once.
 */
export function endsAtLull(nodes: number, tasks: number): boolean {
  return nodes <= LULL_NODES_MAX && tasks <= LULL_TASKS_MAX;
}

/** The heartbeat period in a swarm of that size; never shorter than the one that was set. */
export function heartbeatPeriodMs(setMs: number, nodes: number): number {
  return Math.max(setMs, Math.min(HEARTBEAT_PERIOD_MAX_MS, nodes * HEARTBEAT_MS_PER_NODE));
}

/**
 * The delay until a node's next heartbeat: its period, shortened so that it arrives together with those of other nodes
 * (see `HEARTBEAT_GROUP_MS`), but never below `setMs`, the configured period.
 */
export function heartbeatDelayMs(setMs: number, periodMs: number, nowMs: number): number {
  return Math.max(setMs, periodMs - ((nowMs + periodMs) % HEARTBEAT_GROUP_MS));
}

/**
 * Whether a rolling update may be waiting for the service's tasks: for a successor to be prepared, its predecessor to
 * stop, and the successor to start. If the update changes no more tasks at once than there are `nodes`, waiting for a turn
 * would collect nothing, and delay each of these steps. The service's other tasks, such as new replicas, are sent at once too.
 */
export function isAwaitedByUpdate(service: Service | undefined, nodes: number): boolean {
  if (!service || !isUpdating(service)) return false;
  return updateOptions(service).parallelism <= nodes;
}

/**
 * Rate-limits messages. A message costs the leader several times as much as a task in it, so while many nodes have
 * changes, each waits for its turn and its changes are batched.
 */
export class Turns {
  readonly #clock: Pick<Clock, "monotonic">;
  #nextMs = -Infinity;

  constructor(clock: Pick<Clock, "monotonic">) {
    this.#clock = clock;
  }

  /** Takes the next turn. Returns the milliseconds until it has come: at most one round of all `nodes`. */
  take(nodes: number): number {
    const nowMs = this.#clock.monotonic();
    const roundMs = Math.min(WAIT_MAX_MS, nodes * MESSAGE_INTERVAL_MS);
    const atMs = Math.max(nowMs - BURST_MS, this.#nextMs) + MESSAGE_INTERVAL_MS;
    this.#nextMs = Math.min(atMs, nowMs + roundMs);
    return Math.max(0, Math.round(this.#nextMs - nowMs));
  }
}

/** Tells when changes have stopped for {@link LULL_MS}. Waiting longer for a turn would then collect nothing. */
export class Lull {
  readonly #clock: Pick<Clock, "after">;
  readonly #waiting = new Set<() => void>();
  #hasChanged = false;
  #cancel: Cancel | undefined;

  constructor(clock: Pick<Clock, "after">) {
    this.#clock = clock;
  }

  noteChange(): void {
    this.#hasChanged = true;
  }

  /** Calls `fire` at each lull, until it is cancelled. */
  watch(fire: () => void): Cancel {
    if (this.#waiting.add(fire).size === 1) this.#arm();
    return () => {
      this.#waiting.delete(fire);
      if (this.#waiting.size === 0) this.#cancel?.();
    };
  }

  #arm(): void {
    this.#hasChanged = false;
    this.#cancel = this.#clock.after(LULL_MS, () => {
      const due = this.#hasChanged ? [] : [...this.#waiting];
      this.#arm();
      for (const fire of due) fire();
    });
  }
}
