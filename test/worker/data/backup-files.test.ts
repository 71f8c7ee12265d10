import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { text } from "node:stream/consumers";
import { SeededRandom } from "../../../lib/random.ts";
import { sha256Hex } from "../../../lib/sha256.ts";
import { make } from "../../../proto/codec.ts";
import { BackupFiles } from "../../../worker/data/backup-files.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { inPieces } from "../../fakes/tar.ts";

const ID = "db.1/data/20260102T030405Z.tar";

describe("the backups that a node keeps", () => {
  const { signal } = new AbortController();
  const backup = make("StoredBackup", { id: ID, dataId: "lineage", sourceNodeId: "w1" });
  let stateDir = "";
  const open = (chosenDir?: string): BackupFiles =>
    new BackupFiles(
      { stateDir, chosenDir },
      { clock: new SimClock(), random: new SeededRandom("b") },
    );
  const write = (content: string, id = ID): Promise<void> =>
    open().write({ ...backup, id }, inPieces(Buffer.from(content)), signal);
  const draft = (content: string): Promise<void> =>
    open().writeDraft(backup, inPieces(Buffer.from(content)), signal);
  const drafts = (): readonly string[] => fs.globSync(`${stateDir}/backups/*/.unfinished/*`);
  const file = (id: string): string => path.join(stateDir, "backups/volumes", id);

  beforeEach(() => (stateDir = fs.mkdtempSync(path.join(os.tmpdir(), "backups-"))));
  afterEach(() => fs.rmSync(stateDir, { recursive: true }));

  it("are listed with their origin, beside those of Skep 0.3.0", async () => {
    await write("new");
    fs.writeFileSync(file("db.1/data/20250101T000000Z.tar.enc"), "older");
    fs.writeFileSync(file("db.1/data/notes.txt"), "");
    const listed = (await open().list("db")).map(
      (one) => `${one.id} ${one.sizeBytes} ${one.dataId}`,
    );
    assert.deepEqual(listed.toSorted(), [
      "db.1/data/20250101T000000Z.tar.enc 5 ",
      `${ID} 3 lineage`,
    ]);
    assert.deepEqual(await open().list("d"), []);
  });

  it("are still found when a directory is chosen later", async () => {
    await write("new");
    const chosen = open(path.join(stateDir, "chosen"));
    assert.equal(await text(chosen.read(ID, signal)), "new");
    await chosen.remove(ID);
    assert.deepEqual(await open().list(""), []);
  });

  it("fail verification after they have been modified", async () => {
    await write("new");
    fs.writeFileSync(file(ID), "now");
    await assert.rejects(text(open().read(ID, signal)), /is damaged/);
  });

  it("are never overwritten, but an identical write to a shared directory succeeds", async () => {
    await write("new");
    await write("new");
    await assert.rejects(write("other"), { code: "exists" });
    assert.equal(await text(open().read(ID, signal)), "new");
  });

  it("are neither listed nor read while they are drafts, also after a restart", async () => {
    await draft("new");
    assert.deepEqual(await open().list(""), []);
    await assert.rejects(text(open().read(ID, signal)), { code: "not-found" });
    await open().finishDraft(ID, signal);
    assert.equal(await text(open().read(ID, signal)), "new");
    const [listed] = await open().list("");
    assert.deepEqual([listed?.dataId, listed?.sha256], ["lineage", sha256Hex("new")]);
    assert.deepEqual(drafts(), []);
  });

  it("are not replaced by a draft, nor removed with it", async () => {
    await write("new");
    await draft("new");
    await open().finishDraft(ID, signal);
    await draft("other");
    await assert.rejects(open().finishDraft(ID, signal), { code: "exists" });
    await open().discardDrafts(ID, signal);
    await assert.rejects(open().finishDraft(ID, signal), { code: "aborted" });
    assert.equal(await text(open().read(ID, signal)), "new");
    assert.deepEqual(drafts(), []);
  });

  for (const isLink of [true, false])
    it(`are repaired in a chosen directory that is ${isLink ? "a link to the usual one" : "new"}`, async () => {
      await write("new");
      fs.writeFileSync(file(ID), "now");
      if (isLink) fs.symlinkSync("backups", path.join(stateDir, "chosen"));
      const chosen = open(path.join(stateDir, "chosen"));
      await chosen.writeDraft(backup, inPieces(Buffer.from("new")), signal);
      await chosen.finishDraft(ID, signal, true);
      assert.equal(await text(chosen.read(ID, signal)), "new");
      assert.equal((await chosen.list("")).length, 1);
      await chosen.remove(ID);
      assert.deepEqual(await open().list(""), []);
    });

  it("lose the drafts of other volumes only after a week", async () => {
    const modules = { clock: new SimClock(), random: new SeededRandom("b") };
    const discardAfter = (days: number): Promise<void> => {
      const madeAtMs = modules.clock.now() - days * 86_400_000;
      for (const one of drafts()) fs.utimesSync(one, new Date(madeAtMs), new Date(madeAtMs));
      return new BackupFiles({ stateDir }, modules).discardDrafts(
        ID.replace("data", "wal"),
        signal,
      );
    };
    await draft("new");
    await discardAfter(6);
    assert.equal(drafts().length, 2);
    await discardAfter(8);
    assert.deepEqual(drafts(), []);
  });

  it("leave no files when their input fails", async () => {
    async function* cut(): AsyncIterable<Uint8Array> {
      yield Buffer.from("half");
      throw new Error("cut off");
    }
    await assert.rejects(open().write(backup, cut(), signal), /cut off/);
    assert.deepEqual(fs.readdirSync(path.dirname(file(ID))), []);
  });

  it("leave room on the disk of the state directory", async () => {
    const { bavail, bsize } = fs.statfsSync(stateDir);
    await assert.rejects(open().mustHaveRoom(bavail * bsize - (128 << 20)), /must stay free/);
  });

  it("reject IDs that would escape their directory", async () => {
    const id = "db.1/../20260102T030405Z.tar";
    await assert.rejects(write("new", id), { code: "invalid" });
    await assert.rejects(text(open().read(id, signal)), { code: "invalid" });
    await assert.rejects(open().remove(id), { code: "invalid" });
  });
});
