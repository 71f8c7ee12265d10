import assert from "node:assert/strict";
import { webcrypto } from "node:crypto";
import { parseIdentity, tlsInfoOf } from "../../ca/identity.ts";
import { CertificateRenewal } from "../../ca/renew.ts";
import { anonymousCall, connectCa } from "../../ca/request.ts";
import { createRoot } from "../../ca/root.ts";
import { beginRotation, finishRotation, markForRotation, planRotation } from "../../ca/rotation.ts";
import { digestOfToken, isPinned } from "../../ca/tokens.ts";
import { exportKey, x509 } from "./library.ts";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { silentLog } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { Scope } from "../../lib/scope.ts";
import { make } from "../../proto/codec.ts";
import { IssuanceState, NodeState, type Node, type RootCa } from "../../proto/generated.ts";
import { NodeTls, type TlsMaterial } from "../../proto/node-tls.ts";
import { openCaCluster, type CaCluster } from "../fakes/ca-cluster.ts";
import { MemoryKeys } from "../fakes/node-keys.ts";

const MODULES = { clock: systemClock, random: systemRandom };

function rootCaOf(cluster: CaCluster): RootCa {
  const rootCa = cluster.store.cluster()?.rootCa;
  assert.ok(rootCa);
  return rootCa;
}

function withRootCa(cluster: CaCluster, rootCa: RootCa): void {
  const before = cluster.store.cluster();
  assert.ok(before);
  cluster.store.setCluster({ ...before, rootCa });
}

/** A node that reports its certificate. */
function reporting(node: Node, material: TlsMaterial): Node {
  return { ...node, description: make("NodeDescription", { tlsInfo: tlsInfoOf(material) }) };
}

describe("root rotation", () => {
  let cluster: CaCluster;
  let scope: Scope;

  /** Renews a node's certificate once. */
  async function renew(tls: NodeTls): Promise<TlsMaterial> {
    const renewal = new CertificateRenewal({
      ...MODULES,
      tls,
      managers: () => [cluster.addr],
      keys: new MemoryKeys(),
      log: silentLog,
    });
    const done = new Promise<TlsMaterial>((resolve) => {
      const release = tls.onUpdate((material) => {
        release();
        resolve(material);
      });
    });
    scope.run((signal) => renewal.run(signal));
    renewal.renewNow(null);
    return done;
  }

  async function reach(by: TlsMaterial): Promise<void> {
    using connection = connectCa(cluster.addr, new NodeTls(by).client, MODULES);
    await connection.api.getUnlockKey({}, anonymousCall(scope.signal));
  }

  beforeEach(async () => {
    cluster = await openCaCluster();
    scope = new Scope(new AbortController().signal);
  });

  afterEach(async () => {
    await scope.close();
    await cluster[Symbol.asyncDispose]();
  });

  it("moves a cluster to another root while old and new certificates trust each other", async () => {
    const { tls, store } = cluster;
    const before = tls.material;
    const next = await createRoot(MODULES);
    withRootCa(cluster, await beginRotation(rootCaOf(cluster), next, MODULES));
    store.set(reporting(store.nodes.get("m1") ?? make("Node"), before));

    const nodes = (): Node[] => [...store.nodes.values()];
    assert.deepEqual(planRotation(rootCaOf(cluster), nodes()), {
      mark: ["m1"],
      waitingFor: ["m1"],
    });
    await store.updateNode("m1", markForRotation);
    assert.equal(store.node("m1")?.certificate?.state, IssuanceState.ROTATE);
    assert.deepEqual(planRotation(rootCaOf(cluster), nodes()).mark, []);

    const renewed = await renew(tls);
    assert.equal(renewed.roots, before.roots + next.certificate);
    await reach(before);
    await reach(renewed);
    store.set(reporting(store.nodes.get("m1") ?? make("Node"), renewed));
    assert.deepEqual(planRotation(rootCaOf(cluster), nodes()), { mark: [], waitingFor: [] });

    withRootCa(cluster, finishRotation(rootCaOf(cluster), MODULES));
    const { caCert, joinTokens, rootRotation } = rootCaOf(cluster);
    assert.equal(caCert, next.certificate);
    assert.equal(rootRotation, null);
    assert.ok(joinTokens && isPinned(caCert, digestOfToken(joinTokens.worker)));
    tls.update({ ...renewed, roots: caCert });
    await reach({ ...renewed, roots: caCert });
    await assert.rejects(reach(before));

    const last = await renew(tls);
    assert.equal(last.roots, caCert);
    assert.equal(parseIdentity(last.certificate).nodeId, "m1");
    await reach(last);
  });

  it("replaces a node's trusted roots at the end, and keeps its certificate", async () => {
    const { tls } = cluster;
    const before = tls.material;
    const next = await createRoot(MODULES);
    withRootCa(cluster, await beginRotation(rootCaOf(cluster), next, MODULES));
    const keys = new MemoryKeys();
    const renewal = new CertificateRenewal({
      ...MODULES,
      tls,
      managers: () => [cluster.addr],
      keys,
      log: silentLog,
    });
    const updated = () =>
      new Promise<TlsMaterial>((resolve) => {
        const release = tls.onUpdate((material) => {
          release();
          resolve(material);
        });
      });
    scope.run((signal) => renewal.run(signal));
    // If it gets the new roots too early, while its certificate is from the old root, it renews the certificate first.
    const first = updated();
    renewal.trust(next.certificate);
    const renewed = await first;
    assert.equal(renewed.roots, before.roots + next.certificate);
    assert.notEqual(renewed.certificate, before.certificate);
    const second = updated();
    renewal.trust(next.certificate);
    assert.deepEqual(await second, { ...renewed, roots: next.certificate });
    assert.deepEqual(keys.saved.at(-1), { ...renewed, roots: next.certificate });
  });

  it("marks ready nodes first, thirty at a time, and skips those already renewing", async () => {
    const next = await createRoot(MODULES);
    const rootCa = await beginRotation(rootCaOf(cluster), next, MODULES);
    const node = (i: number, state: NodeState, issuance: IssuanceState): Node =>
      make("Node", {
        id: `n${i}`,
        description: make("NodeDescription", { hostname: "host" }),
        status: make("NodeStatus", { state }),
        certificate: make("Certificate", { state: issuance }),
      });
    const nodes = [
      ...Array.from({ length: 10 }, (_, i) => node(i, NodeState.DOWN, IssuanceState.ISSUED)),
      ...Array.from({ length: 25 }, (_, i) => node(10 + i, NodeState.READY, IssuanceState.ISSUED)),
      node(35, NodeState.READY, IssuanceState.RENEW),
    ];
    const { mark, waitingFor } = planRotation(rootCa, nodes);
    assert.equal(mark.length, 30);
    assert.deepEqual(
      mark.slice(0, 25),
      nodes.slice(10, 35).map(({ id }) => id),
    );
    assert.equal(waitingFor.length, 36);
  });

  it("does not wait for nodes whose join was interrupted", async () => {
    const rootCa = await beginRotation(rootCaOf(cluster), await createRoot(MODULES), MODULES);
    const node = (id: string, state: NodeState): Node =>
      make("Node", { id, status: make("NodeStatus", { state }) });
    const nodes = [node("gone", NodeState.DOWN), node("joining", NodeState.UNKNOWN)];
    assert.deepEqual(planRotation(rootCa, nodes).waitingFor, ["joining"]);
  });

  it("rejects a root that is short-lived, is not valid yet, has no key or reuses the current key", async () => {
    const rootCa = rootCaOf(cluster);
    const good = await createRoot(MODULES);
    const stranger = await createRoot(MODULES);
    for (const bad of [
      { ...good, key: stranger.key },
      { ...good, certificate: "" },
    ]) {
      const begun = beginRotation(rootCa, bad, MODULES);
      await assert.rejects(begun, (error) => isSwarmError(error, "invalid"));
    }
    const lateMs = systemClock.now() + 19.5 * 31_536_000_000;
    for (const [nowMs, why] of [
      [lateMs, /ends within a year/],
      [-1, /is not valid before/],
    ] as const) {
      const clock = { ...systemClock, now: () => nowMs };
      await assert.rejects(beginRotation(rootCa, good, { ...MODULES, clock }), why);
    }
    const keyless = beginRotation({ ...rootCa, caKey: "" }, good, MODULES);
    await assert.rejects(keyless, (error) => isSwarmError(error, "failed-precondition"));
  });

  it("can replace an elliptic-curve root with an RSA root", async () => {
    const rsa = { modulusLength: 2048, publicExponent: Uint8Array.of(1, 0, 1) };
    const signingAlgorithm = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256", ...rsa };
    const keys = await webcrypto.subtle.generateKey(signingAlgorithm, true, ["sign", "verify"]);
    const made = await x509.X509CertificateGenerator.createSelfSigned({
      name: "CN=own",
      keys,
      signingAlgorithm,
      notAfter: new Date(systemClock.now() + 10 * 31_536_000_000),
      extensions: [new x509.BasicConstraintsExtension(true)],
    });
    const next = { certificate: made.toString(), key: await exportKey(keys.privateKey) };
    const { rootRotation } = await beginRotation(rootCaOf(cluster), next, MODULES);
    assert.equal(rootRotation?.caCert.trim(), next.certificate.trim());
  });

  it("is cancelled by requesting the current root", async () => {
    const rootCa = rootCaOf(cluster);
    const begun = await beginRotation(rootCa, await createRoot(MODULES), MODULES);
    assert.notEqual(begun.rootRotation, null);
    const present = { certificate: rootCa.caCert, key: rootCa.caKey };
    assert.deepEqual(await beginRotation(begun, present, MODULES), rootCa);
    assert.deepEqual(planRotation(rootCa, [...cluster.store.nodes.values()]).waitingFor, []);
    assert.deepEqual(finishRotation(rootCa, MODULES), rootCa);
  });
});
