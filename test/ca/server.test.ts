import assert from "node:assert/strict";
import { createCsr } from "../../ca/csr.ts";
import { isRemovedNodeError } from "../../ca/removed-node.ts";
import { proveRenewal } from "../../ca/renewal-proof.ts";
import { CaServer } from "../../ca/server.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  IssuanceState,
  NodeMembership,
  NodeRole,
  type Certificate,
  type Node,
} from "../../proto/generated.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { MemoryCaStore } from "../fakes/memory-ca-store.ts";

const STRANGER = { nodeId: "", role: "none", clusterId: "", addr: "" } as const;

describe("CA server", () => {
  let store: MemoryCaStore;
  let server: CaServer;
  let controller: AbortController;
  let call: Call;
  let timers: (() => void)[];
  /** Time advances only when a test says so. */
  const clock: Clock = {
    ...systemClock,
    after(_ms, fire) {
      timers.push(fire);
      return () => {};
    },
  };

  function node(fields: Partial<Certificate>): Node {
    return make("Node", { id: "n1", certificate: make("Certificate", { cn: "n1", ...fields }) });
  }

  async function status(by = call): Promise<Certificate | null> {
    return (await server.nodeCertificateStatus({ nodeId: "n1" }, by)).certificate;
  }

  beforeEach(() => {
    timers = [];
    const rootCa = make("RootCa", { caCert: "the root" });
    const unlockKey = Uint8Array.of(1, 2, 3);
    store = new MemoryCaStore(make("Cluster", { id: "cluster1", rootCa, unlockKey }));
    server = new CaServer({ store, clock });
    controller = new AbortController();
    call = { signal: controller.signal, caller: STRANGER };
  });

  it("answers a status call as soon as the certificate is signed", async () => {
    store.set(node({ state: IssuanceState.PENDING }));
    const waiting = server.nodeCertificateStatus({ nodeId: "n1" }, call);
    const issued = node({ state: IssuanceState.ISSUED, certificate: "PEM" });
    store.set(issued);
    assert.deepEqual(await waiting, { certificate: issued.certificate, rootCa: "the root" });
  });

  it("returns the current status when the signer is slow", async () => {
    store.set(node({ state: IssuanceState.RENEW }));
    const waiting = status();
    timers[0]?.();
    assert.equal((await waiting)?.state, IssuanceState.RENEW);
  });

  it("rejects with the abort reason when the caller cancels", async () => {
    store.set(node({ state: IssuanceState.PENDING }));
    const waiting = status();
    controller.abort(new Error("hung up"));
    await assert.rejects(waiting, /hung up/);
  });

  it("limits the number of waiting calls", async () => {
    store.set(node({ state: IssuanceState.PENDING }));
    const another = (): Call => ({ ...call, signal: new AbortController().signal });
    const waiting = Array.from({ length: 4_096 }, () => status(another()));
    assert.equal((await status())?.state, IssuanceState.PENDING);
    for (const fire of timers) fire();
    assert.equal((await Promise.all(waiting)).length, 4_096);
  });

  it("rejects an unknown node", async () => {
    await assert.rejects(status(), (error) => isSwarmError(error, "not-found"));
  });

  it("returns the unlock key to managers", async () => {
    assert.deepEqual((await server.getUnlockKey({}, call)).unlockKey, Uint8Array.of(1, 2, 3));
  });

  it("returns unavailable until the cluster exists", async () => {
    server = new CaServer({ store: new MemoryCaStore(null), clock });
    const order = make("IssueNodeCertificateRequest");
    const calls = [
      server.getRootCaCertificate({}, call),
      server.issueNodeCertificate(order, call),
      server.getUnlockKey({}, call),
    ];
    for (const made of calls) {
      await assert.rejects(made, (error) => isSwarmError(error, "unavailable"));
    }
  });

  describe("when a node's certificate has expired", () => {
    let key: string;
    let csr: string;

    /** Requests a renewal for `nodeId` with signatures by `keys`. */
    async function renew(nodeId: string, keys: readonly string[], asked = csr): Promise<string> {
      const proofs = keys.map((by) => proveRenewal(nodeId, csr, by));
      const order = make("IssueNodeCertificateRequest", { csr: asked, nodeId, proofs });
      return (await server.issueNodeCertificate(order, call)).nodeId;
    }

    beforeEach(async () => {
      const old = await (await createTestCa()).issue({ nodeId: "n1", expiryMs: -1_000 });
      ({ key } = old);
      ({ csr } = await createCsr());
      const { certificate } = old;
      const spec = make("NodeSpec", { membership: NodeMembership.ACCEPTED });
      const stored = node({ certificate, csr: "before", state: IssuanceState.ISSUED });
      store.set({ ...stored, role: NodeRole.WORKER, spec });
    });

    it("accepts the key of the recorded certificate as proof, and issues the stored role", async () => {
      const { key: other } = await createCsr();
      assert.equal(await renew("n1", [other, key]), "n1");
      const { certificate } = store.node("n1") ?? {};
      assert.equal(certificate?.state, IssuanceState.RENEW);
      assert.deepEqual([certificate?.csr, certificate?.role], [csr, NodeRole.WORKER]);
    });

    it("rejects a wrong key, a request that does not match its signature, and an unknown node", async () => {
      const { key: other, csr: another } = await createCsr();
      const mine = store.node("n1");
      assert.ok(mine?.spec);
      store.set({ ...mine, id: "pending", spec: { ...mine.spec, membership: 0 } });
      const cases: readonly [() => Promise<string>, RegExp][] = [
        [() => renew("n1", [other]), /the key of node n1 is not that of the certificate on record/],
        [() => renew("n1", [other, other, key]), /the key of node n1 is not/],
        [() => renew("n1", [key], another), /the key of node n1 is not/],
        [() => renew("n2", [key]), /node n2 is not a member of this swarm/],
        [() => renew("pending", [key]), /node pending is not a member of this swarm/],
      ];
      for (const [ask, text] of cases) {
        await assert.rejects(ask(), (error) => {
          assert.ok(isSwarmError(error, "denied"), String(error));
          assert.match(error.message, text);
          assert.match(error.message, /swarm leave --force/);
          return true;
        });
      }
      assert.equal(store.node("n1"), mine, "nothing was recorded");
    });

    it("tells a removed node that it was removed", async () => {
      const blacklistedCertificates = { n1: make("BlacklistedCertificate") };
      const cluster = store.cluster();
      assert.ok(cluster);
      store.setCluster({ ...cluster, blacklistedCertificates });
      await assert.rejects(renew("n1", [key]), isRemovedNodeError);
    });
  });
});
