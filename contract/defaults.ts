/** Port of a manager's control API. */
export const MANAGER_PORT = 2377;

/** Port on which managers serve people and programs with tokens. */
export const ACCESS_PORT = 2376;

/**
 * Values of settings that the user leaves out, the same as in swarm mode. Specs are stored as given, so readers of
 * a setting must apply these defaults.
 */
export const DEFAULTS = {
  /** Time between the stop signal and the kill. */
  stopGraceMs: 10_000,
  restartDelayMs: 5_000,
  updateMonitorMs: 5_000,
  /** How long an updated task may take to reach the running state. */
  updateDeadlineMs: 600_000,
  healthIntervalMs: 30_000,
  healthTimeoutMs: 30_000,
  healthStartIntervalMs: 5_000,
  healthRetries: 3,
  probeIntervalMs: 10_000,
  probeTimeoutMs: 2_000,
  probeRetries: 3,
  /** Number of ended tasks kept for each slot. */
  taskHistoryLimit: 5,
  heartbeatPeriodMs: 5_000,
  backupCommandMs: 3_600_000,
  /** Scheduled backups that are kept of each volume. */
  volumeBackupsKept: 7,
  /** The schedule of a swarm that has none of its own, in UTC. */
  backupSchedule: "0 3 * * *",
  /** Default backups of the swarm's state that each manager keeps. */
  stateBackupsKept: 7,
  /** How old an off-site copy must be before it expires. */
  offsiteMinAgeMs: 7 * 24 * 3_600_000,
  /** How long a task may be paused for a backup. */
  backupPauseMs: 60_000,
  /**
   * How long a node may be silent before it is down, and stateless replicas are replaced. It is also the shortest grace
   * period.
   */
  statelessGraceMs: 3_000,
  /** The grace period of other tasks, in heartbeat periods. Docker waits three, and then the restart delay. */
  statefulGraceHeartbeats: 4,
  /** How long a node keeps its tasks and their traffic after swarmd has announced its restart. */
  restartGraceMs: 120_000,
  /** How long tasks with data on a machine wait for it after it was shut down. */
  rebootGraceMs: 300_000,
  certificateExpiryMs: 90 * 24 * 3_600_000,
  /** Interval of automatic rebalancing, if it is enabled. */
  rebalanceIntervalMs: 600_000,
  /** How long a node must have been ready before tasks are moved there. */
  rebalanceWarmUpMs: 300_000,
  /** How long nodes may take to come back after a restore before their tasks are replaced. */
  restoredNodeGraceMs: 300_000,
  /** How long fewer tasks must have been enough before an autoscaled service is scaled down. */
  autoscaleCoolDownMs: 300_000,
  managerPort: MANAGER_PORT,
  listenAddr: `0.0.0.0:${MANAGER_PORT}`,
  /** UDP port of overlay traffic (RFC 7348 §5). */
  dataPathPort: 4789,
  /** TCP port at which a node receives images and volumes from other nodes. */
  transferPort: 4791,
  addressPools: ["10.0.0.0/8", "172.16.0.0/12"],
  /** Prefix length of each overlay's subnet. */
  subnetBits: 24,
  raft: {
    snapshotInterval: 10_000,
    keepOldSnapshots: 0,
    logEntriesForSlowFollowers: 500,
    heartbeatTick: 1,
    electionTick: 10,
  },
} as const;
