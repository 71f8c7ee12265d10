import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { listEntries } from "../../contract/offsite/entries.ts";
import { statesAmong } from "../../contract/offsite/snapshots.ts";
import { backupsAmong } from "../../manager/backups/offsite/copies.ts";
import { Restic } from "../../programs/restic.ts";
import { until } from "../system/until.ts";

/** Each holds its lock while it waits for input. */
const HOLDERS = { exclusive: ["key", "passwd"], shared: ["backup", "--stdin"] };

describe("the locks of real restic", function () {
  this.timeout(120_000);
  const { signal } = new AbortController();
  let dir: string;
  let restic: Restic;
  let holder: ChildProcess | undefined;
  const locks = () =>
    fs.readdirSync(join(dir, "repository/locks")).filter((name) => /^[0-9a-f]+$/.test(name));
  const save = () =>
    restic.save(
      { host: "swarm", file: "rows", tags: [] },
      Readable.from([Buffer.from("row")]),
      signal,
    );

  before(async () => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-restic-"));
    const env = { RESTIC_CACHE_DIR: join(dir, "cache") };
    restic = new Restic({ repository: join(dir, "repository"), password: "sesame", env });
    await assert.rejects(restic.open(signal), { code: "not-found" });
    await restic.create(signal);
  });
  afterEach(() => void holder?.kill("SIGKILL"));
  after(() => fs.rmSync(dir, { recursive: true }));

  for (const [kind, args] of Object.entries(HOLDERS))
    it(`last as long as their process: ${kind}`, async () => {
      const saved = await save();
      holder = spawn("restic", ["--no-cache", "--repo", join(dir, "repository"), ...args], {
        env: { PATH: process.env["PATH"], RESTIC_PASSWORD: "sesame" },
        stdio: ["pipe", "ignore", "ignore"],
      });
      const held = await until("it has the lock", async () => locks()[0]);
      const named = new RegExp(`already locked (exclusively )?by PID ${holder.pid} .*half an hour`);
      await assert.rejects(kind === "shared" ? restic.forget([saved.id], signal) : save(), named);
      assert.equal((await Readable.from(restic.read(saved, signal)).toArray()).join(""), "row");
      holder.kill("SIGKILL");
      await once(holder, "exit");
      assert.deepEqual(locks(), [held]);
      await (kind === "shared" ? restic.forget([saved.id], signal) : save());
      assert.deepEqual(locks(), []);
    });

  it("are removed if they are damaged", async () => {
    fs.writeFileSync(join(dir, "repository/locks", "a".repeat(64)), "damaged ".repeat(20));
    await save();
    assert.deepEqual(locks(), []);
  });

  it("end no program that has got the ID of their process", async () => {
    // Under another name, the holder stands for such a program.
    const real = execFileSync("sh", ["-c", "command -v restic"], { encoding: "utf8" }).trim();
    fs.symlinkSync(real, join(dir, "other"));
    holder = spawn(
      join(dir, "other"),
      ["--no-cache", "--repo", join(dir, "repository"), ...HOLDERS.shared],
      {
        env: { RESTIC_PASSWORD: "sesame" },
        stdio: ["pipe", "ignore", "ignore"],
      },
    );
    await until("it has the lock", async () => locks()[0]);
    // A stopped process keeps its signals pending.
    holder.kill("SIGSTOP");
    await save();
    assert.match(
      fs.readFileSync(`/proc/${holder.pid}/status`, "utf8"),
      /^ShdPnd:\s+\w*[02468ace]$/m,
    );
  });
});

describe("the golden off-site repository", () => {
  it("has a state and a backup in each of formats 1 and 2, and two snapshots that were cut off", async () => {
    const { signal } = new AbortController();
    const dir = fs.mkdtempSync(join(tmpdir(), "skep-restic-"));
    try {
      execFileSync("tar", ["-xzf", "test/golden/offsite-2/repository.tar.gz", "-C", dir]);
      const env = { RESTIC_CACHE_DIR: join(dir, "cache") };
      const restic = new Restic({ repository: join(dir, "repository"), password: "golden", env });
      const entries = await listEntries(restic, signal);
      const states = statesAmong(entries).map((one) => text(restic.read(one, signal)));
      assert.deepEqual(await Promise.all(states), ["state 2", "state 1"]);
      assert.deepEqual(
        backupsAmong(entries).map(({ id, dataId }) => `${id} ${dataId}`),
        ["db.1/data/20270101T030000Z.tar d1", "db.1/data/20270102T030000Z.tar d1"],
      );
      assert.equal(entries.filter(({ kind }) => kind === "incomplete").length, 2);
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });
});
