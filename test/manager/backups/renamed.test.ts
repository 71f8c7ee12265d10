import assert from "node:assert/strict";
import fs from "node:fs";
import { forgetStacks, KEPT_MS_MIN } from "../../../manager/stacks/forget-stacks.ts";
import { CHANGE_GRACE_MS } from "../../../contract/kept-backups.ts";
import { withLabel } from "../../../model/owner.ts";
import { make } from "../../../proto/codec.ts";
import { BackupWorld } from "./backup-world.ts";

describe("the backups of a stack's service", () => {
  let world: BackupWorld;
  const { signal } = new AbortController();

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "w1");
    await world.addService("db", ["data"]);
    await world.fill("w1", "data", "saved", "db");
    await world.backUp("db", "w1", "data");
    await world.store.update((tx) => {
      const db = tx.view.service.resolve("db");
      const services = [make("StackService", { name: "pg", formerNames: ["db"] })];
      tx.remove("service", db);
      tx.create(
        "stack",
        make("Stack", { id: "shop", spec: make("StackSpec", { services }), removed: [db.spec!] }),
      );
    });
  });
  afterEach(() => world.close());

  async function rename(): Promise<void> {
    world.clock.set(60_000);
    await world.addService("pg", ["data"]);
    await world.store.update((tx) => {
      const pg = tx.view.service.resolve("pg");
      tx.update("service", {
        ...pg,
        spec: withLabel(pg.spec!, "com.docker.stack.namespace", "shop"),
      });
    });
    await world.fill("w1", "data", "later", "pg");
  }
  const restore = () =>
    world.ask({
      kind: "restoreService",
      restoreService: make("RestoreServiceWork", { service: "pg" }),
    });

  it("are restored after it was renamed", async () => {
    await rename();
    await restore();
    assert.deepEqual(world.rowsOn("w1"), { data: "saved", "data.skep-replaced": "later" });
  });

  it("expire under the new name's rule, after the grace", async () => {
    await rename();
    const names = () => world.backupsOn("m1").map((file) => file.split("/").at(-3));
    await world.backUp("pg", "w1", "data", { keep: 1 });
    assert.deepEqual(names(), ["db.1", "pg.1"]);
    world.clock.set(CHANGE_GRACE_MS);
    await world.backUp("pg", "w1", "data", { keep: 1 });
    assert.deepEqual(names(), ["pg.1"]);
  });

  it("are left to another service that has taken the former name", async () => {
    await rename();
    await world.addService("db", ["data"]);
    world.clock.set(CHANGE_GRACE_MS);
    await world.backUp("pg", "w1", "data", { keep: 1 });
    assert.equal(world.backupsOn("m1").length, 2);
  });

  it("are not restored into another team's service of the same name", async () => {
    await world.addService("db", ["data"]);
    await world.fill("w1", "data", "later", "db");
    await world.store.update((tx) =>
      tx.update("volumeCopy", { ...world.copy("w1", "data"), teamId: "red" }),
    );
    await world.backUp("db", "w1", "data");
    await world.store.update((tx) =>
      tx.update("volumeCopy", { ...world.copy("w1", "data"), teamId: "", dataId: "other" }),
    );
    const restoreService = make("RestoreServiceWork", { service: "db" });
    await world.ask({ kind: "restoreService", restoreService });
    assert.equal(world.rowsOn("w1")["data"], "saved");
  });

  it("are not taken from a former name if they are of other data", async () => {
    await rename();
    await world.store.update((tx) =>
      tx.update("volumeCopy", { ...world.copy("w1", "data"), dataId: "other" }),
    );
    await assert.rejects(restore(), /has no such backup/);
  });

  it("keep the record of a removed stack, as its volumes and silent nodes do", async () => {
    const isKeptAfter = async (ms: number) => {
      world.clock.set(ms);
      await forgetStacks(world.modules, signal);
      return world.store.view.stack.size === 1;
    };
    const files = ["m1", "w1"].flatMap((node) => world.backupsOn(node));
    const hide = (from: string, to: string) =>
      files.forEach((file) => fs.renameSync(file + from, file + to));
    hide("", ".hidden");
    assert.equal(await isKeptAfter(KEPT_MS_MIN), true, "its volume is there");
    await world.store.update((tx) => tx.remove("volumeCopy", world.copy("w1", "data")));
    hide(".hidden", "");
    assert.equal(await isKeptAfter(0), true, "its backup is there");
    hide("", ".hidden");
    await world.lose("w1");
    assert.equal(await isKeptAfter(0), true, "a node is silent");
    await world.store.update((tx) => tx.remove("node", tx.view.node.resolve("w1")));
    assert.equal(await isKeptAfter(0), false);
  });

  it("are not the only reason for a record: protected sites that only it knows are one too", async () => {
    const removed = [make("ServiceSpec", { https: make("Https", { password: "staff" }) })];
    const stack = make("Stack", { spec: make("StackSpec"), removed });
    await world.store.update((tx) => {
      tx.create("stack", { ...stack, id: "old" });
      tx.create("stack", { ...stack, id: "new", areSitesRecorded: true });
    });
    world.clock.set(KEPT_MS_MIN);
    await forgetStacks(world.modules, signal);
    assert.deepEqual(
      ["old", "new"].filter((id) => world.store.view.stack.get(id)),
      ["old"],
    );
  });
});
