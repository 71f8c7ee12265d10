import assert from "node:assert/strict";
import { SeededRandom } from "../../lib/random.ts";
import { runNetworkKeys } from "../../manager/network-keys.ts";
import { Store } from "../../manager/store/store.ts";
import { KEY_PERIOD_MS } from "../../model/network-keys.ts";
import { make } from "../../proto/codec.ts";
import type { EncryptionKey } from "../../proto/generated.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { storeUntil } from "../fakes/store-until.ts";

describe("the managers' keys for encrypted overlays", () => {
  const clock = new SimClock();
  const modules = { clock, random: new SeededRandom("keys") };
  let store: Store;
  let stop: () => Promise<void>;

  const lead = (): void => {
    const abort = new AbortController();
    const run = runNetworkKeys({ ...modules, store }, abort.signal);
    stop = () => (abort.abort(), run);
  };
  const keys = (): readonly EncryptionKey[] =>
    store.view.cluster.get("c1")?.networkBootstrapKeys ?? [];
  const until = (count: number): Promise<void> =>
    storeUntil(store, (view) => view.cluster.get("c1")?.networkBootstrapKeys.length === count);
  const network = (id: string, options: Readonly<Record<string, string>>): Promise<void> =>
    store.update((tx) => {
      const driver = make("Driver", { name: "overlay", options });
      const annotations = make("Annotations", { name: id });
      const spec = make("NetworkSpec", { annotations, driver });
      tx.create("network", make("Network", { id, spec }));
    });

  beforeEach(async () => {
    store = new Store(modules);
    store.attach(new LocalRaft(store));
    await store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1" })));
    lead();
  });
  afterEach(() => stop());

  it("exist while an overlay is encrypted", async () => {
    await network("plain", {});
    await network("open", { encrypted: "false" });
    await clock.advance(1);
    assert.deepEqual(keys(), []);
    await network("secret", { encrypted: "" });
    await until(1);
    assert.equal(keys()[0]?.key.length, 32);
    await store.update((tx) => tx.remove("network", tx.view.network.get("secret")!));
    await until(0);
  });

  it("gain a new key every twelve hours, across leader changes", async () => {
    await network("secret", { encrypted: "" });
    await until(1);
    const [first] = keys();
    await clock.advance(KEY_PERIOD_MS / 2);
    await stop();
    lead();
    await clock.advance(KEY_PERIOD_MS / 2 - 1);
    assert.deepEqual(keys(), [first], "a new leader makes none before it is due");
    await clock.advance(1);
    await until(2);
    assert.deepEqual(keys()[0], first);
    await clock.advance(2 * KEY_PERIOD_MS);
    await until(3);
    assert.ok(!keys().some(({ lamportTime }) => lamportTime === first?.lamportTime));
    assert.equal(new Set(keys().map(({ key }) => Buffer.from(key).toString("hex"))).size, 3);
  });

  for (const days of [-365, 365])
    it(`keep their period when the clock is stepped by ${days} days`, async () => {
      await network("secret", { encrypted: "" });
      await until(1);
      clock.set(days * 86_400_000);
      await network("another", {});
      await clock.advance(KEY_PERIOD_MS - 1);
      assert.equal(keys().length, 1);
      await clock.advance(1);
      assert.equal(keys().length, 2);
      await clock.advance(KEY_PERIOD_MS);
      assert.equal(keys().length, 3);
    });
});
