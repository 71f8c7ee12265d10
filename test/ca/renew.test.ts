import assert from "node:assert/strict";
import * as fc from "fast-check";
import { certifySelf } from "../../ca/certify-self.ts";
import { createCsr, type KeyAndCsr } from "../../ca/csr.ts";
import { parseIdentity } from "../../ca/identity.ts";
import { openIssuer, signLeaf } from "../../ca/leaf.ts";
import { isRemovedNodeError } from "../../ca/removed-node.ts";
import { CertificateRenewal, renewalTime } from "../../ca/renew.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { Faults } from "../../lib/faults.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom, systemRandom } from "../../lib/random.ts";
import { Scope } from "../../lib/scope.ts";
import { make } from "../../proto/codec.ts";
import { IssuanceState, NodeMembership, NodeRole } from "../../proto/generated.ts";
import { NodeTls, type TlsMaterial } from "../../proto/node-tls.ts";
import { openCaCluster, type CaCluster } from "../fakes/ca-cluster.ts";
import { eventually } from "../fakes/eventually.ts";
import { MemoryKeys } from "../fakes/node-keys.ts";

const HOUR_MS = 3_600_000;

describe("certificate renewal", () => {
  let cluster: CaCluster;
  let scope: Scope;
  let keys: MemoryKeys;
  let offsetMs: number;
  let faults: Faults | undefined;
  /** The test can advance the wall clock. Waits end immediately. */
  const clock: Clock = {
    ...systemClock,
    now: () => systemClock.now() + offsetMs,
    after: (_ms, fire) => systemClock.after(1, fire),
  };

  function start(
    tls: NodeTls,
    managers: readonly string[],
    certify = (): Promise<TlsMaterial | null> => Promise.resolve(null),
  ): CertificateRenewal {
    const renewal = new CertificateRenewal({
      certifySelf: certify,
      faults,
      tls,
      managers: () => managers,
      keys,
      clock,
      random: systemRandom,
      log: silentLog,
    });
    scope.run((signal) => renewal.run(signal));
    return renewal;
  }

  /** Resolves with the next certificate given to `tls`. */
  function next(tls: NodeTls): Promise<TlsMaterial> {
    return new Promise((resolve) => {
      const release = tls.onUpdate((material) => {
        release();
        resolve(material);
      });
    });
  }

  beforeEach(async () => {
    cluster = await openCaCluster();
    scope = new Scope(new AbortController().signal);
    keys = new MemoryKeys();
    offsetMs = 0;
    faults = undefined;
  });

  afterEach(async () => {
    await scope.close();
    await cluster[Symbol.asyncDispose]();
  });

  it("is due between half and four fifths of the time since issuance", async () => {
    const life = fc.integer({ min: 1000, max: 1e12 });
    await fc.assert(
      fc.property(life, fc.integer(), (lifeMs, seed) => {
        const identity = { nodeId: "n", role: "worker", clusterId: "c" } as const;
        const issuedMs = 1.7e12;
        const times = { notBeforeMs: issuedMs - HOUR_MS, notAfterMs: issuedMs + lifeMs };
        const due = renewalTime({ ...identity, ...times }, new SeededRandom(seed)) - issuedMs;
        assert.ok(due >= 0.5 * lifeMs && due <= 0.8 * lifeMs);
      }),
    );
  });

  it("happens when it is due, with a new key, stored before it is used", async () => {
    const { tls } = cluster;
    const old = tls.material;
    const renewed = next(tls);
    start(tls, [cluster.addr]);
    assert.equal(keys.saved.length, 0);
    offsetMs = 20 * HOUR_MS;
    const material = await renewed;
    assert.deepEqual(keys.saved, [material]);
    assert.notEqual(material.key, old.key);
    assert.deepEqual(
      { ...parseIdentity(material.certificate), notBeforeMs: 0, notAfterMs: 0 },
      { nodeId: "m1", role: "manager", clusterId: "cluster1", notBeforeMs: 0, notAfterMs: 0 },
    );
  });

  it("rests if a new certificate is due at once, because the clock is ahead of the leader's", async () => {
    // Calls get their deadlines from this clock too, and gRPC's timers overflow after 24 days. So certificates last one day.
    const ca = make("CaConfig", { nodeCertExpiryNs: 24 * HOUR_MS * 1e6 });
    cluster.store.setCluster({ ...cluster.store.cluster()!, spec: make("ClusterSpec", { ca }) });
    offsetMs = 20 * HOUR_MS;
    let looks = 0;
    const renewal = new CertificateRenewal({
      tls: cluster.tls,
      managers: () => [cluster.addr],
      keys,
      clock: { ...clock, after: (ms, fire) => (looks++, clock.after(ms, fire)) },
      random: systemRandom,
      log: silentLog,
    });
    scope.run((signal) => renewal.run(signal));
    await next(cluster.tls);
    looks = 0;
    await eventually("it has looked often", () => looks > 20 || keys.saved.length > 1);
    assert.equal(keys.saved.length, 1);
  });

  it("is a fault while it keeps failing an hour apart, and no longer once it succeeds", async () => {
    const shown: number[] = [];
    const noted = new Faults({ ...clock, monotonic: () => shown.length * HOUR_MS });
    faults = noted;
    keys.save = () =>
      shown.push(noted.list.length) <= 4 ? Promise.reject(new TypeError("bug")) : Promise.resolve();
    const renewed = next(cluster.tls);
    start(cluster.tls, [cluster.addr]).renewNow(null);
    await renewed;
    assert.deepEqual(shown, [0, 0, 0, 1, 1]);
    await eventually("the fault has ended", () => noted.list.length === 0);
  });

  it("retries until the cluster issues the expected role", async () => {
    const { tls, store } = cluster;
    const renewal = start(tls, [cluster.addr]);
    const renewed = next(tls);
    renewal.renewNow("worker");
    let asked = 0;
    for await (const node of store.watchNodes("m1", scope.signal)) {
      if (node.certificate?.csr && ++asked === 3) break;
    }
    assert.equal(keys.saved.length, 0);
    await store.updateNode("m1", (node) => ({ ...node, role: NodeRole.WORKER }));
    assert.equal(parseIdentity((await renewed).certificate).role, "worker");
  });

  it("stops waiting for a role when the role change is reverted", async () => {
    const { tls, store } = cluster;
    const renewal = start(tls, [cluster.addr]);
    const renewed = next(tls);
    renewal.renewNow("worker");
    for await (const node of store.watchNodes("m1", scope.signal)) if (node.certificate?.csr) break;
    renewal.keepRole("worker");
    assert.equal(keys.saved.length, 0);
    renewal.keepRole("manager");
    assert.equal(parseIdentity((await renewed).certificate).role, "manager");
  });

  it("tries the next manager when one does not answer, and retries when none does", async () => {
    const { tls } = cluster;
    const managers: string[] = ["127.0.0.1:1"];
    const renewal = start(tls, managers);
    const renewed = next(tls);
    renewal.renewNow(null);
    managers.push(cluster.addr);
    assert.equal(parseIdentity((await renewed).certificate).nodeId, "m1");
  });

  describe("after the certificate has expired", () => {
    /** The files of a worker that was certified long ago. */
    async function expired({ key, csr }: KeyAndCsr, aheadMs = 0): Promise<TlsMaterial> {
      const { rootCa } = cluster.store.cluster() ?? {};
      assert.ok(rootCa);
      const { caCert: roots, caKey } = rootCa;
      const issuer = openIssuer({ certificate: roots, key: caKey, intermediates: "" });
      const subject = { nodeId: "w1", role: "worker", clusterId: "cluster1" } as const;
      const then = { ...systemClock, now: () => systemClock.now() + aheadMs };
      const modules = { clock: then, random: systemRandom };
      return { roots, key, certificate: await signLeaf(csr, subject, issuer, -60_000, modules) };
    }

    function record({ certificate }: TlsMaterial): void {
      const spec = make("NodeSpec", { membership: NodeMembership.ACCEPTED });
      const issued = make("Certificate", { certificate, state: IssuanceState.ISSUED });
      const role = NodeRole.WORKER;
      cluster.store.set(make("Node", { id: "w1", role, spec, certificate: issued }));
    }

    it("authenticates with the key that the managers have on record", async () => {
      const material = await expired(await createCsr());
      record(material);
      const tls = new NodeTls(material);
      const renewed = next(tls);
      start(tls, [cluster.addr]);
      const identity = parseIdentity((await renewed).certificate);
      assert.deepEqual([identity.nodeId, identity.role], ["w1", "worker"]);
      assert.ok(identity.notAfterMs > systemClock.now());
    });

    it("replaces a worker's certificate from a clock that was ahead", async () => {
      const material = await expired(await createCsr(), 5 * HOUR_MS);
      record(material);
      const tls = new NodeTls(material);
      const renewed = next(tls);
      start(tls, [cluster.addr]);
      assert.ok(parseIdentity((await renewed).certificate).notBeforeMs < systemClock.now());
    });

    it("keeps its certificate and names the clocks if the new one has expired too", async () => {
      offsetMs = 2_400 * HOUR_MS;
      const renewal = start(cluster.tls, [cluster.addr]);
      await eventually("it says so", () => /Set the clock that is wrong/.test(renewal.trouble));
      assert.deepEqual(keys.saved, []);
    });

    it("authenticates with the pending key if its certificate was issued but never received", async () => {
      const asked = await createCsr();
      record(await expired(asked));
      keys = new MemoryKeys(asked.key);
      const tls = new NodeTls(await expired(await createCsr()));
      const renewed = next(tls);
      start(tls, [cluster.addr]);
      assert.equal((await renewed).key, asked.key);
    });

    it("reports why renewal fails until the cause is fixed", async () => {
      const material = await expired(await createCsr());
      record(await expired(await createCsr()));
      const tls = new NodeTls(material);
      const renewed = next(tls);
      const renewal = start(tls, [cluster.addr]);
      const why =
        /^the node's certificate expired at .*: the key of node w1 is not that of .*leave/;
      await eventually("it says so", () => why.test(renewal.trouble));
      record(material);
      await renewed;
      await eventually("that is over", () => renewal.trouble === "");
    });

    it("issues its own certificate if the node has the CA's key", async () => {
      const { tls, store } = cluster;
      const [own, self] = [store.cluster(), store.node("m1")];
      assert.ok(own && self);
      const modules = { clock, random: systemRandom };
      start(tls, [], () => certifySelf(own, self, modules));
      assert.equal(keys.saved.length, 0);
      const renewed = next(tls);
      offsetMs = 48 * HOUR_MS;
      const { nodeId, role, notAfterMs } = parseIdentity((await renewed).certificate);
      assert.deepEqual([nodeId, role], ["m1", "manager"]);
      assert.ok(notAfterMs > clock.now());
    });

    it("treats a certificate that is not yet valid as expired if the node has the CA's key", async () => {
      const { tls, store } = cluster;
      const [own, self] = [store.cluster(), store.node("m1")];
      assert.ok(own && self);
      offsetMs = -48 * HOUR_MS;
      assert.ok(parseIdentity(tls.material.certificate).notBeforeMs > clock.now());
      const renewed = next(tls);
      start(tls, [], () => certifySelf(own, self, { clock, random: systemRandom }));
      const { nodeId, notBeforeMs, notAfterMs } = parseIdentity((await renewed).certificate);
      assert.equal(nodeId, "m1");
      assert.ok(notBeforeMs <= clock.now() && clock.now() < notAfterMs);
    });

    it("ends when the node was removed meanwhile", async () => {
      const material = await expired(await createCsr());
      const stored = cluster.store.cluster();
      assert.ok(stored);
      const blacklistedCertificates = { w1: make("BlacklistedCertificate") };
      cluster.store.setCluster({ ...stored, blacklistedCertificates });
      const tls = new NodeTls(material);
      const renewal = new CertificateRenewal({
        tls,
        managers: () => [cluster.addr],
        keys,
        clock,
        random: systemRandom,
        log: silentLog,
      });
      await assert.rejects(renewal.run(scope.signal), isRemovedNodeError);
    });
  });
});
