import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { treeArchive } from "../../../contract/offsite/tree-copy.ts";
import type { Restic } from "../../../programs/restic.ts";
import { NodeRole } from "../../../proto/generated.ts";
import { skipWhere } from "../../skip-where.ts";
import { GOLDEN, OffsiteTreeWorld, rewrite } from "./offsite-tree-world.ts";

const { signal } = new AbortController();

describe("off-site copies of incremental sets", function () {
  this.timeout(180_000);
  let world: OffsiteTreeWorld;
  const open = (...backupNodes: readonly string[]) =>
    (world = new OffsiteTreeWorld()).open(...backupNodes);

  before(function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "only root can keep the owners of files");
  });
  afterEach(() => world.close());

  it("keep every kind of file and name, and bring a volume back without its nodes", async () => {
    await open("m1");
    world.sh(String.raw`
      mkdir -p 'd/e f' d.x d- empty; seq 3000 >d/big; ln d/big hard; ln d/big a; ln -s $'/\xff' out; ln out out2
      for name in $'new\nline' $'\xff\xfe' é '"' '*' 'a\b' d.x/f d-/f ./--help "$(printf 'x%.0s' {1..200})"; do echo "$name" >"$name"; done
      mkfifo pipe d/pipe; mknod null c 1 3; : >none; echo x >suid; chown 3000000:8 suid d .; chmod 4755 suid; chmod 751 .
      truncate -s 3M holes; echo x >>holes; truncate -s 5M holes; truncate -s 1M void; touch -d @-5.123456789 rows
      python3 -c 'import os; acl = bytes.fromhex("0200000001000600ffffffff02000400e110000004000400ffffffff10000400ffffffff20000000ffffffff")
os.setxattr("rows", "user.a", b"\0\xff\n"); os.setxattr("d/big", "system.posix_acl_access", acl); os.setxattr("d", "system.posix_acl_default", acl)'`);
    await world.mustCopy(await world.save());
    world.sh("rm a; ln suid z; chmod 600 none; rm pipe; mkdir pipe; echo x >pipe/f; mv d moved");
    await world.mustRestore(await world.mustCopy(await world.save()));
    assert.deepEqual(world.trusted, ["m1", "m1"]);
    assert.equal(world.sh("find m1 -name 'offsite-*' -o -name headers.gz", world.path()), "");
    world.sh("rm -r m1/backups", world.path());
    await world.addNodes("w2");
    await world.lose("w1");
    await world.recover({ to: "w2" });
    assert.equal(world.rowsOn("w2")["data"], "row 1");
  });

  it("miss no change that keeps size and mtime, even in the same inode", async () => {
    await open("m1");
    await world.mustCopy(await world.save());
    world.sh(rewrite("rows"));
    const second = await world.save();
    await world.mustCopy(second);
    world.sh("printf 'ab' | dd of=rows conv=notrunc status=none");
    world.sh(`touch -r '${world.dataOf(second, "rows")}' rows`);
    const third = await world.save();
    const archive = await world.archiveOf(third);
    // As if the file system had used the number again.
    world.sh(`old='${world.dataOf(second, "rows")}'; new='${world.dataOf(third, "rows")}'
      t=$(stat -c %y "$(dirname "$new")"); cp -p "$new" "$old"; ln -f "$old" "$new"; touch -d "$t" "$(dirname "$new")"`);
    await world.mustCopy(third, archive);
  });

  for (const when of ["before", "while"])
    it(`take no file that is damaged on the backup node ${when} restic runs`, async () => {
      await open("m1");
      const set = await world.save();
      if (when === "before") world.sh(rewrite("rows"), world.dataOf(set));
      else world.around(rewrite("data/rows"));
      await assert.rejects(world.copyOffsite(), /is damaged: "rows" differs/);
      assert.deepEqual(await world.copies(), []);
    });

  it("give the password only to managers", async () => {
    await open("m1", "m2");
    await world.save();
    world.sh("rm -r m1/backups", world.path());
    await world.store.update((tx) => {
      const node = tx.view.node.resolve("m2");
      const spec = { ...node.spec!, desiredRole: NodeRole.WORKER };
      tx.update("node", { ...node, role: NodeRole.WORKER, spec });
    });
    await world.copyOffsite();
    assert.deepEqual(world.trusted, []);
    assert.match(world.status().fullCopies.join(), /^db\.1\/data: node m2 is not a manager/);
    await world.mustRestore((await world.copies())[0]!);
  });

  it("of format 2 are still read, and not if restic gives other content", async () => {
    await open("m1");
    world.sh(`tar -xzf '${GOLDEN}'`, world.path());
    const [made = assert.fail()] = await world.copies();
    const dir = await world.extract(made);
    assert.equal(
      world.sh("cat rows; stat -c ' %n %a %u %h %s' suid hard holes; stat -c %.9Y rows", dir),
      "row 1 suid 4755 3000000 1 2\n hard 640 0 3 13893\n holes 644 0 1 5242880\n-5.123456789\n",
    );
    const read: Restic["read"] = async function* (saved) {
      const bytes = await buffer(world.restic.read(saved, signal));
      if (saved.file === "data") bytes.write("ROW", bytes.indexOf("row 1"));
      yield bytes;
    };
    const changed = treeArchive({ read }, made.snapshotId, { volume: "", dataId: "" }, signal);
    await assert.rejects(buffer(changed), /"rows" differs from what was stored/);
  });
});
