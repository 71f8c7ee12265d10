import assert from "node:assert/strict";
import fs from "node:fs";
import { Readable } from "node:stream";
import { END, paxMember, tarMember } from "../../../contract/volume-archive/tar-blocks.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import { BackupFileWorkStep as Step, type StoredBackup } from "../../../proto/generated.ts";
import { unpack } from "../../../worker/data/tar.ts";
import { LabDisk } from "../../lab/disk.ts";
import { skipWhere } from "../../skip-where.ts";
import { pictureOf, TreeWorld } from "./tree-world.ts";
import { errorWith } from "../../assert-error.ts";

/** Changes a file's content, and leaves its size and mtime. */
const rewrite = (name: string, text: string): string =>
  `t=$(stat -c %y ${name}); printf ${text} | dd of=${name} conv=notrunc status=none; touch -d "$t" ${name}`;

describe("incremental sets, in rarer cases", function () {
  this.timeout(60_000);
  before(function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "only root can keep the owners of files");
  });
  let world: TreeWorld;
  const inode = (file: StoredBackup, name: string) => fs.lstatSync(world.dataOf(file, name)).ino;
  const drafts = (nodeId = "m1") =>
    fs.readdirSync(world.path(nodeId, "backups/volume-trees/.unfinished"));
  const open = async (...backupNodes: readonly string[]) =>
    (world = await new TreeWorld().open(...backupNodes));
  afterEach(() => world.close());

  it("never change the attributes of a shared file, and may be empty", async () => {
    await open("m1");
    const write = (value: string, user: number) => {
      const records = {
        mtime: "1000",
        "SCHILY.xattr.user.tag": value,
        "SCHILY.acl.access": `user::rw-,user:${user}:r--,group::r--,mask::r--,other::r--`,
      };
      const pax = new Map(Object.entries(records).map(([key, text]) => [key, Buffer.from(text)]));
      const archive = [paxMember(pax), tarMember("rows", "0", Buffer.from("row 1")), END];
      return unpack(world.volume, Readable.from(archive), new AbortController().signal);
    };
    const saved: [StoredBackup, string][] = [];
    const changes = [
      () => write("a", 7),
      () => write("b", 7),
      () => write("b", 8),
      async () => world.sh("rm rows; chmod 710 ."),
    ];
    for (const change of changes) {
      await change();
      saved.push([await world.save(), pictureOf(world.volume)]);
    }
    assert.match((await world.archiveOf(saved[1]![0])).toString(), /user:7:r--[^]*user\.tag=b/);
    for (const [set, picture] of saved) await world.mustRestore(set, picture);
  });

  it("do not link a directory's copy to the original that was renamed", async () => {
    await open("m1");
    world.sh("mkdir d; echo x >d/f");
    await world.save();
    world.sh("mv d old; cp -a old d");
    await world.mustRestore(await world.save());
  });

  it("share files that have new inodes, as after a move or a restore", async () => {
    await open("m1");
    const first = await world.save();
    world.sh("cp -a rows x; mv x rows");
    assert.equal(inode(await world.save(), "rows"), inode(first, "rows"));
  });

  for (const [what, damage] of Object.entries({
    content: rewrite("rows", "ROW"),
    mode: "chmod 777 rows",
  }))
    it(`report a file with damaged ${what} in all sets that share it, and fetch it anew`, async () => {
      await open("m1");
      const first = await world.save();
      await world.save();
      world.sh(damage, world.dataOf(first));
      await world.mustRestore(await world.save());
      assert.deepEqual(
        (await world.sets()).map((one) => one.damage),
        [...Array(2).fill('"rows" differs from what was stored'), ""],
      );
      const { backupDamage } = world.store.view.service.resolve("db");
      assert.match(backupDamage?.text ?? "", /on m1: "rows" differs .*and 1 more/);
      await assert.rejects(world.archiveOf(first), { code: "invalid" });
    });

  it("leave nothing after a failure, and remove what a kill has left", async () => {
    await open("m1");
    const failAt = (...steps: readonly Step[]) =>
      (world.onWork = (_, work) => {
        if (work.kind === "backupFile" && steps.includes(work.backupFile.step))
          throw new SwarmError("unavailable", "gone");
      });
    failAt(Step.FINISH_TREE);
    await assert.rejects(world.save(), /gone/);
    assert.deepEqual(drafts(), []);
    failAt(Step.FINISH_TREE, Step.DISCARD_TREE);
    await assert.rejects(world.save(), /gone/);
    assert.deepEqual([drafts().length, await world.sets()], [1, []]);
    failAt();
    await world.save();
    assert.deepEqual(drafts(), []);
  });

  it("are refused before the stop if they would not fit, and need room only for the changes", async () => {
    await open("m1");
    const disks = ["m1", "w1"].map((id) => new LabDisk(world.path(id, "backups")));
    for (const disk of disks) disk.install(4);
    try {
      world.sh("head -c 2M /dev/urandom >old");
      await world.save();
      assert.ok((await world.save()).isIncremental);
      world.sh("head -c 2M /dev/urandom >new; head -c 2M /dev/urandom >newer");
      world.beforeLastPass = () => assert.fail("the replica was stopped");
      await assert.rejects(
        world.save(),
        errorWith({ code: "exhausted", mentions: ["node m1", "no room", "needs 4"] }),
      );
      assert.deepEqual([(await world.sets()).length, drafts()], [2, []]);
    } finally {
      for (const disk of disks) disk.scrap();
    }
  });

  it("are refused if they would use up the disk's inodes", async () => {
    await open("m1");
    const disks = ["m1", "w1"].map((id) => new LabDisk(world.path(id, "backups")));
    for (const disk of disks) disk.install(16);
    try {
      for (const disk of disks) world.sh(`mount -o remount,nr_inodes=100 ${disk.path}`);
      world.sh("touch {1..90}");
      await assert.rejects(world.save(), { code: "exhausted", message: /it needs 92 inodes/ });
    } finally {
      for (const disk of disks) disk.scrap();
    }
  });

  it("stay with their backup node if a pass is interrupted", async () => {
    await open("m1", "m2");
    let passes = 0;
    world.onWork = (_, work) => {
      if (work.kind === "backupFile" && work.backupFile.step === Step.RECEIVE_TREE && !passes++)
        throw new SwarmError("unavailable", "gone");
    };
    await assert.rejects(world.save(), { code: "unavailable" });
    assert.equal(passes, 1);
  });

  it("go to another backup node if the last attempt has failed too", async () => {
    await open("m1", "m2");
    await world.store.update((tx) => {
      const backupStatus = make("BackupStatus", { error: "gone" });
      tx.update("service", { ...tx.view.service.resolve("db"), backupStatus });
    });
    world.onWork = (nodeId, work) => {
      const isPass = work.kind === "backupFile" && work.backupFile.step === Step.RECEIVE_TREE;
      if (isPass && nodeId === "m1") throw new SwarmError("unavailable", "gone");
    };
    await world.backUp("db", "w1", "data", { stop: true });
    assert.deepEqual([(await world.sets()).length, (await world.sets("m2")).length], [0, 1]);
  });

  it("do not count as a transfer while the backup node reads files", async () => {
    await open("m1");
    const steps: unknown[] = [];
    world.onWork = (_, work) => {
      if (work.kind !== "backupFile") return;
      if (work.backupFile.step === Step.BEGIN_TREE || work.backupFile.step === Step.FINISH_TREE)
        steps.push(world.told.at(-1)?.step);
    };
    await world.save();
    assert.deepEqual(steps, ["check-files", "check-files"]);
  });

  it("lose the mark of damage when a whole read passes", async () => {
    await open("m1");
    const set = await world.save();
    world.sh("printf 'a passing fault' >../damage", world.dataOf(set));
    assert.equal((await world.sets())[0]?.damage, "a passing fault");
    await world.mustRestore(set);
    assert.equal((await world.sets())[0]?.damage, "");
  });

  it("give way to an archive if the volume is mostly holes", async () => {
    await open("m1");
    world.sh("truncate -s 2G holes");
    assert.match((await world.save()).fullReason, /mostly holes/);
  });

  it("give way to archives, which say why", async () => {
    await open("m1");
    await world.addNodes("m2");
    await world.save();
    const [copy] = await world.sets("m2");
    assert.equal(copy?.fullReason, "node m2: rsync is not installed");
    await world.mustRestore(copy);
    world.sh(`mkdir -p ${`${"x".repeat(200)}/`.repeat(16)}`);
    assert.match((await world.save()).fullReason, /^node w1: a path is longer than/);
    world.passphrase = "correct horse battery staple";
    const { isIncremental, fullReason } = await world.save();
    assert.deepEqual([isIncremental, fullReason, drafts()], [false, "it is encrypted", []]);
  });
});
