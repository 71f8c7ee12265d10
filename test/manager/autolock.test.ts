import assert from "node:assert/strict";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { followLock } from "../../manager/autolock.ts";
import { Store } from "../../manager/store/store.ts";
import { make } from "../../proto/codec.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { SimClock } from "../fakes/sim-clock.ts";

type Key = Uint8Array | null;

describe("autolock of a manager's disk", () => {
  const [one, other] = [1, 2].map((byte) => new Uint8Array(32).fill(byte)) as [Key, Key];
  let clock: SimClock;
  let store: Store;
  let abort: AbortController;
  let running: Promise<void>;
  /** What was locked with which key, in order. */
  let locked: (readonly [what: "raft" | "certificate", key: Key])[];
  let caughtUp: () => void;
  let failures: number;

  const setKey = (key: Key): Promise<void> =>
    store.update((tx) => {
      const [cluster] = tx.view.cluster.all();
      assert.ok(cluster);
      tx.update("cluster", { ...cluster, unlockKey: key ?? new Uint8Array() });
    });
  const both = (key: Key) => [["raft", key] as const, ["certificate", key] as const];

  beforeEach(async () => {
    clock = new SimClock();
    store = new Store({ clock, random: new SeededRandom("lock") });
    store.attach(new LocalRaft(store));
    await store.update((tx) =>
      tx.create("cluster", make("Cluster", { id: "c1", unlockKey: one ?? undefined })),
    );
    abort = new AbortController();
    locked = [];
    failures = 0;
    const barrier = new Promise<number>((resolve) => {
      caughtUp = () => resolve(1);
    });
    const lockCertificate = async (key: Key): Promise<void> => {
      if (failures-- > 0) throw new Error("no space left on device");
      locked.push(["certificate", key]);
    };
    const raft = {
      setLock: (key: Key) => locked.push(["raft", key]),
      readBarrier: () => barrier,
    };
    const modules = { store, raft, lockCertificate, clock, log: silentLog };
    running = followLock(modules, abort.signal);
  });
  afterEach(async () => {
    abort.abort();
    await running;
  });

  it("applies the swarm's unlock key once the manager has caught up, to the Raft state first", async () => {
    await setKey(other);
    await clock.advance(10_000);
    assert.deepEqual(locked, [], "the key that it had while it was away stays until then");
    caughtUp();
    await clock.advance(0);
    assert.deepEqual(locked, both(other));
    await setKey(one);
    await clock.advance(0);
    await setKey(null);
    await clock.advance(0);
    assert.deepEqual(locked, [...both(other), ...both(one), ...both(null)]);
  });

  it("is retried after a failed write", async () => {
    failures = 1;
    caughtUp();
    await clock.advance(4_000);
    assert.deepEqual(locked, [["raft", one]]);
    await clock.advance(2_000);
    assert.deepEqual(locked, [["raft", one], ...both(one)]);
  });
});
