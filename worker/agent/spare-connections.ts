import type { AgentConnection } from "./session.ts";

/** Longest time that a connection may wait for its TLS handshake with a busy leader. */
const HANDSHAKE_MAX_MS = 60_000;

/** A connection to a manager, and when it was opened on the monotonic clock. */
export interface Opened {
  readonly connection: AgentConnection;
  readonly atMs: number;
}

/**
 * Connections that have no session, by address: to managers that did not lead, and to those that had not finished the
 * handshake. A handshake is most of what a registration costs the leader, so none is repeated without need.
 */
export class SpareConnections implements Disposable {
  readonly #byAddr = new Map<string, Opened>();

  /**
   * The connection to `addr`, if it is worth using. An unfinished one is only if another manager has just named that
   * address as the leader's: otherwise the network may be at fault, and a new connection notices its repair sooner.
   */
  take(addr: string, isNamed: boolean, nowMs: number): Opened | undefined {
    const opened = this.#byAddr.get(addr);
    this.#byAddr.delete(addr);
    if (!opened || opened.connection.isConnected) return opened;
    if (isNamed && nowMs - opened.atMs < HANDSHAKE_MAX_MS) return opened;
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

  [Symbol.dispose](): void {
    this.close();
  }
}
