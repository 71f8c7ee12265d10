import type { Cancel, Clock } from "../lib/clock.ts";

/** A manager pings a peer after this much silence and waits as long for a reply: a dead peer is noticed within 4 s. */
const SILENCE_MIN_MS = 2_000;
/** Silence per connection: with many connections, pings or a wave of reconnections would keep the manager busy. */
const SILENCE_MS_PER_CONNECTION = 10;
const SILENCE_MAX_MS = 10_000;

/** An agent's ping times in a small swarm. */
const AGENT_MIN: PingTimes = { silenceMs: 3_000, answerMs: 3_000 };
/** An agent's maximum ping times. The silence stays longer than a manager's, so that only one side pings. */
const AGENT_MAX: PingTimes = { silenceMs: 15_000, answerMs: 20_000 };
/** An agent's ping times between those limits, as fractions of the time that all nodes need to reconnect. */
const AGENT_SILENCE_SHARE = 0.75;
const AGENT_ANSWER_SHARE = 0.5;

/** The wait for an answer is split into this many parts, so that a stall of this process uses up only one. */
const ANSWER_PARTS = 4;

/** After how much silence a peer is pinged, and how long it may take to answer. */
export interface PingTimes {
  readonly silenceMs: number;
  readonly answerMs: number;
}

/** The times of a manager with that many connections. `timeoutFactor` multiplies the time to answer. */
export function managerPingTimes(connections: number, timeoutFactor: number): PingTimes {
  const silenceMs = within(connections * SILENCE_MS_PER_CONNECTION, SILENCE_MIN_MS, SILENCE_MAX_MS);
  return { silenceMs, answerMs: silenceMs * timeoutFactor };
}

/**
 * The times of an agent whose swarm spreads its reconnections over `spreadMs`. The leader of a large swarm can pause for
 * seconds to collect garbage, and would need far longer to admit all nodes again.
 */
export function agentPingTimes(spreadMs: number): PingTimes {
  return {
    silenceMs: within(spreadMs * AGENT_SILENCE_SHARE, AGENT_MIN.silenceMs, AGENT_MAX.silenceMs),
    answerMs: within(spreadMs * AGENT_ANSWER_SHARE, AGENT_MIN.answerMs, AGENT_MAX.answerMs),
  };
}

/** With this code, grpc-js ends the calls of the connection as UNAVAILABLE. */
function noAnswer(): Error {
  return Object.assign(new Error("the peer did not answer a ping"), { code: "ETIMEDOUT" });
}

function within(value: number, least: number, most: number): number {
  return Math.min(most, Math.max(least, value));
}

/** The part of an HTTP/2 session that is used. */
export interface Pinged {
  ping(answered: (error: Error | null) => void): boolean;
  on(event: "ping", listener: () => void): unknown;
  once(event: "close", listener: () => void): unknown;
  destroy(error: Error): void;
  readonly destroyed: boolean;
}

interface Peer {
  heardAtMs: number;
  cancel: Cancel;
}

/** Closes the connections of peers that have vanished silently, as in a power cut. */
export class Pings {
  readonly #clock: Clock;
  readonly #times: (connections: number) => PingTimes;
  readonly #peers = new Map<Pinged, Peer>();

  /** @param times called before each wait, with the number of watched connections */
  constructor(times: (connections: number) => PingTimes, clock: Clock) {
    this.#times = times;
    this.#clock = clock;
  }

  /** Records activity on a connection. From its first activity on, a connection is watched until it closes. */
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

  #watch(connection: Pinged, peer: Peer): void {
    if (connection.destroyed) return;
    const nowMs = this.#clock.monotonic();
    const { silenceMs } = this.#times(this.#peers.size);
    const leftMs = Math.ceil(peer.heardAtMs + silenceMs - nowMs);
    if (leftMs > 0) {
      peer.cancel = this.#clock.after(leftMs, () => this.#watch(connection, peer));
      return;
    }
    this.#awaitSign(connection, peer, nowMs, ANSWER_PARTS);
    connection.ping((error) => {
      if (error) return;
      peer.cancel();
      peer.heardAtMs = this.#clock.monotonic();
      this.#watch(connection, peer);
    });
  }

  /** Any activity since the ping at `pingedAtMs` is enough: the answer may be queued behind other data. */
  #awaitSign(connection: Pinged, peer: Peer, pingedAtMs: number, partsLeft: number): void {
    const partMs = Math.ceil(this.#times(this.#peers.size).answerMs / ANSWER_PARTS);
    peer.cancel = this.#clock.after(partMs, () => {
      if (peer.heardAtMs >= pingedAtMs) this.#watch(connection, peer);
      else if (partsLeft > 1) this.#awaitSign(connection, peer, pingedAtMs, partsLeft - 1);
      else connection.destroy(noAnswer());
    });
  }
}
