import { NS_PER_MS } from "../../../lib/units.ts";
import { readClocks } from "../../../lib/clock.ts";
import { Timeline } from "../../../lib/timeline.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { NodeState, type Node, type RebalanceConfig } from "../../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../../store/controller.ts";
import type { StoreEvent } from "../../store/tables.ts";
import { TimeSlicer } from "../time-slicer.ts";
import { proposeMoves, writeMoves } from "./rebalance.ts";

/** How long a service is skipped after one of its moves was refused. */
export const REFUSAL_REST_MS = 3_600_000;

interface Settings {
  readonly movesMax: number;
  readonly intervalMs: number;
  readonly warmUpMs: number;
}

function settingsOf(config: RebalanceConfig | null | undefined): Settings | undefined {
  if (!config || config.movesMax === 0) return undefined;
  return {
    movesMax: config.movesMax,
    intervalMs:
      config.intervalNs === 0 ? DEFAULTS.rebalanceIntervalMs : config.intervalNs / NS_PER_MS,
    warmUpMs: config.warmUpNs ? config.warmUpNs.value / NS_PER_MS : DEFAULTS.rebalanceWarmUpMs,
  };
}

/** Past moves, as recorded on the tasks. */
interface History {
  /** Moves requested within the interval, by the rebalancer or by users. */
  readonly used: number;
  /** Services with a recently refused move. */
  readonly resting: ReadonlySet<string>;
}

/**
 * Moves running tasks automatically if the cluster's settings ask for it: at most the configured number in any
 * interval, and not to nodes that have just come up. It reads the number of past moves from the tasks, so a change
 * of leader does not allow more.
 */
class Rebalancer implements Controller {
  readonly kinds = ["node", "cluster"] as const;
  readonly #modules: WithStore<"clock">;
  readonly #timeline: Timeline;
  /** On the monotonic clock. */
  #lookAtMs = -Infinity;

  constructor(modules: WithStore<"clock">) {
    this.#modules = modules;
    this.#timeline = new Timeline(readClocks(modules.clock));
  }

  mark(event: StoreEvent): void {
    if (event.kind === "node") this.#expect(event.object);
    if (event.kind !== "cluster") return;
    const before = event.old?.spec?.rebalance ?? null;
    // New settings take effect at once.
    if (event.object.spec?.rebalance !== before) this.#lookAtMs = -Infinity;
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { clock } = this.#modules;
    const settings = this.#settings();
    if (!settings) return undefined;
    if (clock.monotonic() >= this.#lookAtMs) {
      this.#lookAtMs = this.#nextLook(settings);
      await this.#rebalance(settings, signal);
    }
    return this.#lookAtMs - clock.monotonic();
  }

  #settings(): Settings | undefined {
    const [cluster] = this.#modules.store.view.cluster.all();
    return settingsOf(cluster?.spec?.rebalance);
  }

  /** Schedules a check for when the warm-up of a new node ends. */
  #expect(node: Node): void {
    const settings = this.#settings();
    if (!settings) return;
    const leftMs = this.#warmUpLeft(node, settings.warmUpMs);
    if (leftMs > 0)
      this.#lookAtMs = Math.min(this.#lookAtMs, this.#modules.clock.monotonic() + leftMs);
  }

  /** The end of the interval, or of a node's warm-up if that is earlier. */
  #nextLook({ intervalMs, warmUpMs }: Settings): number {
    let waitMs = intervalMs;
    for (const node of this.#modules.store.view.node.all()) {
      const leftMs = this.#warmUpLeft(node, warmUpMs);
      if (leftMs > 0) waitMs = Math.min(waitMs, leftMs);
    }
    return this.#modules.clock.monotonic() + waitMs;
  }

  /** The time until the node's warm-up ends; Infinity while it is not ready. */
  #warmUpLeft({ status }: Node, warmUpMs: number): number {
    return status?.state === NodeState.READY ? warmUpMs - this.#ageOf(status.sinceMs) : Infinity;
  }

  #ageOf(storedMs: number): number {
    const time = readClocks(this.#modules.clock);
    this.#timeline.observe(time);
    return time.nowMs - this.#timeline.at(storedMs);
  }

  async #rebalance(
    { movesMax, intervalMs, warmUpMs }: Settings,
    signal: AbortSignal,
  ): Promise<void> {
    const { store } = this.#modules;
    const { used, resting } = await this.#history(intervalMs);
    if (used >= movesMax) return;
    const services = [...store.view.service.all()].filter(({ id }) => !resting.has(id));
    const options = {
      movesMax: movesMax - used,
      mayTake: ({ node }: { readonly node: Node }) => this.#warmUpLeft(node, warmUpMs) <= 0,
    };
    const moves = await proposeMoves(this.#modules, services, options, signal);
    await writeMoves(this.#modules, moves, signal);
  }

  async #history(intervalMs: number): Promise<History> {
    const slicer = new TimeSlicer(this.#modules.clock);
    const moved = new Set<string>();
    const resting = new Set<string>();
    for (const task of this.#modules.store.scan("task")) {
      const { id, move, origin, moveRefusal } = task;
      // A moved task and its successor both record the same move.
      if (move && this.#ageOf(move.requestedAtMs) < intervalMs) moved.add(id);
      if (origin?.movedTaskId && this.#ageOf(origin.moveRequestedAtMs) < intervalMs)
        moved.add(origin.movedTaskId);
      if (moveRefusal && this.#ageOf(moveRefusal.requestedAtMs) < REFUSAL_REST_MS)
        resting.add(task.serviceId);
      if (slicer.isOver(false)) await slicer.pause();
    }
    return { used: moved.size, resting };
  }
}

/** Runs the automatic rebalancing, which is off by default, until `signal` aborts. */
export function runRebalancer(modules: WithStore<"clock">, signal: AbortSignal): Promise<void> {
  return runController(new Rebalancer(modules), modules, signal);
}
