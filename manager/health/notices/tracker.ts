import type { Notice } from "../../../contract/api/notify-types.ts";
import type { Finding } from "../../../contract/api/skep-types.ts";
import type { AlertInput } from "./alert-input.ts";

/** How long a finding must be gone before it is resolved. It doubles each time the finding returns, up to the maximum. */
const QUIET_MS = { first: 30_000, max: 16 * 60_000 };

/**
 * A finding is reported only after it has lasted for some time (its patience). If it was absent this long, it must last
 * that full time again.
 */
const FADE_MS = 60_000;

/** A finding that was absent this long no longer counts as recurring. */
const FORGET_MS = 60 * 60_000;

/** Maximum number of open findings. Further ones wait until others are resolved. */
export const OPEN_MAX = 1_000;

/** Maximum number of queued notices. Further ones wait until the receiver has accepted some. */
export const QUEUE_MAX = 100;

/** What a receiver has been sent, and has yet to be sent. It must survive a restart or a leader change. */
export interface NotificationLog {
  /** The findings that were queued as new, and not yet as resolved. */
  readonly open: readonly Notice[];
  /** The notices that the receiver has not accepted yet, oldest first. */
  readonly queue: readonly Notice[];
}

export const EMPTY_NOTIFICATION_LOG: NotificationLog = { open: [], queue: [] };

/** The recent history of one finding. */
interface Course {
  /** Whether it was present in the last examination that checked it. */
  isPresent: boolean;
  /** The fraction that has passed of its patience, which is the time that a finding must last before it is reported. */
  lasted: number;
  /** Whether its level was ever broken while it lasted. The level of a crash loop changes all the time. */
  wasBroken: boolean;
  /** How long its level has continuously been broken, as a fraction of twice its patience. */
  lastedBroken: number;
  goneMs: number;
  quietMs: number;
}

function keyOf({ Code, Subject: { Kind, ID, Name } }: Finding): string {
  return `${Code} ${Kind} ${ID || Name}`;
}

/**
 * The finding about a replica that waits for its data changes between these codes when the replica's task is replaced.
 */
const OF_WAITS: ReadonlySet<string> = new Set(["task-on-down-node", "tasks-unscheduled"]);

/** The key of the finding, or that of the open notice which has reported the same wait under its other code. */
function keyAmong(open: ReadonlyMap<string, Notice>, finding: Finding): string {
  const keys = OF_WAITS.has(finding.Code)
    ? [...OF_WAITS].map((Code) => keyOf({ ...finding, Code }))
    : [];
  return keys.find((key) => open.get(key)?.Cause === finding.Cause) ?? keyOf(finding);
}

/**
 * A site (a domain that the proxy serves) shows only its worst problem. So a reported problem that a `broken` one has
 * displaced is hidden, not resolved.
 */
function isHidden(told: Finding, { findings }: AlertInput): boolean {
  const isOfSite = ({ Code, Subject }: Finding): boolean =>
    /^(site|proxy)-/.test(Code) && Subject.ID === told.Subject.ID;
  return isOfSite(told) && findings.some((one) => isOfSite(one) && one.Level === "broken");
}

/** The notification log in which the findings of `notices` count as not reported. */
export function withoutOpen(
  { open, queue }: NotificationLog,
  notices: readonly Notice[],
): NotificationLog {
  const keys = new Set(notices.filter(({ State }) => State === "new").map(keyOf));
  return { queue, open: open.filter((notice) => !keys.has(keyOf(notice))) };
}

/** Allows for the rounding of sums of fractions. */
const isWhole = (part: number): boolean => part > 0.999;

/** Decides when findings count as new and as resolved, so that short and flapping ones cause few messages or none. */
export class Tracker {
  readonly #courses = new Map<string, Course>();

  /**
   * The notification log after an examination `elapsedMs` after the last one; `notificationLog` itself if there is
   * nothing to report.
   */
  next(notificationLog: NotificationLog, input: AlertInput, elapsedMs: number): NotificationLog {
    const open = new Map(notificationLog.open.map((notice) => [keyOf(notice), notice]));
    const present = new Map<string, Finding>();
    for (const finding of input.findings) {
      const key = keyAmong(open, finding);
      if (!present.has(key)) present.set(key, finding);
    }
    const queue = [...notificationLog.queue];
    let isChanged = false;
    for (const [key, finding] of present) {
      const patienceMs = input.patienceMs(finding);
      const course = this.#seen(key, finding, patienceMs === 0 ? 1 : elapsedMs / patienceMs);
      if (patienceMs === 0) course.lasted = 1;
      const told = open.get(key);
      const isDue = told
        ? told.Level !== "broken" && isWhole(course.lastedBroken)
        : isWhole(course.lasted) && open.size < OPEN_MAX;
      if (!isDue || queue.length >= QUEUE_MAX) continue;
      const { Subject, Cause, Evidence, Next } = finding;
      const { Code } = told ?? finding;
      const Level = course.wasBroken ? "broken" : finding.Level;
      const notice: Notice = { State: "new", Code, Level, Subject, Cause, Evidence, Next };
      queue.push(notice);
      open.set(key, { ...notice, Evidence: "", Next: "" });
      isChanged = true;
    }
    for (const key of new Set([...open.keys(), ...this.#courses.keys()])) {
      if (present.has(key)) continue;
      const told = open.get(key);
      if (told && (!input.isChecked(told) || isHidden(told, input))) continue;
      const course = this.#missed(key, elapsedMs);
      if (!told && course.goneMs >= FORGET_MS) this.#courses.delete(key);
      if (!told || course.goneMs < course.quietMs || queue.length >= QUEUE_MAX) continue;
      // A note reports an event, which is not undone when the doctor stops showing it.
      if (told.Level !== "note") queue.push({ ...told, State: "resolved" });
      open.delete(key);
      Object.assign(course, {
        lasted: 0,
        wasBroken: false,
        quietMs: Math.min(2 * course.quietMs, QUIET_MS.max),
      });
      isChanged = true;
    }
    return isChanged ? { open: [...open.values()], queue } : notificationLog;
  }

  #courseOf(key: string, isPresent: boolean): Course {
    const course = this.#courses.get(key) ?? {
      isPresent: !isPresent,
      lasted: 0,
      wasBroken: false,
      lastedBroken: 0,
      goneMs: 0,
      quietMs: QUIET_MS.first,
    };
    this.#courses.set(key, course);
    return course;
  }

  /** Records that the finding is present. Time counts only if it was also present in the previous examination. */
  #seen(key: string, { Level }: Finding, part: number): Course {
    const course = this.#courseOf(key, true);
    const counted = course.isPresent ? part : 0;
    const isBroken = Level === "broken";
    course.lasted = Math.min(1, course.lasted + counted);
    course.lastedBroken = isBroken ? course.lastedBroken + counted / 2 : 0;
    course.wasBroken ||= isBroken;
    course.goneMs = 0;
    course.isPresent = true;
    return course;
  }

  #missed(key: string, elapsedMs: number): Course {
    const course = this.#courseOf(key, false);
    if (!course.isPresent) course.goneMs += elapsedMs;
    course.lasted = Math.max(0, course.lasted - elapsedMs / FADE_MS);
    course.lastedBroken = 0;
    course.wasBroken &&= course.lasted > 0;
    course.isPresent = false;
    return course;
  }
}
