import assert from "node:assert/strict";
import { blocksOf } from "../../docs/blocks.ts";
import { DATA_LAB, otherWorker, Postgres, swarm } from "../../lab/data-lab.ts";
import { useLab } from "../../lab/lab.ts";
import { until } from "../../system/until.ts";

const PAGE =
  "docs/backups.md#top,choose-how-volumes-are-backed-up,restore-a-service-or-project,recover-the-volumes-of-a-lost-node,test-the-backups,save-one-volume-to-a-file";
const MEGABYTES = 64;

describe("docs/backups.md, with a PostgreSQL on three machines", function () {
  this.timeout(300_000);
  const lab = useLab(DATA_LAB);
  const db = new Postgres(lab);
  const m1 = () => lab.member("m1").host;
  // The page's names have a prefix, so that a pasted example does not stop a reader's own database.
  const blocks = blocksOf(PAGE)
    .map(({ text }) => text.replaceAll("demo-", ""))
    .filter((text) => text.startsWith("m1# "));
  const unused = new Set(blocks);
  const report = (text: string): void => void process.stdout.write(`        ${text}\n`);

  /** Runs the block that contains `words`. `lost` replaces the worker that it names. Resolves to its whole output. */
  async function example(words: string, lost = ""): Promise<string> {
    const block = blocks.find((text) => text.includes(words)) ?? assert.fail(words);
    unused.delete(block);
    let printed = "";
    for (const line of block.split("\n")) {
      const command = (/^m1# (.+)$/.exec(line)?.[1] ?? assert.fail(line)).replace(
        / w\d$/,
        ` ${lost}`,
      );
      const { code, out, err } = await m1().try(command);
      assert.equal(code, 0, `${command}\n${out}${err}`);
      printed += out + err;
    }
    return printed;
  }

  function untilDown(name: string): Promise<boolean> {
    const states = () => swarm(lab, "node", "ls", "--format", "{{.Hostname}} {{.Status}}");
    return until(`${name} is down`, async () => (await states()).includes(`${name} Down`), 120_000);
  }

  async function mustHaveRows(): Promise<void> {
    assert.equal(await db.ask("select n from written"), "1");
    assert.equal(await db.ask("select count(*) from ballast"), String(MEGABYTES * 1024));
  }

  before(async () => {
    await db.create(MEGABYTES);
    await db.ask("insert into written values (1)");
  });

  it("backs up the volume manually", async () => {
    assert.match(
      await example("pgdata-check"),
      /pgdata is complete[^]*pgdata-check on m1 is restored/,
    );
    await m1().run("mkdir plain && tar -xf pgdata.tar -C plain && test $(ls -A plain) = pg");
  });

  it("gives the swarm a schedule", async () => {
    assert.match(await example("--backup-schedule"), /^Swarm updated\.$/m);
  });

  it("backs up the volume to another machine on a schedule", async () => {
    await swarm(
      lab,
      "service",
      "update",
      "--detach",
      "--label-add",
      "skep.backup.stop=true",
      "--label-add",
      "skep.backup.schedule=* * * * *",
      "db",
    );
    const status = () =>
      swarm(lab, "service", "inspect", "--format", "{{json .BackupStatus}}", "db");
    await until(
      "a backup is made",
      async () => (await status()).includes("LastSuccessAt"),
      150_000,
    );
    const listed = await example("skep.backup.schedule");
    const row = `^db\\.1/pgdata/(\\w+)\\.tar .* ${await db.home()} +m1 +db\\.1/\\1 +- `;
    assert.match(listed, new RegExp(row, "m"));
    await mustHaveRows();
  });

  it("lists the files of the backup, and restores one", async () => {
    assert.match(await example("backup files"), /^file .*\/PG_VERSION$[^]*folders restored/m);
  });

  it("tests the backup in a drill", async () => {
    assert.match(await example("backup drill"), /passed/);
  });

  it("recovers the database with one command after its node is destroyed", async () => {
    const lost = await db.home();
    await db.ask("insert into written values (2)");
    await lab.kill(lost);
    await untilDown(lost);
    const beganMs = performance.now();
    const printed = await example("recover w1", lost);
    const doneMs = performance.now();
    await db.ask("select 1");
    const seconds = [doneMs, performance.now()].map((ms) => ((ms - beganMs) / 1000).toFixed(1));
    assert.match(
      printed,
      new RegExp(`pgdata is recovered on ${otherWorker(lost)} .* The data is .* old`),
    );
    await mustHaveRows();
    const size = await swarm(lab, "backup", "ls", "--format", "{{.Size}}");
    report(
      `${size.split("\n").at(-1)}: the command took ${seconds[0]} s, PostgreSQL answered after ${seconds[1]} s`,
    );
  });

  it("has no other examples", () => assert.deepEqual([...unused], []));
});
