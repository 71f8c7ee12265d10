import { Scope } from "../../lib/scope.ts";
import { isOnNode } from "../../model/task-state.ts";
import { ChangeKind, type Volume } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { callDriver, retryWaitMs, type DriverCallsModules } from "./driver-calls.ts";
import { planVolume, settled, type DriverCall, type VolumeContext } from "./plan-volume.ts";

const VOLUMES_PER_TRANSACTION_MAX = 200;
const CALLS_MAX = 32;

export type VolumesModules = WithStore<"clock" | "log"> & DriverCallsModules;

/** A call that failed `times` times in a row, and when it is retried. */
interface Failed {
  readonly volumeId: string;
  readonly times: number;
  readonly retryAtMs: number;
}

const keyOf = (volumeId: string, call: DriverCall): string =>
  "nodeId" in call ? `${volumeId}/${call.nodeId}` : volumeId;

/** Ids of the nodes with tasks that use the volume. */
function usersOf(view: StoreView, { id }: Volume): ReadonlySet<string> {
  const tasks = [...view.task.by("volume", id)].filter((task) => task.nodeId && isOnNode(task));
  return new Set(tasks.map(({ nodeId }) => nodeId));
}

/**
 * Manages the life cycle of cluster volumes through their CSI drivers. All state is in the store, so that the next
 * leader continues where this one stopped. For each volume and node, only one call is in progress at a time.
 */
class Volumes implements Controller {
  readonly kinds = ["task", "volume", "node"] as const;
  readonly #modules: VolumesModules;
  readonly #calls: Scope;
  readonly isolation: Isolation;
  readonly #dirty = new Set<string>();
  readonly #running = new Set<string>();
  readonly #failed = new Map<string, Failed>();
  #wake: () => void = () => {};

  constructor(modules: VolumesModules, calls: Scope) {
    this.#modules = modules;
    this.#calls = calls;
    this.isolation = new Isolation({ loop: "volumes", kind: "volume" }, modules);
  }

  retry(id: string): void {
    this.#dirty.add(id);
  }

  init(view: StoreView, wake: () => void): void {
    this.#wake = wake;
    this.#markAll(view);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "task") {
      for (const { id } of event.object.volumes) this.#dirty.add(id);
      for (const { id } of event.old?.volumes ?? []) this.#dirty.add(id);
    }
    if (event.kind === "volume") this.#dirty.add(event.object.id);
    if (event.kind !== "node") return;
    const isMoved = event.old?.description?.csiInfo !== event.object.description?.csiInfo;
    if (event.change === ChangeKind.REMOVE || isMoved) this.#markAll(this.#modules.store.view);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const now = this.#modules.clock.monotonic();
    for (const { volumeId, retryAtMs } of this.#failed.values())
      if (retryAtMs <= now) this.#dirty.add(volumeId);
    while (this.#dirty.size > 0 && this.#running.size < CALLS_MAX) await this.#advance(signal);
    // Calls that are due are in progress or wait for another call to end, which wakes this controller. No timer is
    // needed.
    const later = [...this.#failed.values()].filter(({ retryAtMs }) => retryAtMs > now);
    if (later.length === 0) return undefined;
    return Math.min(...later.map(({ retryAtMs }) => retryAtMs)) - this.#modules.clock.monotonic();
  }

  #markAll(view: StoreView): void {
    for (const { id } of view.volume.all()) this.#dirty.add(id);
  }

  /** Writes the next state of the marked volumes, then starts the calls to their drivers. */
  async #advance(signal: AbortSignal): Promise<void> {
    const ids = [...this.#dirty].slice(0, VOLUMES_PER_TRANSACTION_MAX);
    for (const id of ids) this.#dirty.delete(id);
    const { store } = this.#modules;
    const occasion = decidedBy("volumes", signal);
    const planned = await store.update(
      (tx) => ids.flatMap((id) => this.isolation.attempt(id, () => this.#plan(id, tx)) ?? []),
      occasion,
    );
    for (const { id, call } of planned) this.#start(id, call);
  }

  #plan(
    id: string,
    tx: Transaction,
  ): readonly { readonly id: string; readonly call: DriverCall }[] {
    const before = tx.view.volume.get(id);
    if (!before) {
      for (const [key, { volumeId }] of this.#failed) if (volumeId === id) this.#failed.delete(key);
      return [];
    }
    const { volume, calls } = planVolume(before, this.#context(before, tx.view));
    if (volume === null) tx.remove("volume", before);
    else if (volume !== before) tx.update("volume", volume);
    return calls.map((call) => ({ id, call }));
  }

  #context(volume: Volume, view: StoreView): VolumeContext {
    const driver = volume.spec?.driver?.name ?? "";
    return {
      users: usersOf(view, volume),
      isMember: (nodeId) => view.node.get(nodeId) !== undefined,
      isHeld: this.#isHeld(volume.id),
      csiNodeId: (nodeId) =>
        view.node.get(nodeId)?.description?.csiInfo.find(({ pluginName }) => pluginName === driver)
          ?.nodeId,
    };
  }

  /** Whether the call is in progress, or failed and must wait before it is retried. */
  #isHeld(key: string): boolean {
    const retryAtMs = this.#failed.get(key)?.retryAtMs ?? 0;
    return this.#running.has(key) || retryAtMs > this.#modules.clock.monotonic();
  }

  #start(id: string, call: DriverCall): void {
    const key = keyOf(id, call);
    // The volume is examined again when the call in progress ends.
    if (this.#isHeld(key)) return;
    this.#running.add(key);
    this.#calls.run(async (signal) => {
      try {
        await this.#make(id, call, signal);
      } finally {
        this.#running.delete(key);
        this.#dirty.add(id);
        this.#wake();
      }
    });
  }

  async #make(id: string, call: DriverCall, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const { view } = store;
    const volume = view.volume.get(id);
    if (!volume) return;
    const outcome = await callDriver({ volume, call, view }, this.#modules, signal);
    const key = keyOf(id, call);
    if (outcome.kind === "failed") {
      const times = (this.#failed.get(key)?.times ?? 0) + 1;
      const waitMs = retryWaitMs(times, outcome.isAway);
      this.#failed.set(key, { volumeId: id, times, retryAtMs: clock.monotonic() + waitMs });
    } else this.#failed.delete(key);
    const occasion = decidedBy("volumes", signal);
    await store.update((tx) => {
      const current = tx.view.volume.get(id);
      if (!current) return;
      const next = settled(current, call, outcome);
      if (next === null) tx.remove("volume", current);
      else if (next !== current) tx.update("volume", next);
    }, occasion);
  }
}

export async function runVolumes(modules: VolumesModules, signal: AbortSignal): Promise<void> {
  const scope = new Scope(signal);
  scope.run((inner) => runController(new Volumes(modules, scope), modules, inner));
  await scope.join();
}
