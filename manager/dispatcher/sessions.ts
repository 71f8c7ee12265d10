import { setMaxListeners } from "node:events";
import { Condition } from "../../lib/condition.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import type { Cancel, Clock } from "../../lib/clock.ts";
import type { Random } from "../../lib/random.ts";
import { afterAwake } from "../../lib/stalls.ts";

/** How often a node may register within {@link REGISTRATION_WINDOW_MS}. More than that is a fault or an attack. */
const REGISTRATIONS_MAX = 20;
const REGISTRATION_WINDOW_MS = 8_000;

/** Heartbeats that prove a node alive. The first may have been in flight when the node died; the second follows our reply. */
const PROOF_BEATS = 2;
/** The heartbeat period while that proof is awaited. */
const PROOF_PERIOD_MS = 100;

export interface Session {
  readonly id: string;
  readonly nodeId: string;
  /** Aborts when the session ends, with the reason. */
  readonly signal: AbortSignal;
}

interface Entry extends Session {
  readonly controller: AbortController;
  /** Notified at each heartbeat, and at the end. */
  readonly changed: Condition;
  cancelTimer: Cancel;
  beats: number;
  /** The number of heartbeats that {@link Sessions.provesAlive} waits for. */
  awaitedBeats: number;
}

export interface SessionHooks {
  /** The node missed its heartbeats. */
  onExpired(nodeId: string): void;
}

/** The sessions of all registered nodes, each with a heartbeat timeout. Kept in the leader's memory only. */
export class Sessions {
  readonly #byNode = new Map<string, Entry>();
  readonly #registrations = new Map<string, number[]>();
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #hooks: SessionHooks;

  constructor(hooks: SessionHooks, { clock, random }: { clock: Clock; random: Random }) {
    this.#hooks = hooks;
    this.#clock = clock;
    this.#random = random;
  }

  has(nodeId: string): boolean {
    return this.#byNode.has(nodeId);
  }

  /** The id of the node's session; undefined if it has none. */
  idOf(nodeId: string): string | undefined {
    return this.#byNode.get(nodeId)?.id;
  }

  /** Waits until the agent of the node's session has shown that it runs (true), or the session has ended (false). */
  async provesAlive(nodeId: string, signal: AbortSignal): Promise<boolean> {
    const entry = this.#byNode.get(nodeId);
    if (!entry) return false;
    const awaited = (entry.awaitedBeats = entry.beats + PROOF_BEATS);
    while (entry.beats < awaited && !entry.signal.aborted) await entry.changed.wait(signal);
    return !entry.signal.aborted;
  }

  /**
   * Starts a session and ends an earlier one of the same node. It does not expire before {@link expectBeats}.
   * @throws SwarmError `exhausted` when the node registers too often
   */
  open(nodeId: string): Session {
    this.#limitRate(nodeId);
    this.end(nodeId, new SwarmError("aborted", "the node opened another session"));
    const controller = new AbortController();
    const { signal } = controller;
    // Every stream of the node listens to this signal.
    setMaxListeners(0, signal);
    const id = newId(this.#random);
    const beating = {
      changed: new Condition(),
      beats: 0,
      awaitedBeats: 0,
      cancelTimer: (): void => {},
    };
    const entry: Entry = { id, nodeId, signal, controller, ...beating };
    this.#byNode.set(nodeId, entry);
    return entry;
  }

  /** Starts the heartbeat timeout. Call it when the node is told of its session, since it sends no heartbeat before. */
  expectBeats({ nodeId, id }: Session, expiryMs: number): void {
    const entry = this.#byNode.get(nodeId);
    if (entry?.id === id) this.#arm(entry, expiryMs);
  }

  /**
   * Returns the current session of `nodeId`, which must be `id`.
   * @throws SwarmError `invalid` "session invalid", `not-found` "node not registered"
   */
  require(nodeId: string, id: string): Session {
    return this.#entry(nodeId, id);
  }

  #entry(nodeId: string, id: string): Entry {
    const entry = this.#byNode.get(nodeId);
    if (!entry) throw new SwarmError("not-found", "node not registered");
    if (entry.id !== id) throw invalid("session invalid");
    return entry;
  }

  /** Records a heartbeat. Returns the time until the next one is due, milliseconds. */
  beat(nodeId: string, id: string, periodMs: number, expiryMs: number): number {
    const entry = this.#entry(nodeId, id);
    this.#arm(entry, expiryMs);
    entry.beats++;
    entry.changed.notifyAll();
    if (entry.beats < entry.awaitedBeats) return Math.min(periodMs, PROOF_PERIOD_MS);
    return Math.round(periodMs);
  }

  /** Ends the node's session; with `id`, only if that is its current one. Returns whether a session was ended. */
  end(nodeId: string, reason: SwarmError, id?: string): boolean {
    const entry = this.#byNode.get(nodeId);
    if (!entry || (id !== undefined && entry.id !== id)) return false;
    entry.cancelTimer();
    this.#byNode.delete(nodeId);
    entry.controller.abort(reason);
    entry.changed.notifyAll();
    return true;
  }

  endAll(reason: SwarmError): void {
    for (const nodeId of this.#byNode.keys()) this.end(nodeId, reason);
  }

  #arm(entry: Entry, expiryMs: number): void {
    entry.cancelTimer();
    entry.cancelTimer = afterAwake(this.#clock, expiryMs, () => {
      this.end(entry.nodeId, new SwarmError("aborted", "heartbeat failure"), entry.id);
      this.#hooks.onExpired(entry.nodeId);
    });
  }

  #limitRate(nodeId: string): void {
    const now = this.#clock.monotonic();
    const recent = (this.#registrations.get(nodeId) ?? []).filter(
      (at) => now - at < REGISTRATION_WINDOW_MS,
    );
    if (recent.length >= REGISTRATIONS_MAX) {
      const text = `node ${nodeId} exceeded rate limit count of registrations`;
      throw new SwarmError("exhausted", text);
    }
    recent.push(now);
    this.#registrations.set(nodeId, recent);
  }
}
