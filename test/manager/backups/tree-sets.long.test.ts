import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { createServer } from "node:net";
import path from "node:path";
import { Readable } from "node:stream";
import { gunzipSync, gzipSync } from "node:zlib";
import { END, paxMember, tarMember } from "../../../contract/volume-archive/tar-blocks.ts";
import { systemClock } from "../../../lib/clock.ts";
import { Limit } from "../../../lib/limit.ts";
import { systemRandom } from "../../../lib/random.ts";
import { relocateFrom } from "../../../manager/backups/relocations.ts";
import { make } from "../../../proto/codec.ts";
import { NodeRole, VolumeWorkStep, type StoredBackup } from "../../../proto/generated.ts";
import { BackupFiles } from "../../../worker/data/backup-files.ts";
import { copyConfined } from "../../../worker/data/trees/named-files.ts";
import { scan } from "../../../worker/data/trees/scan.ts";
import { framed } from "../../../worker/data/trees/listing.ts";
import { isRelease, sendVolume } from "../../../worker/data/trees/send.ts";
import { Spool } from "../../../worker/data/trees/spool.ts";
import { skipWhere } from "../../skip-where.ts";
import { pictureOf, TreeWorld } from "./tree-world.ts";

/** Changes a file's content, and leaves its size and mtime. */
const rewrite = (name: string, text: string): string =>
  `t=$(stat -c %y ${name}); printf ${text} | dd of=${name} conv=notrunc status=none; touch -d "$t" ${name}`;

/** Leaves the mode at 644. */
const ACL = "user::rw-\nuser:7:r--\ngroup::r--\nmask::r--\nother::r--\n";

describe("incremental sets", function () {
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

  it("move whole from a demoted manager to one that has newer sets", async () => {
    await open("m2");
    const before = pictureOf(world.volume);
    await world.backUp("db", "w1", "data", { keep: 100, stop: true });
    await world.addNodes("m1");
    world.withRsync.add("m1");
    await world.store.update((tx) => {
      tx.update("node", { ...tx.view.node.resolve("m2"), role: NodeRole.WORKER });
      const service = tx.view.service.resolve("db");
      const placement = make("Placement", { constraints: ["node.id==w1"] });
      const task = { ...service.spec!.task!, placement };
      tx.update("service", { ...service, spec: { ...service.spec!, task } });
    });
    world.sh("echo row 2 >rows; echo x >new");
    await world.save();
    world.sh("echo row 3 >rows");
    const latest = await world.save();
    const modules = { ...world.modules, nodeId: "m1", releases: new Limit(1) };
    await relocateFrom(world.store.view.node.resolve("m2"), modules, new AbortController().signal);
    const [oldest, ...later] = await world.sets();
    assert.deepEqual([await world.sets("m2"), later.length], [[], 2]);
    await world.mustRestore(oldest!, before);
    await world.mustRestore(latest, pictureOf(world.volume));
  });

  it("keep every kind of file and name on two nodes, share what is unchanged, and outlive each other", async () => {
    await open("m1", "m2");
    await world.connect("m1", "w1");
    world.sh(String.raw`
      mkdir -p 'd/e f' empty ./-x; head -c 300000 /dev/urandom >d/big; ln d/big hard; ln -s /etc out
      for name in $'new\nline' $'\xff\xfe' '#a' ';b' '*' '[a]' 'a\b' '\101' ./--help "$(printf 'x%.0s' {1..200})"; do echo "$name" >"$name"; done
      mkfifo pipe; mknod null c 1 3; echo x >suid; chown 7:8 suid d .; chmod 4755 suid; chmod 0 empty; chmod 751 .
      truncate -s 3M holes; echo x >>holes; truncate -s 5M holes; cp -p rows twin`);
    const before = pictureOf(world.volume);
    const first = await world.save();
    assert.equal(first.fullReason, "");
    assert.ok(first.isIncremental);
    world.sh(
      "mv d moved; echo new >moved/new; chmod 600 suid; rm pipe out; mkdir out; echo x >out/passwd",
    );
    const second = await world.save();
    assert.ok(second.addedBytes < 100, `${second.addedBytes}`);
    for (const nodeId of ["m1", "m2"]) {
      const [old, latest] = await world.sets(nodeId);
      assert.equal(inode(old!, "d/big"), inode(latest!, "moved/big"));
      await world.mustRestore(old!, before);
      assert.equal(fs.statSync(world.path(nodeId, "backups/volume-trees")).mode & 0o777, 0o700);
      assert.deepEqual(drafts(nodeId), []);
    }
    const third = await world.save({ keep: 1 });
    assert.deepEqual(await world.sets(), [third]);
    for (const nodeId of ["m1", "m2"]) await world.mustRestore((await world.sets(nodeId))[0]!);
    assert.equal(world.warnings(), "");
  });

  it("compare lists that are too long for one step, with hard links and renames all over them", async () => {
    await open("m1");
    world.sh(String.raw`
      name=$(printf 'x%.0s' {1..240}); deep=$name/$name/$name/$name/$name
      for top in a a.b $'a\xff' a-; do mkdir -p $top/$deep; (cd $top/$deep; for n in {1..200}; do echo $top $n >$n; done); done
      cp -al a linked`);
    const before = pictureOf(world.volume);
    const first = await world.save();
    world.sh("mv a.b 0; cp -a a- a-copy; find linked -name '1*' -delete");
    const second = await world.save();
    assert.deepEqual([second.isIncremental, world.warnings()], [true, ""]);
    assert.ok(second.addedBytes < 1_500, `${second.addedBytes}`);
    await world.mustRestore(second);
    await world.mustRestore(first, before);
  });

  it("let rsync walk a volume whose many files are all wanted, and take only those of the list", async function () {
    this.timeout(300_000);
    await open("m1");
    world.sh(String.raw`
      mkdir many gone moved swapped; touch many/{1..10000} gone/f moved/f swapped/f $'\xff\n'; ln -s /etc out
      mkfifo pipe; truncate -s 3M holes; chown 7:8 many .; chmod 751 .; touch -d @1000.5 many`);
    await using _ = createServer().listen(path.join(world.volume, "socket"));
    let hasChanged = false;
    const nodes = world.modules.nodes.through(
      (open) =>
        async function* (nodeId, ask, ...rest) {
          const work = ask.kind === "nodeWork" ? ask.nodeWork : undefined;
          const isPass = work?.kind === "volume" && work.volume.step === VolumeWorkStep.SEND_TREE;
          for await (const output of open(nodeId, ask, ...rest)) {
            // The list has been made, and rsync has not begun.
            if (isPass && !hasChanged)
              world.sh("rm -r gone swapped; ln -s /etc swapped; mv moved new; echo x >late");
            hasChanged ||= isPass;
            yield output;
          }
        },
    );
    world.modules = { ...world.modules, nodes };
    world.beforeLastPass = () => {
      const pass = world.path("m1/backups/volume-trees/.unfinished", drafts()[0]!, "pass-1");
      world.sh("test -f late", pass);
      world.sh("rm late socket");
    };
    const set = await world.save();
    assert.deepEqual([set.isIncremental, world.warnings()], [true, ""]);
    await world.mustRestore(set);
  });

  it("whose index is in the order of find, as 0.6.0 has written it, are read and shared", async () => {
    await open("m1");
    world.sh("mkdir a z; echo 1 >a/f; echo 2 >a.b; ln a/f z/link");
    const first = await world.save();
    const index = world.dataOf(first, "../index.gz");
    const lines = gunzipSync(fs.readFileSync(index)).toString().split(/^/m);
    fs.writeFileSync(index, gzipSync([0, 5, 6, 4, 3, 1, 2].map((at) => lines[at]).join("")));
    await world.mustRestore(first);
    assert.equal(inode(await world.save(), "a.b"), inode(first, "a.b"));
    assert.equal(world.warnings(), "");
  });

  for (const when of ["between sets", "between the passes"])
    it(`miss no change that keeps sizes and times, ${when}`, async () => {
      await open("m1");
      world.sh(`mkdir a b; for f in one two a/f b/f same linked; do printf %-9s $f >$f; done
        touch -d @1000 one two a/f b/f; ln linked link; cp -p same twin`);
      const before = pictureOf(world.volume);
      const first = await world.save();
      const change = () =>
        world.sh(`${rewrite("rows", "ROW")}; mv one x; mv two one; mv x two; mv a x; mv b a; mv x b
          cp -p link x; mv x link; ln -f same twin; chown 5 same`);
      if (when === "between sets") change();
      else world.beforeLastPass = change;
      await world.mustRestore(await world.save());
      await world.mustRestore(first, before);
    });

  for (const when of ["between sets", "between the passes"])
    it(`fetch only the changed ones of many small files without stamps, ${when}`, async function () {
      this.timeout(300_000);
      await open("m1");
      // With a mark that is long past, no file is at rest.
      world.onWork = (_, work) =>
        work.kind === "volume" && Object.assign(work.volume, { mark: "0 0" });
      world.sh(String.raw`
        mkdir many; for n in {1..1200}; do echo $n >many/$n; done
        for f in mode owner attribute acl linked same $'\xff\n'; do echo text >"$f"; done
        ln linked link; cp -p same twin; ln -s a out; touch -h -d @1000 out; head -c 1M /dev/urandom >big`);
      const before = pictureOf(world.volume);
      const first = await world.save();
      const change = () => {
        world.sh(`${rewrite("rows", "ROW")}; ${rewrite("big", "BIG")}; chmod 600 mode; chown 5 owner
          cp -p link x; mv x link; ln -f same twin; ln -sfn b out; touch -h -d @1000 out`);
        const records = { "SCHILY.xattr.user.a": "b", "SCHILY.acl.access": ACL };
        for (const [key, value] of Object.entries(records)) {
          const name = key.includes("acl") ? "acl" : "attribute";
          const mtime = world.sh(`stat -c %.9Y ${name}`).trim();
          const pax = Object.entries({ mtime, [key]: value }).map(
            ([k, v]) => [k, Buffer.from(v)] as const,
          );
          const input = Buffer.concat([
            paxMember(new Map(pax)),
            tarMember(name, "0", Buffer.from("text\n")),
            END,
          ]);
          execFileSync("tar", ["-xp", "--acls", "--xattrs"], { cwd: world.volume, input });
        }
      };
      let wanted = "";
      if (when === "between sets") change();
      else world.beforeLastPass = change;
      const unstamped = world.onWork;
      world.onWork = (nodeId, work) => {
        unstamped(nodeId, work);
        const list = (draft: string) =>
          world.path("m1/backups/volume-trees/.unfinished", draft, "wanted");
        for (const one of drafts().map(list).filter(fs.existsSync))
          wanted += fs.readFileSync(one, "latin1");
      };
      await world.mustRestore(await world.save());
      assert.match(wanted, /\.\/rows\0/);
      assert.doesNotMatch(wanted, /many\/\d/);
      await world.mustRestore(first, before);
    });

  it("of format 1 are still read", async () => {
    await open("m1");
    const golden = path.join(import.meta.dirname, "../../golden/volume-tree-1/backups.tar.gz");
    world.sh(`tar -xpf ${golden} --numeric-owner --xattrs`, world.path("m1"));
    const [old, latest] = await world.sets();
    assert.deepEqual(
      [old?.sourceHostname, old?.setVolumes, latest?.addedBytes],
      ["w1", ["data"], 6],
    );
    assert.equal(world.sh("cat rows d/link", await world.extract(old!)), "row 1same\n");
    assert.equal(world.sh("cat rows d/link", await world.extract(latest!)), "row 2\nsame\n");
  });

  it("copy nothing aside from beyond a link that has replaced a directory", async () => {
    await open("m1");
    const { signal } = new AbortController();
    const [outside, to, list] = [world.path("outside"), world.path("stage"), world.path("list")];
    world.sh(`mkdir d ${outside}; echo own >d/f; echo foreign >${outside}/f`);
    await using spool = new Spool(signal);
    const { files } = await scan(world.volume, spool);
    world.sh(`rm -r d; ln -s ${outside} d`);
    await copyConfined(files, { from: world.volume, to, list }, signal);
    assert.equal(world.sh("find . -type f", to), "./rows\n");
  });

  /** Calls `act` when the last pass has copied its files aside. */
  function onceStaged(act: () => void): void {
    world.beforeLastPass = () => world.sh("head -c 9M /dev/urandom >big");
    const nodes = world.modules.nodes.through(
      (open) =>
        async function* (nodeId, ask, ...rest) {
          const work = ask.kind === "nodeWork" ? ask.nodeWork : undefined;
          const mayStage = work?.kind === "volume" && work.volume.mayStage;
          for await (const output of open(nodeId, ask, ...rest)) {
            if (mayStage && output.kind === "progress") act();
            yield output;
          }
        },
    );
    world.modules = { ...world.modules, nodes };
  }

  it("are not made from a copy aside that has lost files", async () => {
    await open("m1");
    onceStaged(() => world.sh("rm ../skep-stage/data/big"));
    await assert.rejects(world.save(), /files were removed from .*skep-stage/);
    assert.deepEqual(await world.sets(), []);
  });

  it("leave the copy aside of another backup alone", async () => {
    await open("m1");
    const { signal } = new AbortController();
    world.sh("head -c 9M /dev/zero >big");
    const stage = path.join(world.volume, "../skep-stage");
    const source = { path: world.volume, clone: undefined, stage, mayStage: true, mark: "" };
    const pass = (wanted: readonly number[]) =>
      sendVolume(source, Readable.from(framed(wanted)), world.clock, signal);
    for await (const output of pass([0, 1, 2]))
      if (isRelease(output)) {
        for await (const _ of pass([]));
        assert.deepEqual(fs.readdirSync(path.join(stage, "data")).toSorted(), ["big", "rows"]);
        return;
      }
    assert.fail("the volume was not released");
  });

  it("send large changes from a copy, after the volume was released", async () => {
    await open("m1");
    await world.start("db", "w1");
    let picture = "";
    onceStaged(() => {
      picture = pictureOf(world.volume);
      world.sh("test -s ../skep-stage/data/big; echo later >big");
    });
    await world.mustRestore(await world.save({ stop: false }), picture);
    world.sh("test ! -e ../skep-stage");
  });

  it("do not displace a sound one if they are damaged", async () => {
    await open("m1");
    await world.save({ keep: 2 });
    world.sh("echo x >new");
    world.sh("rm new", world.dataOf(await world.save({ keep: 2 })));
    await world.save({ keep: 2 });
    assert.deepEqual(
      (await world.sets()).map(({ damage }) => damage !== ""),
      [false, true, false],
    );
    assert.equal(world.store.view.service.resolve("db").backupDamage?.copies.length, 1);
  });

  it("count as damaged while the disk refuses the mark, and get it later", async () => {
    await open("m1");
    const set = await world.save();
    const dir = world.dataOf(set, "..");
    world.sh("rm data/rows; mkdir damage.new", dir);
    await assert.rejects(world.archiveOf(set), { code: "invalid" });
    assert.match((await world.sets())[0]?.damage ?? "", /from what was stored/);
    world.sh("test ! -e damage; rmdir damage.new", dir);
    await world.sets();
    assert.match(world.sh("cat damage", dir), /from what was stored/);
  });

  it("stay damaged over a restart while the disk refuses the mark", async () => {
    await open("m1");
    const set = await world.save();
    const dir = world.dataOf(set, "..");
    const standIns = () =>
      fs.readdirSync(world.path("m1")).filter((one) => one.startsWith("damaged"));
    world.sh("rm data/rows; mkdir damage.new", dir);
    const modules = { clock: systemClock, random: systemRandom };
    const restarted = () => new BackupFiles({ stateDir: world.path("m1") }, modules);
    const { signal } = new AbortController();
    await assert.rejects(Readable.from(restarted().read(set.id, signal)).toArray(), /is damaged/);
    assert.match((await restarted().list(""))[0]?.damage ?? "", /could not be written/);
    assert.equal(standIns().length, 1);
    world.sh("rmdir damage.new", dir);
    await restarted().list("");
    assert.deepEqual([fs.existsSync(path.join(dir, "damage")), standIns()], [true, []]);
  });

  it("are all marked if a file that they share cannot be examined", async () => {
    await open("m1");
    world.sh("mkdir d; echo x >d/f");
    const sets = [await world.save(), await world.save()];
    // Like a bad sector, a loop makes lstat fail for a file that may still exist.
    for (const set of sets) world.sh("rm -r d; ln -s d d", world.dataOf(set));
    await assert.rejects(world.archiveOf(sets[1]!), { code: "invalid" });
    assert.deepEqual(
      (await world.sets()).map(({ damage }) => damage !== ""),
      [true, true],
    );
  });

  it("cannot be read with a file too few or too many, or without their index", async () => {
    await open("m1");
    const set = await world.save();
    const dir = world.dataOf(set, "..");
    world.sh(`cp -a ${dir} sound`, world.path());
    for (const damage of [
      "rm data/rows",
      "touch data/more",
      "truncate -s -9 index.gz",
      "rm -r data",
    ]) {
      world.sh(`rm -rf ./*; cp -a ${world.path("sound")}/. .; ${damage}`, dir);
      await assert.rejects(world.archiveOf(set), { code: "invalid" }, damage);
    }
    await world.mustRestore(await world.save());
  });
});
