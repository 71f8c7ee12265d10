import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { backUpVolume } from "../../../manager/backups/back-up.ts";
import { sendBackup } from "../../../manager/backups/catalog.ts";
import { restoreVolume } from "../../../manager/backups/restore.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import { VolumeCopyState as State, type RecoverWork } from "../../../proto/generated.ts";
import { withEnv } from "../../with-env.ts";
import { BackupWorld } from "./backup-world.ts";
import { errorWith } from "../../assert-error.ts";

describe("backups of volumes on the leader", () => {
  let world: BackupWorld;
  const request = make("UserVolumeWork", {
    volume: { runtime: "", name: "data" },
    overwrite: true,
  });
  const recover = (fields: Fields<RecoverWork> = {}): Promise<void> => world.recover(fields);
  /** The rows in each backup on a node. */
  const backedUp = (nodeId: string): readonly (string | undefined)[] =>
    world.backupsOn(nodeId).map((file) => /row \w+/.exec(fs.readFileSync(file, "latin1"))?.[0]);
  const damage = (file = ""): void =>
    fs.writeFileSync(file, fs.readFileSync(file, "latin1").replace("row ", "rot "), "latin1");

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "w1", "w2");
    await world.addService("db", ["data"], ["node.role==worker"]);
    await world.fill("w1", "data", "row 1", "db");
    assert.equal(await world.backUp("db", "w1", "data"), "");
  });
  afterEach(() => world.close());

  async function startEmpty(nodeId: string): Promise<void> {
    await world.lose("w1");
    await world.claim("w1", "data", ["db"], true);
    await world.fill(nodeId, "data", "row new", "db");
  }

  const firstId = (): string =>
    path.relative(world.path("m1/backups/volumes"), world.backupsOn("m1")[0] ?? "");
  const drillWarnings = () =>
    world.told.flatMap(({ message = "" }) => (message.includes("drill") ? [message] : []));

  /** Records that the first set has failed its drill, and returns the warning about it. */
  async function failDrill(): Promise<string> {
    const set = firstId().replace(/data\/(.*)\.tar/, "$1");
    const drillStatus = make("DrillStatus", { failedSets: [set] });
    await world.store.update((tx) =>
      tx.update("service", { ...tx.view.service.resolve("db"), drillStatus }),
    );
    return `${set} has failed its drill. For other sets: swarm backup ls`;
  }

  it("are saved to a file with a warning if they have failed their drill", async () => {
    const warning = await failDrill();
    await sendBackup(make("StoredBackupWork", { id: firstId() }), world.modules, world.client());
    assert.deepEqual(drillWarnings(), [warning]);
  });

  describe("on a schedule", () => {
    it("are stored on a manager, which keeps only the newest", async () => {
      for (const row of ["row 2", "row 3"]) {
        await world.fill("w1", "data", row);
        await world.backUp("db", "w1", "data");
      }
      assert.deepEqual(["m1", "w1", "w2"].map(backedUp), [["row 2", "row 3"], [], []]);
    });

    it("are also stored on a worker if the only manager has the volume, or report why not", async () => {
      await startEmpty("m1");
      assert.equal(await world.backUp("db", "m1", "data"), "");
      assert.deepEqual(["m1", "w2"].map(backedUp), [["row 1", "row new"], ["row new"]]);
      await world.lose("w2");
      assert.equal(await world.backUp("db", "m1", "data"), "node w1 is not ready");
    });

    it("of a manager's volume are stored on both other managers", async () => {
      await world.addNodes("m2", "m3");
      await startEmpty("m1");
      await world.backUp("db", "m1", "data");
      assert.deepEqual(["m1", "m2", "m3"].map(backedUp), [["row 1"], ["row new"], ["row new"]]);
    });

    it("of a replica that started empty do not displace the backups of its lost data", async () => {
      await startEmpty("w2");
      for (let run = 0; run < 2; run++) await world.backUp("db", "w2", "data", { keep: 1 });
      assert.deepEqual(backedUp("m1"), ["row 1", "row new"]);
    });

    it("pause another service that writes to the volume, but never run their command in it", async () => {
      await world.addService("pay", ["data"]);
      await world.start("pay", "w1");
      await world.backUp("db", "w1", "data", { command: "id" });
      assert.deepEqual(
        world.pauses.map(({ work }) => work.serviceId),
        ["pay"],
      );
      const told = world.told
        .filter(({ step }) => step === "warning")
        .map(({ message }) => message);
      assert.deepEqual(told, ["volume data: its replica does not run, so the command was not run"]);
    });

    it("fail before anything is stopped if the volume cannot be read", async () => {
      await world.start("db", "w1");
      fs.writeFileSync(world.path("tar"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
      const backUp = () => world.backUp("db", "w1", "data", { stop: true });
      const PATH = `${world.path()}:${process.env["PATH"]}`;
      await assert.rejects(withEnv({ PATH }, backUp), /not GNU tar/);
      world.setOptions("w1", "data", { type: "ext4", device: "/dev/none" });
      await assert.rejects(
        backUp(),
        errorWith({ code: "failed-precondition", mentions: ["volume data", "file system"] }),
      );
      assert.deepEqual(
        [world.store.view.service.resolve("db").holds, backedUp("m1")],
        [[], ["row 1"]],
      );
    });

    it("include a directory that the volume binds, which is never written", async () => {
      fs.mkdirSync(world.path("bound"));
      fs.writeFileSync(world.path("bound/rows"), "row bound");
      world.setOptions("w1", "data", { type: "none", o: "bind", device: world.path("bound") });
      await world.backUp("db", "w1", "data");
      assert.deepEqual(backedUp("m1"), ["row 1", "row bound"]);
      await assert.rejects(restoreVolume(request, world.modules, world.client()), /does not write/);
    });
  });

  describe("on request", () => {
    it("use the copy in use, or else list the users of each copy", async () => {
      await world.fill("w2", "data", "row other");
      await backUpVolume(request, world.modules, world.client());
      assert.equal(world.told.at(-1)?.node, "w1");
      await world.claim("w2", "data", ["shop"], false);
      const both = /on w1 \(used by db\.1\), w2 \(used by shop\.1\): choose one with --node/;
      await assert.rejects(backUpVolume(request, world.modules, world.client()), both);
    });

    it("are restored only if intact, and the replaced data is kept", async () => {
      const [file = ""] = world.backupsOn("m1");
      const [sound, { dataId }] = [fs.readFileSync(file), world.copy("w1", "data")];
      await world.fill("w1", "data", "row 2");
      damage(file);
      await assert.rejects(
        restoreVolume(request, world.modules, world.client(fs.readFileSync(file))),
        /is damaged/,
      );
      assert.deepEqual(world.rowsOn("w1"), { data: "row 2" });
      await restoreVolume(request, world.modules, world.client(sound));
      assert.deepEqual(world.rowsOn("w1"), { data: "row 1", "data.skep-replaced": "row 2" });
      const kept = world.told.find(({ step }) => step === "replaced")?.subject ?? "";
      assert.equal(world.copy("w1", kept).state, State.SUPERSEDED);
      assert.equal(world.copy("w1", "data").dataId, dataId);
    });
  });

  describe("recover a lost node", () => {
    it("only when the node is down", () => assert.rejects(recover(), /w1 is not down/));

    it("within the constraints, leaving its own copy protected, and only once", async () => {
      await world.lose("w1");
      world.clock.set(90_000);
      await recover();
      assert.deepEqual([world.rowsOn("m1"), world.rowsOn("w2")], [{}, { data: "row 1" }]);
      assert.equal(world.told.find(({ step }) => step === "recovered")?.ageMs, 90_000);
      assert.equal(world.copy("w1", "data").state, State.LEFT_BEHIND);
      assert.deepEqual(world.copy("w2", "data").claims, [
        { service: "db", slot: 1, hasLeft: false },
      ]);
      await world.fill("w2", "data", "row 2");
      await recover();
      assert.deepEqual(world.rowsOn("w2"), { data: "row 2" });
    });

    it("after its removal, from its own lineage, keeping data written since", async () => {
      await startEmpty("w2");
      await world.backUp("db", "w2", "data");
      await world.store.update((tx) => tx.remove("node", tx.view.node.resolve("w1")));
      await recover();
      assert.deepEqual(world.rowsOn("w2"), { data: "row 1", "data.skep-replaced": "row new" });
    });

    it("not over the disk of that machine, if it has joined again and has not listed its volumes yet", async () => {
      await world.modules.records.refresh("w1", new AbortController().signal);
      await world.fill("w1", "data", "row 2");
      await world.lose("w1");
      await world.store.update((tx) => tx.remove("node", tx.view.node.resolve("w1")));
      fs.cpSync(world.path("w1"), world.path("w2"), { recursive: true, verbatimSymlinks: true });
      await assert.rejects(recover(), errorWith({ code: "failed-precondition", mentions: ["w2"] }));
      assert.deepEqual(world.rowsOn("w2"), { data: "row 2" });
      assert.deepEqual(world.copy("w2", "data").claims, [
        { service: "db", slot: 1, hasLeft: false },
      ]);
    });

    it("and supersede new data on another node", async () => {
      await startEmpty("m1");
      await recover();
      assert.deepEqual(
        [world.rowsOn("m1"), world.rowsOn("w2")],
        [{ data: "row new" }, { data: "row 1" }],
      );
      assert.equal(world.copy("m1", "data").state, State.SUPERSEDED);
    });

    for (const isNewer of [true, false])
      it(`${isNewer ? "not " : ""}over a copy that a move has left, if that is ${isNewer ? "newer" : "older"} than the backup`, async () => {
        await world.fill("w2", "data", "row moved");
        const lastUsedAtMs = world.clock.now() + (isNewer ? 60_000 : -60_000);
        const { dataId } = world.copy("w1", "data");
        await world.store.update((tx) =>
          tx.update("volumeCopy", {
            ...world.copy("w2", "data"),
            dataId,
            lastUsedAtMs,
            state: State.SUPERSEDED,
          }),
        );
        await world.lose("w1");
        world.clock.set(120_000);
        const result = await recover().then(() => "done", String);
        assert.match(
          result,
          isNewer ? /node w2 has a newer copy[^]*choose data --node w2/ : /^done$/,
        );
        assert.equal(world.rowsOn("w2")["data"], isNewer ? "row moved" : "row 1");
      });

    it("from an older backup if the latest is damaged", async () => {
      await world.fill("w1", "data", "row 2");
      await world.backUp("db", "w1", "data");
      damage(world.backupsOn("m1")[1]);
      await world.lose("w1");
      await recover();
      assert.deepEqual(world.rowsOn("w2"), { data: "row 1" });
      assert.ok(world.told.some(({ message = "" }) => /cannot be used/.test(message)));
    });

    it("with a warning if the set that takes a damaged one's place has failed its drill", async () => {
      const warning = await failDrill();
      await world.fill("w1", "data", "row 2");
      await world.backUp("db", "w1", "data");
      damage(world.backupsOn("m1")[1]);
      await world.lose("w1");
      await recover();
      assert.deepEqual([world.rowsOn("w2"), drillWarnings()], [{ data: "row 1" }, [warning]]);
    });

    it("without a warning if only another set has failed its drill", async () => {
      await failDrill();
      await world.fill("w1", "data", "row 2");
      await world.backUp("db", "w1", "data");
      await world.lose("w1");
      await recover();
      assert.deepEqual([world.rowsOn("w2"), drillWarnings()], [{ data: "row 2" }, []]);
    });

    it("from an encrypted backup, and not from an older one for lack of its passphrase", async () => {
      await world.fill("w1", "data", "row 2");
      world.passphrase = "sesame";
      await world.backUp("db", "w1", "data");
      world.passphrase = undefined;
      await world.lose("w1");
      await assert.rejects(recover(), /add --passphrase-file/);
      await recover({ passphrase: "sesame" });
      assert.deepEqual(world.rowsOn("w2"), { data: "row 2" });
    });

    describe("with two volumes", () => {
      const backUp = async (row: string, ...sets: readonly (readonly string[])[]) => {
        for (const name of ["data", "wal"]) await world.fill("w1", name, row, "pg");
        for (const set of sets) await world.backUp("pg", "w1", set, { keep: 5 });
      };
      const hasWarned = () =>
        world.told.some(({ message = "" }) => /not saved at one moment/.test(message));
      beforeEach(async () => {
        await world.store.update((tx) => tx.remove("service", tx.view.service.resolve("db")));
        await world.addService("pg", ["data", "wal"], ["node.role==worker"]);
      });

      it("from one set, even if a later one is damaged in only one of them", async () => {
        for (const row of ["row 2", "row 3"]) await backUp(row, ["data", "wal"]);
        damage(world.backupsOn("m1").at(-1));
        await world.lose("w1");
        await recover();
        assert.deepEqual(
          [world.rowsOn("w2"), hasWarned()],
          [{ data: "row 2", wal: "row 2" }, false],
        );
      });

      it("with a warning if they were saved one after the other", async () => {
        await backUp("row 2", ["data"], ["wal"]);
        await world.lose("w1");
        await recover();
        assert.deepEqual(
          [world.rowsOn("w2"), hasWarned()],
          [{ data: "row 2", wal: "row 2" }, true],
        );
      });
    });

    it("never over the data of another replica", async () => {
      await world.addService("shop", ["data"]);
      await world.fill("w2", "data", "row shop", "shop");
      await world.lose("w1");
      await assert.rejects(
        recover({ to: "w2" }),
        errorWith({ code: "failed-precondition", mentions: ["move shop.1", "volume data", "w2"] }),
      );
      assert.deepEqual(world.rowsOn("w2"), { data: "row shop" });
    });

    it("without splitting the volumes of replicas that share one, unless asked to", async () => {
      await world.addService("report", ["data", "out"]);
      await world.claim("w1", "data", ["db", "report"], false);
      await world.fill("w1", "out", "row out", "report");
      await world.lose("w1");
      await assert.rejects(recover(), /volume out has no backup.*--partial/);
      assert.deepEqual(world.rowsOn("w2"), {});
      await assert.rejects(recover({ partial: true }), /volume out has no backup\n/);
      assert.deepEqual(world.rowsOn("w2"), { data: "row 1" });
    });
  });
});
