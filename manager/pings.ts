import type { Cancel, Clock } from "../lib/clock.ts";

/** A peer is pinged after this much silence, and has as long to answer: one that vanished is noticed within 4 s. */
const SILENCE_MIN_MS = 2_000;
/** Many connections get more time: their pings would keep the manager busy, and so would a wave of reconnections. */
const SILENCE_MS_PER_CONNECTION = 10;
const SILENCE_MAX_MS = 10_000;
/** The answer is waited for in this many parts: a stall of the manager uses up only one. */
const ANSWER_PARTS = 4;

/** The part of an HTTP/2 session that is used. */
export interface Pinged {
  ping(answered: (error: Error | null) => void): boolean;
  on(event: "ping", listener: () => void): unknown;
  once(event: "close", listener: () => void): unknown;
  destroy(): void;
  readonly destroyed: boolean;
}

interface Peer {
  heardAtMs: number;
  cancel: Cancel;
}

/** Closes the connections of peers that have vanished without a sign, as in a power cut. */
export class Pings {
  readonly #clock: Clock;
  readonly #timeoutFactor: number;
  readonly #peers = new Map<Pinged, Peer>();

  /** @param timeoutFactor multiplies the time that a peer has to answer */
  constructor(timeoutFactor: number, clock: Clock) {
    this.#timeoutFactor = timeoutFactor;
    this.#clock = clock;
  }

  /** Notes a sign of life. From its first one on, a connection is watched until it closes. */
  heard(connection: Pinged): void {
    const heardAtMs = this.#clock.monotonic();
    const known = this.#peers.get(connection);
    if (known) known.heardAtMs = heardAtMs;
    if (known || connection.destroyed) return;
    const peer: Peer = { heardAtMs, cancel: () => {} };
    this.#peers.set(connection, peer);
    connection.on("ping", () => this.heard(connection));
    connection.once("close", () => {
      peer.cancel();
      this.#peers.delete(connection);
    });
    this.#watch(connection, peer);
  }

  get #silenceMs(): number {
    const ms = this.#peers.size * SILENCE_MS_PER_CONNECTION;
    return Math.min(SILENCE_MAX_MS, Math.max(SILENCE_MIN_MS, ms));
  }

  #watch(connection: Pinged, peer: Peer): void {
    if (connection.destroyed) return;
    const nowMs = this.#clock.monotonic();
    const leftMs = Math.ceil(peer.heardAtMs + this.#silenceMs - nowMs);
    if (leftMs > 0) {
      peer.cancel = this.#clock.after(leftMs, () => this.#watch(connection, peer));
      return;
    }
    this.#awaitAnswer(connection, peer, ANSWER_PARTS);
    connection.ping((error) => {
      if (error) return;
      peer.cancel();
      peer.heardAtMs = this.#clock.monotonic();
      this.#watch(connection, peer);
    });
  }

  #awaitAnswer(connection: Pinged, peer: Peer, partsLeft: number): void {
    const partMs = Math.ceil((this.#silenceMs * this.#timeoutFactor) / ANSWER_PARTS);
    peer.cancel = this.#clock.after(partMs, () => {
      if (partsLeft > 1) this.#awaitAnswer(connection, peer, partsLeft - 1);
      else connection.destroy();
    });
  }
}
