import { STACK_LABEL } from "../../contract/api/labels.ts";
import { labelOf } from "../../model/owner.ts";
import { openRelease } from "../../model/release-state.ts";
import type { Stack } from "../../proto/generated.ts";
import type { Controller, WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";

/**
 * The polling interval for each state of a release (a deployment or rollback of a stack). Tasks change too often to
 * follow their events, and a failed release may still recover.
 */
const LOOK_MS: Readonly<Record<string, number>> = {
  "rolling-out": 1_000,
  done: 1_000,
  failed: 10_000,
};
/** When to retry storing a final state, which the store omits until all managers support its field. */
const STORE_AGAIN_MS = 60_000;
/** A check reads the whole stack. The next check waits at least this multiple of its duration, however often the stack changes. */
const REST_PER_LOOK = 50;
/** Bounds that wait, so that a stall during one check does not delay the next for long. */
const REST_MS_MAX = 10_000;

/** Stores the state of a release once it is final, so that a later crash for another reason does not change it. */
export class ReleaseRecorder implements Controller {
  readonly kinds = ["stack", "service"] as const;
  readonly isolation: Isolation;
  readonly #modules: WithStore<"clock" | "log">;
  /** The monotonic time of each stack's next check. */
  readonly #dueAtMs = new Map<string, number>();
  /** The earliest time of the next check, for each stack whose latest release is not final. */
  readonly #restsUntilMs = new Map<string, number>();

  constructor(modules: WithStore<"clock" | "log">) {
    this.#modules = modules;
    this.isolation = new Isolation({ loop: "releases", kind: "stack" }, modules);
  }

  init(view: StoreView): void {
    for (const { id } of view.stack.all()) this.retry(id);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "stack") this.retry(event.object.id);
    if (event.kind === "service") this.retry(labelOf(event.object.spec, STACK_LABEL));
  }

  retry(name: string): void {
    this.#dueAtMs.set(name, this.#restsUntilMs.get(name) ?? 0);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    const nowMs = clock.monotonic();
    for (const [name] of [...this.#dueAtMs].filter(([, atMs]) => atMs <= nowMs)) {
      // Yield to the event loop, so that a check does not lengthen a deployment's commit or another stack's check.
      await clock.turn();
      signal.throwIfAborted();
      this.#dueAtMs.delete(name);
      if (!this.isolation.attempt(name, () => this.#finished(store.view, name))) continue;
      await store.update((tx) => {
        const stack = this.#finished(tx.view, name);
        if (stack) tx.update("stack", stack);
      }, signal);
    }
    const nextMs = [...this.#dueAtMs.values()].reduce((a, b) => Math.min(a, b), Infinity);
    return nextMs === Infinity ? undefined : nextMs - clock.monotonic();
  }

  /** The record to store, if the stack's latest release has just become final. Also schedules the stack's next check. */
  #finished(view: StoreView, name: string): Stack | undefined {
    const { clock } = this.#modules;
    const stack = view.stack.get(name);
    const beganMs = clock.monotonic();
    const open = stack && openRelease(view, stack, clock.now());
    this.#restsUntilMs.delete(name);
    if (!open) return undefined;
    const restMs = Math.min(REST_MS_MAX, (clock.monotonic() - beganMs) * REST_PER_LOOK);
    this.#restsUntilMs.set(name, beganMs + restMs);
    const { release, isFinal } = open;
    const lookMs = isFinal ? STORE_AGAIN_MS : LOOK_MS[release.state];
    if (lookMs && !this.#dueAtMs.has(name))
      this.#dueAtMs.set(name, clock.monotonic() + Math.max(lookMs, restMs));
    return isFinal ? { ...stack, releases: stack.releases.with(-1, release) } : undefined;
  }
}
