import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { systemClock } from "../../lib/clock.ts";
import { SeededRandom } from "../../lib/random.ts";
import { ReplicatedCaStore } from "../../manager/ca-store.ts";
import { Store } from "../../manager/store/store.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode } from "../fakes/objects.ts";

describe("the certificate authority's store", () => {
  it("stops collecting commits for a reader that leaves after reading the node's current state", async () => {
    const store = new Store({ clock: systemClock, random: new SeededRandom("store") });
    store.attach(new LocalRaft(store));
    await store.update((tx) => tx.create("node", aNode("n1")));
    const { signal } = new AbortController();
    const nodes = new ReplicatedCaStore(store).watchNodes("n1", signal)[Symbol.asyncIterator]();
    assert.equal((await nodes.next()).value.id, "n1");
    assert.equal(getEventListeners(signal, "abort").length, 1);
    await nodes.return?.();
    assert.equal(getEventListeners(signal, "abort").length, 0);
  });
});
