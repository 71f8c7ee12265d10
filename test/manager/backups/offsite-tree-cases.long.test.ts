import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { skipWhere } from "../../skip-where.ts";
import { OffsiteTreeWorld } from "./offsite-tree-world.ts";

const { signal } = new AbortController();

describe("off-site copies of later sets, and those that go wrong,", function () {
  this.timeout(180_000);
  let world: OffsiteTreeWorld;
  const open = (...backupNodes: readonly string[]) =>
    (world = new OffsiteTreeWorld()).open(...backupNodes);
  const packs = () => world.sh("ls -S repository/data/*/*", world.path()).trim().split("\n");
  const stored = () => Number.parseInt(world.sh("du -sb repository", world.path()));

  before(function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "only root can keep the owners of files");
  });
  afterEach(() => world.close());

  it("read and add only what has changed, also from another backup node", async () => {
    await open("m1", "m2");
    const write = (at: number) => fs.writeFileSync(`${world.volume}/f${at}`, randomBytes(100_000));
    for (let at = 0; at < 100; at++) write(at);
    // A process is charged with what its children have read.
    world.around("", `sed -n 's/^rchar: //p' /proc/$$/io >'${world.path("read")}'`);
    const read = () => Number(fs.readFileSync(world.path("read"), "utf8"));
    await world.save();
    await world.copyOffsite();
    assert.ok(read() > 10e6 && stored() > 10e6);
    for (const nodeId of ["m1", "m2"]) {
      const before = stored();
      write(7);
      await world.save();
      if (nodeId === "m2") world.sh("rm -r m1/backups", world.path());
      await world.mustCopy((await world.sets(nodeId)).at(-1)!);
      assert.equal(world.trusted.at(-1), nodeId);
      assert.ok(read() > 100_000 && read() < 500_000, `read ${read()}`);
      assert.ok(stored() - before < 500_000, `added ${stored() - before}`);
    }
  });

  it("take nothing from a parent that has lost data", async () => {
    await open("m1");
    fs.writeFileSync(`${world.volume}/big`, randomBytes(300_000));
    await world.save();
    await world.copyOffsite();
    const [first] = await world.copies();
    fs.rmSync(world.path(packs()[0]!));
    assert.equal(await world.restic.isIntact({ id: first!.snapshotId, file: "" }, signal), false);
    await world.restic.repair({ cause: "", packs: [] }, signal);
    await world.mustCopy(await world.save());
  });

  const fallbacks: Record<string, readonly [prepare: () => unknown, reason: RegExp]> = {
    "restic skips a file": [() => world.around(`set -- "$@" --exclude=rows`), /has saved 1 files/],
    "restic ends with status 3": [() => world.around("", "exit 3"), /restic failed/],
    "restic could not give an attribute back": [
      () => world.sh(`python3 -c 'import os; os.setxattr("rows", "user.a=b", b"c")'`),
      /"rows" .*attributes/,
    ],
    "the backup node has another repository at that address": [
      () => {
        world.sh("cp -r repository other", world.path());
        world.onWork = (_, work) =>
          work.kind === "backupFile" &&
          work.backupFile.offsite &&
          Object.assign(work.backupFile.offsite, {
            spec: { ...work.backupFile.offsite.spec, repository: world.path("other") },
          });
      },
      /address .*leader/,
    ],
  };
  for (const [name, [prepare, reason]] of Object.entries(fallbacks))
    it(`go through the leader, and say why, if ${name}`, async () => {
      await open("m1");
      prepare();
      await world.save();
      await world.copyOffsite();
      assert.match(world.status().fullCopies.join(), reason);
      const [made, ...more] = await world.copies();
      assert.deepEqual([made?.isTreeCopy, more], [false, []]);
      await world.mustRestore(made!);
    });
});
