import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { planOf } from "../../../client/migrate/core/plan.ts";
import { Journal, type MoveRecord } from "../../../client/migrate/journal.ts";
import { reversed, towardsSkep, withLogins } from "../../../client/migrate/resume.ts";
import { runSwarm } from "../../cli/harness.ts";
import { aMovedNode, aSnapshot } from "./snapshots.ts";

const GOLDEN = path.join(import.meta.dirname, "../../golden/migration-1/migration.json");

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

  it("opens format 1, and writes it as format 2 with owner-only permissions", async () => {
    const record = read();
    assert.equal(record?.route, "to-skep");
    const redis = planOf(record.snapshot, "skep", []).Services.find(
      ({ Name }) => Name === "shop_redis",
    );
    assert.deepEqual(redis?.DataHosts, ["machine3"]);
    using journal = new Journal(file);
    await journal.write(record);
    assert.deepEqual(JSON.parse(fs.readFileSync(file, "utf8")), {
      ...JSON.parse(fs.readFileSync(GOLDEN, "utf8")),
      version: 2,
    });
    assert.equal(fs.statSync(file).mode & 0o777, 0o600);
  });

  for (const [content, cause] of [
    ['{"version":3}', /newer version/],
    ["{}", /is damaged: it has the wrong content/],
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

  it("is not resumed for another swarm", async () => {
    const args = ["migrate", "run", "--journal", file, "--from", "other.example"];
    const { status, err } = await runSwarm(args, undefined);
    assert.equal(status, 1);
    assert.match(err, /does not reach machine1 at other\.example/);
  });

  it("can be resumed as another user, on the same machines", () => {
    const nodes = [
      aMovedNode("m1", "manager", { destination: "root@10.0.0.1" }),
      aMovedNode("m2", "worker", { address: "10.0.0.2", destination: "root@10.0.0.2" }),
      aMovedNode("m3", "worker", { address: "10.0.0.3", destination: "me@far:2222" }),
    ];
    const ways = (user: string | undefined, named: Record<string, string> = {}) =>
      withLogins(aSnapshot({ nodes }), { user, named: new Map(Object.entries(named)) }, file).map(
        ({ destination }) => destination,
      );
    assert.deepEqual(ways(undefined), ["root@10.0.0.1", "root@10.0.0.2", "me@far:2222"]);
    assert.deepEqual(ways("ann"), ["root@10.0.0.1", "ann@10.0.0.2", "me@far:2222"]);
    assert.deepEqual(ways("ann", { m1: "bob@10.0.0.1", m3: "far:2222" }), [
      "bob@10.0.0.1",
      "ann@10.0.0.2",
      "far:2222",
    ]);
    assert.throws(() => ways("ann", { m3: "me@far" }), /does not reach m3 at me@far/);
  });

  it("returns from an export to Skep while its last manager cannot have left, in format 2", async () => {
    const exported = (phase: MoveRecord["phase"]) =>
      towardsSkep({ ...read()!, route: "to-docker", phase });
    assert.equal(exported("finish"), undefined);
    const back = exported("switch");
    assert.equal(back?.route, "restore-skep");
    assert.equal(reversed(back).route, "to-docker");
    using journal = new Journal(file);
    await journal.write(back);
    assert.match(fs.readFileSync(file, "utf8"), /"version": 2,/);
    assert.deepEqual(journal.read(), back);
  });

  it("blocks a migration in the opposite direction", async () => {
    const { status, err } = await runSwarm(["migrate", "export", "--journal", file], undefined);
    assert.equal(status, 1);
    assert.match(err, /unfinished move to Skep.*swarm migrate undo/);
  });
});
