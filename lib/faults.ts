/** What keeps failing in this process because of a fault of its own. `swarm doctor` shows it. */
import { AutoResetEvent } from "./auto-reset-event.ts";
import type { Clock } from "./clock.ts";
import { isErrnoException } from "./errno.ts";
import { errorText } from "./error-text.ts";
import { hasReason, isRetryable, isSwarmError } from "./errors.ts";

export const FAULTS_MAX = 100;

/**
 * A fault is no longer listed once its work has not failed for twice the longest interval between its failures, plus
 * this margin.
 */
const QUIET_MS = 10_000;

/**
 * The `everyMs` for failing requests, which have no retry interval of their own. It keeps their fault listed long
 * enough for a user to run `swarm doctor` afterwards.
 */
export const REQUESTS_APART_MS = 30_000;

/** How many failures without a success make a fault, and how far apart they may be. */
const STREAKS = {
  fault: { times: 3, apartMs: 15 * 60_000 },
  // A busy swarm has conflicts now and then, but not without a break.
  conflict: { times: 30, apartMs: 10_000 },
} as const;

/** Node's own errors for a peer that has hung up, and for an aborted call. They have no `errno`. */
const CUT_OFF_CODES = ["ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE", "ABORT_ERR"];

export interface Work {
  /** The name of a loop, or of a kind of request. */
  readonly loop: string;
  /** The kind and id of the one object that it fails for. @default none */
  readonly kind?: string;
  readonly id?: string;
  /** The pause between attempts, if that is long. @default as observed */
  readonly everyMs?: number;
}

export interface Fault extends Required<Omit<Work, "everyMs">> {
  /** By the wall clock. */
  readonly sinceMs: number;
  readonly times: number;
  /** The last one. */
  readonly error: string;
}

interface Streak extends Fault {
  readonly isLong: boolean;
  /** Monotonic. */
  readonly lastMs: number;
  readonly pauseMs: number;
}

/**
 * Classifies an error. Expected errors do not count as faults, because they are transient or another check of `swarm
 * doctor` reports them: no leader, a node that does not answer, a full disk.
 */
export function natureOf(error: unknown): "expected" | keyof typeof STREAKS {
  if (hasReason(error, "too-large")) return "fault";
  if (isSwarmError(error, "out-of-sequence", "not-found")) return "conflict";
  const isExpected =
    isRetryable(error) ||
    isSwarmError(error, "cancelled", "unimplemented") ||
    hasReason(error, "quota-exceeded") ||
    isErrnoException(error, "ENOSPC", "EDQUOT", "EROFS", "EIO");
  return isExpected ? "expected" : "fault";
}

function keyOf({ loop, kind = "", id = "" }: Work): string {
  return `${loop} ${kind} ${id}`;
}

/** Has no timer: a fault that is not repeated, such as that of a removed object, is left out when the list is read. */
export class Faults {
  readonly clock: Clock;
  /**
   * Set whenever work fails and has failed often enough to be a fault. Its only waiter is the loop that reports faults
   * as conditions of the node (node/fault-conditions.ts).
   */
  readonly repeated = new AutoResetEvent();
  readonly #streaks = new Map<string, Streak>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** The oldest first. */
  get list(): readonly Fault[] {
    return [...this.#streaks.values()]
      .filter((streak) => this.#isShown(streak))
      .map(({ loop, kind, id, sinceMs, times, error }) => ({
        loop,
        kind,
        id,
        sinceMs,
        times,
        error,
      }));
  }

  /** Notes a failure, unless its error is expected. Returns how often the work has failed in a row. */
  failed(work: Work, error: unknown): number {
    const nature = natureOf(error);
    if (nature === "expected") return 0;
    const { loop, kind = "", id = "", everyMs = 0 } = work;
    const rule = STREAKS[nature];
    const lastMs = this.clock.monotonic();
    const known = this.#streaks.get(keyOf(work));
    const before = known && lastMs - known.lastMs <= rule.apartMs + everyMs ? known : undefined;
    const times = (before?.times ?? 0) + 1;
    const streak: Streak = {
      loop,
      kind,
      id,
      sinceMs: before?.sinceMs ?? this.clock.now(),
      times,
      error: errorText(error),
      isLong: times >= rule.times || before?.isLong === true,
      lastMs,
      pauseMs: Math.max(everyMs, before ? Math.max(before.pauseMs, lastMs - before.lastMs) : 0),
    };
    if (known || this.#makeRoom()) this.#streaks.set(keyOf(work), streak);
    if (streak.isLong) this.repeated.set();
    return times;
  }

  /**
   * Like {@link failed}, but counts only bugs: `internal` errors and unexpected exceptions. For work that can also fail
   * in normal operation, because a peer refuses it, a connection closes or a system call fails.
   */
  caught(work: Work, error: unknown): void {
    const isBug = isSwarmError(error)
      ? error.code === "internal"
      : !isErrnoException(error) && !isErrnoException(error, ...CUT_OFF_CODES);
    if (isBug) this.failed(work, error);
  }

  passed(work: Work): void {
    if (this.#streaks.size > 0) this.#streaks.delete(keyOf(work));
  }

  /**
   * Forgets all failures, for when this process stops doing some work, as at the end of its leadership. Work that it
   * still does becomes a fault again if it keeps failing.
   */
  clear(): void {
    this.#streaks.clear();
  }

  #isShown({ isLong, lastMs, pauseMs }: Streak): boolean {
    return isLong && this.clock.monotonic() - lastMs < 2 * pauseMs + QUIET_MS;
  }

  /** Streaks that go on keep their place. If many objects took each other's, none would ever get long. */
  #makeRoom(): boolean {
    if (this.#streaks.size < FAULTS_MAX) return true;
    for (const [key, streak] of this.#streaks)
      if (!this.#isShown({ ...streak, isLong: true })) return this.#streaks.delete(key);
    return false;
  }
}

export interface WithFaults {
  /**
   * Where failures are recorded. A loop skips a failing object only if it can record the failure here.
   * @default nothing is recorded, and the error of one object ends its whole loop
   */
  readonly faults?: Faults | undefined;
}
