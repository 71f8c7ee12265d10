import type { Cancel, Clock } from "../../../lib/clock.ts";
import type { CommittedEntry, Proposed, StateMachine } from "../../index.ts";
import { isSwarmError, messageOf } from "../../../lib/errors.ts";
import { abortable } from "../../../lib/abort.ts";
import type { Defer, FromDriver, HostPort } from "../driver/port.ts";
import {
  readVerified,
  writeSnapshot,
  type SnapshotContent,
  type SnapshotKey,
  type SnapshotStore,
} from "../snapshots/snapshot-store.ts";

/** Applying yields to the event loop after this long. */
const APPLY_SLICE_MS = 5;

/** Maximum number of entries applied between two checks of the clock. */
const APPLY_SLICE_ENTRIES = 32;

/** The slice limit in bytes: one entry may change hundreds of objects, and a few such entries take long. */
const APPLY_SLICE_BYTES = 32 << 10;

/** How long an acknowledgement waits to be piggybacked on another message to the driver. */
const ACKNOWLEDGE_MS = 10;

export interface ApplierModules {
  readonly port: HostPort;
  readonly stateMachine: StateMachine;
  readonly snapshots: SnapshotStore;
  readonly clock: Clock;
  readonly defer: Defer;
  /** Called when a proposal of this node has been applied. */
  readonly confirm: (proposal: number, at: Proposed) => void;
}

/** Applies committed entries and snapshots to the state machine. */
export class Applier {
  readonly #modules: ApplierModules;
  #applied: SnapshotKey = { index: 0, term: 0 };
  #acknowledged = 0;
  #cancelTimer: Cancel | undefined;
  /** Callers that wait for an index, in no order. */
  #waiting: { readonly index: number; readonly done: (error?: unknown) => void }[] = [];

  constructor(modules: ApplierModules) {
    this.#modules = modules;
  }

  /** The last applied entry, whatever its type. */
  get applied(): SnapshotKey {
    return this.#applied;
  }

  /** Applies a batch in slices, then acknowledges it. Returns undefined when one slice was enough. */
  apply(batch: Extract<FromDriver, { kind: "apply" }>): Promise<void> | undefined {
    if (sliceEnd(batch.entries, 0) < batch.entries.length) return this.#applySlices(batch);
    this.#applySlice(batch.entries, batch.proposals);
    this.#finish(batch);
    return undefined;
  }

  async #applySlices(batch: Extract<FromDriver, { kind: "apply" }>): Promise<void> {
    const { clock, defer } = this.#modules;
    const { entries, proposals } = batch;
    let began = clock.monotonic();
    for (let at = 0, end = 0; at < entries.length; at = end) {
      end = sliceEnd(entries, at);
      this.#applySlice(entries.slice(at, end), proposals.slice(at, end));
      if (clock.monotonic() - began < APPLY_SLICE_MS) continue;
      await new Promise<void>((resolve) => defer(resolve));
      began = clock.monotonic();
    }
    this.#finish(batch);
  }

  async restore(key: SnapshotKey, content: SnapshotContent): Promise<void> {
    const { port, stateMachine, snapshots } = this.#modules;
    // Entries applied before the snapshot need an acknowledgement of their own.
    this.acknowledge();
    await stateMachine.restore(key.index, readVerified(snapshots, key, content));
    this.#applied = key;
    this.#acknowledged = key.index;
    port.post({ kind: "restored", key });
    this.#wake();
  }

  /** Captures the current state and writes it to disk. */
  async takeSnapshot(): Promise<void> {
    const { port, stateMachine, snapshots } = this.#modules;
    const key = this.#applied;
    const chunks = stateMachine.snapshot();
    this.acknowledge();
    port.post({ kind: "captured", key });
    try {
      port.post({
        kind: "saved",
        key,
        content: await writeSnapshot(chunks, await snapshots.create(key)),
      });
    } catch (error) {
      // Nothing depends on a snapshot that is not saved yet. Another one is taken when there is space again.
      if (!isFull(error)) throw error;
      port.post({ kind: "not-saved", reason: messageOf(error) });
    }
  }

  /** Resolves when everything up to `index` is applied. */
  async reached(index: number, signal: AbortSignal): Promise<void> {
    if (this.#applied.index >= index) return;
    const reached = new Promise<void>((resolve, reject) => {
      const done = (error?: unknown): void => (error === undefined ? resolve() : reject(error));
      this.#waiting.push({ index, done });
    });
    await abortable(reached, signal);
  }

  abort(error: unknown): void {
    this.#cancelTimer?.();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { done } of waiting) done(error);
  }

  #applySlice(entries: readonly CommittedEntry[], proposals: readonly number[]): void {
    if (entries.length === 0) return;
    this.#modules.stateMachine.apply(entries);
    for (const [i, { index, term }] of entries.entries()) {
      const proposal = proposals[i] ?? 0;
      if (proposal !== 0) this.#modules.confirm(proposal, { index, term });
    }
    const last = entries.at(-1);
    if (last) this.#applied = { index: last.index, term: last.term };
    this.#wake();
  }

  /** Reports the applied index to the driver, unless that was done already. */
  acknowledge(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    const { index } = this.#applied;
    if (index === this.#acknowledged) return;
    this.#acknowledged = index;
    this.#modules.port.post({ kind: "applied", through: index });
  }

  #finish({
    through,
    prompt,
  }: Pick<Extract<FromDriver, { kind: "apply" }>, "through" | "prompt">): void {
    this.#applied = through;
    if (prompt) this.acknowledge();
    else this.#cancelTimer ??= this.#modules.clock.after(ACKNOWLEDGE_MS, () => this.acknowledge());
    this.#wake();
  }

  #wake(): void {
    if (this.#waiting.length === 0) return;
    const { index } = this.#applied;
    const due = this.#waiting.filter((waiter) => waiter.index <= index);
    this.#waiting = this.#waiting.filter((waiter) => waiter.index > index);
    for (const { done } of due) done();
  }
}

/** The end of the slice that starts at `from`. A slice has at least one entry. */
function sliceEnd(entries: readonly CommittedEntry[], from: number): number {
  let bytes = 0;
  let at = from;
  while (at < entries.length && at - from < APPLY_SLICE_ENTRIES && bytes < APPLY_SLICE_BYTES)
    bytes += entries[at++]?.data.length ?? 0;
  return at;
}

const isFull = (error: unknown): boolean => isSwarmError(error) && error.code === "exhausted";
