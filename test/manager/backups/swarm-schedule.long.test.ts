import assert from "node:assert/strict";
import { noteDamage } from "../../../manager/backups/found-damage.ts";
import { troublesIn } from "../../../manager/volumes/records/troubles.ts";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { backups as backupFindings } from "../../../manager/health/backup-checks.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { serviceJson } from "../../../api/translate/service.ts";
import { restoreOf } from "../../../api/routes/volume-backups.ts";
import { STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { IMAGE_PATH_LABEL } from "../../../contract/image-volume.ts";
import { readCatalog, removeBackup } from "../../../manager/backups/catalog.ts";
import { hasEnded as isOver } from "../../../manager/backups/operation-table.ts";
import { recoverNode } from "../../../manager/backups/recover.ts";
import { filesFor } from "../../../manager/backups/restore-service.ts";
import { dueBackups } from "../../../manager/backups/schedule.ts";
import { ownCapabilities } from "../../../model/capability.ts";
import { defaultBackups } from "../../../manager/conversions/default-backups.ts";
import { Coverage } from "../../../manager/store/backup-coverage.ts";
import { expiredCopies } from "../../../manager/backups/offsite/plan.ts";
import { backupId, parseBackupId } from "../../../contract/backup-id.ts";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import { Isolation } from "../../../manager/store/isolation.ts";
import { swarmScheduleSetAtMs, withScheduleNoted } from "../../../model/backup-schedule.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep as FileStep,
  DataOperationPhase as Phase,
  MountType,
  TaskState,
  type RestoreOperation,
  type Service,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { BackupWorld } from "./backup-world.ts";
import { assertMentions, errorWith } from "../../assert-error.ts";

const DAY_MS = 86_400_000;
const GLOBAL = { mode: "global", global: {} } as const;
const JOB = {
  mode: "replicatedJob",
  replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
} as const;

describe("the swarm's backup schedule", () => {
  let world: BackupWorld;
  let hasEnded: boolean;

  const view = () => world.store.view;
  const until = async (holds: () => unknown) => {
    while (!holds() && !hasEnded) await sleep(1);
  };
  const running = (name: string) => [...view().task.by("running", name)];
  const operations = () => [...view().dataOperation.all()];
  const paused = () =>
    world.pauses.flatMap(({ work }) => [work.serviceId, ...work.otherServiceIds]).toSorted();
  const warnings = () => world.told.flatMap(({ message }) => message || []).join("\n");
  const write = (node: string, volume: string, rows: string) =>
    fs.writeFileSync(world.path(node, "volumes", volume, "_data/rows"), rows);
  const backUp = (service: string, more = {}) =>
    world.ask({ kind: "backUpService", backUpService: { service, force: false } }, more);
  const restore = (service: string, fields: Fields<RestoreOperation> = {}) => {
    const which = make("RestoreOperation", fields);
    const restoreService = make("RestoreServiceWork", { service, which });
    return world.ask({ kind: "restoreService", restoreService });
  };
  const due = () =>
    [...dueBackups([], world.modules, new Isolation({ loop: "", kind: "" }, world.modules))].map(
      ({ subject }) => subject,
    );
  /** The directories of the backups on the manager: `SERVICE.SLOT/VOLUME`. */
  const saved = () => world.backupsOn("m1").map((file) => file.split("/").slice(-3, -1).join("/"));

  /** A volume that ends in `:ro` is mounted read-only. */
  async function add(name: string, volumes: readonly string[], more: Fields<ServiceSpec> = {}) {
    const mounts = volumes.map((text) => {
      const [source = "", mode] = text.split(":");
      const type = source.startsWith("/") ? MountType.BIND : MountType.VOLUME;
      return make("Mount", { type, source, target: "/data", readOnly: mode === "ro" });
    });
    const constraints = [more.mode === "global" ? "node.role==worker" : "node.id==w1"];
    const task = make("TaskSpec", {
      ...(world.runtime === "docker"
        ? { runtime: "container", container: make("ContainerSpec", { image: "db", mounts }) }
        : { runtime: "process", process: make("ProcessSpec", { command: ["sleep"], mounts }) }),
      placement: make("Placement", { constraints }),
    });
    const backupScheduleSetAtMs = more.volumeBackup ? world.clock.now() : 0;
    await world.store.update((tx) =>
      tx.create("service", {
        ...aService(name, { spec: { task, ...more } }),
        backupScheduleSetAtMs,
      }),
    );
  }

  /** Runs services on w1, each volume with "row 1". */
  async function run(services: Readonly<Record<string, readonly string[]>>) {
    const volumes = new Set(Object.values(services).flat());
    for (const name of volumes) if (!name.includes(":")) await world.fill("w1", name, "row 1");
    for (const [name, own] of Object.entries(services)) await add(name, own);
    await world.lead(true);
    await until(() => Object.keys(services).every((name) => running(name).length === 1));
  }

  function setSchedule(cron: string): Promise<void> {
    const volumeBackup =
      cron === "" || cron === "default" ? null : make("VolumeBackup", { cron, keep: 2 });
    const spec = make("ClusterSpec", { volumeBackup, makesNoBackups: cron === "" });
    return world.store.update((tx) => {
      const stored = tx.view.cluster.resolve("cluster");
      const backupScheduleSetAtMs = swarmScheduleSetAtMs(spec, stored, world.clock.now());
      tx.update("cluster", { ...stored, spec, backupScheduleSetAtMs });
    });
  }

  async function night(): Promise<void> {
    world.clock.set(DAY_MS - ((world.clock.now() - 3 * 3_600_000) % DAY_MS));
    await world.clock.advance(10_000);
  }

  async function remove(nodeId: string): Promise<void> {
    await world.store.update((tx) => {
      const tasks = [...tx.view.task.by("node", nodeId)];
      for (const task of tasks) tx.remove("task", task);
      tx.remove("node", tx.view.node.resolve(nodeId));
    });
    await world.clock.advance(1_000);
  }

  beforeEach(async () => {
    world = new BackupWorld();
    hasEnded = false;
    await world.addNodes("m1", "w1");
    await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "cluster" })));
    await setSchedule("0 3 * * *");
  });
  afterEach(() => {
    hasEnded = true;
    return world.close();
  });

  it("covers the services that have volumes and no setting, from the change on", async () => {
    await setSchedule("");
    for (const [name, more] of Object.entries({
      db: {},
      job: JOB,
      cache: { needsNoBackup: true },
    })) {
      await add(name, [name], more);
      await world.fill("w1", name, "row 1", name);
    }
    await add("web", []);
    world.clock.set(3 * DAY_MS);
    assert.deepEqual(due(), []);
    await setSchedule("0 3 * * *");
    assert.deepEqual(due(), []);
    world.clock.set(DAY_MS);
    assert.deepEqual(due(), ["db", "job"]);
    await add("later", ["later"]);
    await world.fill("w1", "later", "row 1", "later");
    await world.store.update((tx) => {
      const cache = tx.view.service.resolve("cache");
      const next = { ...cache, spec: { ...cache.spec!, needsNoBackup: false } };
      tx.update("service", withScheduleNoted(next, cache, world.clock.now()));
    });
    assert.deepEqual(due(), ["db", "job"]);
    world.clock.set(DAY_MS);
    assert.deepEqual(new Set(due()), new Set(["cache", "db", "job", "later"]));
  });

  it("saves a shared volume once, in one set with its writers' other volumes, and pauses no reader", async () => {
    await run({ app: ["files", "config"], cron: ["files", "spool"], proxy: ["files:ro"] });
    const [reader] = running("proxy");
    const before = [...running("app"), ...running("cron")].map(({ id }) => id);
    await night();
    await until(() => operations().some(isOver));
    assert.deepEqual(
      operations().map(({ subject, error }) => [subject, error]),
      [["app", ""]],
    );
    assert.deepEqual(saved(), ["app.1/config", "app.1/files", "app.1/spool"]);
    assert.ok([...running("app"), ...running("cron")].every(({ id }) => before.includes(id)));
    assert.deepEqual(paused(), ["app", "cron"]);
    assert.equal(running("proxy")[0]?.id, reader?.id);

    for (const name of ["files", "config", "spool"]) write("w1", name, "row 2");
    await restore("cron");
    const { files, config, spool } = world.rowsOn("w1");
    assert.deepEqual([files, config, spool], ["row 1", "row 2", "row 1"]);
    assert.match(warnings(), /Volume config of app\.1 .* restore --set app\.1\/\S+ app\.1$/m);
  });

  it("goes on at the next scheduled time when the service that makes a shared set is removed", async () => {
    await run({ app: ["files"], cron: ["files"] });
    await night();
    await until(() => operations().some(isOver));
    await world.store.update((tx) => tx.remove("service", tx.view.service.resolve("app")));
    assert.deepEqual(due(), []);
    await night();
    await until(() => saved().includes("cron.1/files"));
    assert.deepEqual(saved(), ["app.1/files", "cron.1/files"]);
  });

  it("goes on at once when a service is removed whose set has failed, although another set was made", async () => {
    await run({ a: ["one"], b: ["two"], reader: ["one:ro", "two:ro"] });
    world.clock.set(DAY_MS - ((world.clock.now() - 3 * 3_600_000) % DAY_MS));
    const triedAtMs = world.clock.now() + 1;
    await world.store.update((tx) => {
      const backupStatus = make("BackupStatus", { triedAtMs, error: "failed" });
      tx.update("service", { ...tx.view.service.resolve("b"), backupStatus });
    });
    await world.clock.advance(10_000);
    await until(() => operations().some(isOver));
    await world.lead(false);
    await world.store.update((tx) => tx.remove("service", tx.view.service.resolve("b")));
    assert.deepEqual([saved(), due()], [["a.1/one"], ["reader"]]);
  });

  it("restores a set that has the name of the service with which it is shared", async () => {
    await run({ app: ["files"], cron: ["files", "spool"] });
    await backUp("cron");
    const time = /(\d{8}T\w+)\.tar$/.exec(world.backupsOn("m1")[0]!)![1];
    await world.clock.advance(5_000);
    write("w1", "spool", "row 2");
    await backUp("cron");
    const service = view().service.resolve("cron");
    const getService = async () => ({ service, backups: new Coverage(view()).of(service, 0) });
    const choose = (name: string) =>
      restoreOf({ control: () => ({ getService }) } as never, "cron", {
        Set: `${name}/${time}`,
        At: "",
        Slot: 0,
      });
    await assert.rejects(
      choose("other.1"),
      errorWith({ mentions: ['"other.1/', "swarm backup ls"] }),
    );
    await assert.rejects(
      restore("cron", await choose("app.2")),
      errorWith({ reason: "no-backup", mentions: ["cron.1"] }),
    );
    await restore("cron", await choose("app.1"));
    assert.equal(world.rowsOn("w1")["spool"], "row 1");
  });

  it("leaves out the volume of an earlier image, rather than take its old set", async () => {
    world.runtime = "docker";
    const old = imageVolumeAt("db.1", "", "/old");
    await add("db", ["data"]);
    for (const name of ["data", old]) await world.fill("w1", name, "row 1", "db");
    const setAt = (day: number, setVolumes: readonly string[]) =>
      setVolumes.map((name) =>
        make("StoredBackup", { id: `db.1/${name}/2026010${day}T030000Z.tar`, setVolumes }),
      );
    const volumes = [old, "data"].map((name) => ({ runtime: "docker", name }));
    const files = filesFor(
      { slot: 1, place: "1", nodeId: "w1", volumes },
      view().service.resolve("db"),
      make("RestoreOperation", { latestMs: Date.parse("2026-02-01") }),
      { all: [...setAt(2, ["data"]), ...setAt(1, [old, "data"])], view: view() },
    );
    assert.deepEqual([...files.values()].flat(), setAt(2, ["data"]));
  });

  it("restores the latest sets after a shared one was divided", async () => {
    await run({ app: ["files"], cron: ["files", "spool"] });
    await backUp("app");
    await world.store.update((tx) => {
      const app = tx.view.service.resolve("app");
      const volumeBackup = make("VolumeBackup", { cron: "@yearly", keep: 2 });
      tx.update("service", {
        ...app,
        spec: { ...app.spec!, volumeBackup },
        backupScheduleSetAtMs: world.clock.now(),
      });
    });
    await world.clock.advance(5_000);
    for (const name of ["files", "spool"]) write("w1", name, "row 2");
    for (const name of ["app", "cron"]) await backUp(name);
    await world.clock.advance(5_000);
    for (const name of ["files", "spool"]) write("w1", name, "damaged");
    await restore("cron");
    const { files, spool } = world.rowsOn("w1");
    assert.deepEqual([files, spool], ["row 2", "row 2"]);
    assert.match(warnings(), /not saved at one moment/);
  });

  it("pauses the containers of all writers together, and restarts none", async () => {
    world.runtime = "docker";
    await run({ app: ["files"], cron: ["files"], proxy: ["files:ro"] });
    await backUp("cron");
    assert.deepEqual([world.pauses.length, paused()], [1, ["app", "cron"]]);
    assert.deepEqual(saved(), ["app.1/files"]);
    assert.equal(view().task.size, 3);
  });

  it("lets a team's request interrupt no service of another", async () => {
    await world.fill("w1", "files", "row 1");
    await add("app", ["files"], { annotations: { name: "app", labels: { [TEAM_LABEL]: "shop" } } });
    await run({ other: ["files"] });
    await until(() => running("app").length === 1);
    const annotations = { name: "shop", labels: {} };
    const team = make("Team", { id: "shop", spec: make("TeamSpec", { annotations }) });
    await assert.rejects(backUp("app", { team }), { code: "denied" });
    assert.deepEqual(operations(), []);
    const savedWith = (isForMember: boolean) =>
      ["app", "other"].map(
        (name) => new Coverage(view()).of(view().service.resolve(name), 0, isForMember)?.savedWith,
      );
    assert.deepEqual(savedWith(false), [["app"], ["app"]]);
    assert.deepEqual(savedWith(true), [["app"], []]);
  });

  it("stops processes on a node of 0.6.0, which cannot pause them", async () => {
    await run({ app: ["files"] });
    await world.downgrade("w1");
    const [before] = running("app");
    await backUp("app");
    assert.deepEqual([saved(), paused()], [["app.1/files"], []]);
    assert.notEqual(running("app")[0]?.id, before?.id);
  });

  it("pauses a job where a service's schedule stops its other writers", async () => {
    await world.fill("w1", "files", "row 1");
    await add("app", ["files"], {
      volumeBackup: make("VolumeBackup", { cron: "0 3 * * *", stop: true }),
    });
    await run({ cron: ["files"] });
    await until(() => running("app").length === 1);
    await add("job", ["files"], JOB);
    await world.start("job", "w1");
    await backUp("app");
    const stopped = world.told
      .filter(({ step }) => step === "stop")
      .map(({ subject = "" }) => subject);
    assert.deepEqual([stopped.toSorted(), paused()], [["app.1", "cron.1"], ["job"]]);
  });

  it("keeps no set of files that have changed while they were read", async () => {
    await add("job", ["data", "wal"], JOB);
    for (const name of ["data", "wal"]) await world.fill("w1", name, "row 1", "job");
    let size = 10;
    world.beforeWork = (_, work) =>
      work.kind === "volume" &&
      work.volume.volume?.name === "wal" &&
      write("w1", "data", "x".repeat(++size));
    await assert.rejects(
      backUp("job"),
      errorWith({ reason: "changed-meanwhile", kind: "volume", name: "data" }),
    );
    assert.deepEqual(saved(), []);
    world.beforeWork = () => {};
    await backUp("job");
    assert.deepEqual(saved(), ["job.1/data", "job.1/wal"]);
  });

  it("makes two backups at a time", async () => {
    await run({ a: ["a"], b: ["b"], c: ["c"], d: ["d"] });
    const gate = Promise.withResolvers<void>();
    world.beforeWork = () => gate.promise;
    await night();
    const begun = () => operations().filter(({ phase }) => phase !== Phase.WAITING);
    await until(() => operations().length === 4 && begun().length >= 2);
    await world.clock.advance(1_000);
    assert.equal(begun().length, 2);
    gate.resolve();
    await until(() => operations().every(isOver));
    assert.deepEqual(saved(), ["a.1/a", "b.1/b", "c.1/c", "d.1/d"]);
  });

  it("leaves a volume to the schedule of its writer, but not to that of a reader", async () => {
    const volumeBackup = make("VolumeBackup", { cron: "0 0 1 1 *" });
    await add("exporter", ["data:ro"], { volumeBackup });
    await add("app", ["files"], { volumeBackup });
    await run({ db: ["data"], cron: ["files"] });
    await until(() => running("exporter").length + running("app").length === 2);
    const savedWith = (name: string) =>
      new Coverage(view()).of(view().service.resolve(name), 0)?.savedWith;
    assert.deepEqual([savedWith("db"), savedWith("cron")], [["db"], ["app"]]);
  });

  describe("with a reader that has a schedule of its own", () => {
    beforeEach(async () => {
      const volumeBackup = make("VolumeBackup", { cron: "@yearly", keep: 2 });
      for (const [name, volumes, more] of [
        ["db", ["data"], {}],
        ["exporter", ["data:ro", "own"], { volumeBackup }],
      ] as const)
        await add(name, volumes, more);
      await world.fill("w1", "data", "consistent", "db", "exporter");
      await world.fill("w1", "own", "row 1", "exporter");
      await backUp("db");
      await world.clock.advance(5_000);
      write("w1", "data", "torn");
      await backUp("exporter");
      // The reader's set is from 0.6.0, which did not pause the writer.
      for (const file of world.backupsOn("m1").filter((one) => one.includes("/exporter.1/"))) {
        const index = `${file.replace("/volumes/", "/volume-index/")}.json`;
        fs.writeFileSync(index, fs.readFileSync(index, "utf8").replace('"wasAtRest":true,', ""));
      }
      write("w1", "data", "damaged");
    });

    it("restores the reader's newer set without a warning, if nothing could write meanwhile", async () => {
      await world.clock.advance(5_000);
      write("w1", "data", "at rest");
      await backUp("exporter");
      write("w1", "data", "damaged");
      await restore("exporter");
      assert.equal(world.rowsOn("w1")["data"], "at rest");
      assert.doesNotMatch(warnings(), /could write|one moment/);
    });

    async function recovered(): Promise<Readonly<Record<string, string>>> {
      for (const name of ["db", "exporter"])
        await change(name, ({ spec }) => ({
          spec: { ...spec!, task: { ...spec!.task!, placement: null } },
        }));
      await world.lose("w1");
      await world.recover();
      return world.rowsOn("m1");
    }

    for (const name of ["db", "exporter"])
      it(`restores ${name} from the writer's set, although the reader's is newer`, async () => {
        await restore(name);
        assert.equal(world.rowsOn("w1")["data"], "consistent");
        assert.match(warnings(), /newer backup exporter\.1\/data\S+ which was made while/);
      });

    it("restores the reader's set if it is named, with a warning", async () => {
      const latestMs = world.clock.now() - (world.clock.now() % 1_000);
      await restore("exporter", { isExact: true, latestMs });
      assert.equal(world.rowsOn("w1")["data"], "torn");
      assert.match(warnings(), /exporter\.1\/data\S+ .* may be inconsistent/);
    });

    it("recovers from the writer's set, and names the reader's", async () => {
      assert.deepEqual(await recovered(), { data: "consistent", own: "row 1" });
      assert.match(warnings(), /newer backup exporter\.1\/data\S+ which was made while/);
    });

    it("records the damage that a restore meets, which a new backup does not repair", async () => {
      const damage = () => {
        const db = view().service.resolve("db");
        return serviceJson(db, undefined, new Coverage(view()).of(db, 0)).BackupDamage;
      };
      for (const file of world.backupsOn("m1").filter((one) => one.includes("/db.1/")))
        fs.appendFileSync(file, "x");
      await assert.rejects(restore("db"), /no backup that is sound/);
      assert.match(damage() ?? "", /^db\.1\/data\S+ on m1/);
      await world.clock.advance(5_000);
      await backUp("db");
      assert.match(damage() ?? "", /^db\.1\/data\S+ on m1/);
    });

    it("does not show a service the damage in another team's set of its name", async () => {
      const { signal } = world.client();
      const [file] = (await readCatalog(world.modules, "db", signal)).backups;
      const damage = () => view().service.resolve("db").backupDamage?.text;
      const foreign = { ...file!, nodeId: "m9", teamId: "other" };
      await noteDamage(foreign, invalid("a"), world.modules, signal);
      assert.equal(damage(), undefined);
      await noteDamage(file!, invalid("b"), world.modules, signal);
      assert.match(damage() ?? "", /: b\. /);
    });

    it("tells the reader if the damage cannot be recorded", async () => {
      for (const file of world.backupsOn("m1").filter((one) => one.includes("/db.1/")))
        fs.appendFileSync(file, "x");
      const { signal } = world.client();
      const [file] = (await readCatalog(world.modules, "db", signal)).backups;
      const store = {
        update: () => Promise.reject(new Error("the disk is full")),
      };
      const modules = { ...world.modules, store: store as never };
      const { code, message } = await noteDamage(file!, invalid("it differs"), modules, signal);
      assert.equal(code, "invalid");
      assertMentions(message, "it differs", "doctor", "the disk is full");
    });

    it("recovers from the reader's set if the writer's is damaged, with a warning", async () => {
      for (const file of world.backupsOn("m1").filter((one) => one.includes("/db.1/")))
        fs.writeFileSync(
          file,
          fs.readFileSync(file, "latin1").replace("consistent", "CONSISTENT"),
          "latin1",
        );
      assert.deepEqual(await recovered(), { data: "torn", own: "row 1" });
      assert.match(warnings(), /may be inconsistent/);
    });
  });

  it("expires sets by its own count, and deletes none when it is switched off", async () => {
    await run({ db: ["data"] });
    for (let count = 1; count <= 3; count++) {
      await night();
      await until(() => operations().filter(isOver).length === count);
    }
    assert.equal(saved().length, 2);
    await setSchedule("");
    await night();
    assert.equal(saved().length, 2);
    await backUp("db");
    assert.equal(saved().length, 3);
    write("w1", "data", "row 2");
    await restore("db");
    assert.equal(world.rowsOn("w1")["data"], "row 1");
  });

  describe("by default", () => {
    const HOUR_MS = 3_600_000;
    const status = () => view().service.resolve("db").backupStatus;
    const coverage = () => new Coverage(view()).of(view().service.resolve("db"), world.clock.now());

    async function nights(count: number): Promise<void> {
      for (let done = 0; done < count; done++) {
        const before = status()?.triedAtMs;
        await night();
        await until(() => status()?.triedAtMs !== before && operations().every(isOver));
      }
    }

    it("says when the first backup comes, and makes it then", async () => {
      world.clock.set(DAY_MS - (world.clock.now() % DAY_MS) + 12 * HOUR_MS);
      await setSchedule("default");
      await run({ db: ["data"] });
      const { isDefault, firstDueAtMs = 0 } = coverage() ?? {};
      assert.deepEqual([isDefault, firstDueAtMs % DAY_MS, due()], [true, 3 * HOUR_MS, []]);
      await nights(1);
      assert.deepEqual([saved(), status()?.error], [["db.1/data"], ""]);
      assert.equal(coverage()?.firstDueAtMs, 0);
      const { backups } = await readCatalog(world.modules, "db", new AbortController().signal);
      assert.ok(backups.every(({ isUnasked }) => isUnasked));
    });

    it("starts no backup in the first hour, although the night comes", async () => {
      world.clock.set(DAY_MS - (world.clock.now() % DAY_MS) + 3 * HOUR_MS - 60_000);
      await setSchedule("default");
      await run({ db: ["data"] });
      world.clock.set(HOUR_MS / 2);
      assert.deepEqual(due(), []);
      world.clock.set(HOUR_MS / 2 + 60_000);
      assert.deepEqual(due(), ["db"]);
    });

    it("counts from the upgrade in a swarm that had no schedule", async () => {
      await run({ db: ["data"] });
      await world.store.update((tx) => {
        const old = { spec: make("ClusterSpec"), backupScheduleSetAtMs: 0 };
        tx.update("cluster", { ...tx.view.cluster.resolve("cluster"), ...old });
      });
      world.clock.set(30 * DAY_MS);
      assert.deepEqual([due(), defaultBackups.pending(view())], [[], ["cluster"]]);
      await world.store.update((tx) => defaultBackups.convert(tx, "cluster", world.clock.now()));
      assert.deepEqual([due(), defaultBackups.pending(view())], [[], []]);
      world.clock.set(DAY_MS + HOUR_MS);
      assert.deepEqual(due(), ["db"]);
    });

    it("waits while a manager of 0.6.0 keeps users from switching it off", async () => {
      await setSchedule("default");
      await run({ db: ["data"] });
      await world.downgrade("m1");
      world.clock.set(30 * DAY_MS);
      const coverage = new Coverage(view()).of(view().service.resolve("db"), world.clock.now());
      assert.deepEqual([due(), coverage], [[], null]);
      await world.store.update((tx) =>
        tx.update("cluster", { ...tx.view.cluster.resolve("cluster"), backupScheduleSetAtMs: 0 }),
      );
      assert.deepEqual(defaultBackups.pending(view()), []);
      await world.store.update((tx) => {
        const node = tx.view.node.resolve("m1");
        tx.update("node", { ...node, description: { ...node.description!, ...ownCapabilities() } });
      });
      assert.deepEqual([due(), defaultBackups.pending(view())], [[], ["cluster"]]);
    });

    it("returns to its share of the disk if a set has added more than its estimate", async () => {
      const MIB = 1 << 20;
      world.clock.set(DAY_MS - (world.clock.now() % DAY_MS) + 12 * HOUR_MS);
      await setSchedule("default");
      for (const id of ["m1", "w1"]) world.withRsync.add(id);
      await run({ db: ["data"] });
      const sets = async () =>
        (await readCatalog(world.modules, "db", world.client().signal)).backups;
      // Without sets, the disk would have room for three times the volume.
      world.beforeWork = async (_, work) => {
        if (work.kind !== "backupFile" || work.backupFile.step !== FileStep.CHECK_ROOM) return;
        if ((work.backupFile.backup?.sizeBytes ?? 0) > (3 - (await sets()).length) * MIB)
          throw new SwarmError("exhausted", "no room");
      };
      for (const letter of ["a", "b"]) {
        write("w1", "data", letter.repeat(MIB));
        await nights(1);
      }
      const left = (await sets()).map(({ id }) => id);
      assert.deepEqual([status()?.error, left], ["", [status()?.keepers["1"]?.backupId]]);
    });

    it("keeps seven sets, and deletes none that an earlier schedule has made", async () => {
      await run({ db: ["data"] });
      await nights(2);
      world.clock.set(HOUR_MS);
      await setSchedule("default");
      await nights(9);
      assert.equal(saved().length, 2 + 7);
    });
  });

  const change = (name: string, edit: (service: Service) => Fields<Service>) =>
    world.store.update((tx) => {
      const service = tx.view.service.resolve(name);
      tx.update("service", make("Service", { ...service, ...edit(service) }));
    });
  const setState = (id: string, state: TaskState) =>
    world.store.update((tx) => {
      const status = make("TaskStatus", { state, timestampMs: world.clock.now() });
      tx.update("task", { ...tx.view.task.resolve(id), status });
    });

  it("has the doctor warn of a lower number until it is undone, or its grace has ended", async () => {
    const keep = (count: number) =>
      change("db", (db) => {
        const volumeBackup = make("VolumeBackup", { cron: "0 3 1 1 *", keep: count });
        return withScheduleNoted(
          { ...db, spec: { ...db.spec!, volumeBackup } },
          db,
          world.clock.now(),
        );
      });
    const said = () => {
      const [db, nowMs] = [view().service.resolve("db"), world.clock.now()];
      const services = [serviceJson(db, undefined, new Coverage(view()).of(db, nowMs))];
      return backupFindings({ services, nowMs, swarm: {}, failures: {} } as unknown as Facts)
        ?.findings.filter(({ Code }) => Code === "volume-backups-lowered")
        .map(({ Evidence }) => Evidence)
        .join();
    };
    const backUpAfter = async (ms: number) => {
      world.clock.set(ms);
      await backUp("db");
    };
    await add("db", ["data"]);
    await world.fill("w1", "data", "row 1", "db");
    await backUpAfter(1_000);
    await keep(3);
    await backUpAfter(1_000);
    assert.equal(said(), "");
    world.clock.set(1_000);
    await keep(1);
    await backUpAfter(DAY_MS);
    assert.match(said() ?? "", /^it kept the last 3, and now keeps the last 1\. .* from \d{4}-/);
    await keep(3);
    assert.equal(said(), "");
    await keep(1);
    await backUpAfter(3 * DAY_MS);
    assert.equal(said(), "");
  });

  describe("expires of a set that two services write", () => {
    const copyOf = (day: number) => {
      const name = { service: "app", slot: "1", volume: "files", isEncrypted: false };
      const id = backupId({ ...name, madeAtMs: startMs + day * DAY_MS });
      const { dataId, runtime } = world.copy("w1", "files");
      return make("StoredBackup", { id, dataId, runtime, sourceNodeId: "w1", nodeId: "m1" });
    };
    let startMs: number;
    /** The days whose copies have expired a month later. */
    const gone = () => {
      const days = [1, 2, 3, 4, 5, 6];
      const ids = expiredCopies(view(), days.map(copyOf), startMs + 30 * DAY_MS).map(
        ({ id }) => id,
      );
      return days.filter((day) => ids.includes(copyOf(day).id));
    };

    beforeEach(async () => {
      for (const name of ["app", "db"]) await add(name, ["files"]);
      await world.fill("w1", "files", "row 1", "app", "db");
      startMs = world.clock.now();
      world.clock.set(2.5 * DAY_MS);
      assert.deepEqual(gone(), [1, 2, 3, 4]);
    });

    for (const name of ["app", "db"])
      it(`only those since ${name} has failed for good`, async () => {
        const status = make("TaskStatus", {
          state: TaskState.FAILED,
          timestampMs: world.clock.now(),
        });
        await world.store.update((tx) =>
          tx.create(
            "task",
            aTask("t", tx.view.service.resolve(name), { slot: 1, nodeId: "w1", status }),
          ),
        );
        assert.deepEqual(gone(), [3, 4]);
      });

    it("only those since the younger one was stopped", async () => {
      await change("db", ({ spec }) => ({ spec: { ...spec!, stopped: true } }));
      assert.deepEqual(gone(), [3, 4]);
    });

    it("only those since one was stopped, although the other was in a crash loop before", async () => {
      await change("db", ({ spec }) => ({ spec: { ...spec!, stopped: true } }));
      const backupStatus = make("BackupStatus", { failingSinceMs: { 1: startMs } });
      await change("app", () => ({ backupStatus }));
      const timestampMs = startMs + 30 * DAY_MS;
      const status = make("TaskStatus", { state: TaskState.FAILED, timestampMs });
      await world.store.update((tx) =>
        tx.create("task", aTask("t", tx.view.service.resolve("app"), { slot: 1, status })),
      );
      assert.deepEqual(gone(), [3, 4]);
    });

    it("none for a later service of the same name", async () => {
      world.clock.set(5 * DAY_MS);
      await world.store.update((tx) => tx.remove("service", tx.view.service.resolve("app")));
      await add("app", ["files"], {
        volumeBackup: make("VolumeBackup", { cron: "@daily", keep: 1 }),
      });
      assert.deepEqual(gone(), []);
    });
  });

  it("keeps no set during which another writer has run", async () => {
    await run({ app: ["files"], proxy: ["files:ro"] });
    await add("job", ["files"], JOB);
    let hasRun = false;
    world.beforeWork = async (_, work) => {
      if (hasRun || work.kind !== "freeze") return;
      hasRun = true;
      await world.start("job", "w1");
      await setState("job-1", TaskState.COMPLETE);
    };
    await assert.rejects(
      backUp("app"),
      errorWith({ reason: "changed-meanwhile", kind: "replica", mentions: ["job."] }),
    );
    assert.deepEqual(saved(), []);
  });

  it("stops no one-off run", async () => {
    await add("app", ["files"]);
    await world.fill("w1", "files", "row 1", "app");
    await add("import", ["files"]);
    await change("import", () => ({ isOneOff: true }));
    await world.start("import", "w1");
    await backUp("app");
    assert.deepEqual([saved(), running("import").length], [["app.1/files"], 1]);
  });

  it("reports a replica that never becomes ready, and does not wait for it without end", async () => {
    await run({ db: ["data"] });
    world.fate = { stuckAt: TaskState.STARTING };
    await setState(running("db")[0]!.id, TaskState.STARTING);
    await night();
    await until(() => operations()[0]?.error && operations()[0]?.phase === Phase.WAITING);
    world.clock.set(16 * 60_000);
    await world.clock.advance(5_000);
    await until(() => operations()[0]?.attempts === 1 && operations()[0]?.phase === Phase.WAITING);
    assert.match(view().service.resolve("db").backupStatus?.error ?? "", /still starting/);
  });

  it("pauses only twice for a volume that takes too long", async () => {
    world.runtime = "docker";
    await run({ db: ["data"] });
    world.beforeWork = (_, work) => {
      const details = { reason: "pause-too-long" } as const;
      if (work.kind === "freeze") throw new SwarmError("deadline", "too long", { details });
    };
    const ended = (count: number) =>
      until(() => operations()[0]?.attempts === count && operations()[0]?.phase !== Phase.RUNNING);
    await night();
    await ended(1);
    await world.clock.advance(30_000);
    await ended(2);
    assert.equal(operations()[0]?.phase, Phase.FAILED);
  });

  it("does not interrupt the update that gives a service an existing volume", async () => {
    await add("db", ["data"]);
    await world.fill("w1", "data", "row 1", "db");
    const { spec } = view().service.resolve("db");
    const update = (next: ServiceSpec | null) =>
      change("db", (db) => withScheduleNoted({ ...db, spec: next }, db, world.clock.now()));
    await update({ ...spec!, task: make("TaskSpec") });
    world.clock.set(3 * DAY_MS);
    await update(spec);
    assert.deepEqual(due(), []);
    world.clock.set(DAY_MS);
    assert.deepEqual(due(), ["db"]);
  });

  it("makes the first backup of a service that is written just after the scheduled time", async () => {
    await add("report", ["data"], JOB);
    await world.fill("w1", "data", "row 1", "report");
    world.clock.set(DAY_MS - ((world.clock.now() - 3 * 3_600_000) % DAY_MS) + 1_000);
    assert.deepEqual(due(), ["report"]);
    // A scheduled job's status is written like this when its run begins.
    await change("report", () => ({ jobStatus: make("JobStatus") }));
    assert.deepEqual(due(), ["report"]);
    await change("report", (report) => {
      const spec = { ...report.spec!, task: { ...report.spec!.task!, forceUpdate: 1 } };
      return withScheduleNoted({ ...report, spec }, report, world.clock.now());
    });
    assert.deepEqual(due(), ["report"]);
  });

  it("saves and recovers a volume that only the image declares", async () => {
    world.runtime = "docker";
    const name = imageVolumeAt("shop_db.1", "", "/data");
    const labels = { [STACK_LABEL]: "shop", [IMAGE_PATH_LABEL]: "/data" };
    const annotations = { name: "shop_db", labels: { [STACK_LABEL]: "shop" } };
    await world.store.update((tx) =>
      tx.create("service", aService("shop_db", { spec: { annotations } })),
    );
    await new Volumes(world.path("w1/volumes")).create(name, labels);
    await world.fill("w1", name, "row 1", "shop_db");
    await backUp("shop_db");
    await world.lose("w1");
    await world.recover();
    assert.deepEqual(world.rowsOn("m1"), { [name]: "row 1" });
    assert.equal(world.copy("m1", name).imagePath, "/data");
  });

  it("recovers a replica without its image volume that has no backup only with --partial", async () => {
    world.runtime = "docker";
    await run({ db: ["rows"] });
    await backUp("db");
    const name = imageVolumeAt("db.1", "", "/later");
    await world.fill("w1", name, "row 2", "db");
    await world.lose("w1");
    await world.store.update((tx) => {
      const { spec, ...service } = tx.view.service.resolve("db");
      const task = make("TaskSpec", { ...spec?.task, placement: null });
      tx.update("service", { ...service, spec: make("ServiceSpec", { ...spec, task }) });
    });
    await assert.rejects(world.recover(), /--partial/);
    assert.deepEqual(world.rowsOn("m1"), {});
    await assert.rejects(world.recover({ partial: true }), new RegExp(name));
    assert.equal(world.rowsOn("m1")["rows"], "row 1");
    assert.deepEqual(
      running("db").map(({ nodeId }) => nodeId),
      ["m1"],
    );
    assert.deepEqual(
      world.copy("m1", name).claims.map(({ hasLeft }) => hasLeft),
      [false],
    );
  });

  describe("with a global service", () => {
    async function join(id: string, rows: string): Promise<void> {
      await world.addNodes(id);
      await world.fill(id, "own", rows);
      await until(() => running("agent").some(({ nodeId }) => nodeId === id));
    }

    beforeEach(async () => {
      await add("agent", ["own"], GLOBAL);
      await world.fill("w1", "own", "of w1");
      await world.lead(true);
      await join("w2", "of w2");
      await until(() => running("agent").length === 2);
      await world.clock.advance(5_000);
      await backUp("agent");
      await world.clock.advance(5_000);
    });

    it("gives each node its own set back", async () => {
      assert.deepEqual(saved(), ["agent.w1/own", "agent.w2/own"]);
      for (const node of ["w1", "w2"]) write(node, "own", "damaged");
      await restore("agent", { place: "w2" });
      assert.deepEqual(
        [world.rowsOn("w1")["own"], world.rowsOn("w2")["own"]],
        ["damaged", "of w2"],
      );
      await join("w3", "of w3");
      await world.clock.advance(5_000);
      await assert.rejects(
        restore("agent"),
        errorWith({ reason: "data-left-out", mentions: ["node w3"] }),
      );
      assert.deepEqual(
        ["w1", "w2", "w3"].map((node) => world.rowsOn(node)["own"]),
        ["of w1", "of w2", "of w3"],
      );
      assert.equal(running("agent").length, 3);
    });

    it("records which nodes have the set of each of its nodes", async () => {
      const { backups } = await readCatalog(world.modules, "", world.client().signal);
      const { keepers } = view().service.resolve("agent").backupStatus!;
      const listed = backups.map(({ id, nodeId }) => `${parseBackupId(id)!.slot} ${nodeId}`);
      const recorded = Object.entries(keepers).flatMap(([place, { nodeIds }]) =>
        nodeIds.map((id) => `${place} ${id}`),
      );
      assert.deepEqual(Object.keys(keepers), ["w1", "w2"]);
      assert.deepEqual(recorded.toSorted(), listed.toSorted());
    });

    it("records that a user has deleted a latest set, but not an earlier one", async () => {
      const keepers = () => view().service.resolve("agent").backupStatus!.keepers;
      const rm = (id: string, node = "") =>
        removeBackup({ id, node }, world.modules, world.client());
      const earlier = keepers()["w1"]!.backupId;
      await backUp("agent");
      const before = keepers();
      await rm(earlier);
      assert.deepEqual(keepers(), before);
      const { backupId: id, nodeIds } = before["w1"]!;
      await rm(id, nodeIds[0]);
      assert.deepEqual(keepers()["w1"]!.nodeIds, nodeIds.slice(1));
      await rm(before["w2"]!.backupId);
      assert.deepEqual(keepers()["w2"]!.nodeIds, []);
    });

    it("keeps the sets of a removed node, also off-site", async () => {
      await backUp("agent");
      const ofW1 = () => world.backupsOn("m1").filter((file) => file.includes("/agent.w1/"));
      const both = ofW1();
      const { backups } = await readCatalog(world.modules, "", world.client().signal);
      await remove("w1");
      world.clock.set(60 * DAY_MS);
      assert.deepEqual(expiredCopies(view(), backups, world.clock.now()), []);
      await backUp("agent");
      assert.deepEqual([ofW1(), both.length], [both, 2]);
    });

    it("recovers a removed node's data only onto a newcomer, and never two nodes' onto one", async () => {
      const missed = () =>
        [...view().volumeCopy.all()].filter(troublesIn(view())).map(({ nodeId }) => nodeId);
      await remove("w1");
      await world.recover();
      assertMentions(warnings(), "Add a new node", "swarm backup recover w1 --to");
      assert.deepEqual(missed(), ["w1"]);
      await assert.rejects(world.recover({ to: "w2" }), /node w2 has data of its own/);
      assert.deepEqual(world.rowsOn("w2"), { own: "of w2" });

      await join("w3", "fresh");
      await world.recover({ to: "w3" });
      assert.deepEqual(world.rowsOn("w3"), { own: "of w1", "own.skep-replaced": "fresh" });
      assert.equal(running("agent").length, 2);
      assert.deepEqual(missed(), []);

      await remove("w2");
      await assert.rejects(world.recover({ node: "w2", to: "w3" }), /node w3 has data of its own/);
      assert.equal(world.rowsOn("w3")["own"], "of w1");
    });

    it("gives a host name's data to a newcomer only from the last node of that name", async () => {
      const reinstall = async (old: string, id: string, rows: string) => {
        await remove(old);
        await world.addNodes(id);
        await world.store.update((tx) => {
          const node = tx.view.node.resolve(id);
          const description = { ...node.description!, hostname: "w1" };
          tx.update("node", { ...node, description });
        });
        await world.fill(id, "own", rows);
        await until(() => running("agent").some(({ nodeId }) => nodeId === id));
        await world.clock.advance(5_000);
      };
      await reinstall("w1", "w3", "last night");
      await backUp("agent");
      await world.clock.advance(5_000);
      await reinstall("w3", "w4", "fresh");
      const request = make("RecoveryOperation", { nodeId: "w1" });
      await recoverNode(make("DataOperation", {}), request, world.modules, world.client());
      assert.match(warnings(), /node w3 was called w1 after it/);
      await world.recover({ node: "w3" });
      assert.equal(world.rowsOn("w4")["own"], "last night");
    });

    it("restores no further node after its user has left", async () => {
      for (const node of ["w1", "w2"]) write(node, "own", "damaged");
      const user = new AbortController();
      const client = {
        ...world.client(),
        signal: user.signal,
        report: ({ step = "" }) => {
          if (step === "recovered") user.abort();
        },
      };
      const restoreService = make("RestoreServiceWork", { service: "agent" });
      await assert.rejects(
        world.ask({ kind: "restoreService", restoreService }, {}, client),
        errorWith({ reason: "data-left-out", mentions: ["interrupted"] }),
      );
      const rows = ["w1", "w2"].map((node) => world.rowsOn(node)["own"]);
      assert.equal(rows.filter((one) => one === "damaged").length, 1);
    });
  });
});
