import assert from "node:assert/strict";
import { chooseDirectory } from "../../../manager/volumes/choose-directory.ts";
import { putHolds } from "../../../manager/volumes/holds.ts";
import { recordDirectory } from "../../../manager/store/directory-record.ts";
import { leftDirectoriesOf } from "../../../model/data/task-notes.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  BindSourceState,
  NodeAvailability,
  type ChooseVolumeWork,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { bind, taskWith } from "../stop-rule/cluster.ts";
import { MoveCluster } from "./move-fixture.ts";
import { allowEmptyStarts } from "../../fakes/volume-policy.ts";
import { errorWith } from "../../assert-error.ts";

const PATH = "/srv/data";

describe("the choice of a directory's node", () => {
  let cluster: MoveCluster;
  afterEach(() => cluster.stop());

  const pass = async () => {
    for (let step = 0; step < 50; step++) await cluster.harness.clock.advance(100);
  };
  const placeOf = (name: string) =>
    cluster.harness
      .running(name)
      .map((task) => [task.nodeId, ...leftDirectoriesOf(task).map(({ nodeId }) => nodeId)]);
  const report = (id: string, state: BindSourceState) =>
    cluster.harness.changeNode(id, (node) => {
      const binds = { sources: [{ path: PATH, state, isNetwork: false }] };
      return { ...node, description: node.description && { ...node.description, binds } };
    });
  const choose = (node: string, more: Fields<ChooseVolumeWork> = {}) => {
    const volume = { runtime: "", name: PATH };
    const request = make("ChooseVolumeWork", { volume, node, ...more });
    return cluster.run((client) => chooseDirectory(request, cluster.modules, client));
  };

  // Two services write to the directory on node1, and a drain takes them to node2.
  beforeEach(async () => {
    cluster = await MoveCluster.open();
    await allowEmptyStarts(cluster.harness.store);
    await report("node1", BindSourceState.FILLED);
    await report("node2", BindSourceState.EMPTY);
    for (const name of ["db", "dump"])
      await cluster.harness.add(aService(name, { spec: { task: taskWith([bind(PATH)]) } }));
    await pass();
    await cluster.harness.setAvailability("node1", NodeAvailability.DRAIN);
    await pass();
    await cluster.harness.setAvailability("node1", NodeAvailability.ACTIVE);
    assert.deepEqual([placeOf("db"), placeOf("dump")], Array(2).fill([["node2", "node1"]]));
  });

  it("brings all its writers back, and ends the warning", async () => {
    await choose("node1");
    assert.deepEqual([placeOf("db"), placeOf("dump")], Array(2).fill([["node1"]]));
  });

  it("takes along those that read it or write to a part of it, and refuses such a part", async () => {
    const mounts = { reader: bind(PATH, { readOnly: true }), thumbs: bind(`${PATH}/thumbs/`) };
    for (const [name, mount] of Object.entries(mounts))
      await cluster.harness.add(aService(name, { spec: { task: taskWith([mount]) } }));
    await pass();
    assert.deepEqual([placeOf("reader"), placeOf("thumbs")], Array(2).fill([["node2"]]));
    const volume = { runtime: "", name: `${PATH}/thumbs` };
    await assert.rejects(choose("node1", { volume }), /is a part of \/srv\/data, in which service/);
    await choose("node1");
    assert.deepEqual(["db", "reader", "thumbs"].map(placeOf), Array(3).fill([["node1"]]));
  });

  it("keeps the tasks that run there, but only with data or --empty", async () => {
    const before = cluster.harness.running("db")[0]?.id;
    await assert.rejects(choose("node2"), /no files in \/srv\/data.*--empty/);
    await choose("node2", { empty: true });
    assert.deepEqual(placeOf("db"), [["node2"]]);
    assert.equal(cluster.harness.running("db")[0]?.id, before);
  });

  it("does not give up a share if it is refused", async () => {
    const { store } = cluster.harness;
    await store.update((tx) => recordDirectory(tx, PATH, null));
    await cluster.harness.setAvailability("node1", NodeAvailability.DRAIN);
    await assert.rejects(choose("node1"), /cannot run on node/);
    assert.equal(store.view.directory.get(PATH)?.isShared, true);
  });

  describe("with a replica that a restore has pinned", () => {
    const holds = () => cluster.harness.store.view.service.resolve("db").holds;
    const pin = () =>
      cluster.harness.store.update((tx) => {
        const serviceId = tx.view.service.resolve("db").id;
        putHolds(tx, [{ serviceId, slot: 1, nodeId: "node2" }], "pinned");
      });
    const PINNED = [{ slot: 1, nodeId: "node2", isReleased: false, isPinned: true }];

    it("is refused before it changes anything", async () => {
      const { store } = cluster.harness;
      await store.update((tx) => recordDirectory(tx, PATH, null));
      await pin();
      await pass();
      await assert.rejects(choose("node1"), errorWith({ reason: "half-restored", name: "db.1" }));
      await pass();
      assert.deepEqual(holds(), PINNED);
      assert.deepEqual(placeOf("db"), []);
      assert.equal(store.view.directory.get(PATH)?.isShared, true);
    });

    it("keeps a pin that was set while it waited for the replicas to stop", async () => {
      const { store } = cluster.harness;
      const update = store.update.bind(store);
      store.update = async (...args) => {
        const result = await update(...args);
        if (holds().some(({ isPinned }) => !isPinned)) {
          store.update = update;
          await pin();
        }
        return result;
      };
      await assert.rejects(choose("node1"), errorWith({ reason: "half-restored", name: "db.1" }));
      await pass();
      assert.deepEqual(holds(), PINNED);
      assert.deepEqual(placeOf("db"), []);
    });
  });

  it("works while the services are scaled to 0, when their files can be copied", async () => {
    const scale = async (replicas: number) => {
      for (const name of ["db", "dump"])
        await cluster.harness.respec(name, (spec) => ({
          ...spec,
          mode: "replicated",
          replicated: { replicas },
        }));
      await pass();
    };
    await scale(0);
    await report("node2", BindSourceState.FILLED);
    await choose("node1");
    await scale(1);
    assert.deepEqual([placeOf("db"), placeOf("dump")], Array(2).fill([["node1"]]));
  });

  it("needs an existing slot of a service with several replicas", async () => {
    await cluster.harness.add(
      aService("many", { replicas: 2, spec: { task: taskWith([bind(PATH)]) } }),
    );
    for (const slot of [0, 9])
      await assert.rejects(choose("node1", { service: "many", slot }), /one of the 2 replicas/);
  });

  it("refuses a path that no replica writes to", async () => {
    const volume = { runtime: "", name: "/srv/other" };
    await assert.rejects(choose("node1", { volume }), /no such replica keeps data/);
  });
});
