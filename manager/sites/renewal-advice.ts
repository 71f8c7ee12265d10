/** Asks the authority when it wants each certificate renewed (ARI, RFC 9773), which may be early before it revokes one. */
import { lookIn } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import type { ProxySpec, SiteCertificate } from "../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import { BusyAuthority, type Advice, type AskAdvice } from "./authority.ts";
import { advised, askedWaitMs } from "./renewal.ts";
import { hostsOf, proxyOf } from "./site-lookup.ts";

const HOUR_MS = 3_600_000;

/**
 * The interval between two requests about a certificate, and the bounds for an interval that the authority asks for
 * (RFC 9773 §4.3.2).
 */
const ASK_MS = 12 * HOUR_MS;
const ASK_MIN_MS = 60_000;
const ASK_MAX_MS = 24 * HOUR_MS;
const ASK_AFTER_FAILURE_MS = HOUR_MS;

export interface AdviceModules extends WithStore<"clock" | "log"> {
  readonly askAdvice: AskAdvice;
}

class RenewalAdvice implements Controller {
  readonly kinds = ["proxy", "siteCertificate"] as const;
  readonly #modules: AdviceModules;
  /**
   * When to ask about each certificate chain, by the monotonic clock. A new certificate is due at once (RFC 9773
   * §4.3), and so are all under a new leader.
   */
  #dueAt = new Map<string, number>();

  constructor(modules: AdviceModules) {
    this.#modules = modules;
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    const proxy = proxyOf(store.view);
    if (!proxy?.spec.acmeDirectory) return undefined;
    const records = hostsOf(store.view, proxy).flatMap(({ name, isOwn, leavesTls }) => {
      const record = store.view.siteCertificate.get(name);
      return !isOwn && !leavesTls && record?.issuer === proxy.spec.acmeDirectory ? [record] : [];
    });
    this.#dueAt = new Map(records.map(({ chain }) => [chain, this.#dueAt.get(chain) ?? -Infinity]));
    for (const record of records) {
      if ((this.#dueAt.get(record.chain) ?? -Infinity) > clock.monotonic()) continue;
      const waitMs = await this.#ask(record, proxy.spec, signal);
      this.#dueAt.set(record.chain, clock.monotonic() + waitMs);
    }
    if (records.length === 0) return undefined;
    return lookIn(clock, clock.now() + Math.min(...this.#dueAt.values()) - clock.monotonic());
  }

  /**
   * Asks for the certificate's renewal window, and stores the resulting time of renewal. Returns the wait until the
   * next request.
   */
  async #ask(
    { id, chain, expiresAtMs }: SiteCertificate,
    spec: ProxySpec,
    signal: AbortSignal,
  ): Promise<number> {
    const { store, clock, log, askAdvice } = this.#modules;
    // RFC 9773 §4.3 forbids asking about an expired certificate. It stays scheduled, because the clock may be wrong.
    if (expiresAtMs <= clock.now()) return ASK_AFTER_FAILURE_MS;
    const bounded = (retryAfter: string, ownMs: number): number =>
      Math.min(Math.max(askedWaitMs(retryAfter, clock.now()) || ownMs, ASK_MIN_MS), ASK_MAX_MS);
    let advice: Advice;
    try {
      advice = await askAdvice(spec, chain, signal);
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ name: id, reason: messageOf(error) }, "no window for a renewal was given");
      return bounded(error instanceof BusyAuthority ? error.retryAfter : "", ASK_AFTER_FAILURE_MS);
    }
    const { window, retryAfter, explanation } = advice;
    if (explanation)
      log.info({ name: id, url: explanation }, "the authority explains its window for a renewal");
    await store.update((tx) => {
      const old = tx.view.siteCertificate.get(id);
      // The window applies only to the certificate that was asked about. Applied to its successor, it would cause an
      // immediate renewal.
      if (!window || old?.chain !== chain) return;
      const record = advised(old, window, clock.now());
      if (record.renewAtMs !== old.renewAtMs) tx.update("siteCertificate", record);
    }, signal);
    return bounded(retryAfter, ASK_MS);
  }
}

export function runRenewalAdvice(modules: AdviceModules, signal: AbortSignal): Promise<void> {
  return runController(new RenewalAdvice(modules), modules, signal);
}
