import { cancelled } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { fetchFailure, replyText } from "../../lib/reply.ts";
import { backoffMs, type Backoff } from "../../lib/retry.ts";
import {
  readTraceparent,
  traceparentOf,
  type RequestTracer,
  type Span,
  type TracedRequest,
} from "../../lib/tracer.ts";
import { exportRequest, SPAN_BYTES, type Attributes } from "./otlp.ts";
import { isSampled } from "./sampler.ts";
import type { TraceSettings } from "./settings.ts";

/** Maximum queued spans; further ones are dropped. */
export const SPANS_MAX = 8_192;
/** Spans in one request: encoding them takes a few milliseconds. */
const BATCH_MAX = 512;
/** How long spans are collected before a request. */
const PERIOD_MS = 1_000;
/** The pauses after failed requests. */
const PAUSE: Backoff = { firstMs: PERIOD_MS, maxMs: 60_000, factor: 2 };
/** How long the collector may take to answer. */
const ANSWER_MS = 10_000;
/** How long a stopping swarmd tries to send the last spans. */
const LAST_MS = 1_000;

const REPLY_BYTES_MAX = 64 << 10;
/** Length of a trace's id, bytes. */
const TRACE_BYTES = 16;

/** Replies after which the same request may succeed later, as OTLP defines them. */
const BUSY: readonly number[] = [429, 502, 503, 504];

export interface ExporterModules extends BaseModules {
  readonly version: string;
  readonly hostname: string;
}

export interface SpanCounts {
  readonly sent: number;
  readonly dropped: number;
}

/** The number of rejected spans in a partially successful request. */
async function rejectedIn(response: Response): Promise<number> {
  try {
    const { partialSuccess } = JSON.parse(await replyText(response, REPLY_BYTES_MAX)) as {
      readonly partialSuccess?: { readonly rejectedSpans?: string | number };
    };
    return Number(partialSuccess?.rejectedSpans ?? 0) || 0;
  } catch {
    return 0; // It has taken them, whatever it says. Some collectors answer with an empty body.
  }
}

/** The outcome of a batch: the number of rejected spans, or that it must be retried. */
type Outcome = number | "again";

/** Sends spans to an OpenTelemetry collector, in batches. It never blocks: spans are dropped when the queue is full. */
export class TraceExporter implements RequestTracer {
  readonly #settings: TraceSettings;
  readonly #modules: ExporterModules;
  readonly #wakeup = new AutoResetEvent();
  readonly #life = new AbortController();
  readonly #running: Promise<void>;
  readonly #resource: Attributes;
  #waiting: Span[] = [];
  #sent = 0;
  #dropped = 0;
  /** How long a busy collector asked to wait; 0 = it did not say. */
  #askedPauseMs = 0;
  /** Whether the last request failed, so that each outage is logged once. */
  #isFailing = false;

  constructor(settings: TraceSettings, modules: ExporterModules) {
    this.#settings = settings;
    this.#modules = modules;
    const { version, hostname } = modules;
    this.#resource = { "service.version": version, "host.name": hostname, ...settings.resource };
    this.#running = this.#run(this.#life.signal);
  }

  get counts(): SpanCounts {
    return { sent: this.#sent, dropped: this.#dropped };
  }

  begin(traceparent: string | undefined): TracedRequest | undefined {
    const { random } = this.#modules;
    const newId = (bytes: number): string => Buffer.from(random.bytes(bytes)).toString("hex");
    const client = traceparent === undefined ? undefined : readTraceparent(traceparent);
    const traceId = client?.traceId ?? newId(TRACE_BYTES);
    if (!isSampled(this.#settings.sampler, traceId, client)) return undefined;
    const own = traceparentOf({ traceId, spanId: newId(SPAN_BYTES) });
    return { traceparent: own, clientSpanId: client?.spanId };
  }

  add(span: Span): void {
    if (this.#waiting.length >= SPANS_MAX) {
      this.#dropped++;
      return;
    }
    this.#waiting.push(span);
    if (this.#waiting.length === 1) this.#wakeup.set();
  }

  /** Flushes the queue, for at most a second. */
  async close(): Promise<void> {
    this.#life.abort(cancelled("swarmd stops"));
    this.#wakeup.set();
    await this.#running;
    const { signal } = new AbortController();
    using limit = deadline(this.#modules.clock, LAST_MS, signal);
    await this.#flush(limit.signal);
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    for (let failures = 0; !signal.aborted;) {
      if (this.#waiting.length === 0) await this.#wakeup.wait();
      try {
        const pauseMs = failures === 0 ? PERIOD_MS : backoffMs(PAUSE, failures - 1, random);
        await sleep(clock, Math.max(pauseMs, this.#askedPauseMs), signal);
      } catch {
        return; // closed
      }
      failures = (await this.#flush(signal)) ? 0 : failures + 1;
    }
  }

  /** Sends batches until the queue is empty; false if one must be retried. */
  async #flush(signal: AbortSignal): Promise<boolean> {
    while (this.#waiting.length > 0 && !signal.aborted) {
      const batch = this.#waiting.slice(0, BATCH_MAX);
      const outcome = await this.#send(batch, signal);
      if (outcome === "again") return false;
      this.#waiting = this.#waiting.slice(batch.length);
      this.#dropped += outcome;
      this.#sent += batch.length - outcome;
    }
    return true;
  }

  async #send(batch: readonly Span[], parent: AbortSignal): Promise<Outcome> {
    const { url, headers } = this.#settings;
    const { clock, version } = this.#modules;
    this.#askedPauseMs = 0;
    using limit = deadline(clock, ANSWER_MS, parent);
    try {
      const response = await fetch(url, {
        method: "POST",
        redirect: "manual",
        headers: {
          "user-agent": `skep/${version}`,
          ...headers,
          "content-type": "application/json",
        },
        body: exportRequest(this.#resource, batch),
        signal: limit.signal,
      });
      if (response.ok) {
        const rejected = Math.min(await rejectedIn(response), batch.length);
        if (rejected > 0) this.#warn(`it left out ${rejected} of ${batch.length} spans`);
        else this.#isFailing = false;
        return rejected;
      }
      await response.body?.cancel();
      this.#warn(`it answers with status ${response.status}`);
      if (!BUSY.includes(response.status)) return batch.length;
      const seconds = Number(response.headers.get("retry-after"));
      this.#askedPauseMs = Math.min(seconds * 1000 || 0, PAUSE.maxMs);
      return "again";
    } catch (error) {
      if (!parent.aborted) this.#warn(fetchFailure(error));
      return "again";
    }
  }

  #warn(reason: string): void {
    const { log } = this.#modules;
    const fields = { collector: new URL(this.#settings.url).origin, reason };
    if (!this.#isFailing) log.warn(fields, "the collector does not take all traces");
    this.#isFailing = true;
  }
}
