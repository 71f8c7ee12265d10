import assert from "node:assert/strict";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { IMAGE_PATH_LABEL } from "../../../contract/image-volume.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { readCatalog } from "../../../manager/backups/catalog.ts";
import { hasEnded } from "../../../manager/backups/operation-table.ts";
import { planRestore } from "../../../manager/backups/restore-operation.ts";
import { volumeLookupOf } from "../../../manager/store/volume-lookup.ts";
import { forget, handOver } from "../../../manager/volumes/records/operation-records.ts";
import { setOf } from "../../../model/backup-sets.ts";
import { ownCapabilities } from "../../../model/capability.ts";
import { Locator } from "../../../model/data/locator.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  DataOperationPhase as Phase,
  MountType,
  VolumeWorkStep as Step,
  type RestoreDataWork,
  type RestoreOperation,
} from "../../../proto/generated.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";
import { assertMentions, errorWith } from "../../assert-error.ts";
import { aService } from "../../fakes/objects.ts";
import { BackupWorld } from "./backup-world.ts";

const VOLUMES = { db: ["data", "wal"], wiki: ["pages"] };
const NAMES = Object.values(VOLUMES).flat();
/** The orchestrator waits for the other services of a new stack. */
const PLACEMENT_WAIT_MS = 10_000;

describe("the restore of a stack", function () {
  this.timeout(30_000);
  let world: BackupWorld;
  let isOver: boolean;
  /** The rows of all volumes, at each commit at which a task has run since {@link watchTasks}. */
  let seen: Set<string>;

  const until = async (holds: () => unknown) => {
    while (!holds() && !isOver) await sleep(1);
  };
  const running = () =>
    Object.keys(VOLUMES).filter((name) => world.store.view.task.by("running", name).size > 0);
  const fileOf = (name: string) => world.path("w1/volumes", name, "_data/rows");
  const rows = () =>
    NAMES.map((name) =>
      fs.existsSync(fileOf(name)) ? fs.readFileSync(fileOf(name), "utf8") : "",
    ).join();
  const all = (row: string) => NAMES.map(() => row).join();
  const write = (row: string) => {
    for (const name of NAMES) fs.writeFileSync(fileOf(name), row);
    world.clock.set(60_000);
  };
  const workOf = (which: Fields<RestoreOperation> = {}, more: Fields<RestoreDataWork> = {}) =>
    make("RestoreDataWork", {
      which: make("RestoreOperation", { stack: more.service ? "" : "shop", ...which }),
      ...more,
    });
  const restore = (...args: Parameters<typeof workOf>) =>
    world.ask({ kind: "restoreData", restoreData: workOf(...args) });
  const undo = () => restore({ isUndo: true });
  const plan = (...args: Parameters<typeof workOf>) =>
    planRestore(workOf(...args), world.modules, world.client());
  const backUp = () =>
    world.ask({ kind: "backUpStack", backUpStack: { stack: "shop", force: false } });
  const operations = () => [...world.store.view.dataOperation.all()];
  const allEnded = () => until(() => operations().every(hasEnded));

  function watchTasks(): void {
    world.store.onCommit(() => {
      if (running().length > 0) seen.add(rows());
    });
  }

  /** Calls `act` once, before a node does that step on the volume. */
  function before(step: Step, name: string, act: () => unknown): void {
    world.beforeWork = (_, work) => {
      if (work.kind !== "volume" || work.volume.step !== step || work.volume.volume?.name !== name)
        return undefined;
      world.beforeWork = () => {};
      return act();
    };
  }
  const changeLeader = () => void world.lead(true);
  const fail = () => Promise.reject(new SwarmError("unavailable", "no answer"));

  async function addService(name: string, volumes: readonly string[]): Promise<void> {
    await world.addService(name, volumes, ["node.id==w1"]);
    await world.store.update((tx) => {
      const service = tx.view.service.resolve(name);
      const spec = make("ServiceSpec", {
        ...service.spec,
        annotations: { name, labels: { [STACK_LABEL]: "shop" } },
        volumeBackup: make("VolumeBackup", { cron: "0 3 1 1 *", stop: true }),
      });
      tx.update("service", { ...service, spec, backupScheduleSetAtMs: world.clock.now() });
    });
    for (const volume of volumes) await world.fill("w1", volume, "first", name);
  }

  async function takeDown(): Promise<void> {
    await world.store.update((tx) => {
      const services = [...tx.view.service.all()];
      tx.create("stack", make("Stack", { id: "shop", removed: services.map(({ spec }) => spec!) }));
      for (const task of tx.view.task.all()) tx.remove("task", task);
      for (const service of services) tx.remove("service", service);
    });
  }

  function describeNode(capabilityVersion: number): Promise<void> {
    return world.store.update((tx) => {
      const node = tx.view.node.resolve("w1");
      const description = { ...node.description!, ...ownCapabilities(), capabilityVersion };
      tx.update("node", { ...node, description });
    });
  }

  beforeEach(async () => {
    world = new BackupWorld();
    isOver = false;
    seen = new Set();
    await world.addNodes("m1", "w1");
    for (const [name, volumes] of Object.entries(VOLUMES)) await addService(name, volumes);
    await world.lead(true);
    await world.clock.advance(PLACEMENT_WAIT_MS);
    await until(() => running().length === 2);
    await backUp();
    write("saved");
    await backUp();
    write("newer");
  });

  afterEach(async () => {
    isOver = true;
    await world.close();
  });

  it("lets no service run on a part of the restored data", async () => {
    watchTasks();
    await restore();
    assert.deepEqual([...seen], [all("newer"), all("saved")]);
  });

  it("changes and stops nothing if the set of its last service is damaged", async () => {
    const file = world.backupsOn("m1").at(-1)!;
    fs.writeFileSync(file, fs.readFileSync(file, "latin1").replace("saved", "wrong"), "latin1");
    world.told.length = 0;
    await assert.rejects(restore(), errorWith({ reason: "no-sound-backup", name: "pages" }));
    assert.deepEqual(Object.keys(world.rowsOn("w1")).toSorted(), NAMES.toSorted());
    assert.deepEqual(
      [rows(), world.told.filter(({ step }) => step === "stop")],
      [all("newer"), []],
    );
  });

  it("gives the other services the sets that were made with a named one", async () => {
    const { backups } = await readCatalog(world.modules, "db", world.client().signal);
    await restore({}, { set: backups.map(setOf).toSorted()[0] });
    assert.equal(rows(), all("first"));
  });

  it("warns of sets that were made at different times", async () => {
    assert.deepEqual((await plan()).warnings, []);
    world.clock.set(3_600_000);
    await world.ask({ kind: "backUpService", backUpService: { service: "wiki", force: false } });
    assert.match((await plan()).warnings.join(), /older than that of pages/);
  });

  it("restores the sets of its plan, or nothing", async () => {
    const { id: planned, madeAtMs: latestMs } = await plan();
    write("unwanted");
    await backUp();
    await assert.rejects(restore({}, { planned }), errorWith({ reason: "changed-meanwhile" }));
    assert.equal(rows(), all("unwanted"));
    await restore({ latestMs }, { planned });
    assert.equal(rows(), all("saved"));
  });

  it("refuses a plan from before another restore", async () => {
    const { id: planned, madeAtMs: latestMs } = await plan();
    await restore({ latestMs }, { planned });
    write("since");
    const refusal = errorWith({ reason: "changed-meanwhile" });
    await assert.rejects(restore({ latestMs }, { planned }), refusal);
    assert.equal(rows(), all("since"));
    await restore({ latestMs }, { planned: (await plan()).id });
    assert.equal(rows(), all("saved"));
  });

  it("fails, and names the service without a set, after it has restored the others", async () => {
    await addService("mail", ["spool"]);
    await world.clock.advance(PLACEMENT_WAIT_MS);
    await until(() => world.store.view.task.by("running", "mail").size > 0);
    await assert.rejects(
      restore(),
      errorWith({ reason: "data-left-out", mentions: ["mail", "spool"] }),
    );
    assert.deepEqual([rows(), operations().at(-1)?.phase], [all("saved"), Phase.FAILED]);
  });

  for (const state of ["is up", "is down", "has no record of the volume"])
    it(`needs no set of a volume for logs, if the stack ${state}`, async () => {
      await addService("web", ["logs"]);
      await world.store.update((tx) => {
        const web = tx.view.service.resolve("web");
        const mount = { type: MountType.VOLUME, source: "logs", target: "/var/log/nginx" };
        const old = web.spec!.task!;
        assert.ok(old.runtime === "process");
        const task = { ...old, process: { ...old.process, mounts: [make("Mount", mount)] } };
        tx.update("service", { ...web, spec: { ...web.spec!, task, volumeBackup: null } });
      });
      if (state !== "is up") await takeDown();
      if (state === "has no record of the volume") {
        fs.rmSync(world.path("w1/volumes/logs"), { recursive: true });
        const volume = { runtime: "process", name: "logs" };
        await world.store.update((tx) => forget(tx, { nodeId: "w1", volume }));
      }
      await restore();
      assert.equal(rows(), all("saved"));
    });

  it("leaves out the data of another stack that it only reads", async () => {
    await world.addService("report", ["pages", "reports"], ["node.id==w1"]);
    await world.fill("w1", "reports", "report", "report");
    await world.claim("w1", "pages", ["wiki", "report"], false);
    await world.store.update((tx) => {
      const service = tx.view.service.resolve("report");
      const task = service.spec?.task;
      assert.ok(task?.runtime === "process");
      const mounts = task.process.mounts.map((one) => ({
        ...one,
        readOnly: one.source === "pages",
      }));
      const spec = make("ServiceSpec", {
        ...service.spec,
        annotations: { name: "report", labels: { [STACK_LABEL]: "office" } },
        task: { ...task, process: { ...task.process, mounts } },
      });
      tx.update("service", { ...service, spec });
    });
    await world.backUp("report", "w1", "reports");
    const { volumes } = await plan({ stack: "office" });
    assert.deepEqual(
      volumes.map(({ name }) => name),
      ["reports"],
    );
  });

  it("creates the deleted volume of a removed service's image, for the replica that had it", async () => {
    world.runtime = "docker";
    const name = imageVolumeAt("cache_redis.1", "", "/data");
    const annotations = { name: "cache_redis", labels: { [STACK_LABEL]: "cache" } };
    const service = aService("cache_redis", { spec: { annotations } });
    const labels = { [STACK_LABEL]: "cache", [IMAGE_PATH_LABEL]: "/data" };
    await world.store.update((tx) =>
      tx.create("stack", make("Stack", { id: "cache", removed: [service.spec!] })),
    );
    await new Volumes(world.path("w1/volumes")).create(name, labels);
    await world.fill("w1", name, "keys", "cache_redis");
    await world.ask({ kind: "backUpStack", backUpStack: { stack: "cache", force: false } });
    fs.rmSync(world.path("w1/volumes", name), { recursive: true });
    await world.store.update((tx) => tx.remove("volumeCopy", world.copy("w1", name)));
    await restore({ stack: "cache" });
    const [found] = new Locator(service, volumeLookupOf(world.store.view)).volumesAt(1);
    assert.deepEqual([world.rowsOn("w1")[name], found?.own?.imagePath], ["keys", "/data"]);
  });

  it("can be undone although a service that the stack once had was on a lost node", async () => {
    const annotations = { name: "mail", labels: { [STACK_LABEL]: "shop" } };
    const { spec } = world.store.view.service.resolve("wiki");
    assert.ok(spec?.task?.runtime === "process");
    const mounts = spec.task.process.mounts.map((one) => ({ ...one, source: "spool" }));
    const task = { ...spec.task, placement: null, process: { ...spec.task.process, mounts } };
    const removed = [{ ...spec, annotations, task }];
    await world.addNodes("w2");
    await world.store.update((tx) => tx.create("stack", make("Stack", { id: "shop", removed })));
    await world.fill("w2", "spool", "letters", "mail");
    await backUp();
    write("unwanted");
    await world.lose("w2");
    assertMentions((await plan()).warnings.join(), "service/mail");
    await restore();
    assert.equal(rows(), all("newer"));
    await undo();
    assert.equal(rows(), all("unwanted"));
  });

  describe("whose node is lost", () => {
    beforeEach(async () => {
      await world.store.update((tx) => {
        for (const service of tx.view.service.all()) {
          const task = make("TaskSpec", { ...service.spec?.task, placement: null });
          tx.update("service", { ...service, spec: { ...service.spec!, task } });
        }
        const node = tx.view.node.resolve("m1");
        const description = { ...node.description!, runtimes: ["process"] };
        tx.update("node", { ...node, description });
      });
      await takeDown();
      await world.lose("w1");
    });

    it("says beforehand that it goes to another node, and cannot be undone", async () => {
      const { isUndoable, warnings } = await plan();
      assert.equal(isUndoable, false);
      assertMentions(warnings.join(), "w1", "m1", "--undo");
      await restore();
      assert.deepEqual([world.rowsOn("m1").data, rows()], ["saved", all("newer")]);
      await assert.rejects(undo(), errorWith({ reason: "cannot-undo" }));
    });

    it("is refused if that machine has joined again", async () => {
      await world.addNodes("w2");
      await world.store.update((tx) => {
        const copy = { ...world.copy("w1", "data"), instanceId: "same" };
        tx.update("volumeCopy", copy);
        tx.create("volumeCopy", { ...copy, id: copyId("w2", copy), nodeId: "w2", claims: [] });
      });
      await assert.rejects(plan(), errorWith({ mentions: ["swarm node rm --force w1"] }));
    });
  });

  it("is refused to a team that does not own the stack, as are its plan, its undo and its backup", async () => {
    const annotations = make("Annotations", { name: "red" });
    const team = make("Team", { id: "red", spec: make("TeamSpec", { annotations }) });
    await restore();
    for (const isDown of [false, true]) {
      if (isDown) await takeDown();
      for (const work of [
        { kind: "restoreData", restoreData: workOf() },
        { kind: "restoreData", restoreData: workOf({ isUndo: true }) },
        { kind: "backUpStack", backUpStack: { stack: "shop", force: false } },
      ] as const)
        await assert.rejects(world.ask(work, { team }), { code: "denied" });
      const modules = { ...world.modules, team };
      await assert.rejects(planRestore(workOf(), modules, world.client()), { code: "denied" });
    }
  });

  it("is finished by the next leader, and can still be undone", async () => {
    watchTasks();
    before(Step.COMMIT, "pages", changeLeader);
    await assert.rejects(restore());
    await allEnded();
    assert.deepEqual([...seen], [all("newer"), all("saved")]);
    await undo();
    assert.equal(rows(), all("newer"));
  });

  it("keeps the volumes of removed services locked until a further attempt has finished it", async () => {
    await takeDown();
    before(Step.COMMIT, "data", fail);
    await assert.rejects(restore(), /no answer/);
    await world.lead(true);
    await world.clock.advance(1_000);
    const locks = () => NAMES.filter((name) => world.copy("w1", name).isLocked);
    assert.deepEqual(locks(), NAMES);
    await world.clock.advance(30_000);
    await allEnded();
    await until(() => locks().length === 0);
    assert.equal(rows(), all("saved"));
  });

  it("does not overwrite a service that a user has restored since it was interrupted", async () => {
    before(Step.COMMIT, "pages", fail);
    await assert.rejects(restore(), /no answer/);
    await restore({}, { service: "db" });
    fs.writeFileSync(fileOf("data"), "written since");
    await world.clock.advance(30_000);
    await allEnded();
    assert.equal(rows(), "written since,saved,saved");
    await restore({ isUndo: true }, { service: "db" });
    assert.equal(rows(), "newer,newer,saved");
  });

  it("finishes the restore of a service for which no list of volumes was stored, and refuses its undo", async () => {
    before(Step.COMMIT, "wal", fail);
    await assert.rejects(restore({}, { service: "db" }), /no answer/);
    const dropLists = () =>
      world.store.update((tx) => {
        for (const one of tx.view.dataOperation.all())
          if (one.restore)
            tx.update("dataOperation", { ...one, restore: { ...one.restore, volumes: [] } });
      });
    await dropLists();
    await world.clock.advance(30_000);
    await allEnded();
    assert.deepEqual([rows(), running()], ["saved,saved,newer", ["db", "wiki"]]);
    await dropLists();
    await assert.rejects(undo(), errorWith({ reason: "cannot-undo", mentions: ["older version"] }));
  });

  it("has a backup that the next leader finishes", async () => {
    before(Step.EXPORT, "data", changeLeader);
    await assert.rejects(backUp());
    while (!operations().every(hasEnded)) await Promise.all([world.clock.advance(100), sleep(5)]);
    write("unwanted");
    await restore();
    assert.equal(rows(), all("newer"));
  });

  describe("can be undone", () => {
    it("by renaming the replaced data, and the undo can be undone too", async () => {
      const { ino } = fs.statSync(fileOf("data"));
      await restore();
      write("after restore");
      await undo();
      assert.deepEqual([rows(), fs.statSync(fileOf("data")).ino], [all("newer"), ino]);
      await undo();
      assert.equal(rows(), all("after restore"));
      assert.equal(fs.readdirSync(world.path("w1/volumes")).length, 2 * NAMES.length);
    });

    for (const name of NAMES)
      it(`also if the leader is lost before volume ${name}`, async () => {
        await restore();
        write("after restore");
        watchTasks();
        before(Step.PUT_BACK, name, changeLeader);
        await assert.rejects(undo());
        await allEnded();
        assert.deepEqual([...seen], [all("after restore"), all("newer")]);
        await undo();
        assert.equal(rows(), all("after restore"));
      });

    it("by repeating an undo that has failed in the middle", async () => {
      await restore();
      write("after restore");
      before(Step.PUT_BACK, "wal", fail);
      await assert.rejects(undo(), /no answer/);
      world.clock.set(1_000);
      await undo();
      assert.deepEqual([rows(), running()], [all("newer"), ["db", "wiki"]]);
    });

    it("if a volume was empty before", async () => {
      fs.rmSync(fileOf("pages"));
      await restore();
      write("after restore");
      await undo();
      assert.equal(rows(), "newer,newer,");
      await undo();
      assert.equal(rows(), all("after restore"));
    });

    it("after several restores that have failed", async () => {
      await restore();
      for (let count = 0; count < 4; count++) {
        world.clock.set(1_000);
        await assert.rejects(restore({ latestMs: 1 }), errorWith({ reason: "no-backup" }));
      }
      await undo();
      assert.equal(rows(), all("newer"));
    });

    it("but not after a move, even if the superseded copy was removed", async () => {
      await restore({}, { service: "wiki" });
      await takeDown();
      const volume = { runtime: "process", name: "pages" };
      const from = { nodeId: "w1", volume };
      await world.fill("m1", "pages", "moved");
      await world.store.update((tx) =>
        handOver(tx, from, { nodeId: "m1", volume }, world.clock.now()),
      );
      fs.rmSync(world.path("w1/volumes/pages"), { recursive: true });
      await world.store.update((tx) => forget(tx, from));
      await assert.rejects(undo(), errorWith({ reason: "cannot-undo", mentions: ["has left"] }));
      assert.equal(fs.existsSync(fileOf("pages")), false);
    });

    it("only if it has happened, its node can, and all replaced data is left", async () => {
      await assert.rejects(undo(), errorWith({ reason: "cannot-undo", name: "shop" }));
      await restore();
      await describeNode(1);
      await assert.rejects(undo(), errorWith({ reason: "cannot-undo", mentions: ["upgraded"] }));
      await describeNode(2);
      const name = fs
        .readdirSync(world.path("w1/volumes"))
        .find((one) => one.startsWith("pages."))!;
      fs.rmSync(world.path("w1/volumes", name), { recursive: true });
      await assert.rejects(undo(), errorWith({ reason: "cannot-undo", name }));
      assert.equal(rows(), all("saved"));
    });
  });
});
