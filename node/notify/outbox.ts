import type { AlertInput } from "../../manager/health/notices/alert-input.ts";
import {
  OPEN_MAX,
  Tracker,
  withoutOpen,
  type NotificationLog,
} from "../../manager/health/notices/tracker.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import type { Notice } from "../../contract/api/notify-types.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import { messageOf } from "../../lib/errors.ts";
import { callWebhook, type Outcome } from "../../contract/webhook.ts";
import { bodyOf, clipped, notificationOf, type Sender } from "../../model/notification.ts";
import { targetOf } from "../../model/receiver.ts";
import type { Receiver } from "../../proto/generated.ts";

const HEARTBEAT_MS = 60_000;

/** Pause after a failed request. It doubles up to the maximum, unless the receiver asks for more. */
const RETRY_MS = { first: 10_000, max: 60_000, askedMax: 600_000 };

/**
 * A notice (the news that a finding is new or resolved) is dropped after the receiver has refused it this many times as
 * the only notice of a message.
 */
const REFUSALS_MAX = 3;

const TEXT_CHARS_MAX = 300;

/** The outcome of a request made since the last save, if any: its error, or empty on success. */
type Result = string | undefined;

/**
 * Where a receiver's notification log is saved: the findings that were reported and are still open, and the queue of
 * notices to send.
 */
export interface NotificationLogStore {
  readonly notificationLog: NotificationLog;
  save(
    notificationLog: NotificationLog,
    result: Result,
    signal: AbortSignal,
    lost?: number,
  ): Promise<void>;
  /** Whether `save` records `lost`, the number of notices given up. If not, none is given up. */
  readonly recordsLoss?: boolean;
}

export interface OutboxModules extends Pick<BaseModules, "clock" | "log" | "faults"> {
  /** @default callWebhook */
  readonly call?: typeof callWebhook;
}

function shortened(finding: Finding): Finding {
  const clip = (text: string): string => clipped(text, TEXT_CHARS_MAX);
  const { Subject, Cause, Evidence, Next } = finding;
  const texts = { Cause: clip(Cause), Evidence: clip(Evidence), Next: clip(Next) };
  return { ...finding, Subject: { ...Subject, Name: clip(Subject.Name) }, ...texts };
}

/**
 * Sends to one receiver. A notice is saved before it is sent and removed after it was accepted, so it may be repeated
 * but is lost only if the receiver keeps refusing it. It is sent even if it cannot be saved, since a full disk is worth a message.
 */
export class Outbox {
  readonly receiver: Receiver;
  readonly #logStore: NotificationLogStore;
  readonly #modules: OutboxModules;
  readonly #tracker = new Tracker();
  #notificationLog: NotificationLog;
  #saved: NotificationLog;
  /** Time until the next request may be made. */
  #waitMs = 0;
  #failures = 0;
  /** After a refusal, the most notices that the next message may have. */
  #noticesMax: number | undefined;
  /** How often the first notice was refused alone. */
  #refusals = 0;
  /** The findings that were given up since the receiver last accepted a message. */
  #unheard: readonly Notice[] = [];
  /** Notices that were given up, until that is saved. */
  #lost = 0;
  #isSaveFailing = false;

  constructor(receiver: Receiver, logStore: NotificationLogStore, modules: OutboxModules) {
    this.receiver = receiver;
    this.#logStore = logStore;
    this.#modules = modules;
    this.#notificationLog = this.#saved = logStore.notificationLog;
  }

  /** Processes the result of a health examination, `elapsedMs` after the previous one, and sends at most one request. */
  async step(
    input: AlertInput,
    elapsedMs: number,
    sender: Sender,
    signal: AbortSignal,
  ): Promise<void> {
    this.#waitMs -= elapsedMs;
    if (this.receiver.spec?.heartbeat) {
      if (this.#waitMs > 0) return;
      return this.#save((await this.#send(undefined, HEARTBEAT_MS, signal)).error, signal);
    }
    const findings = input.findings.map(shortened);
    this.#notificationLog = this.#tracker.next(
      this.#notificationLog,
      { ...input, findings },
      elapsedMs,
    );
    await this.#save(undefined, signal);
    const { queue } = this.#notificationLog;
    if (queue.length === 0 || this.#waitMs > 0) return;
    const format = this.receiver.spec?.format;
    const message = notificationOf(queue.slice(0, this.#noticesMax), sender, format);
    const { error, isRefused } = await this.#send(bodyOf(message, format), 0, signal);
    if (error === "") this.#onAccepted(message.Findings.length);
    if (isRefused) this.#onRefused(message.Findings);
    await this.#save(error, signal);
  }

  /**
   * Dequeues the accepted notices. The receiver may have refused everything for a while, so the findings whose notices
   * were dropped count as unreported again, and are sent anew if they persist.
   */
  #onAccepted(sent: number): void {
    this.#notificationLog = withoutOpen(this.#notificationLog, this.#unheard);
    this.#unheard = [];
    this.#dequeue(sent);
  }

  /** The message may be too long, or one of its notices unacceptable. Halving it finds out which. */
  #onRefused(sent: readonly Notice[]): void {
    this.#noticesMax = Math.ceil(sent.length / 2);
    if (sent.length > 1) {
      this.#waitMs = 0;
      this.#failures = 0;
      return;
    }
    if (++this.#refusals < REFUSALS_MAX || !this.#logStore.recordsLoss) return;
    this.#modules.log.error({ receiverId: this.receiver.id }, "notification given up");
    this.#lost++;
    this.#unheard = [...this.#unheard, ...sent].slice(-OPEN_MAX);
    this.#dequeue(1);
  }

  #dequeue(notices: number): void {
    this.#notificationLog = {
      ...this.#notificationLog,
      queue: this.#notificationLog.queue.slice(notices),
    };
    this.#noticesMax = undefined;
    this.#refusals = 0;
    this.#waitMs = 0;
  }

  async #send(body: string | undefined, pauseMs: number, signal: AbortSignal): Promise<Outcome> {
    const { clock, log, call = callWebhook } = this.#modules;
    const { id: receiverId, host } = this.receiver;
    const outcome = await call(targetOf(this.receiver), body, clock, signal);
    const { error, retryAfterMs = 0 } = outcome;
    if (error !== "" && this.#failures === 0)
      log.warn(
        { receiverId, host, reason: error },
        "a receiver of notifications fails; trying again",
      );
    if (error === "" && body !== undefined) log.info({ receiverId, host }, "notification sent");
    const backoffMs = Math.min(RETRY_MS.first * 2 ** this.#failures, RETRY_MS.max);
    const askedMs = Math.min(retryAfterMs, RETRY_MS.askedMax);
    this.#waitMs = error === "" ? pauseMs : Math.max(backoffMs, askedMs);
    this.#failures = error === "" ? 0 : this.#failures + 1;
    return outcome;
  }

  async #save(result: Result, signal: AbortSignal): Promise<void> {
    const notificationLog = this.#notificationLog;
    if (notificationLog === this.#saved && result === undefined) return;
    try {
      await this.#logStore.save(notificationLog, result, signal, this.#lost);
      this.#saved = notificationLog;
      this.#lost = 0;
      this.#isSaveFailing = false;
    } catch (error) {
      signal.throwIfAborted();
      const fields = { receiverId: this.receiver.id, reason: messageOf(error) };
      if (!this.#isSaveFailing)
        this.#modules.log.warn(fields, "the state of notifications cannot be saved; trying again");
      this.#isSaveFailing = true;
      this.#modules.faults?.caught(
        { loop: "notifications", kind: "receiver", id: this.receiver.id },
        error,
      );
    }
  }
}
