import assert from "node:assert/strict";
import { SeededRandom } from "../../../lib/random.ts";
import { Store } from "../../../manager/store/store.ts";
import type { Transaction } from "../../../manager/store/transaction.ts";
import { WIND_DOWN_MS } from "../../../manager/store/urgent.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

type Build = (tx: Transaction) => void;

describe("a store whose leader's disk is nearly full", () => {
  const [web, other] = [aService("web"), aService("other")];
  const REFUSED = { code: "exhausted" };
  let clock: SimClock;
  let store: Store;
  let raft: LocalRaft;

  const ask = (build: Build): Promise<void> => store.update(build, undefined, true);
  const scale =
    (replicas: number): Build =>
    (tx) => {
      const stored = tx.view.service.resolve(web.id);
      const spec = make("ServiceSpec", {
        ...stored.spec,
        mode: "replicated",
        replicated: { replicas },
      });
      tx.update("service", { ...stored, spec });
    };
  const remove: Build = (tx) => tx.remove("service", tx.view.service.resolve(web.id));
  const createTask = (id: string): Promise<void> =>
    store.update((tx) => tx.create("task", aTask(id, other)));

  beforeEach(async () => {
    clock = new SimClock();
    store = new Store({ clock, random: new SeededRandom("urgent") });
    raft = new LocalRaft(store);
    store.attach(raft);
    await store.update((tx) => {
      for (const service of [web, other]) tx.create("service", service);
      tx.create("node", aNode("n1"));
      tx.create("task", aTask("t1", web));
    });
    await ask(scale(2));
    raft.isNearlyFull = true;
  });

  it("accepts only requests that free space", async () => {
    await assert.rejects(ask(scale(3)), REFUSED);
    await assert.rejects(
      ask((tx) => tx.create("service", aService("new"))),
      REFUSED,
    );
    await ask(scale(0));
    await assert.rejects(ask(scale(0)), REFUSED);
    await assert.rejects(ask(scale(1)), REFUSED);
  });

  it("records the status of nodes and tasks, but creates no tasks", async () => {
    await store.update((tx) => {
      tx.update("node", tx.view.node.resolve("n1"));
      tx.update("task", { ...tx.view.task.resolve("t1"), desiredState: TaskState.SHUTDOWN });
    });
    await assert.rejects(createTask("t2"), REFUSED);
  });

  it("lets a stored removal go on, however long its tasks take to stop", async () => {
    const reach =
      (phase: string): Build =>
      (tx) => {
        const intent = make("ServiceIntent", { id: 1, action: "remove", phase });
        tx.update("service", { ...tx.view.service.resolve(web.id), intent });
      };
    await ask(reach("waiting"));
    await store.update(reach("begun"));
    await clock.advance(WIND_DOWN_MS);
    await store.update(reach("done"));
    // The removal also writes the record of the stack.
    await store.update((tx) => {
      remove(tx);
      tx.create("stack", make("Stack", { id: "app" }));
    });
    assert.equal(store.view.service.get(web.id), undefined);
  });

  it("removes a service that leaves a protected site and a damaged backup behind", async () => {
    const sites = [make("Site", { name: "shop.test", port: 80 })];
    const spec = { ...web.spec!, https: make("Https", { sites, password: "staff" }) };
    const copies = [make("DamagedCopy", { backupId: "b1", nodeId: "n1" })];
    raft.isNearlyFull = false;
    await store.update((tx) => {
      tx.create("cluster", make("Cluster", { id: "c1" }));
      const backupDamage = make("BackupDamage", { copies });
      tx.update("service", { ...tx.view.service.resolve(web.id), spec, backupDamage });
    });
    raft.isNearlyFull = true;
    await assert.rejects(
      ask((tx) => {
        tx.remove("task", tx.view.task.resolve("t1"));
        tx.update("cluster", tx.view.cluster.get("c1")!);
      }),
      REFUSED,
    );
    await ask(remove);
    assert.equal(store.view.siteCertificate.get("shop.test")?.formerSites.length, 1);
    assert.deepEqual(store.view.cluster.get("c1")?.damagedBackups, copies);
  });

  for (const [what, build] of [
    ["removed", remove],
    ["scaled to 0", scale(0)],
  ] as const)
    it(`lets the controllers work for a while after a service was ${what}`, async () => {
      await ask(build);
      await createTask("t2");
      await clock.advance(WIND_DOWN_MS);
      await assert.rejects(createTask("t3"), REFUSED);
    });
});
