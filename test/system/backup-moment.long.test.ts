import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "./cluster.ts";
import { until } from "./until.ts";

/** Each transaction moves money between two accounts, so the sum is 0 at every moment. */
const BANK = `[ -e bank.db ] || sqlite3 bank.db "create table a(id integer primary key, money, note);
  insert into a select value, 0, randomblob(600) from generate_series(1, 30000)"
touch ready
awk 'BEGIN { for (;;) printf "begin; update a set money = money - 1 where id = %d; update a set money = money + 1 where id = %d; commit;\\n", 1 + rand() * 29999, 1 + rand() * 29999 }' | sqlite3 bank.db`;

describe("the backup of a running process", function () {
  this.timeout(300_000);
  const cluster = useCluster(0, 0);
  const at = (...names: string[]): string => path.join(cluster.root, ...names);
  const swarm = (line: string, ...more: string[]) =>
    cluster.node("m1").swarm(...line.split(" "), ...more);
  async function done(line: string, ...more: string[]): Promise<string> {
    const { code, out, err } = await swarm(line, ...more);
    assert.equal(code, 0, err);
    return out.trim();
  }
  const inside = (name: string, script: string) =>
    done(`service exec ${name} bash -ec`, `cd ${at("mnt")}; ${script}`);
  async function create(name: string, script: string, ...labels: string[]): Promise<void> {
    const flags = ["skep.backup.schedule=0 3 1 1 *", ...labels].flatMap((one) => ["--label", one]);
    const line = `service create --detach --runtime process --name ${name} --mount source=${name},target=${at("mnt")}`;
    await done(line, ...flags, "--", "sh", "-c", `cd ${at("mnt")}; ${script}`);
    await cluster.running(name, 1);
  }
  const lastSet = async (name: string): Promise<string> =>
    (await done("backup ls -q"))
      .split("\n")
      .filter((id) => id.startsWith(name))
      .toSorted()
      .at(-1)!;

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    for (const name of ["mnt", "out"]) fs.mkdirSync(at(name));
    await cluster.form(1, 0);
  });

  it("has a sound database, as a set and as a file, and restarts nothing", async () => {
    await create("bank", BANK);
    await inside("bank", "until [ -e ready ]; do sleep 0.1; done");
    const tasks = await done("service ps -q bank");
    const moved = new Set<string>();
    for (let round = 0; round < 4; round++) {
      if (round % 2 === 0) {
        await done("backup create bank");
        await done(`backup save --force ${await lastSet("bank")} ${at("bank.tar")}`);
      } else await done(`backup volume save --force bank ${at("bank.tar")}`);
      const checks =
        "pragma integrity_check; select sum(money) from a; select sum(abs(money)) from a";
      const script = `rm -f ./*; tar -xf ../bank.tar; sqlite3 bank.db '${checks}'`;
      const [state, sum, total = ""] = String(
        execFileSync("sh", ["-ec", script], { cwd: at("out") }),
      ).split("\n");
      assert.deepEqual([state, sum], ["ok", "0"]);
      moved.add(total);
    }
    assert.equal(moved.size, 4, "it has not gone on writing");
    assert.equal(await done("service ps -q bank"), tasks);
    await done("service rm bank");
  });

  it("keeps its dump although other files are rewritten", async () => {
    const rewriting = `head -c 20M /dev/urandom >seed; touch ready; for f in a b; do while :; do cat seed >$f; sleep 0.02; done & done; wait`;
    await create("cache", rewriting, `skep.backup.command=echo rows >${at("mnt", "dump")}`);
    await inside("cache", "until [ -e ready ]; do sleep 0.1; done");
    for (let round = 0; round < 5; round++) await done("backup create cache");
    await done(`backup save ${await lastSet("cache")} ${at("cache.tar")}`);
    assert.equal(String(execFileSync("tar", ["-xOf", at("cache.tar"), "./dump"])), "rows\n");
    await done("service rm cache");
  });

  it("is restored with a path above 4,096 bytes, whole and as single files", async () => {
    const descend = (make: string) =>
      `n=$(printf %0100d 0); for i in $(seq 45); do ${make} cd $n; done`;
    await create("deep", "exec sleep 900");
    await inside("deep", `mkdir top; cd top; ${descend("mkdir $n;")}; echo leaf >leaf`);
    await done("backup create deep");
    await inside("deep", "rm -r top");
    await done(`backup files --restore deep ${at("mnt", "top")}`);
    assert.equal(await inside("deep", `cd top; ${descend("")}; cat leaf; rm leaf`), "leaf");
    await done("backup restore deep");
    await cluster.running("deep", 1);
    assert.equal(await inside("deep", `cd top; ${descend("")}; cat leaf`), "leaf");
    await done("service rm deep");
    // Node.js could not remove these directories afterwards.
    execFileSync("find", [cluster.root, "-name", "top", "-prune", "-exec", "rm", "-r", "{}", "+"]);
  });

  it("fails, and starts the stopped replica again, if the backup disk hangs", async () => {
    const disk = path.join(cluster.node("m1").dir, "backups");
    const sh = (script: string) => execFileSync("sh", ["-ec", script], { cwd: cluster.root });
    sh(
      `mkdir -p ${disk}; truncate -s 1G disk.img; mkfs.ext4 -q disk.img; mount -o loop disk.img ${disk}`,
    );
    try {
      const command = `skep.backup.command=touch ${at("out", "due")}; until [ -e ${at("out", "frozen")} ]; do sleep 0.1; done`;
      await create("db", "while date >>rows; do sleep 1; done", "skep.backup.stop=true", command);
      const backup = swarm("backup create db");
      await until("the command runs", async () => fs.existsSync(at("out", "due")), 60_000);
      sh(`fsfreeze -f ${disk}; touch out/frozen`);
      await cluster.running("db", 0);
      await sleep(50_000);
      // The Raft log is still written.
      await done("node update --label-add disk=hangs m1");
      await until(
        "it runs again",
        async () => (await swarm("service exec db true")).code === 0,
        60_000,
      );
      sh(`fsfreeze -u ${disk}`);
      assert.notEqual((await backup).code, 0);
      assert.equal(await done("backup ls -q"), "");
    } finally {
      sh(`fsfreeze -u ${disk} 2>/dev/null || true; umount -l ${disk}`);
    }
  });
});
