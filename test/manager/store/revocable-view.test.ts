import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { Store } from "../../../manager/store/store.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode } from "../../fakes/objects.ts";
import { revokeViews } from "../../fakes/revocable-view.ts";

describe("a view of the store", () => {
  const REVOKED = /a view of the store was used after an await/;
  let store: Store;

  beforeEach(async () => {
    revokeViews();
    store = new Store({ clock: systemClock, random: new SeededRandom("view") });
    store.attach(new LocalRaft(store));
    await store.update((tx) => ["n1", "n2"].forEach((id) => tx.create("node", aNode(id))));
  });

  it("cannot be used after an await, nor can anything read through it", async () => {
    const { view } = store;
    const { node } = view;
    const all = node.all()[Symbol.iterator]();
    const named = node.named("n1");
    assert.equal(node.get("n1")?.id, "n1");
    assert.equal(all.next().value?.id, "n1");
    await systemClock.turn();
    assert.throws(() => view.task.size, REVOKED);
    assert.throws(() => node.get("n1"), REVOKED);
    assert.throws(() => all.next(), REVOKED);
    assert.throws(() => [...named], REVOKED);
    assert.equal(store.view.node.get("n1")?.id, "n1");
  });

  it("is revoked in a transaction too", async () => {
    const { view } = await store.update((tx) => {
      tx.create("node", aNode("n3"));
      return tx;
    });
    assert.throws(() => view.node.get("n3"), REVOKED);
  });

  it("can be returned by an async function", async () => {
    const read = async () => {
      await systemClock.turn();
      return store.view;
    };
    assert.equal((await read()).node.size, 2);
  });

  it("is not needed for a scan, which continues during writes", async () => {
    const ids: string[] = [];
    for (const { id } of store.scan("node")) {
      ids.push(id);
      if (id === "n1") await store.update((tx) => tx.create("node", aNode("n3")));
    }
    assert.deepEqual(ids, ["n1", "n2", "n3"]);
  });
});
