import assert from "node:assert/strict";
import fs from "node:fs";
import { setTimeout } from "node:timers/promises";
import { CLOCK_LOOK_MS } from "../../../lib/clock.ts";
import { runRejoinedNodeSearch } from "../../../manager/backups/rejoined-nodes.ts";
import { make } from "../../../proto/codec.ts";
import { BackupWorld } from "./backup-world.ts";

describe("the backup nodes of a latest set", () => {
  let world: BackupWorld;
  beforeEach(() => void (world = new BackupWorld()));
  afterEach(() => world.close());

  it("become the new node of a removed machine that has joined again with the set", async () => {
    const keepers = () =>
      world.store.view.service.resolve("db").backupStatus?.keepers["1"]?.nodeIds;
    await world.addNodes("m1", "w1");
    await world.addService("db", ["data"]);
    await world.fill("m1", "data", "row", "db");
    await world.store.update((tx) => {
      const db = tx.view.service.resolve("db");
      const volumeBackup = make("VolumeBackup", { cron: "0 3 * * *", keep: 2 });
      tx.update("service", { ...db, spec: { ...db.spec!, volumeBackup } });
    });
    await world.ask({ kind: "backUpService", backUpService: { service: "db", force: false } });
    await world.store.update((tx) => {
      for (const id of ["m1", "w1"]) tx.remove("node", tx.view.node.resolve(id));
    });
    await world.addNodes("w2", "w3");
    fs.cpSync(world.path("w1/backups"), world.path("w3/backups"), { recursive: true });

    const life = new AbortController();
    const search = runRejoinedNodeSearch(world.modules, life.signal).catch(
      (error: unknown) => error,
    );
    await world.clock.advance(CLOCK_LOOK_MS);
    for (let look = 0; look < 500 && keepers()?.includes("w1"); look++) await setTimeout(20);
    life.abort();
    await search;
    assert.deepEqual(keepers(), ["w3"]);
  });
});
