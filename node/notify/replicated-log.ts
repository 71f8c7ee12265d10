import type { NotificationLog } from "../../manager/health/notices/tracker.ts";
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import type { Notice } from "../../contract/api/notify-types.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Store } from "../../manager/store/store.ts";
import { deliveryAfter } from "../../model/delivery.ts";
import { ownerOf } from "../../model/owner.ts";
import type { Receiver, ReportedFinding } from "../../proto/generated.ts";
import type { NotificationLogStore } from "./outbox.ts";

/** How long a notification waits for the notification log to be saved. */
const WRITE_LIMIT_MS = 3_000;

interface LogStoreModules {
  readonly store: Pick<Store, "update">;
  readonly clock: Clock;
  /** Whether this manager still leads in the term in which the notification log was read. */
  readonly isLeading: () => boolean;
}

function toStored(notice: Notice, team: string): ReportedFinding {
  const { State, Code, Level, Subject, Cause, Evidence, Next } = notice;
  return {
    team,
    code: Code,
    level: Level,
    subjectKind: Subject.Kind,
    subjectId: Subject.ID,
    subjectName: Subject.Name,
    cause: Cause,
    evidence: Evidence,
    next: Next,
    resolved: State === "resolved",
  };
}

function toNotice(stored: ReportedFinding): Notice {
  const Kind = stored.subjectKind as Notice["Subject"]["Kind"];
  return {
    State: stored.resolved ? "resolved" : "new",
    Code: stored.code,
    Level: stored.level as Notice["Level"],
    Subject: { Kind, ID: stored.subjectId, Name: stored.subjectName },
    Cause: stored.cause,
    Evidence: stored.evidence,
    Next: stored.next,
  };
}

/**
 * Saves a notification log (the open findings and the queued notices) in its receiver's object in the store, where the
 * next leader finds it. Writes only what has changed.
 */
export function replicatedLogStore(
  { id, spec, open, queue }: Receiver,
  { store, clock, isLeading }: LogStoreModules,
): NotificationLogStore {
  const team = ownerOf(spec);
  const read = (all: typeof open): Notice[] => all.filter((one) => one.team === team).map(toNotice);
  /** Undefined while the outcome of a write is not known. */
  let written: NotificationLog | undefined = { open: read(open), queue: read(queue) };
  return {
    notificationLog: written,
    recordsLoss: true,
    async save(notificationLog, result, signal, lost = 0) {
      const lists = notificationLog !== written && {
        open: notificationLog.open.map((notice) => toStored(notice, team)),
        queue: notificationLog.queue.map((notice) => toStored(notice, team)),
      };
      written = undefined;
      using limit = deadline(clock, WRITE_LIMIT_MS, signal);
      await store.update((tx) => {
        if (!isLeading()) throw new SwarmError("not-leader", "this manager no longer leads");
        const stored = tx.view.receiver.get(id);
        if (!stored) return;
        const after =
          result === undefined && lost === 0
            ? stored.delivery
            : deliveryAfter(stored.delivery, result ?? "refused", clock.now());
        const delivery = after && lost > 0 ? { ...after, lost: after.lost + lost } : after;
        if (lists || delivery !== stored.delivery)
          tx.update("receiver", { ...stored, ...lists, delivery });
      }, limit.signal);
      written = notificationLog;
    },
  };
}
