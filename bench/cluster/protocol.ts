/** Tells a process of hollow nodes to add nodes. */
export interface JoinOrder {
  /** Their numbers, from which they get host names and addresses. */
  readonly indexes: readonly number[];
  readonly token: string;
  readonly managers: readonly string[];
  /** Where the nodes keep their files. */
  readonly directory: string;
}

/** The counters of such a process since its start. */
export interface HollowCounts {
  /** Nodes that have joined and registered. */
  nodes: number;
  /** Nodes that currently have a session. */
  connected: number;
  sessions: number;
  /** Tasks. */
  started: number;
  stopped: number;
}
