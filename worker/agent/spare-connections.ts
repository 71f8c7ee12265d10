import type { AgentConnection } from "./session.ts";

/** Maximum time that a connection may wait for its TLS handshake with a busy leader. */
const HANDSHAKE_MAX_MS = 60_000;

/** A connection to a manager, and when it was opened on the monotonic clock. */
export interface Opened {
  readonly connection: AgentConnection;
  readonly atMs: number;
}

/**
 * Connections without a session, by address: to managers that were not the leader, and to those with an unfinished
 * handshake. The handshake is most of a registration's cost for the leader, so it is not repeated needlessly.
 */
export class SpareConnections {
  readonly #byAddr = new Map<string, Opened>();

  /**
   * The connection to `addr`, if worth reusing. One with an unfinished handshake is reused if another manager has just
   * reported `addr` as the leader, or while it may be queued behind those of all other nodes (`connectAllMs`). Otherwise
   * the network may be at fault, and a new connection recovers sooner.
   */
  take(addr: string, isNamed: boolean, nowMs: number, connectAllMs: number): Opened | undefined {
    const opened = this.#byAddr.get(addr);
    this.#byAddr.delete(addr);
    if (!opened || opened.connection.isConnected) return opened;
    const ageMs = nowMs - opened.atMs;
    if (ageMs < HANDSHAKE_MAX_MS && (isNamed || ageMs < connectAllMs)) return opened;
    opened.connection.close();
    return undefined;
  }

  keep(addr: string, opened: Opened): void {
    this.#byAddr.set(addr, opened);
  }

  close(): void {
    for (const { connection } of this.#byAddr.values()) connection.close();
    this.#byAddr.clear();
  }
}
