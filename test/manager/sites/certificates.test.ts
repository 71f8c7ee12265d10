import assert from "node:assert/strict";
import { createCsr } from "../../../ca/csr.ts";
import { openIssuer, signLeaf } from "../../../ca/leaf.ts";
import { createRoot, crossSign, parseBundle } from "../../../ca/root.ts";
import { sleep } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import {
  BusyAuthority,
  type Authority,
  type OrderState,
} from "../../../manager/sites/authority.ts";
import { runCertificates } from "../../../manager/sites/certificates.ts";
import type { Answer, CallName } from "../../../manager/sites/name-check.ts";
import { Store } from "../../../manager/store/store.ts";
import { Table } from "../../../manager/store/table.ts";
import { withSiteParts } from "../../../model/sites.ts";
import { make } from "../../../proto/codec.ts";
import { eventually } from "../../fakes/eventually.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { TaskState } from "../../../proto/generated.ts";

const NAME = "shop.example.com";
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const RIGHT: Answer = { address: "10.0.0.1", result: "expected" };

describe("the certificates of sites", () => {
  let clock: SimClock;
  let store: Store;
  let answers: readonly Answer[];
  let calls: number;
  let calledPort: number | undefined;
  let orders: string[];
  /** The chain that each order has named as replaced. */
  let replaced: string[];
  /** What the authority does with an order, unless it issues the certificate. */
  let outcome: () => OrderState | undefined;
  let endLeadership: () => Promise<unknown>;
  const record = () => store.view.siteCertificate.get(NAME);
  const random = new SeededRandom("certificates");

  async function lead(): Promise<void> {
    const life = new AbortController();
    const issuer = openIssuer({ ...(await createRoot({ clock, random })), intermediates: "" });
    const authority: Authority = {
      order: async (name, chain) => (replaced.push(chain), `order ${orders.push(name)}`),
      advance: async (url, name, key) => {
        assert.deepEqual([record()?.order?.url, record()?.order?.key], [url, key]);
        const other = outcome();
        if (other) return other;
        const { csr } = await createCsr(key);
        return {
          kind: "issued",
          chain: await signLeaf(csr, { hosts: [name] }, issuer, 90 * DAY_MS, { clock, random }),
        };
      },
    };
    const callName = async (...[name, , , , port]: Parameters<CallName>) => {
      if (name !== NAME) return sleep(clock, 5_000, life.signal).then(() => []);
      calls++;
      calledPort = port;
      return answers;
    };
    const modules = {
      store,
      clock,
      random,
      log: silentLog,
      openAuthority: async () => authority,
      callName,
    };
    const running = runCertificates(modules, life.signal).catch(() => {});
    endLeadership = () => (life.abort(), running);
  }

  /** Keys are made in real time, so the test waits for each effect before the clock goes on. */
  async function after(ms: number, what: string, holds: () => unknown): Promise<void> {
    clock.set(ms);
    await clock.advance(15_000);
    await eventually(what, () => Boolean(holds()));
  }

  const setProxy = (fields: object) =>
    store.update((tx) => tx.update("proxy", { ...[...tx.view.proxy.all()][0]!, ...fields }));

  beforeEach(async () => {
    clock = new SimClock();
    store = new Store({ clock, random });
    store.attach(new LocalRaft(store));
    answers = [RIGHT];
    calls = 0;
    orders = [];
    replaced = [];
    outcome = () => undefined;
    const { key: accountKey } = await createCsr();
    const { certificate: caCertificate, key: caKey } = await createRoot({ clock, random });
    const https = make("Https", { sites: [{ name: NAME, path: "", port: 80 }] });
    const web = aService("web", { spec: { https } });
    await store.update((tx) => {
      tx.create(
        "network",
        make("Network", {
          id: "net",
          spec: make("NetworkSpec", { annotations: { name: "net", labels: {} } }),
        }),
      );
      tx.create("service", aService("proxy"));
      tx.create("service", { ...web, spec: withSiteParts(web.spec!, "net") });
      const spec = make("ProxySpec", { acmeDirectory: "https://ca" });
      const status = make("ProxyStatus", { served: { [NAME]: "any" } });
      const ids = { id: "p", serviceId: "proxy", networkId: "net" };
      tx.create("proxy", make("Proxy", { ...ids, spec, status, accountKey, caCertificate, caKey }));
    });
  });
  afterEach(() => endLeadership());

  it("are ordered once although the leader changes, and renewed when a third of their time is left", async () => {
    outcome = () => ({ kind: "waiting" });
    await lead();
    await eventually("the order is stored", () => Boolean(record()?.order?.url));
    await endLeadership();
    outcome = () => undefined;
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    const { chain, key } = record()!;
    const before = calls;
    clock.set(59 * DAY_MS);
    await clock.advance(11 * MINUTE_MS);
    assert.ok(calls > before, "the name is called again");
    assert.deepEqual(orders, [NAME]);
    await after(2 * DAY_MS, "it is renewed", () => record()?.chain !== chain);
    assert.equal(orders.length, 2);
    assert.notEqual(record()?.key, key);
  });

  for (const [what, wrong, code] of [
    ["has no address", [], "site-dns-wrong"],
    [
      "also leads to another server",
      [RIGHT, { address: "10.9.9.9", result: "other" }],
      "site-dns-wrong",
    ],
    ["does not answer", [{ address: "10.9.9.9", result: "none" }], "site-dns-wrong"],
  ] as const)
    it(`are not ordered while the name ${what}`, async () => {
      answers = wrong;
      await lead();
      await eventually("that is noted", () => record()?.reach?.code === code);
      await after(0, "it is called again", () => calls > 1);
      assert.deepEqual(orders, []);
      answers = [RIGHT];
      await after(0, "it is issued", () => record()?.chain);
      assert.equal(record()?.reach, null);
    });

  it("are not ordered for a site that leaves TLS to what is in front", async () => {
    const front = "front.example.com";
    const https = make("Https", { sites: [{ name: front, path: "", port: 80 }], leavesTls: true });
    const other = aService("other", { spec: { https } });
    await store.update((tx) =>
      tx.create("service", { ...other, spec: withSiteParts(other.spec!, "net") }),
    );
    const status = make("ProxyStatus", { served: { [front]: "any", [NAME]: "any" } });
    await setProxy({ spec: make("ProxySpec", { skipsDnsCheck: true }), status });
    await lead();
    await eventually("the other one is issued", () => Boolean(record()?.chain));
    await after(60 * DAY_MS, "and renewed", () => record()!.renewAtMs > clock.now());
    assert.equal(store.view.siteCertificate.get(front), undefined);
  });

  it("are checked again when a proxy is gone", async () => {
    const running = { state: TaskState.RUNNING };
    const task = aTask("t", null, {
      serviceId: "proxy",
      nodeId: "n",
      desiredState: running.state,
      status: make("TaskStatus", running),
    });
    await store.update((tx) => {
      tx.create("node", aNode("n"));
      tx.create("task", task);
    });
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    answers = [{ ...RIGHT, result: "none" }];
    await store.update((tx) => tx.remove("task", tx.view.task.get(task.id)!));
    await after(0, "that is noted", () => record()?.reach);
  });

  it("wait for a silent IPv4 address at first, but not in a renewal", async () => {
    const oneDown: readonly Answer[] = [RIGHT, { address: "10.0.0.2", result: "none" }];
    answers = oneDown;
    await lead();
    await eventually("that is noted", () => Boolean(record()?.reach));
    assert.match(
      record()!.reach!.text,
      /10.0.0.2, where port 80 .* first certificate waits.*--skip-dns-check/,
    );
    await after(0, "it is called again", () => calls > 1);
    assert.deepEqual(orders, []);
    answers = [RIGHT, { address: "fd00::2", result: "none" }];
    await after(0, "it is issued", () => record()?.chain);
    const { chain } = record()!;
    answers = oneDown;
    clock.set(61 * DAY_MS);
    await clock.advance(11 * MINUTE_MS);
    await eventually("it is renewed", () => record()?.chain !== chain);
    assert.deepEqual(record()!.reach!.silentAddresses, ["10.0.0.2"]);
  });

  it("are ordered although an address is silent, once the check is skipped", async () => {
    answers = [RIGHT, { address: "10.0.0.2", result: "none" }];
    await lead();
    await eventually("that is noted", () => Boolean(record()?.reach));
    await setProxy({
      spec: make("ProxySpec", { acmeDirectory: "https://ca", skipsDnsCheck: true }),
    });
    await eventually("it is issued", () => Boolean(record()?.chain));
  });

  it("wait longer after each failure, also under a new leader, until an admin sets the proxy again", async () => {
    outcome = () => ({ kind: "ended", reason: "CAA forbids it" });
    await lead();
    await eventually("it has failed", () => record()?.failures === 1);
    await after(2 * MINUTE_MS, "it has failed again", () => record()?.failures === 2);
    assert.equal(record()!.retryAtMs - record()!.failedAtMs, 4 * MINUTE_MS);
    await endLeadership();
    const before = calls;
    await lead();
    await after(MINUTE_MS, "the new leader has looked", () => calls > before);
    assert.equal(orders.length, 2);
    outcome = () => undefined;
    await setProxy({ setAtMs: clock.now() });
    await eventually("it is issued", () => Boolean(record()?.chain));
    assert.deepEqual([orders.length, record()?.failures, record()?.error], [3, 0, ""]);
  });

  it("keep their order while the authority is busy, for as long as it asks", async () => {
    outcome = () => {
      throw new BusyAuthority("too many requests", "3600");
    };
    await lead();
    await eventually("it has failed", () => record()?.failures === 1);
    assert.equal(record()!.retryAtMs - record()!.failedAtMs, 60 * MINUTE_MS);
    outcome = () => undefined;
    await after(60 * MINUTE_MS, "it is issued", () => record()?.chain);
    assert.deepEqual(orders, [NAME]);
  });

  it("keep their back-off if the proxy was set by a clock that is ahead", async () => {
    outcome = () => ({ kind: "ended", reason: "no" });
    await setProxy({ setAtMs: clock.now() + 10 * MINUTE_MS });
    await lead();
    await eventually("it has failed", () => Boolean(record()?.failures));
    await after(2 * MINUTE_MS, "it has failed again", () => record()!.failures > 1);
    assert.equal(orders.length, 2);
  });

  const askRenewal = () =>
    store.update((tx) =>
      tx.update("siteCertificate", { ...record()!, renewalsAsked: record()!.renewalsAsked + 1 }),
    );

  it("replace their predecessor only at the authority that has issued it", async () => {
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    const { chain } = record()!;
    await askRenewal();
    await eventually("it is renewed", () => record()!.renewalsDone === 1);
    await setProxy({ spec: make("ProxySpec", { acmeDirectory: "https://other" }) });
    await eventually("it is issued again", () => record()!.issuer === "https://other");
    assert.deepEqual(replaced, ["", chain, ""]);
  });

  it("get a new key on request, at once, even if an order is open and waits for its next attempt", async () => {
    outcome = () => {
      throw new BusyAuthority("try later", "");
    };
    await lead();
    await eventually("it has failed", () => record()?.failures === 1);
    const { key } = record()!.order!;
    outcome = () => undefined;
    await askRenewal();
    await eventually("it is issued", () => record()!.renewalsDone === 1);
    assert.notEqual(record()!.key, key);
  });

  it("back off after a requested renewal has failed, and go on trying", async () => {
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    outcome = () => ({ kind: "ended", reason: "no" });
    await askRenewal();
    await eventually("it has failed", () => record()!.renewalsFailed === 1);
    outcome = () => undefined;
    await clock.advance(MINUTE_MS);
    assert.equal(orders.length, 2);
    await after(MINUTE_MS, "it is renewed", () => record()!.renewalsDone === 1);
    assert.equal(orders.length, 3);
  });

  it("end the wait for a requested renewal if the name leads elsewhere", async () => {
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    answers = [];
    await askRenewal();
    await eventually("that is noted", () => record()!.renewalsFailed === 1);
    assert.deepEqual([orders.length, record()!.reach?.code], [1, "site-dns-wrong"]);
  });

  it("show the error of a challenge that stays pending", async () => {
    outcome = () => ({ kind: "waiting", error: "could not connect" });
    await lead();
    await eventually("the order is stored", () => Boolean(record()?.order?.url));
    await after(0, "it has failed", () => record()!.failures);
    assert.equal(record()!.error, "could not connect");
  });

  it("are renewed once a clock is corrected that was a year ahead when they were issued", async () => {
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    await store.update((tx) =>
      tx.update("siteCertificate", { ...record()!, renewAtMs: clock.now() + 366 * DAY_MS }),
    );
    await eventually("it is renewed", () => record()!.renewAtMs < record()!.expiresAtMs);
    assert.equal(orders.length, 2);
  });

  it("do not wait for a retry that a clock has dated a year ahead", async () => {
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    const failedAtMs = clock.now() + 365 * DAY_MS;
    const failure = { failures: 1, failedAtMs, retryAtMs: failedAtMs + MINUTE_MS };
    await store.update((tx) =>
      tx.update("siteCertificate", { ...record()!, ...failure, renewAtMs: clock.now() }),
    );
    await eventually("it is renewed", () => record()!.failures === 0);
    assert.equal(orders.length, 2);
  });

  it("of the swarm's own CA are replaced if they were signed by a clock that was ahead", async () => {
    await setProxy({ spec: make("ProxySpec") });
    await lead();
    const { chain, renewAtMs, expiresAtMs } = await eventually(
      "it is issued",
      () => record()?.chain !== "" && record(),
    );
    const aheadMs = 5 * 60 * MINUTE_MS;
    const times = {
      renewAtMs: renewAtMs + aheadMs,
      expiresAtMs: expiresAtMs + aheadMs,
      issuedAtMs: [clock.now() + aheadMs],
    };
    await store.update((tx) => tx.update("siteCertificate", { ...record()!, ...times }));
    await eventually("it is replaced", () => record()!.chain !== chain);
  });

  it("are ordered although many names before theirs do not answer", async () => {
    const names = Array.from({ length: 20 }, (_, at) => `dead${at}.example.com`);
    const https = make("Https", { sites: names.map((name) => ({ name, path: "", port: 80 })) });
    const dead = aService("dead", { spec: { https } });
    await store.update((tx) =>
      tx.create("service", { ...dead, spec: withSiteParts(dead.spec!, "net") }),
    );
    await setProxy({
      status: {
        served: Object.fromEntries([...names, NAME].map((name) => [name, "any"])),
        error: "",
      },
    });
    await lead();
    for (let turn = 0; turn < 30 && calls === 0; turn++) await clock.advance(1_000);
    await eventually("it is issued", () => Boolean(record()?.chain));
  });

  it("come from the swarm's own CA whatever DNS says, and outlast their site until they expire", async () => {
    answers = [];
    await setProxy({ spec: make("ProxySpec") });
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    const [leaf] = parseBundle(record()!.chain)!;
    const [root] = parseBundle([...store.view.proxy.all()][0]!.caCertificate)!;
    assert.ok(leaf!.verify(root!.publicKey) && leaf!.checkHost(NAME));
    await store.update((tx) => tx.remove("service", tx.view.service.resolve("web")));
    await after(89 * DAY_MS, "it is still there", record);
    await after(2 * DAY_MS, "it is gone", () => !record());
  });

  it("leave the protection of a former site behind when they expire", async () => {
    await setProxy({ spec: make("ProxySpec") });
    await lead();
    await eventually("it is issued", () => Boolean(record()?.chain));
    await store.update((tx) => {
      const web = tx.view.service.resolve("web");
      const https = { ...web.spec!.https!, allow: ["10.0.0.0/8"] };
      tx.update("service", { ...web, spec: { ...web.spec!, https } });
    });
    await store.update((tx) => tx.remove("service", tx.view.service.resolve("web")));
    await after(91 * DAY_MS, "its key is gone", () => record()?.key === "");
    assert.deepEqual(record()?.formerSites[0]?.spec?.https?.allow, ["10.0.0.0/8"]);
  });

  it("do not compare the records that have only former sites on each pass", async () => {
    const formerSites = [make("FormerSite")];
    await store.update((tx) =>
      tx.create("siteCertificate", make("SiteCertificate", { id: "old.test", formerSites })),
    );
    const old = store.view.siteCertificate.get("old.test")!;
    const counts = { listed: 0, compared: 0 };
    const watched = {
      ...old,
      get expiresAtMs() {
        counts.compared++;
        return old.expiresAtMs;
      },
    };
    const all = Reflect.get(Table.prototype, "all");
    Table.prototype.all = function* () {
      for (const one of all.call(this)) {
        if (one === old) counts.listed++;
        yield one === old ? watched : one;
      }
    };
    try {
      await lead();
      await eventually("the record is listed", () => counts.listed > 0);
    } finally {
      Table.prototype.all = all;
    }
    assert.equal(counts.compared, 0);
  });

  for (const [acmeDirectory, port, code] of [
    ["https://ca.test", 80, "site-challenge-not-forwarded"],
    ["", 8080, "site-dns-wrong"],
  ] as const)
    it(`need port ${port} of a proxy on port 8080, if they come from ${acmeDirectory || "its own CA"}`, async () => {
      answers = [{ ...RIGHT, result: "none" }];
      await setProxy({ spec: make("ProxySpec", { acmeDirectory, httpPort: 8080 }) });
      await lead();
      await eventually("the name is called", () => Boolean(record()?.reach));
      assert.deepEqual([calledPort, record()!.reach!.code], [port, code]);
      assert.match(record()!.reach!.text, new RegExp(`port ${port} does`));
    });

  it("leave the cluster's CA working, although the ACME library brings another version of its X.509 library", async () => {
    await lead();
    const { default: acme } = await import("acme-client");
    await acme.crypto.createCsr({ altNames: [NAME] }, (await createCsr()).key);
    const modules = { clock, random };
    const [current, next] = [await createRoot(modules), await createRoot(modules)];
    const [signed] = parseBundle(await crossSign(current, next.certificate, modules));
    assert.ok(signed!.verify(parseBundle(current.certificate)[0]!.publicKey));
  });
});
