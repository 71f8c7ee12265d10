import { linked } from "../lib/abort.ts";
import { CLOCK_LOOK_MS, lookIn, sleep } from "../lib/clock.ts";
import { isRetryable, messageOf, unavailable } from "../lib/errors.ts";
import type { WithFaults, Work } from "../lib/faults.ts";
import type { Logger } from "../lib/log.ts";
import type { Random } from "../lib/random.ts";
import { backoffMs, type Backoff } from "../lib/retry.ts";
import { make } from "../proto/codec.ts";
import type { NodeTls, TlsMaterial } from "../proto/node-tls.ts";
import { rootStartMs, verifyChain } from "./chain.ts";
import { createCsr } from "./csr.ts";
import { invalidityOf, parseIdentity, type NodeIdentity } from "./identity.ts";
import type { KeyStore } from "./key-store.ts";
import type { CertifiedRole } from "./leaf.ts";
import { isRemovedNodeError } from "./removed-node.ts";
import { proveRenewal } from "./renewal-proof.ts";
import { anonymousCall, awaitCertificate, connectCa, toMaterial } from "./request.ts";
import type { WaitModules } from "./request.ts";
import { BACKDATE_MS, normalizePem, parseRoots } from "./root.ts";

/**
 * A certificate is renewed at a random point within this part of its lifetime, so that nodes do not all renew at
 * once.
 */
const RENEWAL_FROM = 0.5;
const RENEWAL_TO = 0.8;
/** Interval between attempts while the certificate is still valid. */
const SCHEDULED_BACKOFF: Backoff = { firstMs: 5_000, maxMs: 3_600_000, factor: 5 };
/** Interval between attempts while the certificate is not valid: the node is cut off until then. */
const INVALID_BACKOFF: Backoff = { firstMs: 250, maxMs: 10_000, factor: 1.5 };
/** Interval between attempts of a renewal that was requested, such as after a change of role. */
const FORCED_BACKOFF: Backoff = { firstMs: 500, maxMs: 30_000, factor: 2 };
/** Minimum time from a renewal to the next scheduled one. By a clock that is ahead of the leader's, a new certificate may be due at once. */
const REST_MS = 600_000;

const RENEWAL: Work = { loop: "certificateRenewal", everyMs: SCHEDULED_BACKOFF.maxMs };

export interface RenewalModules extends WaitModules, WithFaults {
  /** The certificate of the process. Its connections use the renewed one. */
  readonly tls: NodeTls;
  /** Returns the managers to ask now, `host:port`, best first. */
  readonly managers: () => readonly string[];
  /**
   * Certifies the node without other managers; returns null if the node does not have the CA's key. For managers
   * that were all suspended until their certificates had expired, and for a manager that certified itself while its
   * clock was ahead: none of them accepts the others' certificates. @default not possible
   */
  readonly certifySelf?: () => Promise<TlsMaterial | null>;
  /** Stores key and certificate durably before they are used. */
  readonly keys: Pick<KeyStore, "nextKey" | "save">;
  readonly log: Logger;
}

/** When to renew a certificate, milliseconds since the epoch: at 50–80 % of its lifetime. */
export function renewalTime({ notBeforeMs, notAfterMs }: NodeIdentity, random: Random): number {
  // The lifetime counts from the time of issue, without the back-dated hour before it.
  const issuedMs = Math.min(notBeforeMs + BACKDATE_MS, notAfterMs);
  const part = RENEWAL_FROM + (RENEWAL_TO - RENEWAL_FROM) * random.float();
  return issuedMs + part * (notAfterMs - issuedMs);
}

/**
 * Why the certificate is not valid at `nowMs`; null if it is. One that becomes valid later was issued by a clock that was
 * ahead, or this clock is behind. Asking for another is safe in both cases, since only a valid one replaces it.
 */
function unusableBecause({ certificate, roots }: TlsMaterial, nowMs: number): string | null {
  const rootMs = rootStartMs(certificate, roots);
  if (nowMs < rootMs) return `has a root that is valid from ${new Date(rootMs).toISOString()} on`;
  return invalidityOf(parseIdentity(certificate), nowMs);
}

/** The current order: renew on schedule, or renew now and repeat until the role is `role` (null: any). */
type Order =
  | { readonly forced: false }
  | { readonly forced: true; readonly role: CertifiedRole | null };
const BY_CALENDAR: Order = { forced: false };

/**
 * Keeps the node's certificate valid and its role current. Each renewal uses a new key. The new certificate is
 * stored first, then given to all servers and clients of the process. Owners of long-lived connections reconnect
 * when `NodeTls.onUpdate` calls them.
 */
export class CertificateRenewal {
  readonly #modules: RenewalModules;
  #order: Order = BY_CALENDAR;
  /** Roots received from the cluster that are not trusted yet. */
  #roots: string | null = null;
  #interrupt: (() => void) | null = null;
  #trouble = "";

  constructor(modules: RenewalModules) {
    this.#modules = modules;
  }

  /**
   * Why the node is cut off: its certificate is not valid now, and no manager has renewed it. Empty while there is
   * no problem.
   */
  get trouble(): string {
    return this.#trouble;
  }

  /**
   * Renews immediately, and repeats until the certificate is for `role` (null: the role stored in the cluster). For
   * a node that was promoted or demoted, or told about a root rotation. A later call replaces an earlier one.
   */
  renewNow(role: CertifiedRole | null): void {
    this.#order = { forced: true, role };
    this.#interrupt?.();
  }

  /**
   * Stops waiting for a role change that the cluster has reverted; the node keeps `role`. Any other reason for which
   * {@link renewNow} was called still applies.
   */
  keepRole(role: CertifiedRole): void {
    if (this.#order.forced && this.#order.role !== null && this.#order.role !== role)
      this.renewNow(null);
  }

  /**
   * Replaces the trusted roots by `roots` (PEM). For a node that learns of the end of a root rotation. It keeps its
   * certificate, which also chains to the old root, so that nodes that trust only the old root accept it.
   */
  trust(roots: string): void {
    const known = this.#modules.tls.material.roots;
    if (roots === known || normalizePem(roots) === normalizePem(known)) return;
    this.#roots = roots;
    this.#interrupt?.();
  }

  /**
   * Renews the certificate when it is due or {@link renewNow} was called, until `signal` aborts. Throws when the
   * node was removed from the cluster (`isRemovedNodeError`).
   */
  async run(signal: AbortSignal): Promise<void> {
    const { tls, random, clock, log } = this.#modules;
    let restEndsMs = -Infinity;
    while (!signal.aborted) {
      const dueMs = renewalTime(parseIdentity(tls.material.certificate), random);
      const isDue = (): boolean => clock.now() >= dueMs && clock.monotonic() >= restEndsMs;
      const isIdle = (): boolean => !this.#order.forced && !isDue() && this.#invalidity === null;
      while (isIdle() && this.#roots === null) {
        await this.#wait(lookIn(clock, dueMs) || CLOCK_LOOK_MS, signal);
      }
      await this.#adoptRoots();
      if (isIdle()) continue;
      for (let failures = 0; ; failures++) {
        signal.throwIfAborted();
        await this.#adoptRoots();
        const order = this.#order;
        try {
          const role = await this.#renew(order, signal);
          log.info({ role }, "node certificate renewed");
          this.#trouble = "";
          restEndsMs = clock.monotonic() + REST_MS;
          this.#modules.faults?.passed(RENEWAL);
          // A call of {@link renewNow} during this renewal requests another one.
          if (this.#order === order) this.#order = BY_CALENDAR;
          break;
        } catch (error) {
          signal.throwIfAborted();
          if (isRemovedNodeError(error)) throw error;
          this.#report(error, order);
          this.#modules.faults?.caught(RENEWAL, error);
          const calm = order.forced ? FORCED_BACKOFF : SCHEDULED_BACKOFF;
          const backoff = this.#invalidity === null ? calm : INVALID_BACKOFF;
          await this.#wait(backoffMs(backoff, failures, random), signal);
        }
      }
    }
  }

  async #adoptRoots(): Promise<void> {
    const { tls, keys, log } = this.#modules;
    const roots = this.#roots;
    this.#roots = null;
    if (roots === null) return;
    try {
      verifyChain(tls.material.certificate, parseRoots(roots));
    } catch (error) {
      // Nodes that trust these roots would not accept the node's certificate, so it needs a new one.
      log.warn(
        { reason: messageOf(error) },
        "the node's certificate does not lead to the cluster's new roots",
      );
      if (!this.#order.forced) this.#order = { forced: true, role: null };
      return;
    }
    const material = { ...tls.material, roots };
    await keys.save(material);
    tls.update(material);
    log.info("the node trusts the cluster's new roots");
  }

  /** Waits `ms`, or until {@link renewNow} or {@link trust} is called. */
  async #wait(ms: number, signal: AbortSignal): Promise<void> {
    using wait = linked(signal);
    this.#interrupt = () => wait.abort();
    try {
      await sleep(this.#modules.clock, ms, wait.signal);
    } catch {
      // Interrupted, unless the whole loop is to end.
      signal.throwIfAborted();
    } finally {
      this.#interrupt = null;
    }
  }

  async #renew(order: Order, signal: AbortSignal): Promise<CertifiedRole> {
    const { tls, keys } = this.#modules;
    const own = this.#invalidity === null ? null : await this.#certifySelf();
    // After certifying itself, the node also renews through the leader. The other managers must know its certificate,
    // so that they can refuse it when the node is removed.
    if (own) this.#order = { forced: true, role: null };
    const material = own ?? (await this.#requestFromAny(signal));
    const { role } = parseIdentity(material.certificate);
    if (order.forced && order.role !== null && role !== order.role) {
      throw unavailable(`the cluster still lists the node as a ${role}`);
    }
    await keys.save(material);
    tls.update(material);
    return role;
  }

  /**
   * A certificate that the node issues to itself. Null if it cannot, or if the root is not valid yet, so that it would
   * not help.
   */
  async #certifySelf(): Promise<TlsMaterial | null> {
    const own = await this.#modules.certifySelf?.();
    return own && unusableBecause(own, this.#modules.clock.now()) === null ? own : null;
  }

  async #requestFromAny(signal: AbortSignal): Promise<TlsMaterial> {
    let failure: unknown = unavailable("no manager is known");
    for (const addr of this.#modules.managers()) {
      try {
        return await this.#request(addr, signal);
      } catch (error) {
        signal.throwIfAborted();
        failure = error;
      }
    }
    throw failure;
  }

  async #request(addr: string, signal: AbortSignal): Promise<TlsMaterial> {
    const { tls, keys } = this.#modules;
    using connection = connectCa(addr, tls.client, this.#modules);
    const { api } = connection;
    const request = await createCsr(await keys.nextKey());
    const { csr } = request;
    const { nodeId } = parseIdentity(tls.material.certificate);
    // Prove possession of both keys. A manager may consider the certificate expired before this machine's clock does,
    // and may have certified the next key already, in an answer that was lost.
    const proofs = [tls.material.key, request.key].map((key) => proveRenewal(nodeId, csr, key));
    const order = make("IssueNodeCertificateRequest", { csr, nodeId, proofs });
    await api.issueNodeCertificate(order, anonymousCall(signal));
    const answer = await awaitCertificate(api, nodeId, request.csr, this.#modules, signal);
    const { certificate } = answer.certificate;
    // The connection is verified, so new roots from it can be trusted.
    const roots = answer.rootCa || tls.material.roots;
    return toMaterial(request, { nodeId, certificate, roots }, this.#modules.clock.now());
  }

  get #invalidity(): string | null {
    return unusableBecause(this.#modules.tls.material, this.#modules.clock.now());
  }

  #report(error: unknown, order: Order): void {
    const { tls, log } = this.#modules;
    const { notAfterMs } = parseIdentity(tls.material.certificate);
    const fields = { reason: messageOf(error), validUntil: new Date(notAfterMs).toISOString() };
    const invalidity = this.#invalidity;
    if (invalidity !== null) {
      this.#trouble = `the node's certificate ${invalidity}: ${fields.reason}`;
      // Without a leader, waiting is enough; a refusal needs an operator.
      const level = isRetryable(error) ? "warn" : "error";
      log[level](fields, "node certificate is not valid now, no manager has renewed it yet");
    } else if (order.forced) log.info(fields, "node certificate is not renewed yet");
    else log.warn(fields, "node certificate renewal failed, will try again");
  }
}
