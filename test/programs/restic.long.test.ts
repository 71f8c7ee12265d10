import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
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
});
