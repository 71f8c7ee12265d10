import assert from "node:assert/strict";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { redactCluster } from "../../../manager/control/redact.ts";
import { readCatalog, readFile } from "../../../manager/backups/catalog.ts";
import { substitutesIn } from "../../../manager/backups/backup-nodes.ts";
import { releaseBackups } from "../../../manager/backups/release.ts";
import { Coverage } from "../../../manager/store/backup-coverage.ts";
import { ownCapabilities } from "../../../model/capability.ts";
import { make } from "../../../proto/codec.ts";
import { NodeRole, type Cluster, type Node } from "../../../proto/generated.ts";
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

  it("moves earlier sets off a worker that a new constraint excludes", async () => {
    await database("m1", []);
    await world.backUp("db", "m1", "data", { keep: 5 });
    fs.rmSync(world.backupsOn("m1")[0]!);
    await world.backUp("db", "m1", "data", { keep: 5 });
    await constrain(ON_MANAGERS);
    await world.backUp("db", "m1", "data", { keep: 5 });
    assert.deepEqual([shown("m1"), shown("w1")], [[true, true, true], [false]]);
  });

  it("moves them also if the swarm's backups are switched off, and those of a replica that is gone", async () => {
    const backUp = async (): Promise<void> => {
      await world.clock.advance(5_000);
      await world.ask({ kind: "backUpService", backUpService: { service: "db", force: false } });
    };
    await setCluster({ spec: { ...cluster().spec!, makesNoBackups: true } });
    await database("m1", []);
    await backUp();
    for (const dir of ["volumes", "volume-index"])
      fs.cpSync(world.path("w1/backups", dir, "db.1"), world.path("w1/backups", dir, "db.2"), {
        recursive: true,
      });
    await constrain(ON_MANAGERS);
    await backUp();
    assert.deepEqual([shown("m1"), shown("w1")], [[true, true, true], [false]]);
  });

  it("moves earlier sets off a manager that was demoted", async () => {
    await addNodes("m2");
    await database("m1", ON_MANAGERS);
    await world.backUp("db", "m1", "data");
    await setNode("m2", () => ({ role: NodeRole.WORKER }));
    await world.backUp("db", "m1", "data");
    assert.deepEqual([shown("m1"), shown("m2")], [[true, true], [false]]);
  });

  it("names a demoted manager that can read the latest set, until the next backup", async () => {
    const backUp = async (): Promise<void> => {
      await world.clock.advance(5_000);
      await world.ask({ kind: "backUpService", backUpService: { service: "db", force: false } });
    };
    const exposed = (): readonly string[] => {
      const { view } = world.store;
      return new Coverage(view).of(view.service.resolve("db"), 0)?.exposedOn ?? [];
    };
    await setCluster({ spec: { ...cluster().spec!, makesNoBackups: true } });
    await addNodes("m2");
    await database("m1", ON_MANAGERS);
    await backUp();
    assert.deepEqual(exposed(), []);
    await setNode("m2", (node) => ({
      role: NodeRole.WORKER,
      spec: { ...node.spec!, desiredRole: NodeRole.WORKER },
    }));
    assert.deepEqual(exposed(), ["m2"]);
    await backUp();
    assert.deepEqual([exposed(), shown("m2").includes(true)], [[], false]);
  });

  describe("a node that leaves", () => {
    it("keeps only the sets that no other node has", async () => {
      await database("m1", []);
      await world.backUp("db", "m1", "data");
      const [only] = world.backupsOn("w1");
      fs.rmSync(world.backupsOn("m1")[0]!);
      await world.backUp("db", "m1", "data");
      await releaseBackups("w1", world.modules, signal);
      assert.deepEqual([world.backupsOn("w1"), shown("m1")], [[only], [true]]);
    });

    it("does not rely on a node that is down", async () => {
      await database("m1", []);
      await world.backUp("db", "m1", "data");
      await world.lose("m1");
      await releaseBackups("w1", world.modules, signal);
      assert.deepEqual(shown("w1"), [true]);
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
      const keepers = ["w1", "w2"].map((id) => ({
        node: make("Node", { id }),
        hasBackupDir: true,
      }));
      const found = substitutesIn({ backups, keepers, unasked: [] })(backups[0]!);
      assert.deepEqual(found, [on("m1")]);
    });
  });
});
