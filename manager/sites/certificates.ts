/**
 * Keeps a TLS certificate for each host name that the swarm's proxy serves for a service. All progress is in the store,
 * so a new leader goes on from there.
 */
import { isDeepStrictEqual } from "node:util";
import { createCsr } from "../../ca/csr.ts";
import { openIssuer, signLeaf } from "../../ca/leaf.ts";
import { isWildcardName } from "../../contract/sites/site-option.ts";
import { lookIn, sleep } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { Scope } from "../../lib/scope.ts";
import { make } from "../../proto/codec.ts";
import type { SiteCertificate } from "../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreView } from "../store/tables.ts";
import { BusyAuthority, type OpenAuthority } from "./authority.ts";
import { CHALLENGE_PATH, thumbprintOf } from "./caddy/challenge.ts";
import {
  blocksOrder,
  frontOf,
  holdingFirstOrder,
  reachProblem,
  type CallName,
} from "./name-check.ts";
import { dueAt, failed, issued } from "./renewal.ts";
import { hostsOf, NAMES_MAX, proxyOf, type EnabledProxy, type Host } from "./site-lookup.ts";
import { HTTP_PORT, portsOf } from "../../model/proxy-ports.ts";
import { serves } from "../../model/task-state.ts";

const AT_ONCE_MAX = 4;

/** How often the leader checks that a name leads to a proxy: `CHECK_MS` normally, and `RECHECK_MS` while it does not. */
const CHECK_MS = 10 * 60_000;
const RECHECK_MS = 15_000;

/**
 * An order is polled at most `POLLS_MAX` times. One that takes longer counts as a failed attempt, and the next attempt
 * continues it.
 */
const POLL_MS = 1_000;
const POLLS_MAX = 120;
/**
 * Some ACME servers keep a challenge pending however often its validation fails. An attempt ends after this many
 * failed validations.
 */
const FAILED_CHECKS_MAX = 10;

const OWN_CA_LIFETIME_MS = 90 * 24 * 3_600_000;

export interface CertificateModules extends WithStore {
  readonly openAuthority: OpenAuthority;
  readonly callName: CallName;
}

function recordOf({ siteCertificate }: StoreView, id: string): SiteCertificate {
  return siteCertificate.get(id) ?? make("SiteCertificate", { id });
}

/**
 * Whether the record is kept only for its former sites, which remember the password or IP allowlist of a site that a
 * service has given up, and has nothing left that could expire.
 */
function hasOnlyFormerSites(record: SiteCertificate): boolean {
  const { formerSites, key, order, retryAtMs, failures, reach, visits } = record;
  const hasHistory = retryAtMs > 0 || failures > 0 || reach !== null || visits.length > 0;
  return formerSites.length > 0 && key === "" && order === null && !hasHistory;
}

class Certificates implements Controller {
  /** Services are not watched: a new site changes the proxy's status, and only then can the proxies answer its challenge. */
  readonly kinds = ["proxy", "siteCertificate"] as const;
  readonly #modules: CertificateModules;
  readonly #scope: Scope;
  readonly isolation: Isolation;
  readonly #busy = new Set<string>();
  /** When each name was last checked, by the monotonic clock. */
  readonly #calledAt = new Map<string, number>();
  #proxyCount = 0;
  #wake: () => void = () => {};

  constructor(modules: CertificateModules, scope: Scope) {
    this.#modules = modules;
    this.#scope = scope;
    this.isolation = new Isolation({ loop: "certificates", kind: "site" }, modules);
  }

  init(_: StoreView, wake: () => void): void {
    this.#wake = wake;
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    const proxy = proxyOf(store.view);
    if (!proxy) return undefined;
    // If a proxy has gone, as after a drain, check all names again: one may have led to that node.
    const running = [...store.view.task.by("service", proxy.serviceId)].filter((task) =>
      serves(task, (id) => store.view.node.get(id)),
    );
    if (running.length < this.#proxyCount) this.#calledAt.clear();
    this.#proxyCount = running.length;
    let waitMs = CHECK_MS;
    // The name that has waited longest goes first. Otherwise a few unresponsive names would starve the rest.
    const turnOf = ({ name }: Host): number => this.#calledAt.get(name) ?? -1;
    for (const host of hostsOf(store.view, proxy).toSorted((a, b) => turnOf(a) - turnOf(b))) {
      if (!proxy.status?.served[host.name] || this.#busy.has(host.name)) continue;
      if (host.leavesTls || isWildcardName(host.name) || this.isolation.has(host.name)) continue;
      const inMs = this.#dueIn(host, proxy);
      if (inMs > 0) waitMs = Math.min(waitMs, inMs);
      else if (this.#busy.size < AT_ONCE_MAX) this.#start(host, proxy);
    }
    await this.#forgetUnused(signal);
    // The wall clock may jump, as after a machine's suspension.
    return lookIn(clock, clock.now() + waitMs);
  }

  #dueIn({ name, isOwn }: Host, proxy: EnabledProxy): number {
    const { store, clock } = this.#modules;
    const record = recordOf(store.view, name);
    const orderInMs = isOwn ? Infinity : dueAt(record, proxy, clock.now()) - clock.now();
    if (proxy.spec.skipsDnsCheck) return record.reach ? 0 : orderInMs;
    const sinceMs = clock.monotonic() - (this.#calledAt.get(name) ?? -Infinity);
    // While the last name check shows a problem, the order waits for the next check.
    return record.reach ? RECHECK_MS - sinceMs : Math.min(orderInMs, CHECK_MS - sinceMs);
  }

  #start(host: Host, proxy: EnabledProxy): void {
    this.#busy.add(host.name);
    this.#scope.run(async (signal) => {
      try {
        await this.#tend(host, proxy, signal);
        this.isolation.passed(host.name);
      } catch (error) {
        signal.throwIfAborted();
        this.isolation.setAside(host.name, error);
        // Make the name due again, whichever step has failed.
        this.#calledAt.delete(host.name);
      }
      this.#busy.delete(host.name);
      this.#wake();
    });
  }

  async #tend(host: Host, proxy: EnabledProxy, signal: AbortSignal): Promise<void> {
    const { name, isOwn } = host;
    const { store, clock, log } = this.#modules;
    const isReached = await this.#call(host, proxy, signal);
    const record = recordOf(store.view, name);
    if (isOwn || dueAt(record, proxy, clock.now()) > clock.now()) return;
    if (proxy.spec.acmeDirectory === "") return this.#sign(name, proxy, signal);
    const renewalsFailed = record.renewalsAsked;
    if (!isReached) return this.#write(name, (old) => ({ ...old, renewalsFailed }), signal);
    try {
      await this.#order(record, proxy, signal);
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ name, reason: messageOf(error) }, "no certificate was issued");
      const retryAfter = error instanceof BusyAuthority ? error.retryAfter : "";
      await this.#write(
        name,
        (old) => failed({ ...old, renewalsFailed }, messageOf(error), retryAfter, clock.now()),
        signal,
      );
    }
  }

  /** Checks whether the name leads to a proxy, and stores the result. Returns whether a certificate may be ordered. */
  async #call({ name, isOwn }: Host, proxy: EnabledProxy, signal: AbortSignal): Promise<boolean> {
    const { store, clock, random, callName } = this.#modules;
    const token = newId(random);
    const expected = `${token}.${thumbprintOf(proxy.accountKey)}`;
    const isOrdered = !isOwn && proxy.spec.acmeDirectory !== "";
    const { http } = portsOf(proxy.spec);
    // An authority validates only on port 80, whichever port the proxy publishes.
    const port = isOrdered ? HTTP_PORT : http;
    const answers = proxy.spec.skipsDnsCheck
      ? undefined
      : await callName(name, CHALLENGE_PATH + token, expected, signal, port);
    this.#calledAt.set(name, clock.monotonic());
    const nodes = new Set([...store.view.node.all()].map(({ status }) => status?.addr ?? ""));
    const isFirst = isOrdered && !recordOf(store.view, name).chain;
    const forwardedTo = port === http ? undefined : http;
    const way = { port, nodeAddresses: nodes, front: frontOf(proxy.spec), forwardedTo };
    const problem = answers ? reachProblem(name, answers, way) : null;
    const reach = isFirst ? holdingFirstOrder(problem) : problem;
    await this.#write(name, (old) => ({ ...old, reach }), signal);
    return !answers || !blocksOrder(answers, isFirst);
  }

  async #sign(
    name: string,
    { caCertificate, caKey }: EnabledProxy,
    signal: AbortSignal,
  ): Promise<void> {
    const renewalsDone = recordOf(this.#modules.store.view, name).renewalsAsked;
    const { key, csr } = await createCsr();
    const issuer = openIssuer({ certificate: caCertificate, key: caKey, intermediates: "" });
    const subject = { hosts: [name], commonName: "Skep site" };
    const chain = await signLeaf(csr, subject, issuer, OWN_CA_LIFETIME_MS, this.#modules);
    await this.#write(
      name,
      (old) => issued(old, { chain, key, issuer: "", renewalsDone }, this.#modules.clock.now()),
      signal,
    );
  }

  /**
   * Invariant: the authority issues a certificate only for an order whose URL and key are stored. Whoever leads next
   * therefore fetches that certificate instead of ordering another.
   */
  async #order(record: SiteCertificate, proxy: EnabledProxy, signal: AbortSignal): Promise<void> {
    const { clock, log, openAuthority } = this.#modules;
    const { id: name, order: open, renewalsAsked: renewal } = record;
    const { acmeDirectory: directory } = proxy.spec;
    const authority = await openAuthority(proxy, signal);
    // An open order is not continued after a user has requested a renewal, since its key may be compromised.
    const isOpen = open?.directory === directory && open.url !== "" && open.renewal === renewal;
    const key = isOpen ? open.key : (await createCsr()).key;
    const note = (url: string): Promise<void> =>
      this.#write(name, (old) => ({ ...old, order: { directory, key, url, renewal } }), signal);
    // Write before ordering, so that a leader that cannot store the result (no quorum, full disk) never contacts the
    // authority.
    if (!isOpen) await note("");
    const replaced = record.issuer === directory ? record.chain : "";
    const url = isOpen ? open.url : await authority.order(name, replaced);
    await note(url);
    let failedChecks = 0;
    for (let polls = 0; polls < POLLS_MAX; polls++) {
      const state = await authority.advance(url, name, key);
      if (state.kind === "issued") {
        const certificate = { chain: state.chain, key, issuer: directory, renewalsDone: renewal };
        await this.#write(name, (old) => issued(old, certificate, clock.now()), signal);
        return log.info({ name }, "a certificate was issued");
      }
      if (state.kind === "ended") {
        await this.#write(
          name,
          (old) =>
            failed({ ...old, order: null, renewalsFailed: renewal }, state.reason, "", clock.now()),
          signal,
        );
        return log.warn({ name, reason: state.reason }, "no certificate was issued");
      }
      if (state.error && ++failedChecks >= FAILED_CHECKS_MAX) throw new Error(state.error);
      await sleep(clock, POLL_MS, signal);
    }
    throw new Error("the authority has not finished the order");
  }

  #write(
    name: string,
    change: (old: SiteCertificate) => SiteCertificate,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#modules.store.update((tx) => {
      const old = recordOf(tx.view, name);
      const record = change(old);
      if (isDeepStrictEqual(record, old)) return;
      if (old.meta) tx.update("siteCertificate", record);
      else tx.create("siteCertificate", record);
    }, signal);
  }

  /**
   * Removes the records of unused names once they have expired. Until then they stay, so that redeploying a stack
   * orders nothing and keeps the back-off. The protection of former sites never expires.
   */
  async #forgetUnused(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const isUnused = (name: string): boolean =>
      store.view.service.by("site", name).size === 0 && !this.#busy.has(name);
    for (const name of this.#calledAt.keys()) if (isUnused(name)) this.#calledAt.delete(name);
    await store.update((tx) => {
      const unused = [...tx.view.siteCertificate.all()].filter(
        (one) => !hasOnlyFormerSites(one) && isUnused(one.id),
      );
      const endOf = (one: SiteCertificate): number => Math.max(one.expiresAtMs, one.retryAtMs);
      for (const [at, record] of unused.toSorted((a, b) => endOf(b) - endOf(a)).entries()) {
        if (at < NAMES_MAX && endOf(record) >= clock.now()) continue;
        const { id, meta, formerSites } = record;
        if (formerSites.length === 0) tx.remove("siteCertificate", record);
        else tx.update("siteCertificate", make("SiteCertificate", { id, meta, formerSites }));
      }
    }, signal);
  }
}

export async function runCertificates(
  modules: CertificateModules,
  signal: AbortSignal,
): Promise<void> {
  const scope = new Scope(signal);
  scope.run((inner) => runController(new Certificates(modules, scope), modules, inner));
  await scope.join();
}
