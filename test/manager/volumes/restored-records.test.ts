import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { silentLog } from "../../../lib/log.ts";
import { CopyDraft } from "../../../manager/volumes/records/copy-draft.ts";
import { RestoredRecords } from "../../../manager/volumes/records/restored-records.ts";
import { Store } from "../../../manager/store/store.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  Interruption,
  MountType,
  NodeState,
  TaskState,
  VolumeCopyState as State,
  type NodeVolume,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import {
  checkGenerations,
  generationsOf,
  noteGeneration,
} from "../../../worker/data/generation.ts";
import type { VolumeStore } from "../../../worker/runtime/node-data.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { allowEmptyStarts } from "../../fakes/volume-policy.ts";
import { errorWith } from "../../assert-error.ts";

const VOLUME = { runtime: "docker", name: "data" };
const claim = (service: string) => ({ service, slot: 1, hasLeft: false });

describe("the records of volumes after a restore of version 100", () => {
  let store: Store;
  let records: RestoredRecords;

  /** In the backup, db and dump use the copy on a, and that on b is superseded. */
  beforeEach(async () => {
    store = new Store({ clock: new SimClock(), random: new SeededRandom("restored") });
    store.attach(new LocalRaft(store));
    records = new RestoredRecords();
    const copy = (nodeId: string, more: Fields<VolumeCopy>) =>
      make("VolumeCopy", {
        id: `${nodeId}/docker/data`,
        ...VOLUME,
        nodeId,
        dataId: "d",
        isPresent: true,
        restoredVersion: 100,
        hasGoneBack: true,
        ...more,
      });
    await store.update((tx) => {
      for (const id of ["a", "b"]) tx.create("node", aNode(id));
      for (const name of ["db", "dump"]) tx.create("service", aService(name));
      tx.create("volumeCopy", copy("a", { claims: [claim("db"), claim("dump")] }));
      tx.create("volumeCopy", copy("b", { state: State.SUPERSEDED }));
    });
  });

  async function list(nodeId: string, generations: NodeVolume["generations"]) {
    records.take(store.view, nodeId, [make("NodeVolume", { volume: VOLUME, generations })]);
    if (!records.isDue(store.view, nodeId)) return;
    await store.update((tx) => {
      const draft = new CopyDraft(tx.view);
      records.confirm(nodeId, draft);
      draft.write(tx);
    });
  }

  /** The users of each copy, or else its state. */
  const copies = () =>
    ["a", "b"].map((nodeId) => {
      const { claims, state, restoredVersion } = store.view.volumeCopy.resolve(
        `${nodeId}/docker/data`,
      );
      const users = claims.filter(({ hasLeft }) => !hasLeft).map(({ service }) => service);
      return restoredVersion > 0 ? "unconfirmed" : users.join() || state;
    });

  it("stay as they are once all nodes know of no later start", async () => {
    await list("a", { "db.1": 90 });
    assert.deepEqual(copies(), ["unconfirmed", "unconfirmed"]);
    await list("b", { "db.1": 50 });
    assert.deepEqual(copies(), ["db,dump", State.SUPERSEDED]);
  });

  it("follow every replica that has moved since", async () => {
    await list("a", { "db.1": 90, "dump.1": 91 });
    await list("b", { "db.1": 150, "dump.1": 151, "removed.1": 160 });
    assert.deepEqual(copies(), [State.LEFT_BEHIND, "db,dump"]);
  });

  for (const [what, onA, onB, state] of [
    ["the replica has left again", { "db.1": 170 }, { "db.1": 150 }, TaskState.SHUTDOWN],
    ["a stand-in has used", { "db.1": 90 }, { "db.1": 150 }, TaskState.RUNNING],
    ["a later service has used", { "db.1": 90 }, { "db.1": 50, "pg.1": 151 }, TaskState.SHUTDOWN],
    ["a move has filled", { "db.1": 90 }, { "db.1": 50, ".0": 150 }, TaskState.SHUTDOWN],
    ["has no notes", { "db.1": 90 }, {}, TaskState.SHUTDOWN],
  ] as const)
    it(`protect a copy that ${what}`, async () => {
      const fields = { nodeId: "a", slot: 1, status: make("TaskStatus", { state }) };
      await store.update((tx) =>
        tx.create("task", aTask("t", tx.view.service.resolve("db"), fields)),
      );
      await list("a", onA);
      await list("b", onB);
      assert.deepEqual(copies(), ["db,dump", State.LEFT_BEHIND]);
    });

  it("follow a replica from a node that is gone to a copy that the backup does not know", async () => {
    await store.update((tx) => {
      tx.remove("node", tx.view.node.resolve("a"));
      const copy = tx.view.volumeCopy.resolve("b/docker/data");
      tx.update("volumeCopy", { ...copy, state: State.CURRENT, restoredVersion: 0 });
    });
    await list("b", { "db.1": 150, "dump.1": 151 });
    assert.equal(copies()[1], "db,dump");
    assert.equal(records.isDue(store.view, "b"), false);
  });

  it("wait for a node that is down by default, until it is removed", async () => {
    const status = make("NodeStatus", { state: NodeState.DOWN });
    await store.update((tx) => {
      tx.update("node", { ...tx.view.node.resolve("b"), status });
    });
    await list("a", { "db.1": 90 });
    assert.equal(copies()[0], "unconfirmed");
    await store.update((tx) => tx.remove("node", tx.view.node.resolve("b")));
    await list("a", { "db.1": 90 });
    assert.equal(copies()[0], "db,dump");
  });

  for (const [dumpOptsOut, expected] of [
    [true, "db,dump"],
    [false, "unconfirmed"],
  ] as const)
    it(`${dumpOptsOut ? "do not " : ""}wait for a node that is down if ${dumpOptsOut ? "all" : "only some"} services of the volume start empty`, async () => {
      const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
      await store.update((tx) => {
        const status = make("NodeStatus", { state: NodeState.DOWN });
        tx.update("node", { ...tx.view.node.resolve("b"), status });
        for (const [name, startsEmpty] of Object.entries({ db: true, dump: dumpOptsOut })) {
          const service = tx.view.service.resolve(name);
          const task = make("TaskSpec", {
            runtime: "container",
            container: make("ContainerSpec", { mounts }),
            placement: make("Placement", { startsEmpty }),
          });
          tx.update("service", { ...service, spec: { ...service.spec!, task } });
        }
      });
      await list("a", { "db.1": 90 });
      assert.equal(copies()[0], expected);
    });

  it("do not wait for a manager that has never registered", async () => {
    const description = make("NodeDescription", { storable: "Task.22" });
    await store.update((tx) => tx.create("node", aNode("m", { description })));
    await list("b", { "db.1": 50 });
    await list("a", { "db.1": 90 });
    assert.deepEqual(copies(), ["db,dump", State.SUPERSEDED]);
  });

  for (const isEmpty of [false, true])
    it(`${isEmpty ? "do not " : ""}follow to an empty volume beside one that is ${isEmpty ? "empty too" : "filled"}`, async () => {
      const generations = { "db.1": 150 };
      records.take(store.view, "b", [
        make("NodeVolume", { volume: VOLUME, generations, isEmpty: true }),
        make("NodeVolume", { volume: { ...VOLUME, name: "wal" }, generations, isEmpty }),
      ]);
      await list("a", { "db.1": 90 });
      assert.equal(copies()[0], isEmpty ? "db,dump" : "dump");
    });

  it("do not wait for ever for a node whose list fails", async () => {
    await allowEmptyStarts(store);
    records.noteFailure("b");
    await list("a", { "db.1": 90 });
    assert.equal(copies()[0], "unconfirmed");
    records.noteFailure("b");
    await list("a", { "db.1": 90 });
    assert.deepEqual(copies(), ["db,dump", "unconfirmed"]);
  });

  it("ignore a start that the record knows, although it is ahead of the versions", async () => {
    await store.update((tx) => {
      const copy = tx.view.volumeCopy.resolve("b/docker/data");
      tx.update("volumeCopy", { ...copy, generation: 150 });
    });
    await list("a", { "db.1": 90 });
    await list("b", { "db.1": 150 });
    assert.deepEqual(copies(), ["db,dump", State.SUPERSEDED]);
  });

  it("otherwise do not wait for a node that is down, and protect its newer copy when it returns", async () => {
    await allowEmptyStarts(store);
    const status = make("NodeStatus", { state: NodeState.DOWN });
    await store.update((tx) => tx.update("node", { ...tx.view.node.resolve("b"), status }));
    await list("a", { "db.1": 90 });
    assert.deepEqual(copies(), ["db,dump", "unconfirmed"]);
    await list("b", { "db.1": 150 });
    assert.deepEqual(copies(), ["db,dump", State.LEFT_BEHIND]);
  });
});

describe("the generations beside a volume", () => {
  let root: string;
  beforeEach(() => void (root = fs.mkdtempSync(path.join(os.tmpdir(), "skep-generation-"))));
  afterEach(() => fs.rmSync(root, { recursive: true }));

  function taskSpec() {
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
    return make("TaskSpec", { runtime: "container", container: make("ContainerSpec", { mounts }) });
  }

  function start(name: string, index: number, list: () => Promise<unknown>): Promise<void> {
    const spec = taskSpec();
    const meta = make("Meta", { version: { index } });
    const task = aTask(`t${index}`, aService(name), { spec, slot: 1, meta });
    const store = { runtime: "docker", list } as unknown as VolumeStore;
    return noteGeneration(
      task,
      [store],
      { clock: new SimClock(), log: silentLog },
      new AbortController().signal,
    );
  }

  it("have the last start of each replica, in format 1", async () => {
    const data = path.join(root, "_data");
    for (const [name, index] of [
      ["db", 7],
      ["dump", 8],
      ["db", 9],
    ] as const)
      await start(name, index, () => Promise.resolve([{ path: data }]));
    assert.deepEqual(await generationsOf(data), { "db.1": 9, "dump.1": 8 });
    assert.equal(fs.readlinkSync(path.join(root, "skep-generation.db.1")), "9");
  });

  it("rise although the versions have gone back, and refuse a task that expects more", async () => {
    const list = () => Promise.resolve([{ path: path.join(root, "_data") }]);
    await start("db", 9, list);
    await start("db", 4, list);
    const stores = [{ runtime: "docker", list } as unknown as VolumeStore];
    const check = (data: number) =>
      checkGenerations(
        make("Task", { spec: taskSpec(), volumeGenerations: { data } }),
        stores,
        new AbortController().signal,
      );
    await check(10);
    await assert.rejects(
      check(11),
      errorWith({ interruption: String(Interruption.NODE), mentions: ["volume data"] }),
    );
  });

  it("do not keep a task from starting", async () => {
    await assert.doesNotReject(start("db", 7, () => Promise.reject(new Error("no answer"))));
  });
});
