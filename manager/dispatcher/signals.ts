import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import { addTo, deleteFrom } from "../../lib/multimap.ts";

/**
 * Maximum number of names (ids of what has changed) collected between two calls of {@link GroupWakeup.take}. Beyond
 * that, the waiter is told that anything may have changed.
 */
const NAMES_MAX = 1_000;

/**
 * An event that remembers the names for which it was set ("rang"), so that its waiter need only check those. It
 * unsubscribes when disposed.
 */
export class GroupWakeup extends AutoResetEvent implements Disposable {
  readonly #leave: (wakeup: GroupWakeup) => void;
  #named = new Set<string>();
  #isForAll = false;
  #isUrgent = false;

  constructor(leave: (wakeup: GroupWakeup) => void) {
    super();
    this.#leave = leave;
  }

  /** Whether it has rung urgently since the last {@link take}. */
  get isUrgent(): boolean {
    return this.#isUrgent;
  }

  /** Rings for `name`, or for everything if that is undefined. */
  setFor(name: string | undefined, isUrgent = false): void {
    this.#isUrgent ||= isUrgent;
    if (name === undefined || this.#named.size >= NAMES_MAX) this.#isForAll = true;
    else this.#named.add(name);
    this.set();
  }

  /** The names that the wakeup rang for since the last call; undefined if it rang for everything. */
  take(): ReadonlySet<string> | undefined {
    const named = this.#isForAll ? undefined : this.#named;
    this.#named = new Set();
    this.#isForAll = this.#isUrgent = false;
    return named;
  }

  [Symbol.dispose](): void {
    this.#leave(this);
  }
}

/** Wakes waiters by key, so that an event costs a lookup and not a scan of all waiters. */
export class Signals {
  readonly #wakeups = new Map<string, Set<GroupWakeup>>();

  subscribe(key: string): GroupWakeup {
    const wakeup = new GroupWakeup((left) => deleteFrom(this.#wakeups, key, left));
    addTo(this.#wakeups, key, wakeup);
    return wakeup;
  }

  /** Wakes the waiters under `key`. They get `name`, if it is set, from {@link GroupWakeup.take}. */
  ring(key: string, name?: string, isUrgent = false): void {
    for (const wakeup of this.#wakeups.get(key) ?? []) wakeup.setFor(name, isUrgent);
  }

  ringAll(): void {
    for (const set of this.#wakeups.values()) for (const wakeup of set) wakeup.setFor(undefined);
  }
}
