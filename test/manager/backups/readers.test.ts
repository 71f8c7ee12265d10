import assert from "node:assert/strict";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { redactCluster } from "../../../manager/control/redact.ts";
import { readCatalog, readFile } from "../../../manager/backups/catalog.ts";
import { substitutesIn } from "../../../manager/backups/backup-nodes.ts";
import { releaseBackups } from "../../../manager/backups/release.ts";
import { runRelocations, relocateFrom } from "../../../manager/backups/relocations.ts";
import { Coverage } from "../../../manager/store/backup-coverage.ts";
import { handOver } from "../../../manager/volumes/records/operation-records.ts";
import { CLOCK_LOOK_MS } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { Faults } from "../../../lib/faults.ts";
import { Limit } from "../../../lib/limit.ts";
import { eventually } from "../../fakes/eventually.ts";
import { ownCapabilities } from "../../../model/capability.ts";
import { make } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  NodeRole,
  NodeState,
  type Cluster,
  type Node,
} from "../../../proto/generated.ts";
import { BackupWorld } from "./backup-world.ts";

const ROW = "card-4111-of-ada";
const ON_MANAGERS = ["node.role==manager"];

describe("who can read the sets of a service", () => {
  const { signal } = new AbortController();
  let world: BackupWorld;

  const cluster = (): Cluster => world.store.view.cluster.get("swarm")!;
  const setCluster = (fields: Partial<Cluster>) =>
    world.store.update((tx) => tx.update("cluster", { ...cluster(), ...fields }));
  const setNode = (id: string, change: (node: Node) => Partial<Node>) =>
    world.store.update((tx) => {
      const node = tx.view.node.resolve(id);
      tx.update("node", { ...node, ...change(node) });
    });
  const constrain = (constraints: readonly string[]) =>
    world.store.update((tx) => {
      const service = tx.view.service.resolve("db");
      const task = { ...service.spec!.task!, placement: make("Placement", { constraints }) };
      tx.update("service", { ...service, spec: { ...service.spec!, task } });
    });
  async function addNodes(...ids: readonly string[]): Promise<void> {
    await world.addNodes(...ids);
    for (const id of ids)
      await setNode(id, (node) => ({
        description: { ...node.description!, ...ownCapabilities() },
      }));
  }
  /** For each set on the node, the oldest first: whether it shows the row. */
  const shown = (id: string) =>
    world.backupsOn(id).map((path) => fs.readFileSync(path).includes(ROW));
  async function readOn(nodeId: string): Promise<Buffer> {
    const { backups } = await readCatalog(world.modules, "", signal);
    return buffer(
      readFile(
        world.modules,
        backups.find((one) => one.nodeId === nodeId)!,
        signal,
      ),
    );
  }
  async function database(nodeId: string, constraints: readonly string[]): Promise<void> {
    await world.addService("db", ["data"], constraints);
    await world.fill(nodeId, "data", ROW, "db");
  }
  const backUpNow = () =>
    world.ask({ kind: "backUpService", backUpService: { service: "db", force: false } });
  const dropOwnSchedule = () =>
    world.store.update((tx) => {
      const service = tx.view.service.resolve("db");
      tx.update("service", { ...service, spec: { ...service.spec!, volumeBackup: null } });
    });
  async function move(from: string, to: string): Promise<void> {
    const volume = { runtime: "process", name: "data" };
    await world.fill(to, "data", ROW);
    await world.store.update((tx) =>
      handOver(tx, { nodeId: from, volume }, { nodeId: to, volume }, world.clock.now()),
    );
  }

  beforeEach(async () => {
    world = new BackupWorld();
    const rootCa = make("RootCa", { caKey: "the first key" });
    await world.store.update((tx) => {
      const spec = make("ClusterSpec", { annotations: make("Annotations", { name: "default" }) });
      tx.create("cluster", make("Cluster", { id: "swarm", rootCa, spec }));
    });
    await addNodes("m1", "w1");
  });
  afterEach(() => world.close());

  it("gives a worker that may run the service an ordinary set", async () => {
    await database("m1", []);
    assert.equal(await world.backUp("db", "m1", "data"), "");
    assert.deepEqual([shown("m1"), shown("w1"), cluster().backupKey], [[true], [true], ""]);
  });

  it("gives another worker nothing while a second manager can keep the set", async () => {
    await addNodes("m2");
    await database("m1", ON_MANAGERS);
    assert.equal(await world.backUp("db", "m1", "data"), "");
    assert.deepEqual([shown("m2"), shown("w1")], [[true], []]);
  });

  it("goes by the constraints of every service that uses the volume", async () => {
    await world.addService("db", ["data"]);
    await world.addService("vault", ["data"], ON_MANAGERS);
    await world.fill("m1", "data", ROW, "db", "vault");
    await world.backUp("db", "m1", "data");
    assert.deepEqual(shown("w1"), [false]);
  });

  it("encrypts the only copy on another machine, and recovers the data from it", async () => {
    await database("m1", ON_MANAGERS);
    assert.equal(await world.backUp("db", "m1", "data"), "");
    assert.deepEqual([shown("m1"), shown("w1")], [[true], [false]]);
    assert.equal(redactCluster(cluster()).backupKey, "");

    await addNodes("m2");
    await world.connect("m2", "w1");
    await world.lose("m1");
    await setCluster({ rootCa: make("RootCa", { caKey: "a rotated key" }) });
    await world.recover({ node: "m1" });
    assert.deepEqual(world.rowsOn("m2"), { data: ROW });
  });

  it("opens an encrypted set with a state from before it, but not with another swarm's", async () => {
    await database("m1", ON_MANAGERS);
    await world.backUp("db", "m1", "data");
    await setCluster({ backupKey: "" });
    assert.deepEqual(await readOn("w1"), await readOn("m1"));
    await setCluster({ backupKey: "another" });
    await assert.rejects(readOn("w1"), { code: "invalid" });
  });

  it("says that no other machine has the set, if the only one cannot store it encrypted", async () => {
    await setNode("w1", (node) => ({
      description: { ...node.description!, capabilityVersion: 0 },
    }));
    await database("m1", ON_MANAGERS);
    assert.match(await world.backUp("db", "m1", "data"), /w1/);
    assert.deepEqual(shown("w1"), []);
  });

  it("shows no default schedule for a service while a manager runs release 0.6.0", async () => {
    await database("m1", []);
    await dropOwnSchedule();
    const rule = () => {
      const { view } = world.store;
      return new Coverage(view).of(view.service.resolve("db"), world.clock.now())?.swarmRule;
    };
    assert.ok(rule());
    await setNode("m1", (node) => ({
      description: { ...node.description!, capabilityVersion: 0 },
    }));
    assert.ok(!rule());
  });

  describe("a node that may no longer read its sets", () => {
    const modules = () => ({ ...world.modules, nodeId: "m1", releases: new Limit(1) });
    const relocate = (id: string) =>
      relocateFrom(world.store.view.node.resolve(id), modules(), signal);
    const demote = (id: string) => setNode(id, () => ({ role: NodeRole.WORKER }));
    const removeService = () =>
      world.store.update((tx) => tx.remove("service", tx.view.service.resolve("db")));
    const onStep = (step: Step, act: (nodeId: string) => unknown): void => {
      world.beforeWork = (nodeId, work) =>
        work.kind === "backupFile" && work.backupFile.step === step && act(nodeId);
    };
    const noRoom = () => Promise.reject(new SwarmError("exhausted", "no room"));
    /** The volume is on m1, and w1 has the only copy of its set. */
    async function onlyCopyOnExcludedWorker(): Promise<void> {
      await database("m1", []);
      await world.backUp("db", "m1", "data");
      fs.rmSync(world.backupsOn("m1")[0]!);
      await constrain(ON_MANAGERS);
    }

    it("gets them back encrypted if no other machine can have them, once a manager has them too", async () => {
      await onlyCopyOnExcludedWorker();
      const before = await readOn("w1");
      assert.equal(await relocate("w1"), true);
      assert.deepEqual([shown("m1"), shown("w1")], [[true], [false]]);
      assert.deepEqual([await readOn("m1"), await readOn("w1")], [before, before]);
    });

    it("loses them to another manager, which the service's status then names", async () => {
      await addNodes("m2", "m3");
      await database("m1", ON_MANAGERS);
      await backUpNow();
      await demote("m2");
      await relocate("m2");
      assert.deepEqual(["m1", "m2", "m3"].map(shown), [[true], [], [true]]);
      const kept = world.store.view.service.resolve("db").backupStatus?.keepers["1"];
      assert.deepEqual(kept?.nodeIds.toSorted(), ["m1", "m3"]);
    });

    it("loses incremental sets too", async () => {
      for (const id of ["m1", "w1"]) world.withRsync.add(id);
      await database("m1", []);
      for (const _ of [1, 2]) await world.backUp("db", "m1", "data");
      await constrain(ON_MANAGERS);
      const trees = () => fs.readdirSync(world.path("w1/backups/volume-trees/db.1/data"));
      assert.equal(trees().length, 2);
      await relocate("w1");
      assert.deepEqual([trees(), shown("w1")], [[], [false, false]]);
    }).timeout(30_000);

    it("loses those of a removed service when it is demoted", async () => {
      await addNodes("m2");
      await database("m1", ON_MANAGERS);
      await world.backUp("db", "m1", "data");
      await removeService();
      await demote("m2");
      await relocate("m2");
      assert.deepEqual(["m1", "m2", "w1"].map(shown), [[true], [false], []]);
    });

    it("keeps those of a removed service that it was allowed to run, unless they do not record that", async () => {
      await database("m1", []);
      await world.backUp("db", "m1", "data");
      await removeService();
      await relocate("w1");
      assert.deepEqual(shown("w1"), [true]);
      const index = `${world.backupsOn("w1")[0]!.replace("/volumes/", "/volume-index/")}.json`;
      const facts = JSON.parse(fs.readFileSync(index, "utf8"));
      fs.writeFileSync(index, JSON.stringify({ ...facts, knowsConstraints: undefined }));
      await relocate("w1");
      assert.deepEqual(shown("w1"), [false]);
    });

    it("keeps those of its own volume", async () => {
      await database("w1", []);
      await world.backUp("db", "w1", "data");
      fs.cpSync(world.path("m1/backups"), world.path("w1/backups"), { recursive: true });
      await constrain(ON_MANAGERS);
      await relocate("w1");
      assert.deepEqual(shown("w1"), [true]);
    });

    it("keeps the only copy while no node can take it", async () => {
      await onlyCopyOnExcludedWorker();
      onStep(Step.CHECK_ROOM, (nodeId) => nodeId === "m1" && noRoom());
      await assert.rejects(relocate("w1"), { code: "failed-precondition" });
      assert.deepEqual([shown("m1"), shown("w1")], [[], [true]]);
    });

    it("keeps them, and still fails after the next backup, if they may be the manager's files on a file server", async () => {
      for (const id of ["m1", "w1"]) world.withBackupDir.add(id);
      await database("m1", []);
      await world.backUp("db", "m1", "data");
      await constrain(ON_MANAGERS);
      await world.backUp("db", "m1", "data");
      await assert.rejects(relocate("w1"), { message: /swarm backup rm --node w1 / });
      assert.deepEqual(shown("w1"), [true, false]);
    });

    it("keeps the files of a directory that it shares with a manager, also if a third node could take them", async () => {
      await addNodes("w2", "w3");
      for (const id of ["m1", "w1"]) world.withBackupDir.add(id);
      for (const dir of ["m1/backups", "w1"]) fs.mkdirSync(world.path(dir), { recursive: true });
      fs.symlinkSync(world.path("m1/backups"), world.path("w1/backups"));
      await database("w2", ["node.id!=w1"]);
      await backUpNow();
      const keepers = () => world.store.view.service.resolve("db").backupStatus?.keepers;
      const before = [["m1", "w2", "w3"].map(shown), keepers()];
      assert.deepEqual(shown("m1"), [true]);
      await assert.rejects(relocate("w1"), { message: /node m1 .* may share it/ });
      assert.deepEqual([["m1", "w2", "w3"].map(shown), keepers()], before);
    });

    it("keeps those that it has brought from another swarm", async () => {
      await onlyCopyOnExcludedWorker();
      const index = `${world.backupsOn("w1")[0]!.replace("/volumes/", "/volume-index/")}.json`;
      const foreign = { sourceNodeId: "elsewhere", dataId: "other", constraints: ON_MANAGERS };
      const facts = JSON.parse(fs.readFileSync(index, "utf8"));
      fs.writeFileSync(index, JSON.stringify({ ...facts, ...foreign }));
      await removeService();
      assert.equal(await relocate("w1"), true);
      assert.deepEqual([shown("m1"), shown("w1")], [[], [true]]);
    });

    it("loses those of a replica that is gone", async () => {
      await onlyCopyOnExcludedWorker();
      await world.store.update((tx) => {
        for (const task of tx.view.task.all()) tx.remove("task", task);
        for (const copy of tx.view.volumeCopy.all()) tx.remove("volumeCopy", copy);
      });
      await relocate("w1");
      assert.deepEqual([shown("m1"), shown("w1")], [[true], []]);
    });

    it("is reported if it cannot list them", async () => {
      onStep(Step.LIST, () => Promise.reject(new SwarmError("internal", "bad disk")));
      await assert.rejects(relocate("w1"), { code: "failed-precondition", message: /bad disk/ });
    });

    it("is given up if it runs release 0.6.0 and hangs", async () => {
      await onlyCopyOnExcludedWorker();
      await setNode("w1", (node) => ({
        description: { ...node.description!, capabilityVersion: 0 },
      }));
      await addNodes("m2");
      const hung = Promise.withResolvers<void>();
      const released = Promise.withResolvers<void>();
      world.beforeWork = (nodeId, work) => {
        if (nodeId !== "w1" || (work.kind === "backupFile" && work.backupFile.step === Step.LIST))
          return undefined;
        hung.resolve();
        return released.promise;
      };
      const failed = assert.rejects(relocate("w1"), { message: /no answer within/ });
      await hung.promise;
      await world.clock.advance(700_000);
      await failed;
      released.resolve();
      await eventually("its sessions have ended", () => world.openSessions === 0);
      assert.deepEqual(shown("w1"), [true]);
    });

    it("keeps them if the other copy is deleted meanwhile", async () => {
      await onlyCopyOnExcludedWorker();
      const lose = async (): Promise<void> => fs.rmSync(world.backupsOn("m1")[0]!);
      onStep(Step.WRITE_DRAFT, () => onStep(Step.LIST, (nodeId) => nodeId === "m1" && lose()));
      await assert.rejects(relocate("w1"), { code: "failed-precondition" });
      assert.deepEqual(shown("w1"), [true]);
    });

    it("keeps them while a restore may need them", async () => {
      await onlyCopyOnExcludedWorker();
      const restore = make("RestoreOperation");
      const operation = make("DataOperation", { id: "r", kind: "restore", restore });
      onStep(Step.WRITE_DRAFT, () =>
        world.store.update((tx) => tx.create("dataOperation", operation)),
      );
      for (const _ of [1, 2]) await assert.rejects(relocate("w1"), { message: /restore needs it/ });
      assert.deepEqual(shown("w1"), [true]);
    });

    it("is found by the leader without a backup, and reported until that has succeeded", async () => {
      await database("m1", []);
      await world.backUp("db", "m1", "data");
      const faults = new Faults(world.clock);
      const life = new AbortController();
      const loop = runRelocations({ ...modules(), faults }, life.signal).catch(() => {});
      const runUntil = (what: string, isSo: () => boolean) =>
        eventually(what, async () => {
          if (world.openSessions === 0) await world.clock.advance(CLOCK_LOOK_MS);
          return isSo();
        });
      let listings = 0;
      onStep(Step.LIST, () => listings++);
      try {
        const endMs = world.clock.now() + 10 * CLOCK_LOOK_MS;
        await runUntil("ten rounds are over", () => world.clock.now() >= endMs);
        assert.equal(listings, 1);
        onStep(Step.CHECK_ROOM, noRoom);
        await constrain(ON_MANAGERS);
        await runUntil("it is reported", () => faults.list[0]?.id === "w1");
        assert.deepEqual(shown("w1"), [true]);
        let isFinished = false;
        onStep(Step.FINISH_DRAFT, () => (isFinished = true));
        await runUntil("it is moved", () => isFinished && faults.list.length === 0);
        assert.deepEqual(shown("w1"), [false]);
      } finally {
        life.abort();
        await loop;
      }
    }).timeout(30_000);
  });

  describe("a latest set that is only on the node of its volume", () => {
    function isReported(): boolean {
      const { view } = world.store;
      const { backupStatus } = new Coverage(view).withPresentStatus(view.service.resolve("db"));
      return backupStatus?.notCopied !== "";
    }
    beforeEach(() => setCluster({ backupScheduleSetAtMs: world.clock.now() }));

    it("is reported once the other node has left, but not while that is only silent", async () => {
      await database("m1", []);
      await backUpNow();
      const down = make("NodeStatus", { state: NodeState.DOWN });
      await setNode("w1", () => ({ status: { ...down, absence: make("Absence") } }));
      assert.equal(isReported(), false);
      await setNode("w1", () => ({ status: down }));
      assert.equal(isReported(), true);
      await world.store.update((tx) => tx.remove("node", tx.view.node.resolve("w1")));
      assert.equal(isReported(), true);
    });

    it("is reported although the swarm's schedule is off", async () => {
      await world.store.update((tx) => tx.remove("node", tx.view.node.resolve("w1")));
      await database("m1", []);
      await backUpNow();
      await setCluster({ spec: { ...cluster().spec!, makesNoBackups: true } });
      await dropOwnSchedule();
      assert.equal(isReported(), true);
    });

    it("is reported while the volume is on the node to which the set went", async () => {
      await database("w1", []);
      await backUpNow();
      assert.equal(isReported(), false);
      await move("w1", "m1");
      assert.equal(isReported(), true);
      await move("m1", "w1");
      assert.equal(isReported(), false);
    });
  });

  describe("a node that leaves", () => {
    it("keeps only the sets that no other node has", async () => {
      await addNodes("m2");
      await database("w1", []);
      await world.backUp("db", "w1", "data");
      const [only] = world.backupsOn("m2");
      fs.rmSync(world.backupsOn("m1")[0]!);
      await world.clock.advance(1_000);
      await backUpNow();
      await releaseBackups("m2", world.modules, signal);
      assert.deepEqual([world.backupsOn("m2"), shown("m1")], [[only], [true]]);
      const kept = world.store.view.service.resolve("db").backupStatus?.keepers["1"];
      assert.deepEqual(kept?.nodeIds, ["m1"]);
    });

    it("does not rely on a node that is down", async () => {
      await addNodes("m2");
      await database("w1", []);
      await world.backUp("db", "w1", "data");
      await world.lose("m1");
      await releaseBackups("m2", world.modules, signal);
      assert.deepEqual(shown("m2"), [true]);
    });

    it("does not rely on a copy that is damaged, encrypted, or may be the same file on a file server", () => {
      const on = (nodeId: string, fields = {}) =>
        make("StoredBackup", { id: "a", nodeId, ...fields });
      const backups = [
        on("w1"),
        on("w2"),
        on("w3", { damage: "x" }),
        on("w4", { isSealed: true }),
        on("m1"),
      ];
      const backupNodes = ["w1", "w2"].map((id) => ({
        node: make("Node", { id }),
        hasBackupDir: true,
      }));
      const found = substitutesIn({ backups, backupNodes, skippedNodes: [] })(backups[0]!);
      assert.deepEqual(found, [on("m1")]);
    });
  });
});
