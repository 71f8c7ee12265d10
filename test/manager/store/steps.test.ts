import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { SeededRandom } from "../../../lib/random.ts";
import type { Steps } from "../../../manager/store/steps.ts";
import { Store } from "../../../manager/store/store.ts";
import type { Transaction } from "../../../manager/store/transaction.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode } from "../../fakes/objects.ts";

describe("a transaction that is built in steps", () => {
  let store: Store;
  let raft: LocalRaft;
  /** The number of stored nodes that each step has seen. */
  let seen: number[];

  beforeEach(() => {
    let nowMs = 0;
    // Each step uses up a slice.
    const clock = { ...systemClock, monotonic: () => (nowMs += 1_000) };
    store = new Store({ clock, random: new SeededRandom("steps") });
    store.attach((raft = new LocalRaft(store)));
    seen = [];
  });

  function* build(tx: Transaction): Steps<string> {
    for (const id of ["a", "b", "c"]) {
      seen.push(tx.view.node.size);
      tx.create("node", aNode(id));
      yield;
    }
    return "built";
  }
  const other = () => store.update((tx) => tx.create("node", aNode("other")));
  const ids = () => [...store.view.node.all()].map(({ id }) => id).join();

  it("lets the event loop turn, and is proposed before the writes that come meanwhile", async () => {
    const built = store.updateInSteps(build);
    assert.deepEqual(seen, [0]);
    await Promise.all([other(), built]);
    assert.deepEqual(
      [await built, seen, ids(), store.version],
      ["built", [0, 0, 0], "a,b,c,other", 2],
    );
  });

  it("starts again if an earlier proposal is applied meanwhile", async () => {
    await Promise.all([other(), store.updateInSteps(build)]);
    assert.deepEqual([seen, ids()], [[0, 1, 1, 1], "other,a,b,c"]);
  });

  it("does not start again on a manager that has lost its leadership", async () => {
    const [earlier, built] = [other(), store.updateInSteps(build)];
    raft.leading = false;
    await assert.rejects(built, { code: "not-leader" });
    await earlier;
  });

  it("stores nothing, and lets the other writes go on, if its caller gives up", async () => {
    const caller = new AbortController();
    const [built, later] = [store.updateInSteps(build, caller.signal), other()];
    caller.abort(new Error("gone"));
    await assert.rejects(built, /gone/);
    await later;
    assert.equal(ids(), "other");
  });

  it("stores nothing, and lets the other writes go on, if a later step throws", async () => {
    const built = store.updateInSteps(function* (tx) {
      yield* build(tx);
      throw new Error("refused");
    });
    await Promise.all([other(), assert.rejects(built, /refused/)]);
    assert.equal(ids(), "other");
  });

  it("holds up no write as a dry run, and stores nothing", async () => {
    const checked = store.check(build);
    await other();
    assert.deepEqual([seen, ids()], [[0], "other"]);
    assert.deepEqual([await checked, ids()], ["built", "other"]);
  });
});
