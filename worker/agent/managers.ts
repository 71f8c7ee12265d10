import { rmSync } from "node:fs";
import { join } from "node:path";
import { assert } from "../../lib/assert.ts";
import { replaceFileSync } from "../../lib/durable-file.ts";
import type { Logger } from "../../lib/log.ts";
import type { Random } from "../../lib/random.ts";
import { readJsonSync } from "../../lib/stored-json.ts";

export interface WeightedManager {
  /** Control address, `host:port`. */
  readonly addr: string;
  /** Higher weights are preferred; the managers send 10. */
  readonly weight: number;
}

const MANAGERS_FILE = "managers.json";
/** Weight of an address that has not been used yet. */
const WEIGHT_DEFAULT = 10;
const SMOOTHING = 0.5;
const OBSERVED_GOOD = 10;
const OBSERVED_BAD = -10;
/** A manager is twice as likely to be picked if its weight is higher by this number. */
const WEIGHT_PER_DOUBLING = 5;

/**
 * The managers that an agent knows, each with a weight that depends on earlier sessions: a manager that works is
 * preferred, one that failed is picked less often, and none is dropped.
 */
export class ManagerList {
  #weights: Map<string, number>;
  /** Picked next, before all others. */
  #next = "";
  #onAdded: () => void = () => {};

  constructor(addrs: readonly string[]) {
    this.#weights = new Map(addrs.filter(Boolean).map((addr) => [addr, WEIGHT_DEFAULT]));
  }

  get addrs(): readonly string[] {
    return [...this.#weights.keys()];
  }

  /** Picks a manager at random, according to the weights; never `except`, unless it is the only one. */
  pick(random: Random, except = ""): string {
    assert(this.#weights.size > 0, "an agent knows at least one manager");
    const next = this.#next;
    this.#next = "";
    if (next !== "") return next;
    const others = [...this.#weights].filter(([addr]) => addr !== except);
    const choice = others.length > 0 ? others : [...this.#weights];
    const shares = choice.map(([, weight]) => 2 ** (weight / WEIGHT_PER_DOUBLING));
    let at = random.float() * shares.reduce((sum, share) => sum + share, 0);
    for (const [index, [addr]] of choice.entries()) {
      at -= shares[index] ?? 0;
      if (at < 0) return addr;
    }
    return choice[0]?.[0] ?? except;
  }

  /** Calls `listener` when managers are added; returns the unsubscriber. Only one listener at a time. */
  onAdded(listener: () => void): () => void {
    this.#onAdded = listener;
    return () => {
      this.#onAdded = () => {};
    };
  }

  /** Adds managers that the user named; the first one is picked next. */
  add(addrs: readonly string[]): void {
    for (const addr of addrs) this.#weights.set(addr, WEIGHT_DEFAULT);
    this.#next = addrs[0] ?? "";
    this.#onAdded();
  }

  /** Records how a session with the manager at `addr` went. */
  observe(addr: string, ok: boolean): void {
    const weight = this.#weights.get(addr);
    if (weight === undefined) return;
    const observed = ok ? OBSERVED_GOOD : OBSERVED_BAD;
    this.#weights.set(addr, SMOOTHING * observed + (1 - SMOOTHING) * weight);
  }

  /**
   * Replaces the list by the one that the managers sent, and keeps the weights of those still in it. An empty list
   * is ignored. Returns whether the set of addresses changed.
   */
  replace(sent: readonly WeightedManager[]): boolean {
    // A manager that was just restored has not recorded its address yet.
    const managers = sent.filter(({ addr }) => addr !== "");
    if (managers.length === 0) return false;
    const before = this.#weights;
    this.#weights = new Map(managers.map(({ addr, weight }) => [addr, before.get(addr) ?? weight]));
    return before.size !== this.#weights.size || managers.some(({ addr }) => !before.has(addr));
  }
}

/** The managers of earlier sessions; empty if the file is missing or damaged, for example after a power loss. */
export function loadManagers(dir: string, log: Logger): readonly string[] {
  const file = join(dir, MANAGERS_FILE);
  try {
    return readJsonSync<string[]>(file, { advice: "It is ignored", fits: Array.isArray }) ?? [];
  } catch (error) {
    log.warn({ file, err: error }, "the list of managers cannot be read and is ignored");
    return [];
  }
}

/** Deletes the list of managers that the worker in `dir` has saved, for a node that starts a new cluster. */
export function forgetManagers(dir: string): void {
  rmSync(join(dir, MANAGERS_FILE), { force: true });
}

export function saveManagers(dir: string, addrs: readonly string[]): void {
  replaceFileSync(join(dir, MANAGERS_FILE), JSON.stringify(addrs));
}
