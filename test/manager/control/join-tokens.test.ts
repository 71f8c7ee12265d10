import assert from "node:assert/strict";
import { createCsr } from "../../../ca/csr.ts";
import { CaServer } from "../../../ca/server.ts";
import { newJoinTokens, tokenDigest } from "../../../ca/tokens.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { ReplicatedCaStore } from "../../../manager/ca-store.ts";
import type { Call } from "../../../proto/call.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  NodeRole,
  type Annotations,
  type JoinTokenSpec,
  type Node,
} from "../../../proto/generated.ts";
import { createTestCa } from "../../fakes/certificates.ts";
import { ControlHarness, refused } from "./harness.ts";

const HOUR_NS = 3_600e9;

/** The spec of a token; the fields of its annotations are given directly. */
type Wish = Fields<JoinTokenSpec> & Partial<Annotations>;

describe("user-created join tokens", () => {
  let now: number;
  let harness: ControlHarness;
  let server: CaServer;

  const create = async (
    { name = "", labels = {}, ...rest }: Wish = {},
    lifetimeNs = 0,
  ): Promise<string> => {
    const spec = make("JoinTokenSpec", { ...rest, annotations: { name, labels } });
    const request = { spec, lifetimeNs };
    return (await harness.api.createJoinToken(request, harness.call)).token;
  };
  const list = async () => {
    const request = make("ListJoinTokensRequest");
    return (await harness.api.listJoinTokens(request, harness.call)).joinTokens;
  };
  /** Requests admission from `addr`, with a new key unless `csr` is given. */
  const join = async (
    token: string,
    { csr = "", addr = "192.0.2.7", availability = 0 as NodeAvailability } = {},
  ): Promise<Node> => {
    const key = csr || (await createCsr()).csr;
    const order = make("IssueNodeCertificateRequest", { csr: key, token, availability });
    const caller: Call["caller"] = { nodeId: "", role: "none", clusterId: "", addr };
    const call = { signal: harness.abort.signal, caller };
    return harness.stored("node", (await server.issueNodeCertificate(order, call)).nodeId);
  };

  beforeEach(async () => {
    now = Date.parse("2026-12-21T09:00:00Z");
    const clock: Clock = { ...systemClock, now: () => now };
    harness = new ControlHarness({ clock });
    server = new CaServer({ store: new ReplicatedCaStore(harness.store), clock });
    const { certificate: caCert } = (await createTestCa()).root;
    const joinTokens = newJoinTokens(caCert, harness.random);
    const rootCa = make("RootCa", { caCert, joinTokens });
    await harness.put("cluster", make("Cluster", { id: "c1", rootCa }));
  });

  it("have the format of the cluster's tokens, and are stored as a digest that is never shown", async () => {
    const token = await create({ name: "ci" });
    assert.match(token, /^SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}$/);
    const [stored] = harness.store.view.joinToken.all();
    assert.deepEqual(Buffer.from(stored?.digest ?? []), Buffer.from(tokenDigest(token)));
    const [listed] = await list();
    assert.equal(listed?.spec?.annotations?.name, "ci");
    assert.equal(listed?.digest.length, 0);
  });

  it("set a node's role, labels and availability, unless it requests a stricter availability", async () => {
    const availability = NodeAvailability.PAUSE;
    const token = await create({ labels: { zone: "a" }, role: NodeRole.MANAGER, availability });
    const node = await join(token);
    assert.deepEqual([node.role, node.spec?.desiredRole], [NodeRole.MANAGER, NodeRole.MANAGER]);
    assert.deepEqual(node.spec?.annotations?.labels, { zone: "a" });
    assert.equal(node.spec?.availability, NodeAvailability.PAUSE);
    const drained = await join(token, { availability: NodeAvailability.DRAIN });
    assert.equal(drained.spec?.availability, NodeAvailability.DRAIN);
  });

  it("enforce their use limit under concurrent joins", async () => {
    const token = await create({ usesMax: 20 });
    const asked = await Promise.allSettled(Array.from({ length: 25 }, () => join(token)));
    assert.equal(asked.filter(({ status }) => status === "fulfilled").length, 20);
    assert.equal(harness.store.view.node.size, 20);
    assert.equal((await list())[0]?.uses, 20);
    await refused(join(token), "failed-precondition", /has admitted 20 of 20 nodes already/);
  });

  it("count a retry with the same key once, even when they are used up", async () => {
    const token = await create({ usesMax: 1 });
    const { csr } = await createCsr();
    const nodes = await Promise.all([join(token, { csr }), join(token, { csr })]);
    nodes.push(await join(token, { csr }));
    assert.equal(new Set(nodes.map(({ id }) => id)).size, 1);
    assert.equal((await list())[0]?.uses, 1);
  });

  it("expire by the manager's clock", async () => {
    const token = await create({ name: "ci" }, HOUR_NS);
    now += 3_599_999;
    await join(token);
    now += 1;
    const text = /join token ci expired at 2026-12-21T10:00:00.000Z\. .*swarm join-token create/;
    await refused(join(token), "failed-precondition", text);
  });

  it("do not last longer if created while the clock was ahead", async () => {
    const token = await create({ name: "ci" }, HOUR_NS);
    now -= 120_000;
    await join(token);
    now -= 86_400_000;
    await refused(join(token), "failed-precondition", /ci was created at .* in the future/);
  });

  it("admit only connections from their allowed addresses", async () => {
    const token = await create({ from: ["10.1.2.3/16", "2001:db8::/32", "192.0.2.9"] });
    assert.deepEqual((await list())[0]?.spec?.from, [
      "10.1.0.0/16",
      "2001:db8::/32",
      "192.0.2.9/32",
    ]);
    for (const addr of ["10.1.255.1", "::ffff:10.1.0.9", "2001:db8::1", "192.0.2.9"])
      await join(token, { addr });
    for (const addr of ["10.2.0.1", "::ffff:10.2.0.1", "2001:db9::1", "192.0.2.8", ""])
      await refused(
        join(token, { addr }),
        "failed-precondition",
        /admits nodes from 10\.1\.0\.0\/16/,
      );
  });

  it("can be revoked individually", async () => {
    const [first, second] = [await create(), await create({ name: "b" })];
    await harness.api.removeJoinToken({ ref: "b" }, harness.call);
    await refused(join(second), "invalid", { reason: "bad-join-token" });
    await join(first);
    const again = harness.api.removeJoinToken({ ref: "b" }, harness.call);
    await refused(again, "not-found", /join token b not found/);
  });

  it("are rejected with invalid options", async () => {
    const labels = Object.fromEntries(Array.from({ length: 65 }, (_, n) => [`l${n}`, ""]));
    const from = Array.from({ length: 65 }, () => "10.0.0.0/8");
    await refused(create({ labels }), "invalid", /65 labels .* at most 64/);
    await refused(create({ from }), "invalid", /65 ranges .* at most 64/);
    for (const range of ["10.0.0.0/33", "10", "host", "::ffff:10.0.0.0/104", ""])
      await refused(create({ from: [range] }), "invalid", /invalid range of addresses/);
    await refused(create({}, -1), "invalid", { reason: "invalid-value", field: "lifetimeNs" });
    await refused(create({ name: "a b" }), "invalid", /invalid name/);
    await create({ name: "one" });
    await refused(create({ name: "one" }), "exists", /join token one already/);
  });

  it("are limited in number, and unusable ones are dropped to make room", async () => {
    await Promise.all([create({}, HOUR_NS), create({}, HOUR_NS)]);
    await harness.store.update((tx) => {
      for (let id = 0; id < 998; id++) tx.create("joinToken", make("JoinToken", { id: `t${id}` }));
    });
    await refused(create(), "failed-precondition", /1000 join tokens .* swarm join-token rm/);
    now += 3_600_000;
    await create();
    assert.equal((await list()).length, 999);
  });
});
