import assert from "node:assert/strict";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { leaseVolume } from "../../../manager/volumes/incoming.ts";
import { shownVolumes } from "../../../manager/volumes/inventory.ts";
import { Leases } from "../../../manager/node-work/leases.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { NodeCalls, type OpenSession } from "../../../manager/node-work/node-calls.ts";
import { VolumeRecords } from "../../../manager/volumes/records/volume-records.ts";
import {
  neededVolumes,
  removeVolume,
  withRemovals,
} from "../../../manager/volumes/remove-volume.ts";
import { Store } from "../../../manager/store/store.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  MountType,
  NodeState,
  PruneClass,
  TaskState,
  VolumeCopyState as State,
  type UserVolumeWork,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { NO_OFFSITE } from "../../fakes/repository.ts";
import { errorWith } from "../../assert-error.ts";

const { signal } = new AbortController();
const runtime = "docker";
const CLAIM = { service: "db", slot: 1, hasLeft: false };
const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
const task = make("TaskSpec", {
  runtime: "container",
  container: make("ContainerSpec", { mounts }),
});

describe("the removal of volumes", () => {
  let modules: DataModules;
  /** `node/name` of the volumes that exist. */
  let disks: Set<string>;
  let silent: string;
  /** Runs whenever a node is asked to remove a volume. */
  let onRemove: () => void;

  const open: OpenSession = async function* (nodeId, ask) {
    if (nodeId === silent) throw new SwarmError("unavailable", "no answer");
    assert.ok(ask.kind === "nodeWork");
    const work = ask.nodeWork;
    if (work.kind === "volume") {
      onRemove();
      disks.delete(`${nodeId}/${work.volume.volume?.name}`);
      return;
    }
    assert.ok(work.kind === "listVolumes");
    const volumes = [...disks].flatMap((key) => {
      const [on, name = ""] = key.split("/");
      const isAsked = on === nodeId && ["", name].includes(work.listVolumes.name);
      return isAsked ? [make("NodeVolume", { volume: { runtime, name }, isLocal: true })] : [];
    });
    yield {
      kind: "inventory",
      inventory: make("Inventory", { volumes, volumeRuntimes: [runtime] }),
    };
  };

  async function addCopy(nodeId: string, fields: Fields<VolumeCopy> = {}): Promise<void> {
    const { name = "data" } = fields;
    const id = copyId(nodeId, { runtime, name });
    const known = { id, runtime, name, nodeId, hostname: nodeId, isPresent: true, lastUsedAtMs: 1 };
    disks.add(`${nodeId}/${name}`);
    await modules.store.update((tx) =>
      tx.create("volumeCopy", make("VolumeCopy", { ...known, ...fields })),
    );
  }
  const remove = (node: string, fields: Fields<UserVolumeWork> = {}, name = "data") =>
    removeVolume(
      make("UserVolumeWork", { node, volume: { runtime: "", name }, ...fields }),
      modules,
      { signal },
    );
  const recordOn = (nodeId: string) =>
    modules.store.view.volumeCopy.get(copyId(nodeId, { runtime, name: "data" }));
  const removeService = () =>
    modules.store.update((tx) => tx.remove("service", tx.view.service.resolve("db")));
  const removeNode = (id: string) =>
    modules.store.update((tx) => tx.remove("node", tx.view.node.resolve(id)));
  const goDown = (id: string) =>
    modules.store.update((tx) =>
      tx.update("node", {
        ...tx.view.node.resolve(id),
        status: make("NodeStatus", { state: NodeState.DOWN }),
      }),
    );
  async function pruned(wanted: PruneClass): Promise<readonly string[]> {
    const all = await shownVolumes(modules, { name: "", node: "", withSizes: false }, signal);
    const found = withRemovals(modules, all).volumes.filter(
      ({ pruneClass }) => pruneClass === wanted,
    );
    return found.map(({ nodeId, volume }) => `${nodeId}/${volume?.name}`).toSorted();
  }
  /** `db` is scaled to 0, and was moved from a to b. */
  async function addMoved(): Promise<void> {
    await addCopy("a", { state: State.SUPERSEDED });
    await addCopy("b", { claims: [CLAIM] });
  }

  beforeEach(async () => {
    const base = { clock: new SimClock(), random: new SeededRandom("remove"), log: silentLog };
    const store = new Store(base);
    store.attach(new LocalRaft(store));
    const parts = { ...base, store, nodes: new NodeCalls(store, open), leases: new Leases(store) };
    modules = { ...parts, ...NO_OFFSITE, records: new VolumeRecords(parts, signal) };
    [disks, silent, onRemove] = [new Set(), "", () => {}];
    await store.update((tx) => {
      for (const hostname of ["a", "b", "c"]) {
        const description = make("NodeDescription", { hostname, runtimes: [runtime] });
        const status = make("NodeStatus", { state: NodeState.READY });
        tx.create("node", aNode(hostname, { description, status }));
      }
      const spec = make("ServiceSpec", {
        annotations: { name: "db", labels: {} },
        task,
        mode: "replicated",
        replicated: { replicas: 0 },
      });
      tx.create("service", { ...aService("db"), spec });
    });
  });

  for (const [state, fields] of [
    ["current", { claims: [CLAIM] }],
    ["left behind", { state: State.LEFT_BEHIND, claims: [{ ...CLAIM, hasLeft: true }] }],
  ] as const)
    it(`requires --force for the ${state} copy of a stopped replica`, async () => {
      await addCopy("a", fields);
      await assert.rejects(remove(""), new RegExp(`db\\.1 may need \\(${state}\\).*--force`));
      assert.deepEqual([...disks], ["a/data"]);
      assert.deepEqual(await pruned(PruneClass.KEPT), ["a/data"]);
      await remove("", { force: true });
      assert.deepEqual([disks.size, recordOn("a")], [0, undefined]);
    });

  it("requires --force for the copy of a service that a user has stopped", async () => {
    await modules.store.update((tx) => {
      const db = tx.view.service.resolve("db");
      const spec = make("ServiceSpec", {
        ...db.spec,
        mode: "replicated",
        replicated: { replicas: 1 },
        stopped: true,
      });
      tx.update("service", { ...db, spec });
    });
    await addCopy("a", { claims: [CLAIM] });
    await assert.rejects(remove(""), /db\.1 may need \(current\).*--force/);
    assert.deepEqual([...disks], ["a/data"]);
  });

  it("refuses a copy with a task even with --force", async () => {
    await addCopy("a", { claims: [CLAIM] });
    const status = make("TaskStatus", { state: TaskState.ASSIGNED });
    await modules.store.update((tx) =>
      tx.create("task", aTask("t", tx.view.service.resolve("db"), { nodeId: "a", status })),
    );
    await assert.rejects(remove("a", { force: true }), /uses volume data/);
    assert.equal(disks.size, 1);
  });

  it("locks the copy, and then checks it again", async () => {
    await addCopy("a");
    const service = modules.store.view.service.resolve("db");
    await removeService();
    const lock = modules.records.lock.bind(modules.records);
    modules.records.lock = async (...args) => {
      await modules.store.update((tx) => tx.create("service", { ...service, meta: null }));
      await lock(...args);
    };
    await assert.rejects(remove("a"), /db may need/);
    modules.records.lock = lock;
    let wasLocked = false;
    onRemove = () => (wasLocked = recordOn("a")?.isLocked ?? false);
    await remove("a", { force: true });
    assert.ok(wasLocked);
  });

  it("lists the copies with their states if several nodes have the name", async () => {
    await addMoved();
    await assert.rejects(
      remove("", { force: true }),
      /on a \(superseded\), b \(current\): choose one with --node/,
    );
    assert.equal(disks.size, 2);
  });

  for (const [what, lose] of [
    ["was deleted", async () => void disks.delete("b/data")],
    ["is on a removed node", () => removeNode("b")],
  ] as const)
    it(`drops the record of a copy that ${what} only with --force`, async () => {
      await addCopy("b", { claims: [CLAIM] });
      await lose();
      await assert.rejects(
        remove("b"),
        errorWith({ reason: "no-such-copy", name: "data", mentions: ["node b", "--force"] }),
      );
      assert.ok(recordOn("b"));
      await remove("b", { force: true });
      assert.equal(recordOn("b"), undefined);
    });

  it("prunes superseded, replaced and abandoned copies, except those in use by an operation", async () => {
    await addMoved();
    disks.add("b/data.skep-replaced-1").add("c/data.skep-incoming").add("c/other");
    assert.deepEqual(await pruned(PruneClass.OUTDATED), [
      "a/data",
      "b/data.skep-replaced-1",
      "c/data.skep-incoming",
    ]);
    assert.deepEqual(await pruned(PruneClass.UNUSED), ["c/other"]);
    const pruneClass = PruneClass.OUTDATED;
    await remove("a", { pruneClass });
    await assert.rejects(
      remove("c", { pruneClass }, "other"),
      errorWith({ reason: "changed-meanwhile", kind: "volume", name: "other" }),
    );
    using _ = leaseVolume(modules, { nodeId: "c", volume: { runtime, name: "data" } });
    assert.deepEqual(await pruned(PruneClass.OUTDATED), ["b/data.skep-replaced-1"]);
    await assert.rejects(remove("c", { pruneClass }, "data.skep-incoming"), /another command/);
    assert.equal(disks.size, 4);
  });

  for (const [what, lose] of [
    ["was deleted", async () => void disks.delete("b/data")],
    ["is on a node that is down", () => goDown("b")],
    ["is on a removed node", () => removeNode("b")],
    ["is on a node that does not answer", async () => void (silent = "b")],
  ] as const)
    it(`keeps a superseded copy if the current one ${what}, also after it was listed`, async () => {
      await addMoved();
      assert.deepEqual(await pruned(PruneClass.OUTDATED), ["a/data"]);
      await lose();
      await assert.rejects(
        remove("a", { pruneClass: PruneClass.UNUSED }),
        errorWith(
          silent
            ? { code: "unavailable" }
            : { reason: "data-needed", mentions: ["last copy", "db"] },
        ),
      );
      assert.ok(disks.has("a/data"));
    });

  it("prunes the last copy of a removed service's data only with --all", async () => {
    await addMoved();
    await removeService();
    assert.deepEqual(await pruned(PruneClass.UNUSED), ["b/data"]);
    await remove("b", { pruneClass: PruneClass.UNUSED });
    assert.deepEqual(
      [await pruned(PruneClass.OUTDATED), await pruned(PruneClass.UNUSED)],
      [[], ["a/data"]],
    );
  });

  it("protects every copy that a service mounts before a replica has claimed it", async () => {
    disks.add("a/data").add("a/other");
    await assert.rejects(remove("a"), /db may need/);
    assert.deepEqual(await pruned(PruneClass.UNUSED), ["a/other"]);
    await remove("a", {}, "other");
    await remove("a", { force: true });
    assert.deepEqual([disks.size, modules.store.view.volumeCopy.size], [0, 0]);
  });

  it("tells a node about its own volumes only", async () => {
    await addMoved();
    assert.deepEqual(await neededVolumes(modules, "a", "", signal), []);
    assert.deepEqual(await neededVolumes(modules, "b", "", signal), [
      { name: "data", neededBy: ["db.1"] },
    ]);
    await assert.rejects(neededVolumes(modules, "", "", signal), { code: "denied" });
    silent = "b";
    await assert.rejects(neededVolumes(modules, "b", "", signal), { code: "unavailable" });
  });
});
