import { orphaned } from "../../model/data/image-data.ts";
import { isSilentWriter } from "../../model/stop-rule.ts";
import { stateOf } from "../../model/task-state.ts";
import { ChangeKind, NodeRole, NodeState, TaskState, type Node } from "../../proto/generated.ts";
import type { Controller } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import { retireNode } from "../store/retire-node.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import {
  CHANGES_PER_TRANSACTION_MAX,
  type DispatcherModules,
  type DispatcherTimes,
} from "./options.ts";

/** Minimum wait for a node that was down before this term, in case this leader's wall clock is ahead. */
const INHERITED_WATCH_MS = 15 * 60_000;
/** How long a manager whose join failed stays listed as down. */
const FAILED_JOIN_MS = 5 * 60_000;

/**
 * Orphans the tasks of nodes that have been down for long, and removes nodes that never connected. Since
 * `status.since_ms` is stored, that works across changes of leader. Within a term only the monotonic clock counts, because a wall
 * clock that is set forward would end the tasks of a node that has only just gone down.
 */
export class Orphans implements Controller {
  readonly kinds = ["node"] as const;
  readonly #modules: DispatcherModules;
  readonly isolation: Isolation;
  readonly #times: DispatcherTimes;
  /** The nodes that are down, each with the monotonic time at which that was seen, and how long it is left alone. */
  readonly #down = new Map<string, { readonly sinceMs: number; readonly waitMs: number }>();

  constructor(times: DispatcherTimes, modules: DispatcherModules) {
    this.#times = times;
    this.#modules = modules;
    this.isolation = new Isolation({ loop: "orphans", kind: "node" }, modules);
  }

  init(view: StoreView): void {
    this.#down.clear();
    const { orphanAfterMs } = this.#times;
    for (const { id, status } of view.node.all()) {
      if (status?.state !== NodeState.DOWN) continue;
      const leftMs = status.sinceMs + orphanAfterMs - this.#modules.clock.now();
      this.#watch(id, Math.min(orphanAfterMs, Math.max(leftMs, INHERITED_WATCH_MS)));
    }
  }

  mark({ kind, change, object }: StoreEvent): void {
    if (kind !== "node") return;
    if (change !== ChangeKind.REMOVE && object.status?.state === NodeState.DOWN)
      this.#watch(object.id, this.#times.orphanAfterMs);
    else this.#down.delete(object.id);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { clock } = this.#modules;
    const now = clock.now();
    let next: number | undefined;
    for (const [nodeId, { sinceMs, waitMs }] of this.#down) {
      const node = this.#modules.store.view.node.get(nodeId);
      if (!node || this.isolation.has(nodeId)) continue;
      const isFailedJoin = node.role === NodeRole.MANAGER && this.#neverJoined(node);
      const dueMs = isFailedJoin ? Math.min(waitMs, FAILED_JOIN_MS) : waitMs;
      const due = sinceMs + dueMs - clock.monotonic();
      try {
        if (due > 0) next = Math.min(next ?? due, due);
        else if (this.#neverJoined(node)) await this.#retire(nodeId, now, signal);
        else await this.#orphanTasks(nodeId, now, signal);
        this.isolation.passed(nodeId);
      } catch (error) {
        signal.throwIfAborted();
        this.isolation.setAside(nodeId, error);
      }
    }
    return next;
  }

  #watch(nodeId: string, ms: number): void {
    if (!this.#down.has(nodeId))
      this.#down.set(nodeId, { sinceMs: this.#modules.clock.monotonic(), waitMs: ms });
  }

  /** Whether the node was admitted but never registered, and is not a Raft member either: its join was cut short. */
  #neverJoined({ id, description }: Node): boolean {
    const { raft, store } = this.#modules;
    if (description?.hostname || store.view.task.by("node", id).size > 0) return false;
    return raft.status().members.every(({ nodeId }) => nodeId !== id);
  }

  async #retire(nodeId: string, now: number, signal: AbortSignal): Promise<void> {
    await this.#modules.store.update((tx) => {
      const node = tx.view.node.get(nodeId);
      if (node?.status?.state === NodeState.DOWN) retireNode(tx, node, now);
    }, signal);
    this.#modules.log.info({ nodeId }, "a node that never connected was removed");
  }

  async #orphanTasks(nodeId: string, now: number, signal: AbortSignal): Promise<void> {
    for (let more = true; more;) {
      more = await this.#modules.store.update((tx) => {
        for (const task of tx.view.task.by("node", nodeId)) {
          const state = stateOf(task);
          if (state < TaskState.ASSIGNED || state > TaskState.RUNNING || !task.status) continue;
          // Do not orphan a task that may still write to shared storage: its successor waits until a user confirms that
          // the machine is off, however long that takes.
          const service = tx.view.service.get(task.serviceId);
          if (service && isSilentWriter(ruleContextOf(service, tx.view), task)) continue;
          const message = "orphaned: the node has been down for too long";
          const why = { message, timestampMs: now };
          tx.update(
            "task",
            orphaned(task, (id) => tx.view.node.get(id), why),
          );
          if (tx.size >= CHANGES_PER_TRANSACTION_MAX) return true;
        }
        return false;
      }, signal);
    }
  }
}
