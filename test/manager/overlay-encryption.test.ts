import assert from "node:assert/strict";
import { SeededRandom } from "../../lib/random.ts";
import { ALL_ENCRYPTED_MS, runOverlayEncryption } from "../../manager/overlay-encryption.ts";
import { Store } from "../../manager/store/store.ts";
import { inUse } from "../../manager/store/unstorable.ts";
import { BASELINE_FIELDS } from "../../proto/baseline-fields.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeRole,
  NodeState,
  OverlayEncryption,
  type Cluster,
  type Node,
} from "../../proto/generated.ts";
import { unstorable } from "../../proto/storable.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aKeyedNode } from "../fakes/overlays.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const { OFF, SWITCHING, REQUIRED } = OverlayEncryption;
const OLD_STORABLE = [...BASELINE_FIELDS].join(" ");

describe("an upgraded swarm's encryption", () => {
  let clock: SimClock;
  let store: Store;
  let stop: () => Promise<void>;

  const cluster = (): Cluster => store.view.cluster.get("c1") ?? assert.fail();
  const change = (fields: Partial<Cluster>): Promise<void> =>
    store.update((tx) => tx.update("cluster", { ...cluster(), ...fields }));
  const put = (node: Node): Promise<void> =>
    store.update((tx) => {
      const role = node.id.startsWith("m") ? NodeRole.MANAGER : NodeRole.WORKER;
      const meta = tx.view.node.get(node.id)?.meta;
      if (meta) tx.update("node", { ...node, role, meta });
      else tx.create("node", { ...node, role });
    });
  const oldManager = (): Node => {
    const node = aKeyedNode("m2", { wireguardKey: "" });
    return { ...node, description: { ...node.description!, storable: OLD_STORABLE } };
  };
  const down = (node: Node): Node => ({
    ...node,
    status: { ...node.status!, state: NodeState.DOWN },
  });
  async function after(ms: number): Promise<OverlayEncryption> {
    for (const step of [0, ms, 0]) {
      await clock.advance(step);
      await new Promise(setImmediate);
    }
    return cluster().overlayEncryption;
  }

  beforeEach(async () => {
    clock = new SimClock();
    store = new Store({ clock, random: new SeededRandom("encryption") });
    const raft = new LocalRaft(store);
    store.attach(raft);
    const member = { addr: "", controlAddr: "", learner: false, reachable: true };
    raft.members = [1, 2].map((id) => ({ ...member, id, nodeId: `m${id}` }));
    const networkBootstrapKeys = [make("EncryptionKey", { lamportTime: 1 })];
    await store.update((tx) =>
      tx.create("cluster", make("Cluster", { id: "c1", networkBootstrapKeys })),
    );
    await put(aKeyedNode("m1"));
    await put(oldManager());
    const abort = new AbortController();
    const run = runOverlayEncryption({ store, clock }, abort.signal);
    stop = () => (abort.abort(), run);
  });
  afterEach(() => stop());

  it("waits for the last manager, and only then deletes the keys of ESP", async () => {
    assert.equal(await after(2 * ALL_ENCRYPTED_MS), OFF);
    assert.equal(cluster().networkBootstrapKeys.length, 1);
    await put(aKeyedNode("m2"));
    assert.equal(await after(0), SWITCHING);
    assert.deepEqual(cluster().networkBootstrapKeys, []);
  });

  it("waits for an older manager that has yet to join the Raft group again", async () => {
    await put({ ...oldManager(), id: "m3" });
    await put(aKeyedNode("m2"));
    assert.equal(await after(ALL_ENCRYPTED_MS), OFF);
    await put(aKeyedNode("m3"));
    assert.equal(await after(0), SWITCHING);
  });

  it("is required after a minute without plain text, which a break starts again", async () => {
    await put(aKeyedNode("m2"));
    await after(0);
    assert.equal(await after(ALL_ENCRYPTED_MS - 1), SWITCHING);
    await put(aKeyedNode("m1", { plainPeers: ["m2"] }));
    assert.equal(await after(2 * ALL_ENCRYPTED_MS), SWITCHING);
    await put(aKeyedNode("m1"));
    assert.equal(await after(ALL_ENCRYPTED_MS - 1), SWITCHING);
    assert.equal(await after(1), REQUIRED);
    await put(aKeyedNode("w1", { wireguardKey: "" }));
    assert.equal(await after(ALL_ENCRYPTED_MS), REQUIRED);
  });

  it("waits for a node that is down only if that has no key", async () => {
    await put(aKeyedNode("m2"));
    await put(down(aKeyedNode("w1", { wireguardKey: "" })));
    await put(aKeyedNode("demo", { wireguardKey: "", address: "127.0.0.2" }));
    assert.equal(await after(2 * ALL_ENCRYPTED_MS), SWITCHING);
    await put(down(aKeyedNode("w1", { plainPeers: ["m1"] })));
    assert.equal(await after(ALL_ENCRYPTED_MS), REQUIRED);
  });

  it("is not required while it is switched off", async () => {
    await put(aKeyedNode("m2"));
    await change({ spec: make("ClusterSpec", { plainOverlays: true }) });
    assert.equal(await after(2 * ALL_ENCRYPTED_MS), SWITCHING);
  });

  it("is kept by later writes beside an older manager, and keeps another from joining", async () => {
    const lost = new Set(unstorable(OLD_STORABLE));
    assert.equal(inUse(lost, store.view).size, 0);
    await put(aKeyedNode("m2"));
    await after(0);
    await put(oldManager());
    await change({ backupKey: "key" });
    assert.equal(cluster().overlayEncryption, SWITCHING);
    assert.deepEqual([...inUse(lost, store.view).values()], ["cluster c1"]);
  });
});
