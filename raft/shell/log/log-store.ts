import type { Entry, HardState, LogPoint } from "../../core/types.ts";

/** Size of the entries kept in memory, so that the core can read them synchronously. */
export const LOG_CACHE_BYTES = 64 * 1024 * 1024;

/**
 * Maximum number of waiting writes and compactions. Callers that append, take snapshots or compact wait for each
 * operation before the next, so that more than a few at once indicate a bug in the caller.
 */
export const WAITING_WRITES_MAX = 64;

/**
 * The snapshot at the beginning of the log. `data` describes it (configuration, members, file). It is opaque to the
 * store, which only guarantees to keep it together with the log that it belongs to.
 */
export interface SnapshotPoint extends LogPoint {
  readonly data: Uint8Array;
}

/** One atomic write: all of it becomes durable, or none. */
export interface LogWrite {
  /** Contiguous. They replace all existing entries from the first one's index on. */
  readonly entries: readonly Entry[];
  /** Null keeps the current one. */
  readonly hardState: HardState | null;
  /**
   * Null keeps the current one. The log is kept if it contains the snapshot's last entry with the same term.
   * Otherwise it is discarded, because it is not the history that the snapshot ends. A snapshot that is older
   * than the stored one changes nothing: a newer one was installed while it was being taken. One at the same index replaces it.
   */
  readonly snapshot: SnapshotPoint | null;
}

/**
 * The durable log, hard state and snapshot description of one member. Reads are answered from memory and show only
 * durable data. Writes are queued and take effect in order. A failed write breaks the store for good, because the
 * kernel may have dropped the data that it could not write.
 */
export interface LogStore {
  /** How often this store was opened, including this time. Binds messages to one run of the member. */
  readonly boot: number;
  readonly hardState: HardState;
  /** Its index is 0 when there is no snapshot. */
  readonly snapshot: SnapshotPoint;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Term of the entry at `index`; undefined before `firstIndex - 1` and after `lastIndex`. */
  term(index: number): number | undefined;
  /**
   * Entries `lo` … `hi - 1`: at least one, and at most `maxBytes` of data. Undefined when they are no longer in
   * memory: use {@link read}.
   */
  entries(lo: number, hi: number, maxBytes: number): Entry[] | undefined;
  /** Like {@link entries}, from the disk. Resolves with undefined when `lo` was compacted away. */
  read(lo: number, hi: number, maxBytes: number): Promise<Entry[] | undefined>;
  /**
   * Resolves when the write is durable and visible.
   * @throws SwarmError `exhausted` (disk full) or `internal`; no later write succeeds then.
   *   Also `exhausted` when too many writes are waiting; then only this one is refused
   */
  write(write: LogWrite): Promise<void>;
  /**
   * Drops entries up to `through`, which the snapshot must cover. May keep a few more, because entries are stored
   * in packs.
   */
  compact(through: number): Promise<void>;
  /** Waits for queued writes and closes the files. */
  close(): Promise<void>;
}

export const EMPTY_HARD_STATE: HardState = Object.freeze({ term: 0, vote: 0, commit: 0 });

export const NO_SNAPSHOT: SnapshotPoint = Object.freeze({
  index: 0,
  term: 0,
  data: new Uint8Array(),
});
