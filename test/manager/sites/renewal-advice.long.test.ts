import assert from "node:assert/strict";
import { createCsr } from "../../../ca/csr.ts";
import { openIssuer, signLeaf } from "../../../ca/leaf.ts";
import { createRoot } from "../../../ca/root.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { BusyAuthority, type Advice } from "../../../manager/sites/authority.ts";
import { runRenewalAdvice } from "../../../manager/sites/renewal-advice.ts";
import { advised, issued } from "../../../manager/sites/renewal.ts";
import { Store } from "../../../manager/store/store.ts";
import { withSiteParts } from "../../../model/sites.ts";
import { make } from "../../../proto/codec.ts";
import type { SiteCertificate } from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aService } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const NAME = "shop.example.com";
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const PAST = { startMs: 0, endMs: 1 };

describe("the authority's advice on renewals", () => {
  const random = new SeededRandom("advice");
  let clock: SimClock;
  let store: Store;
  let beginMs: number;
  let questions: number;
  let answer: () => Advice | Promise<Advice>;
  let endLeadership: () => Promise<unknown>;
  const record = () => store.view.siteCertificate.get(NAME)!;
  const days = (start: number, end: number) => ({
    startMs: beginMs + start * DAY_MS,
    endMs: beginMs + end * DAY_MS,
  });
  const dayOf = ({ renewAtMs }: SiteCertificate) => (renewAtMs - beginMs) / DAY_MS;

  /** The record with a new certificate for 90 days. */
  async function renewed(old: SiteCertificate): Promise<SiteCertificate> {
    const issuer = openIssuer({ ...(await createRoot({ clock, random })), intermediates: "" });
    const { key, csr } = await createCsr();
    const chain = await signLeaf(csr, { hosts: [NAME] }, issuer, 90 * DAY_MS, { clock, random });
    return issued(old, { chain, key, issuer: "https://ca", renewalsDone: 0 }, clock.now());
  }

  async function lead(): Promise<void> {
    await endLeadership();
    const life = new AbortController();
    const askAdvice = async () => (questions++, answer());
    const running = runRenewalAdvice({ store, clock, log: silentLog, askAdvice }, life.signal);
    endLeadership = () => (life.abort(), running);
    await clock.advance(1_000);
  }

  beforeEach(async () => {
    clock = new SimClock();
    beginMs = clock.now();
    store = new Store({ clock, random });
    store.attach(new LocalRaft(store));
    questions = 0;
    endLeadership = async () => {};
    const https = make("Https", { sites: [{ name: NAME, path: "", port: 80 }] });
    const web = aService("web", { spec: { https } });
    const first = await renewed(make("SiteCertificate", { id: NAME }));
    await store.update((tx) => {
      const network = make("NetworkSpec", { annotations: { name: "net", labels: {} } });
      tx.create("network", make("Network", { id: "net", spec: network }));
      tx.create("service", aService("proxy"));
      tx.create("service", { ...web, spec: withSiteParts(web.spec!, "net") });
      const spec = make("ProxySpec", { acmeDirectory: "https://ca" });
      tx.create("proxy", make("Proxy", { id: "p", serviceId: "proxy", networkId: "net", spec }));
      tx.create("siteCertificate", first);
    });
  });
  afterEach(() => endLeadership());

  it("is asked twice a day, and gives one time in the window, whoever leads", async () => {
    answer = () => ({ window: days(30, 32), retryAfter: "" });
    await lead();
    const chosen = record();
    assert.ok(dayOf(chosen) >= 30 && dayOf(chosen) <= 32, `day ${dayOf(chosen)}`);
    await clock.advance(25 * HOUR_MS);
    assert.equal(questions, 3);
    await lead();
    assert.deepEqual([questions, record()], [4, chosen]);
  });

  for (const [retryAfter, hours, expected] of [
    ["21600", 13, 3],
    ["1", 0.5, 31],
    ["99999999", 25, 2],
    ["soon", 13, 2],
  ] as const)
    it(`is asked ${expected} times in ${hours} hours with Retry-After: ${retryAfter}`, async () => {
      answer = () => ({ window: days(30, 32), retryAfter });
      await lead();
      await clock.advance(hours * HOUR_MS);
      assert.equal(questions, expected);
    });

  it("changes nothing if there is none, or the question fails", async () => {
    const before = record();
    answer = () => ({ window: undefined, retryAfter: "" });
    await lead();
    answer = () => Promise.reject(new BusyAuthority("down", "7200"));
    await lead();
    await clock.advance(3 * HOUR_MS);
    assert.deepEqual([questions, record()], [3, before]);
  });

  it("is asked at once about a new certificate, and not about one that has expired", async () => {
    answer = () => ({ window: days(30, 32), retryAfter: "86400" });
    await lead();
    const next = { ...(await renewed(record())), expiresAtMs: beginMs + HOUR_MS };
    await store.update((tx) => tx.update("siteCertificate", next));
    await clock.advance(1_000);
    assert.equal(questions, 2);
    await clock.advance(3 * DAY_MS);
    assert.equal(questions, 2);
  });

  it("is not applied to a certificate that has replaced the one in question", async () => {
    const next = await renewed(record());
    answer = async () => {
      answer = () => ({ window: undefined, retryAfter: "" });
      await store.update((tx) => tx.update("siteCertificate", next));
      return { window: PAST, retryAfter: "" };
    };
    await lead();
    assert.deepEqual([record().chain, Math.round(dayOf(record()))], [next.chain, 60]);
  });

  it("leaves a quarter of the certificate's time, and puts off no renewal that is due", () => {
    assert.equal(Math.round(dayOf(advised(record(), days(89, 400), clock.now())) * 10), 675);
    assert.equal(advised(record(), days(65, 66), beginMs + 61 * DAY_MS), record());
  });

  it("gives three certificates in a week if every window is in the past", async () => {
    let last = record();
    for (let count = 1; count < 3; count++) {
      assert.ok(advised(last, PAST, clock.now()).renewAtMs <= clock.now());
      last = await renewed(last);
    }
    assert.equal(dayOf(advised(last, PAST, clock.now())), 7);
  });

  it("gives no more if the record does not say when they were issued", () => {
    assert.ok(dayOf(advised({ ...record(), issuedAtMs: [] }, PAST, clock.now())) > 2);
  });
});
