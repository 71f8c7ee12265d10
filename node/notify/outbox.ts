import type { Survey } from "../../api/health/notices/survey.ts";
import { Tracker, type Ledger } from "../../api/health/notices/tracker.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Finding } from "../../lib/docker-api/skep-types.ts";
import { messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import { callWebhook } from "../../lib/webhook.ts";
import { clipped, notificationOf, type Sender } from "../../model/notification.ts";
import type { Receiver } from "../../proto/generated.ts";

/** Time between two heartbeats. */
const HEARTBEAT_MS = 60_000;

/** Pause after a failed request. It doubles up to the maximum. */
const RETRY_MS = { first: 10_000, max: 60_000 };

/** Longest text of a finding that is stored and sent. */
const TEXT_CHARS_MAX = 300;

/** Where the ledger of a receiver is kept. */
export interface Keeper {
  readonly ledger: Ledger;
  /** `result` is the outcome of a request made since the last call: its error, or empty on success. */
  save(ledger: Ledger, result: string | undefined, signal: AbortSignal): Promise<void>;
}

export interface OutboxModules {
  readonly clock: Clock;
  readonly log: Logger;
  /** @default callWebhook */
  readonly call?: typeof callWebhook;
}

function shortened(finding: Finding): Finding {
  const [Cause = "", Evidence = "", Next = "", Name = ""] = [
    finding.Cause,
    finding.Evidence,
    finding.Next,
    finding.Subject.Name,
  ].map((text) => clipped(text, TEXT_CHARS_MAX));
  return { ...finding, Subject: { ...finding.Subject, Name }, Cause, Evidence, Next };
}

/**
 * Sends to one receiver. A notice is saved before it is sent and removed after it was accepted, so it may be repeated
 * but is not lost. It is sent even if it cannot be saved, since a full disk is worth a message.
 */
export class Outbox {
  readonly #receiver: Receiver;
  readonly #keeper: Keeper;
  readonly #modules: OutboxModules;
  readonly #tracker = new Tracker();
  #ledger: Ledger;
  #saved: Ledger;
  /** Time until the next request may be made. */
  #waitMs = 0;
  #failures = 0;
  #isSaveFailing = false;

  constructor(receiver: Receiver, keeper: Keeper, modules: OutboxModules) {
    this.#receiver = receiver;
    this.#keeper = keeper;
    this.#modules = modules;
    this.#ledger = this.#saved = keeper.ledger;
  }

  /** Processes a survey, `elapsedMs` after the previous one, and sends at most one request. */
  async step(
    survey: Survey,
    elapsedMs: number,
    sender: Sender,
    signal: AbortSignal,
  ): Promise<void> {
    this.#waitMs -= elapsedMs;
    if (this.#receiver.spec?.heartbeat) {
      if (this.#waitMs > 0) return;
      return this.#save(await this.#send(undefined, HEARTBEAT_MS, signal), signal);
    }
    const findings = survey.findings.map(shortened);
    this.#ledger = this.#tracker.next(this.#ledger, { ...survey, findings }, elapsedMs);
    await this.#save(undefined, signal);
    const { open, queue } = this.#ledger;
    if (queue.length === 0 || this.#waitMs > 0) return;
    const message = notificationOf(queue, sender);
    const error = await this.#send(JSON.stringify(message), 0, signal);
    if (error === "") this.#ledger = { open, queue: queue.slice(message.Findings.length) };
    await this.#save(error, signal);
  }

  async #send(body: string | undefined, pauseMs: number, signal: AbortSignal): Promise<string> {
    const { clock, log, call = callWebhook } = this.#modules;
    const { id: receiverId, url, host } = this.#receiver;
    const error = await call(url, body, clock, signal);
    if (error !== "" && this.#failures === 0)
      log.warn(
        { receiverId, host, reason: error },
        "a receiver of notifications fails; trying again",
      );
    if (error === "" && body !== undefined) log.info({ receiverId, host }, "notification sent");
    this.#waitMs =
      error === "" ? pauseMs : Math.min(RETRY_MS.first * 2 ** this.#failures, RETRY_MS.max);
    this.#failures = error === "" ? 0 : this.#failures + 1;
    return error;
  }

  async #save(result: string | undefined, signal: AbortSignal): Promise<void> {
    const ledger = this.#ledger;
    if (ledger === this.#saved && result === undefined) return;
    try {
      await this.#keeper.save(ledger, result, signal);
      this.#saved = ledger;
      this.#isSaveFailing = false;
    } catch (error) {
      signal.throwIfAborted();
      const fields = { receiverId: this.#receiver.id, reason: messageOf(error) };
      if (!this.#isSaveFailing)
        this.#modules.log.warn(fields, "the state of notifications cannot be saved; trying again");
      this.#isSaveFailing = true;
    }
  }
}
