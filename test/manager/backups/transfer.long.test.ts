/** Archives between nodes with real directories, real tar and real TLS connections. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { inspect } from "node:util";
import { gunzipSync } from "node:zlib";
import { unsealed } from "../../../contract/sealed-stream.ts";
import { verifyArchive } from "../../../contract/volume-archive/archive.ts";
import {
  copyFile,
  fillFromFile,
  sendArchive,
  type Source,
} from "../../../manager/backups/transfer.ts";
import { onFiles } from "../../../manager/backups/catalog.ts";
import { existingCopy } from "../../../manager/backups/find-copy.ts";
import { SetWriter } from "../../../manager/backups/set-writer.ts";
import { make } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep,
  VolumeWorkStep,
  type NodeWork,
  type StoredBackup,
} from "../../../proto/generated.ts";
import { inPieces, tarOf } from "../../fakes/tar.ts";
import { errorWith } from "../../assert-error.ts";
import { BackupWorld } from "./backup-world.ts";

const ID = "db.1/data/20260102T030405Z.tar";
const GOLDEN = new URL("../../golden/volume-backup-0.3.0/volume.tar.gz", import.meta.url);
const volume = { runtime: "process", name: "data" };
/** Several chunks. */
const ROWS = randomBytes(300_000).toString("hex");

describe("the transfer of an archive", () => {
  let world: BackupWorld;
  let source: Source;
  let works: NodeWork[];
  const usualPath = process.env["PATH"];
  const fileOn = (nodeId: string, id = ID): StoredBackup =>
    make("StoredBackup", { id, nodeId, sourceNodeId: "w1", runtime: "process" });
  const pathOn = (nodeId: string, id = ID): string => world.path(nodeId, "backups/volumes", id);
  const indexOn = (nodeId: string): string =>
    world.path(nodeId, "backups/volume-index", `${ID}.json`);
  const store = (backup: StoredBackup, passphrase?: string) => {
    const receiver = onFiles(backup.nodeId, { step: BackupFileWorkStep.WRITE, backup });
    return sendArchive(source, receiver, passphrase, world.modules, world.client());
  };
  const copy = (from: string, to: string): Promise<void> =>
    copyFile(fileOn(from), fileOn(to), world.modules, world.client());
  const fill = (nodeId: string, file: StoredBackup): Promise<void> =>
    fillFromFile({ nodeId, volume }, file, world.modules, world.client());
  const kinds = (): readonly unknown[] => works.map(({ kind }) => kind);

  /** Runs `script` in place of `tar -c`. It can call the real one as `real`. */
  function replaceTar(script: string): void {
    fs.mkdirSync(world.path("bin"));
    const text = `#!/bin/sh\nreal() { PATH='${usualPath}' tar "$@"; }\n[ "$1" = -c ] || { real "$@"; exit; }\n${script}\n`;
    fs.writeFileSync(world.path("bin/tar"), text, { mode: 0o755 });
    process.env["PATH"] = `${world.path("bin")}:${usualPath}`;
  }

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "m2", "w1", "walled");
    await world.connect("m1", "m2", "w1");
    await world.fill("w1", "data", ROWS);
    const found = await existingCopy({ volume, node: "w1" }, world.modules, world.client().signal);
    source = { ...found, requireUnmounted: false };
    works = [];
    world.beforeWork = (_, work) => works.push(work);
  });
  afterEach(() => {
    process.env["PATH"] = usualPath;
    return world.close();
  });

  it("stores the same file and index directly as through the leader", async () => {
    await store(fileOn("m1"));
    assert.deepEqual(kinds(), ["backupFile", "packArchive"]);
    works = [];
    await store(fileOn("walled"));
    assert.deepEqual(kinds(), ["backupFile", "volume"]);
    assert.ok(fs.readFileSync(pathOn("m1")).equals(fs.readFileSync(pathOn("walled"))));
    assert.equal(
      fs.readFileSync(indexOn("m1"), "utf8"),
      fs.readFileSync(indexOn("walled"), "utf8"),
    );
  });

  it("stores, copies and restores without the leader, also within one node, and reports progress", async () => {
    const { nodes } = world.modules;
    const outputs = nodes.outputs.bind(nodes);
    nodes.outputs = (end, signal, inputs) =>
      inputs ? assert.fail("the leader has sent data") : outputs(end, signal);
    await store(fileOn("w1"));
    await copy("w1", "m1");
    await fill("m2", fileOn("m1"));
    assert.deepEqual(world.rowsOn("m2"), { "data.skep-incoming": ROWS });
    const { size } = fs.statSync(pathOn("m1"));
    const last = Object.fromEntries(world.told.map(({ step, doneBytes }) => [step, doneBytes]));
    assert.deepEqual(last, { backup: size, copy: size, restore: size });
  });

  it("goes through the leader if the nodes cannot connect", async () => {
    // The others then find the wrong certificate at m1's port.
    world.ports.set("m1", world.ports.get("m2")!);
    await store(fileOn("m1"));
    assert.deepEqual(kinds(), ["backupFile", "packArchive", "backupFile", "volume"]);
    await copy("m1", "w1");
    await fill("m1", fileOn("w1"));
    assert.deepEqual(world.rowsOn("m1"), { "data.skep-incoming": ROWS });
  });

  it("is encrypted by the volume's node, which does not get the passphrase", async () => {
    world.passphrase = "open sesame";
    const file = fileOn("m1", `${ID}.enc`);
    await store(file, world.passphrase);
    assert.deepEqual(kinds(), ["backupFile", "packArchive"]);
    assert.doesNotMatch(inspect(works, { depth: null }), /sesame/);
    const stored = inPieces(fs.readFileSync(pathOn("m1", file.id)), 100_000);
    const clear = await buffer(unsealed(stored, async () => "open sesame", { mustBeSealed: true }));
    const manifest = await verifyArchive(inPieces(clear, 100_000));
    assert.equal(manifest?.dataId, world.copy("w1", "data").dataId);
    await fill("m2", file);
    assert.deepEqual(world.rowsOn("m2"), { "data.skep-incoming": ROWS });
  });

  it("passes the conditions of the export on to the node", async () => {
    source = { ...source, requireUnmounted: true, freezeId: "frozen" };
    const exports: unknown[] = [];
    world.beforeWork = (_, work) => {
      if (work.kind !== "packArchive") return;
      exports.push(work.packArchive.exportWork);
      throw new Error("seen");
    };
    await assert.rejects(store(fileOn("m1")), /seen/);
    const fields = { volume, requireUnmounted: true, freezeId: "frozen" };
    assert.deepEqual(exports, [make("VolumeWork", { step: VolumeWorkStep.EXPORT, ...fields })]);
  });

  it("keeps no archive of files that have changed while they were read, unless there is a dump", async () => {
    replaceTar('real "$@"; echo "rows: file changed as we read it" >&2; exit 1');
    const write = async (nodeId: string): Promise<void> => {
      const how = { passphrase: undefined, isBrief: false };
      await using writer = new SetWriter(nodeId, world.modules, world.client());
      await writer.prepare([fileOn(nodeId)], [source], how);
      await writer.read(source, fileOn(nodeId), how);
      await writer.finish();
    };
    for (const nodeId of ["m1", "walled"]) {
      await assert.rejects(write(nodeId), errorWith({ reason: "changed-meanwhile" }));
      assert.deepEqual(world.backupsOn(nodeId), []);
    }
    source = { ...source, hasDump: true };
    await write("m1");
    assert.equal(world.backupsOn("m1").length, 1);
  });

  for (const [what, script, code] of [
    ["is cut off", 'real "$@" | head -c 400000', "aborted"],
    ["is whole, but tar fails", 'real "$@"; exit 2', "failed-precondition"],
  ] as const)
    it(`stores nothing if the archive ${what}`, async () => {
      replaceTar(script);
      await assert.rejects(store(fileOn("m1")), { code });
      assert.deepEqual(world.backupsOn("m1"), []);
    });

  for (const [what, damage] of [
    ["changed", (bytes: Buffer) => bytes.fill("x", 300_000, 300_001)],
    ["cut off", (bytes: Buffer) => bytes.subarray(0, 300_032)],
  ] as const)
    it(`neither copies nor restores a file that was ${what}`, async () => {
      await store(fileOn("m1"));
      fs.writeFileSync(pathOn("m1"), damage(fs.readFileSync(pathOn("m1"))));
      await assert.rejects(copy("m1", "m2"), { code: "invalid" });
      assert.deepEqual(world.backupsOn("m2"), []);
      await assert.rejects(fill("m2", fileOn("m1")), { code: "invalid", message: /^node m1/ });
      // Without the index, only the receiver can notice.
      fs.rmSync(indexOn("m1"));
      await assert.rejects(fill("w1", fileOn("m1")), { code: "invalid", message: /^node w1/ });
    });

  it("takes an archive without a manifest for damaged if it was stored with one", async () => {
    await store(fileOn("m1"));
    fs.writeFileSync(pathOn("m1"), tarOf({ rows: "plain" }));
    fs.rmSync(indexOn("m1"));
    for (const nodeId of ["m2", "walled"])
      await assert.rejects(fill(nodeId, fileOn("m1")), { code: "invalid", message: /no manifest/ });
  });

  describe("without an index entry", () => {
    const unindexed = make("StoredBackup", { id: ID, nodeId: "m1" });
    const old = gunzipSync(fs.readFileSync(GOLDEN));
    beforeEach(async () => {
      await store(fileOn("m1"));
      fs.rmSync(indexOn("m1"));
    });

    it("restores what Skep 0.3.0 has stored as tar does, and leaves its file as it is", async () => {
      fs.writeFileSync(pathOn("m1"), old);
      await fill("m2", unindexed);
      const cwd = world.path("m2/volumes/data.skep-incoming/_data");
      assert.equal(execFileSync("tar", ["--compare"], { cwd, input: old }).length, 0);
      assert.equal(fs.readFileSync(`${cwd}/rows`, "utf8"), "row\n");
      assert.ok(fs.readFileSync(pathOn("m1")).equals(old));
    });

    it("gives no new manifest to an archive that is cut off, or differs from its own", async () => {
      const changed = fs.readFileSync(pathOn("m1")).fill("x", 300_000, 300_001);
      for (const content of [old.subarray(0, 2_048), changed]) {
        fs.writeFileSync(pathOn("m1"), content);
        await assert.rejects(fill("m2", unindexed), { code: "invalid" });
      }
    });
  });
});
