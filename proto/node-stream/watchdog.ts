import type { Cancel, Clock } from "../../lib/clock.ts";
import { afterAwake } from "../../lib/stalls.ts";

/** A manager asks a node after this much silence and waits as long for the answer: a power cut is noticed within 4 s. */
const SILENCE_MS_MIN = 2_000;
/** The silence grows with the number of nodes, because their answers would otherwise keep the manager busy. */
const SILENCE_MS_PER_NODE = 10;
const SILENCE_MS_MAX = 10_000;
/** A node's times are longer than its manager's, so that only one side asks. */
export const NODE_FACTOR = 1.5;
/**
 * A standby stream (one without a session, to a manager that may lead next) may be silent for this many times longer,
 * because only a warning depends on noticing its failure.
 */
const STANDBY_FACTOR = 6;
/** Long silences end at multiples of this time, so that a manager wakes up once for many nodes. */
const GROUP_MS = 500;
const GROUPED_FROM_MS = 5_000;

/** After how much silence a manager with that many streams asks a registered node for an answer. */
export function silenceMsOf(streams: number): number {
  return Math.min(SILENCE_MS_MAX, Math.max(SILENCE_MS_MIN, streams * SILENCE_MS_PER_NODE));
}

/** The same for a stream without a session. */
export function standbySilenceMs(silenceMs: number): number {
  return STANDBY_FACTOR * silenceMs;
}

/** The other end of a stream. */
export interface Watched {
  times(): { readonly silenceMs: number; readonly answerMs: number };
  ask(): void;
  /** It has not answered. */
  onSilent(): void;
}

/** Notices a peer that has vanished without closing its connection. */
export class Watchdog {
  readonly #peer: Watched;
  readonly #clock: Clock;
  #heardAtMs = 0;
  #isAsking = false;
  #isStopped = false;
  #cancel: Cancel = () => {};

  constructor(peer: Watched, clock: Clock) {
    this.#peer = peer;
    this.#clock = clock;
  }

  /** Counts the silence from now, with the current times. */
  restart(): void {
    this.#cancel();
    this.#heardAtMs = this.#clock.monotonic();
    this.#isAsking = false;
    if (!this.#isStopped) this.#watch();
  }

  heard(): void {
    if (this.#isAsking) this.restart();
    else this.#heardAtMs = this.#clock.monotonic();
  }

  /** Whether the peer has yet to answer. */
  get isAsking(): boolean {
    return this.#isAsking;
  }

  /** Asks the peer for an answer, unless one is awaited already. */
  ask(): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    if (this.#isStopped) return;
    this.#cancel();
    this.#cancel = afterAwake(this.#clock, this.#peer.times().answerMs, () =>
      this.#peer.onSilent(),
    );
    this.#peer.ask();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #watch(): void {
    const { silenceMs } = this.#peer.times();
    const stepMs = silenceMs < GROUPED_FROM_MS ? 1 : GROUP_MS;
    const dueMs = Math.ceil((this.#heardAtMs + silenceMs) / stepMs) * stepMs;
    const leftMs = Math.ceil(dueMs - this.#clock.monotonic());
    if (leftMs > 0) this.#cancel = this.#clock.after(leftMs, () => this.#watch());
    else this.ask();
  }
}
