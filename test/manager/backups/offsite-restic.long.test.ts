/** Runs with the restic in the PATH. Repairs differ before and from 0.17. */
import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { listEntries } from "../../../contract/offsite/entries.ts";
import { removeBackup } from "../../../manager/backups/catalog.ts";
import { backupsAmong } from "../../../manager/backups/offsite/copies.ts";
import { OFFSITE_RUN } from "../../../manager/backups/offsite/schedule.ts";
import { setOffsite } from "../../../manager/backups/offsite/settings.ts";
import { Restic } from "../../../programs/restic.ts";
import { make } from "../../../proto/codec.ts";
import { until } from "../../system/until.ts";
import { BackupWorld } from "./backup-world.ts";

describe("off-site copies in a real repository", function () {
  this.timeout(600_000);
  let world: BackupWorld;
  let restic: Restic;
  let server: ChildProcess | undefined;
  let copy: () => Promise<void>;
  const rows = randomBytes(2 << 20).toString("hex");
  const status = () => [...world.store.view.offsite.all()][0]?.status ?? assert.fail();
  const bySize = () =>
    fs
      .readdirSync(world.path("repository/data"), { recursive: true, encoding: "utf8" })
      .filter((name) => name.includes("/"))
      .map((name) => world.path("repository/data", name))
      .sort((a, b) => fs.statSync(b).size - fs.statSync(a).size);
  function change(file = ""): void {
    const bytes = fs.readFileSync(file);
    bytes.write("XXXX", 20);
    fs.chmodSync(file, 0o600);
    fs.writeFileSync(file, bytes);
  }

  async function use(repository: string, env = {}): Promise<void> {
    const spec = {
      repository,
      password: "sesame",
      env: { ...env, RESTIC_CACHE_DIR: world.path("cache") },
    };
    restic = new Restic(spec);
    Object.assign(world, { repository: restic });
    const operations = await world.lead();
    copy = () => operations.perform(OFFSITE_RUN, world.client());
    await setOffsite(spec, world.modules, "m1", world.client());
    await copy();
  }

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "w1", "w2");
    await world.addService("db", ["data"]);
    await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1" })));
    await world.fill("w1", "data", rows, "db");
    await world.backUp("db", "w1", "data");
  });
  afterEach(async () => {
    server?.kill("SIGKILL");
    await world.close();
  });

  const isOld = () => /^restic 0\.1[4-6]\./.test(execFileSync("restic", ["version"]).toString());
  const damages = {
    "a changed pack": () => change(bySize()[0]),
    "a changed index": () =>
      change(
        world.path("repository/index", fs.readdirSync(world.path("repository/index"))[0] ?? ""),
      ),
    "changes in all packs": () => bySize().forEach((file) => change(file)),
  };
  for (const [name, damage] of Object.entries(damages))
    it(`are repaired, or else kept, after ${name}, which a later backup has met`, async () => {
      await use(world.path("repository"));
      assert.equal(status().isAppendOnly, false);
      damage();
      await world.backUp("db", "w1", "data");
      world.clock.set(24 * 3_600_000);
      if (isOld() && name !== "a changed index") {
        const { signal } = world.client();
        const before = backupsAmong(await listEntries(restic, signal));
        await assert.rejects(copy(), /still damaged/);
        const after = backupsAmong(await listEntries(restic, signal));
        assert.deepEqual(after.slice(0, 1), before);
        return;
      }
      await copy();
      assert.deepEqual([status().damage, status().repairedAtMs], [null, world.clock.now()]);
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      await world.lose("w1");
      await world.recover({ to: "w2" });
      assert.ok(world.rowsOn("w2")["data"] === rows);
    });

  it("work on an append-only server with a login, and name its damage", async () => {
    const login = { RESTIC_REST_USERNAME: "skep", RESTIC_REST_PASSWORD: "p@ss/w:rd%" };
    const flags = [
      "--append-only",
      "--addr=127.0.0.1:0",
      "--user=skep",
      `--pass=${login.RESTIC_REST_PASSWORD}`,
    ];
    let log = "";
    server = spawn("rclone", ["serve", "restic", ...flags, world.path("repository")]);
    server.stderr?.on("data", (text) => (log += text));
    await use(
      `rest:${await until("it listens", async () => /http:\/\/127[\d.:]+\//.exec(log)?.[0])}`,
      login,
    );
    assert.deepEqual([status().isAppendOnly, status().error], [true, ""]);
    assert.deepEqual(fs.readdirSync(world.path("repository/locks")), []);
    const [{ id } = assert.fail()] = backupsAmong(await listEntries(restic, world.client().signal));
    await assert.rejects(
      removeBackup({ id, node: "off-site" }, world.modules, world.client()),
      /stays off-site/,
    );
    change(bySize()[0]);
    world.clock.set(24 * 3_600_000);
    await assert.rejects(copy(), /still damaged/);
    assert.deepEqual(Object.values(status().damage?.unreadable ?? {}), [id]);
  });
});
