import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import type { SetFile } from "../../../contract/api/data-types.ts";
import { TEAM_LABEL } from "../../../contract/api/labels.ts";
import { giveVolumes } from "../../../manager/control/data-access.ts";
import { leaseVolume } from "../../../manager/volumes/incoming.ts";
import { readFiles, restoreFiles } from "../../../manager/backups/set-files.ts";
import { copyNow } from "../../../manager/backups/offsite/schedule.ts";
import { setOffsite } from "../../../manager/backups/offsite/settings.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import { ExistingFiles, type AccessOutput, type SetFilesWork } from "../../../proto/generated.ts";
import { merge } from "../../../worker/data/merge.ts";
import { skipWhere } from "../../skip-where.ts";
import { pictureOf, TreeWorld } from "./tree-world.ts";
import { errorWith } from "../../assert-error.ts";

describe("single files of a set", function () {
  this.timeout(120_000);
  before(function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "only root can keep the owners of files");
  });
  let world: TreeWorld;
  beforeEach(async () => (world = await new TreeWorld().open("m1")));
  afterEach(() => world.close());

  const request = (path: string, fields: Fields<SetFilesWork>) =>
    make("SetFilesWork", { service: "db", path, ...fields });
  const restore = (path: string, fields: Fields<SetFilesWork> = {}) =>
    restoreFiles(request(path, fields), world.modules, world.client());
  async function read(path: string, fields: Fields<SetFilesWork> = {}): Promise<Buffer> {
    const chunks: Uint8Array[] = [];
    const send = async (output: AccessOutput) => {
      if (output.kind === "stdout") chunks.push(output.stdout);
    };
    await readFiles(request(path, fields), world.modules, { ...world.client(), send });
    return Buffer.concat(chunks);
  }
  const list = async (path: string) =>
    String(await read(path))
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as SetFile);
  const volumes = () => fs.readdirSync(world.path("w1/volumes"));
  const KINDS = {
    incremental: async () => assert.ok((await world.save()).isIncremental),
    full: async () => {
      world.withRsync.delete("m1");
      assert.ok(!(await world.save()).isIncremental);
    },
  };

  for (const [kind, save] of Object.entries(KINDS))
    it(`are listed, sent and restored with all that they are: ${kind}`, async () => {
      world.sh(String.raw`
        mkdir -p up/dir up/dir2; echo first >a; truncate -s 3M holes; echo x >>holes; ln a up/dir/b; ln a up/dir/c; ln holes up/dir/holes
        cd up/dir; for name in $'new\nline' $'\xff\xfe' é '*' 'a\b' ./--help "$(printf 'x%.0s' {1..200})"; do echo "$name" >"$name"; done
        ln é é2; ln -s /etc out; mkfifo pipe; chown 7:8 b . ..; chmod 4750 b; chmod 751 .; touch -d @1000 b`);
      const picture = pictureOf(`${world.volume}/up/dir`);
      await save();
      world.sh("rm -r up; echo later >a");
      const all = await list("");
      assert.deepEqual(
        all
          .filter(({ Path }) => Path === "/data/a")
          .map(({ Size, ModifiedAt }) => [Size, ModifiedAt]),
        [[6, "1970-01-01T00:16:40.000Z"]],
      );
      assert.equal((await list("/data/up/dir/")).length, 14);
      await assert.rejects(
        list("/data/up/dir/è"),
        /has no "\/data\/up\/dir\/è". Nearest: "\/data\/up\/dir\/é"/,
      );
      await assert.rejects(restore("/data/up/dir/out/passwd"), /Nearest: "\/data\/up\/dir\/out"/);
      const input = await read("data:/up/dir/c", { asArchive: true });
      assert.equal(String(execFileSync("tar", ["-xO"], { input })), "first\n");
      await restore("/data/up/dir");
      assert.equal(pictureOf(`${world.volume}/up/dir`), picture);
      assert.equal(world.sh("cat a; ls up; stat -c %u up"), "later\ndir\n7\n");
      assert.ok(fs.statSync(`${world.volume}/up/dir/holes`).blocks < 1_000);
      assert.deepEqual(volumes(), ["data"]);
    });

  it("come from an encrypted set, with the user's passphrase", async () => {
    const passphrase = "sesame, open up";
    world.passphrase = passphrase;
    assert.match((await world.save()).id, /\.enc$/);
    world.passphrase = undefined;
    world.sh("rm rows");
    await assert.rejects(restore("/data/rows"), /add --passphrase-file/);
    await restore("/data/rows", { passphrase });
    assert.equal(world.sh("cat rows"), "row 1");
  });

  it("come from an off-site copy when no node has the set", async () => {
    await world.store.update((tx) => {
      const service = tx.view.service.resolve("db");
      const volumeBackup = make("VolumeBackup", { cron: "0 3 * * *", keep: 2 });
      tx.update("service", {
        ...service,
        spec: make("ServiceSpec", { ...service.spec, volumeBackup }),
      });
      tx.create("cluster", make("Cluster", { id: "c1", spec: make("ClusterSpec") }));
    });
    const operations = await world.lead();
    const spec = { repository: "/srv/repository", password: "sesame", env: {} };
    await setOffsite(spec, world.modules, "m1", world.client());
    world.withRsync.delete("m1");
    await world.save();
    await copyNow(operations, world.modules, world.client());
    world.sh(`rm -r rows ${world.path("m1/backups")}`);
    await restore("/data/rows");
    assert.equal(world.sh("cat rows"), "row 1");
  });

  it("never replace a file without a word, and lose nothing newer", async () => {
    world.sh("mkdir d; for f in gone same changed; do echo old >d/$f; done");
    await world.save();
    world.sh("cd d; rm gone; echo new >added; echo NEW >changed; touch -r same changed");
    const state = () =>
      world
        .sh("cd d; grep . *")
        .replace(/-\d{8}T\w+/, "")
        .trim()
        .split("\n")
        .sort();
    await assert.rejects(restore("/data/d"), /nothing was restored.* of "d\/changed"\. Add/);
    assert.deepEqual(state(), ["added:new", "changed:NEW", "same:old"]);
    await restore("/data/d", { existing: ExistingFiles.SKIP });
    assert.deepEqual(state(), ["added:new", "changed:NEW", "gone:old", "same:old"]);
    await restore("/data/d", { existing: ExistingFiles.REPLACE });
    const replaced = ["changed.skep-replaced:NEW", "changed:old"];
    assert.deepEqual(state(), ["added:new", ...replaced, "gone:old", "same:old"]);
    assert.match(
      world.told.at(-1)?.message ?? "",
      /restored: 1\. Already as in the set: 2\. Replaced/,
    );
  });

  it("are read alone from an incremental set, and do not reach the volume if they are damaged", async () => {
    world.sh("mkdir d; echo good >d/a; echo good >d/b; echo other >d/z");
    const file = await world.save();
    world.sh("rm -r d");
    world.sh('t=$(stat -c %y z); echo OTHER >z; touch -d "$t" z', world.dataOf(file, "d"));
    await assert.rejects(restore("/data/d"), /"d\/z" differs from what was stored/);
    assert.equal(world.sh("ls"), "rows\n");
    assert.deepEqual(volumes(), ["data"]);
    await restore("/data/d/a");
    assert.equal(world.sh("grep -r . d"), "d/a:good\n");
  });

  it("follow no link that a task has made, before or during the restore", async () => {
    const [from, outside] = [world.path("from"), world.path("outside")];
    const fill = `mkdir -p ${from}/d ${outside}; echo 1 >${from}/d/a; echo 2 >${from}/d/b`;
    const how = { from, to: world.volume, suffix: ".old", signal: new AbortController().signal };
    world.sh(`${fill}; ln -s ${outside} d`);
    for (const existing of [ExistingFiles.REFUSE, ExistingFiles.SKIP, ExistingFiles.REPLACE])
      await assert.rejects(
        merge({ ...how, existing }),
        errorWith({ code: "exists", mentions: ['"d"', "folder", "--tar"] }),
      );
    assert.equal(world.sh("readlink d"), `${outside}\n`);
    world.sh("rm d; mkdir d");
    // The signal is asked before each file: three times in the trial, then for d, and then for the first one in it.
    let asked = 0;
    const signal = Object.assign(new AbortController().signal, {
      throwIfAborted: () => {
        if (++asked === 5) world.sh(`mv d moved; ln -s ${outside} d`);
      },
    });
    await merge({ ...how, signal, existing: ExistingFiles.REPLACE });
    assert.equal(world.sh("ls moved"), "a\nb\n");
    assert.deepEqual(fs.readdirSync(outside), []);
  });

  it("are left to admins if the set is from before a team got the service, and the team is told so", async () => {
    await world.save();
    const spec = make("TeamSpec", { annotations: make("Annotations", { name: "red" }) });
    const team = make("Team", { id: "t1", spec });
    await world.store.update((tx) => {
      tx.create("team", team);
      const db = tx.view.service.resolve("db");
      giveVolumes(tx, [db], "red");
      const annotations = make("Annotations", { name: "db", labels: { [TEAM_LABEL]: "red" } });
      tx.update("service", { ...db, spec: { ...db.spec!, annotations } });
    });
    await assert.rejects(
      readFiles(request("/data", {}), { ...world.modules, team }, world.client()),
      errorWith({ reason: "no-backup", name: "data", mentions: ["team", "admin"] }),
    );
    assert.notDeepEqual(await list("/data"), []);
  });

  it("are refused outside volumes, for other teams, and during other work", async () => {
    await world.save();
    await assert.rejects(
      list("/data/../etc"),
      errorWith({ code: "not-found", reason: "outside-volumes", mentions: [" /data"] }),
    );
    await assert.rejects(
      restore("/"),
      errorWith({ code: "invalid", reason: "outside-volumes", mentions: [" /data"] }),
    );
    const spec = make("TeamSpec", { annotations: make("Annotations", { name: "red" }) });
    const member = { ...world.modules, team: make("Team", { id: "t1", spec }) };
    for (const work of [readFiles, restoreFiles])
      await assert.rejects(work(request("/data", {}), member, world.client()), { code: "denied" });
    {
      const volume = { runtime: "process", name: "data" };
      using _ = leaseVolume(world.modules, { nodeId: "w1", volume });
      await assert.rejects(restore("/data/rows"), /volume data/);
    }
  });
});
