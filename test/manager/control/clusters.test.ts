import assert from "node:assert/strict";
import { createRoot } from "../../../ca/root.ts";
import { parseFirewall } from "../../../contract/host-firewall.ts";
import { systemClock } from "../../../lib/clock.ts";
import { bootstrapObjects, createObjects } from "../../../manager/control/bootstrap.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  NodeRole,
  OverlayEncryption,
  type CaConfig,
  type Cluster,
  type ClusterSpec,
  type KeyRotation,
} from "../../../proto/generated.ts";
import { aKeyedNode } from "../../fakes/overlays.ts";
import { ControlHarness, refused } from "./harness.ts";

const DIGEST = "1".repeat(50);
const SECRET = "z".repeat(25);

async function open(spec: Fields<ClusterSpec> | null = null): Promise<ControlHarness> {
  const harness = new ControlHarness();
  const rootCa = make("RootCa", {
    caKey: "root key",
    caCert: "root cert",
    caCertHash: DIGEST,
    joinTokens: {
      worker: `SWMTKN-1-${DIGEST}-${SECRET}`,
      manager: `SWMTKN-1-${DIGEST}-${SECRET}`,
    },
  });
  const options = {
    clusterId: "c1",
    spec: spec && make("ClusterSpec", spec),
    rootCa,
    defaultAddressPool: [],
    subnetSize: 0,
    vxlanUdpPort: 0,
    createdAtMs: 1,
    node: {
      id: "m1",
      certificate: make("Certificate"),
      availability: NodeAvailability.ACTIVE,
      addr: "10.1.1.1",
    },
  };
  await harness.store.update((tx) => createObjects(tx, bootstrapObjects(options, harness.random)));
  return harness;
}

describe("control: cluster", () => {
  const get = async (harness: ControlHarness): Promise<Cluster> => {
    const { cluster } = await harness.api.getCluster(make("GetClusterRequest"), harness.call);
    assert(cluster);
    return cluster;
  };
  const update = async (
    harness: ControlHarness,
    fields: Fields<ClusterSpec>,
    rotation: Fields<KeyRotation> = {},
  ): Promise<Cluster> => {
    const { meta, spec } = await get(harness);
    const request = make("UpdateClusterRequest", {
      version: meta?.version ?? null,
      spec: make("ClusterSpec", { ...spec, ...fields }),
      rotation: make("KeyRotation", rotation),
    });
    const { cluster } = await harness.api.updateCluster(request, harness.call);
    assert(cluster);
    return cluster;
  };

  describe("of a new swarm", () => {
    it("has Docker's defaults", async () => {
      const { spec, vxlanUdpPort, subnetSize } = await get(await open());
      assert.equal(spec?.annotations?.name, "default");
      assert.equal(spec.orchestration?.taskHistoryRetentionLimit, 5);
      assert.equal(spec.raft?.snapshotInterval, 10_000);
      assert.equal(spec.raft.electionTick, 10);
      assert.equal(spec.dispatcher?.heartbeatPeriodNs, 5e9);
      assert.equal(spec.ca?.nodeCertExpiryNs, 7_776_000_000_000_000);
      assert.deepEqual([vxlanUdpPort, subnetSize], [4789, 24]);
    });

    it("applies the user's settings over the defaults, and treats zero as unset", async () => {
      const harness = await open({
        raft: make("RaftConfig", { snapshotInterval: 500 }),
        dispatcher: make("DispatcherConfig"),
      });
      const { spec } = await get(harness);
      assert.equal(spec?.raft?.snapshotInterval, 500);
      assert.equal(spec.raft.heartbeatTick, 1);
      assert.equal(spec.dispatcher?.heartbeatPeriodNs, 5e9);
    });

    it("has its first manager, the ingress network and the predefined ones", async () => {
      const { store } = await open();
      const node = store.view.node.get("m1");
      assert.equal(node?.role, NodeRole.MANAGER);
      assert.equal(node.spec?.desiredRole, NodeRole.MANAGER);
      const names = [...store.view.network.all()].map((n) => n.spec?.annotations?.name);
      assert.deepEqual(names, ["ingress", "host", "bridge", "none"]);
    });

    it("has an unlock key if created with autolock", async () => {
      const encryption = make("EncryptionConfig", { autoLockManagers: true });
      const harness = await open({ encryption });
      assert.equal(harness.stored("cluster", "c1").unlockKey.length, 32);
    });
  });

  it("switches encryption on only if that cuts off no node in use", async () => {
    const harness = await open({ plainOverlays: true });
    const lacking = aKeyedNode("w1", { wireguardKey: "", lacksEncryption: "apt install wg" });
    await harness.store.update((tx) => tx.create("node", lacking));
    await assert.rejects(update(harness, { plainOverlays: false }), /w1 \(apt install wg\)/);
    await harness.store.update((tx) => {
      const node = harness.stored("node", "w1");
      tx.update("node", { ...node, spec: { ...node.spec!, availability: NodeAvailability.DRAIN } });
    });
    const { spec, overlayEncryption } = await update(harness, { plainOverlays: false });
    assert.deepEqual([spec?.plainOverlays, overlayEncryption], [false, OverlayEncryption.REQUIRED]);
  });

  for (const [plainOverlays, port] of [
    [true, 4_789],
    [false, 4_790],
  ] as const)
    it(`switches encryption ${plainOverlays ? "off" : "on"} only if no firewall closes port ${port}`, async () => {
      const harness = await open({ plainOverlays: !plainOverlays });
      const ufw =
        "-P INPUT DROP\n-A INPUT -j ufw-before-input\n-A ufw-before-input -i lo -j ACCEPT\n";
      const closed = aKeyedNode("w1", { firewall: parseFirewall(ufw) });
      await harness.store.update((tx) => {
        for (const node of [closed, aKeyedNode("w2")]) tx.create("node", node);
      });
      const advice = new RegExp(`on \\S*w1: ufw allow ${port}/udp`);
      await assert.rejects(update(harness, { plainOverlays }), advice);
      await update(harness, {});
      const allowed = `${ufw}-A INPUT -s 192.0.2.0/24 -p udp --dport ${port} -j ACCEPT\n`;
      const { description } = aKeyedNode("w1", { firewall: parseFirewall(allowed) });
      await harness.store.update((tx) =>
        tx.update("node", { ...harness.stored("node", "w1"), description }),
      );
      assert.equal((await update(harness, { plainOverlays })).spec?.plainOverlays, plainOverlays);
    });

  it("never shows a private key, but shows the join tokens", async () => {
    const encryption = make("EncryptionConfig", { autoLockManagers: true });
    const harness = await open({ encryption });
    await harness.store.update((tx) => {
      const stored = harness.stored("cluster", "c1");
      tx.update("cluster", {
        ...stored,
        rootCa: stored.rootCa && {
          ...stored.rootCa,
          rootRotation: make("RootRotation", { caCert: "next cert", caKey: "next key" }),
        },
        networkBootstrapKeys: [make("EncryptionKey", { key: Buffer.from("gossip") })],
      });
    });
    for (const shown of [await get(harness), await update(harness, {})]) {
      assert.equal(shown.rootCa?.caKey, "");
      assert.equal(shown.rootCa.rootRotation?.caKey, "");
      assert.equal(shown.rootCa.rootRotation?.caCert, "next cert");
      assert.equal(shown.unlockKey.length, 0);
      assert.deepEqual(shown.networkBootstrapKeys, []);
      assert.match(shown.rootCa.joinTokens?.worker ?? "", /^SWMTKN-1-/);
    }
    assert.equal(harness.stored("cluster", "c1").rootCa?.caKey, "root key");
  });

  it("rotates only the secret of the named join token", async () => {
    const harness = await open();
    const before = (await get(harness)).rootCa?.joinTokens;
    const after = (await update(harness, {}, { workerJoinToken: true })).rootCa?.joinTokens;
    assert.match(after?.worker ?? "", new RegExp(`^SWMTKN-1-${DIGEST}-[0-9a-z]{25}$`));
    assert.notEqual(after?.worker, before?.worker);
    assert.equal(after?.manager, before?.manager);
  });

  it("creates an unlock key with autolock, keeps it, rotates it on request, then drops it", async () => {
    const harness = await open();
    const key = async (): Promise<string> => {
      const request = make("ReadUnlockKeyRequest");
      const { unlockKey } = await harness.api.readUnlockKey(request, harness.call);
      return Buffer.from(unlockKey).toString("hex");
    };
    const locked = { encryption: make("EncryptionConfig", { autoLockManagers: true }) };
    assert.equal(await key(), "");
    await update(harness, locked);
    const first = await key();
    assert.equal(first.length, 64);
    await update(harness, locked);
    assert.equal(await key(), first);
    await update(harness, locked, { managerUnlockKey: true });
    assert.notEqual(await key(), first);
    await update(harness, { encryption: make("EncryptionConfig") });
    assert.equal(await key(), "");
  });

  it("rejects invalid settings", async () => {
    const harness = await open();
    const ca = (fields: Fields<CaConfig>) => ({ ca: make("CaConfig", fields) });
    const annotations = make("Annotations", { name: "mine" });
    const cases: [Fields<ClusterSpec>, string][] = [
      [{ annotations }, 'swarm spec must be named "default"'],
      [{ displayName: "a".repeat(65) }, "the swarm's name has at most 64 printable characters"],
      [{ displayName: "a\nb" }, "the swarm's name has at most 64 printable characters"],
      [ca({ nodeCertExpiryNs: 60e9 }), "minimum certificate expiry time is: 1h0m0s"],
      [
        { dispatcher: make("DispatcherConfig", { heartbeatPeriodNs: -1 }) },
        "heartbeat time period cannot be a negative duration",
      ],
      [
        { raft: make("RaftConfig", { heartbeatTick: 3, electionTick: 3 }) },
        "the election tick must be greater than the heartbeat tick",
      ],
      [
        { raft: make("RaftConfig", { electionTick: 20 }) },
        "ElectionTick cannot be 20: an election begins after ten ticks without a leader. Leave it at 10",
      ],
      [
        { raft: make("RaftConfig", { keepOldSnapshots: 2 }) },
        "KeepOldSnapshots cannot be 2: a manager keeps its newest snapshot only (--max-snapshots). Leave it at 0",
      ],
    ];
    for (const [fields, text] of cases) await refused(update(harness, fields), "invalid", text);
  });

  it("keeps Raft settings of earlier versions when other settings are updated", async () => {
    const harness = await open();
    const raft = make("RaftConfig", { keepOldSnapshots: 3, heartbeatTick: 2, electionTick: 20 });
    await harness.store.update((tx) => {
      const stored = harness.stored("cluster", "c1");
      tx.update("cluster", { ...stored, spec: stored.spec && { ...stored.spec, raft } });
    });
    await update(harness, {
      raft,
      dispatcher: make("DispatcherConfig", { heartbeatPeriodNs: 9e9 }),
    });
    assert.deepEqual((await get(harness)).spec?.raft, raft);
  });

  it("rejects an update with a stale version", async () => {
    const harness = await open();
    const { meta, spec } = await get(harness);
    const version = meta?.version ?? null;
    const request = make("UpdateClusterRequest", { version, spec });
    await harness.api.updateCluster(request, harness.call);
    await refused(
      harness.api.updateCluster(request, harness.call),
      "out-of-sequence",
      "update out of sequence",
    );
  });

  describe("root rotation", () => {
    let harness: ControlHarness;
    let ca: CaConfig;
    beforeEach(async () => {
      harness = await open();
      const root = await createRoot({ clock: systemClock, random: harness.random });
      await harness.store.update((tx) => {
        const stored = harness.stored("cluster", "c1");
        const rootCa = stored.rootCa && {
          ...stored.rootCa,
          caCert: root.certificate,
          caKey: root.key,
        };
        tx.update("cluster", { ...stored, rootCa });
      });
      ca = make("CaConfig", { ...(await get(harness)).spec?.ca });
    });
    const rotation = () => harness.stored("cluster", "c1").rootCa?.rootRotation;

    it("starts once each time it is forced", async () => {
      await update(harness, {});
      assert.equal(rotation(), null);
      await update(harness, { ca: { ...ca, forceRotate: 1 } });
      const first = rotation();
      assert.match(first?.caCert ?? "", /BEGIN CERTIFICATE/);
      assert.match(first?.crossSignedCaCert ?? "", /BEGIN CERTIFICATE/);
      await update(harness, {});
      assert.deepEqual(rotation(), first);
      assert.equal(harness.stored("cluster", "c1").rootCa?.lastForcedRotation, 1);
    });

    it("rotates to a supplied root, and stores its key only once", async () => {
      const next = await createRoot({ clock: systemClock, random: harness.random });
      const brought = { signingCaCert: next.certificate, signingCaKey: next.key };
      await update(harness, { ca: { ...ca, ...brought } });
      assert.equal(rotation()?.caKey, next.key);
      const { spec } = harness.stored("cluster", "c1");
      assert.deepEqual([spec?.ca?.signingCaCert, spec?.ca?.signingCaKey], ["", ""]);
    });

    it("is cancelled by requesting the current root", async () => {
      await update(harness, { ca: { ...ca, forceRotate: 1 } });
      const { caCert = "", caKey = "" } = harness.stored("cluster", "c1").rootCa ?? {};
      const present = { signingCaCert: caCert, signingCaKey: caKey, forceRotate: 1 };
      await update(harness, { ca: { ...ca, ...present } });
      assert.equal(rotation(), null);
    });

    it("rejects a root without its key, and external CAs", async () => {
      const { certificate } = await createRoot({ clock: systemClock, random: harness.random });
      await refused(
        update(harness, { ca: { ...ca, signingCaCert: certificate } }),
        "invalid",
        "a signing CA certificate needs its key",
      );
      const externalCas = [make("ExternalCa", { url: "https://ca.example" })];
      await refused(
        update(harness, { ca: { ...ca, externalCas } }),
        "unimplemented",
        "external certificate authorities are not supported",
      );
    });
  });
});
