import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { planOf } from "../../migrate/core/plan.ts";
import { Journal, type MoveRecord } from "../../migrate/journal.ts";
import { reversed } from "../../migrate/resume.ts";
import { runSwarm } from "../cli/harness.ts";

const GOLDEN = path.join(import.meta.dirname, "../golden/migration-1/migration.json");

describe("migrate: the journal", () => {
  let file: string;
  const read = (): MoveRecord | undefined => {
    using journal = new Journal(file);
    return journal.read();
  };
  beforeEach(() => {
    file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "skep-journal-")), "migration.json");
    fs.copyFileSync(GOLDEN, file);
  });
  afterEach(() => fs.rmSync(path.dirname(file), { recursive: true }));

  it("opens format 1, and writes it for its owner alone", async () => {
    const record = read();
    assert.equal(record?.route, "to-skep");
    const redis = planOf(record.snapshot, "skep", []).Services.find(
      ({ Name }) => Name === "shop_redis",
    );
    assert.deepEqual(redis?.DataHosts, ["machine3"]);
    using journal = new Journal(file);
    await journal.write(record);
    assert.deepEqual(
      JSON.parse(fs.readFileSync(file, "utf8")),
      JSON.parse(fs.readFileSync(GOLDEN, "utf8")),
    );
    assert.equal(fs.statSync(file).mode & 0o777, 0o600);
  });

  for (const [content, cause] of [
    ['{"version":2}', /newer version/],
    ["{}", /not the journal/],
    ['{"ver', /JSON/],
  ] as const)
    it(`refuses ${content}, and keeps the file`, () => {
      fs.writeFileSync(file, content);
      assert.throws(read, cause);
      assert.equal(fs.readFileSync(file, "utf8"), content);
    });

  it("is used by one command at a time, but not held by one that was killed", () => {
    {
      using _held = new Journal(file);
      assert.throws(read, /another swarm migrate is running/);
    }
    fs.writeFileSync(`${file}.lock`, `${spawnSync("true").pid}`);
    assert.ok(read());
  });

  it("is reversed to Docker's old swarm only while its last manager cannot have left", () => {
    const back = (phase: MoveRecord["phase"]) => reversed({ ...read()!, phase });
    assert.deepEqual(
      [back("prepare"), back("switch"), back("finish")].map(({ route }) => route),
      ["restore", "restore", "to-docker"],
    );
    assert.deepEqual(reversed(back("finish")), back("finish"));
  });

  it("is not continued for another swarm", async () => {
    const args = ["migrate", "run", "--journal", file, "--from", "other.example"];
    const { status, err } = await runSwarm(args, undefined);
    assert.equal(status, 1);
    assert.match(err, /does not reach machine1 at other\.example/);
  });

  it("is not continued as another user", async () => {
    const args = ["migrate", "run", "--journal", file, "--ssh-user", "other"];
    const { status, err } = await runSwarm(args, undefined);
    assert.equal(status, 1);
    assert.match(err, /does not log in as other\. Continue it without --ssh-user/);
  });

  it("keeps a move in the other direction from beginning", async () => {
    const { status, err } = await runSwarm(["migrate", "export", "--journal", file], undefined);
    assert.equal(status, 1);
    assert.match(err, /unfinished move to Skep.*swarm migrate undo/);
  });
});
