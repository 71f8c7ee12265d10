/** Tells a process of hollow nodes to add some. */
export interface JoinOrder {
  /** Their numbers, from which they get host names and addresses. */
  readonly indexes: readonly number[];
  readonly token: string;
  readonly managers: readonly string[];
  /** Where the nodes keep their files. */
  readonly directory: string;
}

/** What such a process has counted since its start. */
export interface HollowCounts {
  /** Nodes that have joined and registered. */
  nodes: number;
  /** Those of them that have a session now. */
  connected: number;
  sessions: number;
  /** Tasks. */
  started: number;
  stopped: number;
}
