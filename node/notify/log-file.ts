import {
  EMPTY_NOTIFICATION_LOG,
  type NotificationLog,
} from "../../manager/health/notices/tracker.ts";
import { replaceFile } from "../../lib/durable-file.ts";
import { messageOf } from "../../lib/errors.ts";
import { FIRST_FORMAT } from "../../lib/file-format.ts";
import type { Logger } from "../../lib/log.ts";
import { readJsonSync } from "../../lib/stored-json.ts";
import type { NotificationLogStore } from "./outbox.ts";

/**
 * Notification logs by the ID of their receiver (a webhook). A log has the findings that were reported and are still
 * open, and the queue of notices to send.
 */
type NotificationLogs = Record<string, NotificationLog>;

const hasEntries = ({ open, queue }: NotificationLog): boolean => open.length + queue.length > 0;

/** A file for the notification logs that cannot be in the store, because they are written without a quorum. It contains no URL. */
export class NotificationLogFile {
  readonly #path: string;
  readonly #logs = new Map<string, NotificationLog>();
  #writing: Promise<unknown> = Promise.resolve();

  /** A damaged file counts as empty: it must not prevent notifications. */
  constructor(path: string, log: Logger) {
    this.#path = path;
    try {
      const { ledgers = {} } =
        readJsonSync<{ readonly ledgers?: NotificationLogs }>(path, { advice: "It starts over" }) ??
        {};
      for (const [id, notificationLog] of Object.entries(ledgers))
        if (hasEntries(notificationLog)) this.#logs.set(id, notificationLog);
    } catch (error) {
      log.warn({ path, reason: messageOf(error) }, "the state of notifications cannot be read");
    }
  }

  /** The store for one receiver's notification log. Delivery results are not recorded. */
  logStore(receiverId: string): NotificationLogStore {
    let written = this.#logs.get(receiverId) ?? EMPTY_NOTIFICATION_LOG;
    return {
      notificationLog: written,
      save: async (notificationLog) => {
        if (notificationLog === written) return;
        if (hasEntries(notificationLog)) this.#logs.set(receiverId, notificationLog);
        else this.#logs.delete(receiverId);
        await this.#write();
        written = notificationLog;
      },
    };
  }

  #write(): Promise<void> {
    const text = JSON.stringify({
      version: FIRST_FORMAT,
      ledgers: Object.fromEntries(this.#logs),
    });
    const done = this.#writing.then(() => replaceFile(this.#path, `${text}\n`));
    this.#writing = done.catch(() => {}); // the next write only waits for its end
    return done;
  }
}
