import assert from "node:assert/strict";
import fs from "node:fs";
import { serviceJson } from "../../../api/translate/service.ts";
import { HOUR_MS } from "../../../lib/keep-by-age.ts";
import { readCatalog, removeBackup, removeFile } from "../../../manager/backups/catalog.ts";
import { damagedCopiesOf } from "../../../manager/backups/found-damage.ts";
import { warnOfConversion } from "../../../manager/backups/old-backups.ts";
import { repairBackups, runRepairs } from "../../../manager/backups/repairs.ts";
import { Coverage } from "../../../manager/store/backup-coverage.ts";
import { withReasons } from "../../../manager/backups/retention-state.ts";
import { ownCapabilities } from "../../../model/capability.ts";
import { make } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  NodeState,
  type Node,
  type StoredBackup,
} from "../../../proto/generated.ts";
import { eventually } from "../../fakes/eventually.ts";
import { skipWhere } from "../../skip-where.ts";
import { OffsiteTreeWorld, rewrite } from "./offsite-tree-world.ts";
import { pictureOf, TreeWorld } from "./tree-world.ts";

describe("a damaged set", function () {
  this.timeout(60_000);
  before(function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "only root can keep the owners of files");
  });
  const { signal } = new AbortController();
  let world: TreeWorld;
  afterEach(() => world.close());

  const db = () => world.store.view.service.resolve("db");
  const finding = (): string =>
    serviceJson(db(), undefined, new Coverage(world.store.view).of(db(), 0)).BackupDamage ?? "";
  const repair = () => repairBackups(db().id, world.modules, signal);
  const setNode = (id: string, change: (node: Node) => Partial<Node>) =>
    world.store.update((tx) => {
      const node = tx.view.node.resolve(id);
      tx.update("node", { ...node, ...change(node) });
    });
  const setState = (id: string, state: NodeState) =>
    setNode(id, ({ status }) => ({ status: { ...status!, state } }));
  async function open(backupNodes: readonly string[], empty = new TreeWorld()): Promise<void> {
    world = await empty.open(...backupNodes);
    for (const id of backupNodes)
      await setNode(id, ({ description }) => ({
        description: { ...description!, ...ownCapabilities() },
      }));
  }
  const archivePath = ({ nodeId, id }: StoredBackup) => world.path(nodeId, "backups/volumes", id);
  function spoil(file: StoredBackup): void {
    if (file.isIncremental) world.sh(rewrite("rows"), world.dataOf(file));
    else fs.appendFileSync(archivePath(file), "x");
  }
  async function spoilAndRead(file: StoredBackup): Promise<void> {
    spoil(file);
    await assert.rejects(world.archiveOf(file), { code: "invalid" });
    assert.ok(finding().startsWith(file.id), finding());
  }

  it("is repaired from another node, as are the sets that share its file", async () => {
    await open(["m1", "m2"]);
    const first = await world.save();
    const picture = pictureOf(world.volume);
    await world.save();
    spoil(first);
    await world.save();
    assert.match(finding(), /on m1: "rows" differs .*and 1 more/);
    await repair();
    assert.equal(finding(), "");
    const sets = await world.sets();
    assert.deepEqual(
      sets.map(({ damage }) => damage),
      ["", "", ""],
    );
    for (const set of sets) await world.mustRestore(set, picture);
    assert.equal(new Set(sets.map((set) => fs.statSync(world.dataOf(set, "rows")).ino)).size, 1);
  });

  it("gets back its index and its facts", async () => {
    await open(["m1", "m2"]);
    const set = await world.save();
    world.sh(": >../set.json; : >../index.gz", world.dataOf(set));
    await assert.rejects(world.archiveOf(set), { code: "invalid" });
    await repair();
    assert.equal(finding(), "");
    assert.equal((await world.sets())[0]?.dataId, set.dataId);
    await world.mustRestore(set);
  });

  // The files are missing after a crash in the middle of a repair.
  for (const [script, part] of Object.entries({
    ": >set.json": "set.json",
    "rm index.gz": "index.gz",
    "rm -r data": "data",
  }))
    it(`is a finding once it is listed after "${script}", and is repaired in place`, async () => {
      await open(["m1", "m2"]);
      const set = await world.save();
      const { ino } = fs.statSync(world.dataOf(set, ".."));
      world.sh(script, world.dataOf(set, ".."));
      const { backups } = await readCatalog(world.modules, "", signal);
      assert.ok(finding().includes(world.dataOf(set, "..", part)), finding());
      assert.deepEqual([backups.at(-1)?.nodeId, backups.at(-1)?.setVolumes], ["m1", ["data"]]);
      await repair();
      assert.equal((await world.sets())[0]?.damage, "");
      assert.equal(finding(), "");
      assert.equal(fs.statSync(world.dataOf(set, "..")).ino, ino);
      await world.mustRestore(set);
    });

  it("with an emptied index entry of its archive is a finding once it is listed, and is repaired", async () => {
    await open(["m1", "m2"]);
    world.withRsync.clear();
    const set = await world.save();
    const entry = world.sh("find $PWD -name '*.tar.json'", world.path("m1")).trim();
    fs.truncateSync(entry);
    await world.sets();
    assert.ok(finding().includes(`${entry} cannot be read`), finding());
    await repair();
    // Only the damaged entry knew why this node has an archive.
    assert.deepEqual(await world.sets(), [{ ...set, fullReason: "" }]);
    assert.equal(finding(), "");
  });

  it("is not the last backup if its only copy has lost its metadata", async () => {
    await open(["m1"]);
    const [first, set] = [await world.save(), await world.save()];
    for (const other of await world.sets("w1")) await removeFile(world.modules, other, signal);
    await world.store.update((tx) => {
      const keepers = { "1": { backupId: set.id, nodeIds: ["m1"] } };
      const volumeBackup = make("VolumeBackup", { cron: "0 3 * * *", keep: 5 });
      const backupStatus = make("BackupStatus", { keepers });
      tx.update("service", { ...db(), backupStatus, spec: { ...db().spec!, volumeBackup } });
    });
    const keepers = () => serviceJson(db(), undefined).BackupStatus?.Keepers;
    assert.deepEqual(keepers(), [["m1"]]);
    world.sh(": >../set.json", world.dataOf(set));
    const files = await world.sets();
    assert.deepEqual(keepers(), [[]]);
    const [kept] = withReasons(world.store.view, { files, minAgeMs: 0 }, world.clock.now());
    assert.deepEqual([kept?.id, kept?.keptFor], [first.id, "last"]);
    const told: unknown[] = [];
    warnOfConversion(files[1]!, { signal, report: ({ message }) => void told.push(message) });
    assert.match(told.join(), /on m1 is damaged: .*\/set\.json cannot be read/);
  });

  for (const passphrase of [undefined, "sesame"])
    it(`of ${passphrase ? "encrypted" : "plain"} archives is repaired`, async () => {
      await open(["m1", "m2"]);
      world.withRsync.clear();
      world.passphrase = passphrase;
      const set = await world.save();
      const sound = await world.archiveOf(set);
      await spoilAndRead(set);
      await repair();
      assert.equal(finding(), "");
      assert.deepEqual(await world.archiveOf(set), sound);
    });

  for (const part of ["archive", "index entry"])
    it(`stays encrypted on a node that may not read it, if its ${part} was damaged`, async () => {
      await open(["w2"]);
      await world.store.update((tx) => {
        tx.create("cluster", make("Cluster", { id: "swarm" }));
        const { spec } = db();
        const placement = make("Placement", { constraints: ["node.id==w1"] });
        tx.update("service", { ...db(), spec: { ...spec!, task: { ...spec!.task!, placement } } });
      });
      await world.backUp("db", "w1", "data", { keep: 2, stop: true });
      const [set] = await world.sets("w2");
      assert.ok(set?.isSealed);
      if (part === "archive") await spoilAndRead(set);
      else fs.truncateSync(world.path("w2", "backups/volume-index", `${set.id}.json`));
      await world.sets("w2");
      assert.ok(finding().startsWith(set.id), finding());
      await repair();
      assert.equal(finding(), "");
      assert.ok((await world.sets("w2"))[0]?.isSealed);
      assert.ok(!fs.readFileSync(archivePath(set)).includes("row 1"));
      await world.mustRestore(set);
    });

  it("is repaired from its off-site copy", async () => {
    const offsite = new OffsiteTreeWorld();
    await open(["m1"], offsite);
    const set = await world.save();
    await offsite.copyOffsite();
    for (const other of await world.sets("w1")) await removeFile(world.modules, other, signal);
    await spoilAndRead(set);
    await repair();
    assert.equal(finding(), "");
    assert.ok(!fs.existsSync(world.dataOf(set)));
    await world.mustRestore(set);
  });

  it("is kept, and stays a finding, while no copy is sound, until the advice is followed", async () => {
    await open(["m1", "m2"]);
    const set = await world.save();
    const [other] = await world.sets("m2");
    spoil(other!);
    await spoilAndRead(set);
    await repair();
    await world.save();
    await repair();
    assert.ok(fs.existsSync(world.dataOf(set, "rows")));
    for (const expected of ["m1", "m2"]) {
      const [, node = "", id = ""] = /no sound copy.* rm --node (\S+) (\S+)"/.exec(finding()) ?? [];
      assert.equal(node, expected, finding());
      await removeBackup({ id, node }, world.modules, world.client());
    }
    assert.equal(finding(), "");
  });

  it("with damaged metadata is found within a day, although its service makes no more backups", async () => {
    await open(["m1"]);
    const set = await world.save();
    const life = new AbortController();
    let listings = 0;
    world.onWork = (_, work) => {
      if (work.kind === "backupFile" && work.backupFile.step === Step.LIST) listings++;
    };
    const loop = runRepairs(world.modules, life.signal).catch(() => {});
    try {
      await world.clock.advance(HOUR_MS + 10_000);
      await eventually("a new leader lists the sets", () => listings > 0);
      world.sh(": >set.json", world.dataOf(set, ".."));
      await eventually("it is a finding", async () => {
        await world.clock.advance(HOUR_MS);
        return finding().includes("set.json");
      });
    } finally {
      life.abort();
      await loop;
    }
  });

  it("is repaired without help when the node with its other copy is back", async () => {
    await open(["m1", "m2"]);
    const set = await world.save();
    await spoilAndRead(set);
    await setState("m2", NodeState.DOWN);
    const life = new AbortController();
    const loop = runRepairs(world.modules, life.signal).catch(() => {});
    try {
      await world.clock.advance(10_000);
      await eventually("the obstacle is named", () => /node m2 is not ready/.test(finding()));
      await setState("m2", NodeState.READY);
      await world.clock.advance(10_000);
      await eventually("it is repaired", () => finding() === "");
    } finally {
      life.abort();
      await loop;
    }
    await world.mustRestore(set);
  });

  for (const isTree of [true, false])
    for (const when of ["before", "after"])
      it(`of ${isTree ? "trees" : "archives"} is repaired if it is found ${when} its service's removal`, async () => {
        await open(["m1", "m2"]);
        await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1" })));
        if (!isTree) world.withRsync.clear();
        const set = await world.save();
        const recorded = () =>
          damagedCopiesOf(world.store.view, "").map(({ backupId }) => backupId);
        if (when === "before") await spoilAndRead(set);
        await world.store.update((tx) => tx.remove("service", db()));
        if (when === "after") {
          spoil(set);
          await assert.rejects(world.archiveOf(set), { code: "invalid" });
        }
        assert.deepEqual(recorded(), [set.id]);
        const life = new AbortController();
        const loop = runRepairs(world.modules, life.signal).catch(() => {});
        try {
          await world.clock.advance(10_000);
          await eventually("it is repaired", () => recorded().length === 0);
        } finally {
          life.abort();
          await loop;
        }
        await world.mustRestore(set);
      });

  it("is reported for its service again once that is created again", async () => {
    await open(["m1"]);
    const set = await world.save();
    await spoilAndRead(set);
    const { spec } = db();
    await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1" })));
    await world.store.update((tx) => tx.remove("service", db()));
    const ofRemoved = () => damagedCopiesOf(world.store.view, "");
    const life = new AbortController();
    const loop = runRepairs(world.modules, life.signal).catch(() => {});
    try {
      await world.clock.advance(10_000);
      await eventually("its repair has failed", () => Boolean(ofRemoved()[0]?.obstacle));
      await world.store.update((tx) => tx.create("service", make("Service", { id: "db2", spec })));
      await world.clock.advance(10_000);
      await eventually("the service has it", () => finding().startsWith(set.id));
    } finally {
      life.abort();
      await loop;
    }
    assert.deepEqual(ofRemoved(), []);
  });

  for (const isTree of [true, false])
    it(`of ${isTree ? "trees" : "archives"} does not return if it is deleted during its repair`, async () => {
      await open(["m1", "m2"]);
      if (!isTree) world.withRsync.clear();
      const set = await world.save();
      await spoilAndRead(set);
      world.onWork = (_, work) =>
        work.kind === "backupFile" &&
        [Step.FINISH_TREE, Step.FINISH_DRAFT].some((step) => step === work.backupFile.step) &&
        removeFile(world.modules, set, signal);
      await repair();
      assert.deepEqual([await world.sets(), finding()], [[], ""]);
    });
});
