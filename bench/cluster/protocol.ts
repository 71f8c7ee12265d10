/** Tells a process of hollow nodes to add nodes. */
export interface JoinOrder {
  /** Their numbers, from which they get host names and addresses. */
  readonly indexes: readonly number[];
  readonly token: string;
  /** The leader first. */
  readonly managers: readonly string[];
}

/** The counters of such a process since its start. */
export interface HollowCounts {
  /** Nodes that have joined and registered. */
  nodes: number;
  /** Nodes that currently have a session. */
  connected: number;
  sessions: number;
  /** To all managers. */
  connections: number;
  /** Tasks. */
  started: number;
  stopped: number;
}

export const NO_COUNTS: Readonly<HollowCounts> = {
  nodes: 0,
  connected: 0,
  sessions: 0,
  connections: 0,
  started: 0,
  stopped: 0,
};

/** What such a process sends regularly. */
export interface HollowReport {
  readonly counts: HollowCounts;
  /** How long its event loop has kept this report waiting, in elapsed time. */
  readonly lateMs: number;
}
