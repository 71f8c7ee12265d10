/** The unencrypted description of a backup. */
export interface BackupOrigin {
  readonly clusterId: string;
  /** Milliseconds since the epoch. */
  readonly takenAtMs: number;
  /** The manager that made the backup. */
  readonly nodeId: string;
  readonly hostname: string;
  /** Addresses of the managers, `host:port`. */
  readonly managers: readonly string[];
  /** Raft index of the last change in the backup. */
  readonly index: number;
  /**
   * Whether the backup contains everything that was committed when it was made. Without a quorum this is unknown;
   * the backup then contains the state of one manager.
   */
  readonly isCurrent: boolean;
}

export interface BackupSummary extends BackupOrigin {
  /** Number of objects of each kind: node, service, task … */
  readonly objects: Readonly<Record<string, number>>;
}
