import type { Ledger } from "../../api/health/notices/tracker.ts";
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import type { Notice } from "../../lib/docker-api/notify-types.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Store } from "../../manager/store/store.ts";
import { deliveryAfter } from "../../model/delivery.ts";
import type { Receiver, ReportedFinding } from "../../proto/generated.ts";
import type { Keeper } from "./outbox.ts";

/** How long a notification waits for its ledger to be saved. */
const WRITE_LIMIT_MS = 3_000;

interface KeeperModules {
  readonly store: Pick<Store, "update">;
  readonly clock: Clock;
  /** Whether this manager still leads in the term in which the ledger was read. */
  readonly isLeading: () => boolean;
}

function toStored({ State, Code, Level, Subject, Cause, Evidence, Next }: Notice): ReportedFinding {
  return {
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

/** Keeps a ledger in its receiver's object, where the next leader finds it. Writes only what has changed. */
export function storeKeeper(
  { id, open, queue }: Receiver,
  { store, clock, isLeading }: KeeperModules,
): Keeper {
  /** Undefined while the outcome of a write is not known. */
  let written: Ledger | undefined = { open: open.map(toNotice), queue: queue.map(toNotice) };
  return {
    ledger: written,
    async save(ledger, result, signal) {
      const lists = ledger !== written && {
        open: ledger.open.map(toStored),
        queue: ledger.queue.map(toStored),
      };
      written = undefined;
      using limit = deadline(clock, WRITE_LIMIT_MS, signal);
      await store.update((tx) => {
        if (!isLeading()) throw new SwarmError("not-leader", "this manager no longer leads");
        const stored = tx.view.receiver.get(id);
        if (!stored) return;
        const delivery =
          result === undefined
            ? stored.delivery
            : deliveryAfter(stored.delivery, result, clock.now());
        if (lists || delivery !== stored.delivery)
          tx.update("receiver", { ...stored, ...lists, delivery });
      }, limit.signal);
      written = ledger;
    },
  };
}
