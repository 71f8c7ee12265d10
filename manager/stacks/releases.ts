import { STACK_LABEL } from "../../contract/api/labels.ts";
import { labelOf } from "../../model/owner.ts";
import { openRelease } from "../../model/release-state.ts";
import type { Stack } from "../../proto/generated.ts";
import type { Controller, WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";

/** How often a release is looked at. Tasks change too often to follow their events, and a failed release may still recover. */
const LOOK_MS: Readonly<Record<string, number>> = {
  "rolling-out": 1_000,
  done: 1_000,
  failed: 10_000,
};
/** A final state is left out of the store until all managers know its field. */
const STORE_AGAIN_MS = 60_000;
/** A look reads the whole stack. The next one comes no sooner than this many times its duration, however often the stack changes. */
const REST_PER_LOOK = 50;
/** A stall during a look must not delay the next one for long. */
const REST_MS_MAX = 10_000;

/** Stores the state of a release once it is final, so that a later crash for another reason does not change it. */
export class ReleaseRecorder implements Controller {
  readonly kinds = ["stack", "service"] as const;
  readonly isolation: Isolation;
  readonly #modules: WithStore<"clock" | "log">;
  /** When each stack is looked at next, monotonic. */
  readonly #dueAtMs = new Map<string, number>();
  /** For the stacks with an open release: the earliest time of the next look. */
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
      // A look must not add to the commit of a deployment, nor to the looks at other stacks.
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

  /** The record to store, if its latest release has just become final. Otherwise it notes when to look again. */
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
