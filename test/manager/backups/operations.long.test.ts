import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { abortable } from "../../../lib/abort.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { explainCalls } from "../../../manager/control/explain.ts";
import { withStopNoted } from "../../../manager/control/stop-and-start.ts";
import { putHolds } from "../../../manager/volumes/holds.ts";
import { slotLease } from "../../../manager/node-work/leases.ts";
import { hasEnded, isWanted } from "../../../model/task-state.ts";
import { OFFSITE_RUN } from "../../../manager/backups/offsite/schedule.ts";
import { setOffsite } from "../../../manager/backups/offsite/settings.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  DataOperationPhase as Phase,
  TaskState,
  VolumePolicy,
  VolumeWorkStep as Step,
  type RestoreOperation,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import { BackupWorld } from "./backup-world.ts";
import { assertMentions, errorWith } from "../../assert-error.ts";

describe("operations on volumes", () => {
  let world: BackupWorld;
  /** What has happened to the tasks and volumes, in order. */
  let log: string[];
  let isOver: boolean;

  const operationOf = (subject: string) =>
    [...world.store.view.dataOperation.all()].findLast((one) => one.subject === subject);
  const statusOf = (name: string) => world.store.view.service.resolve(name).backupStatus;
  const tasksOf = (name: string) =>
    [...world.store.view.task.by("service", name)].filter(
      (task) => isWanted(task) && !hasEnded(task),
    );
  /** Waits for real disks and programs. Virtual time stands still. */
  const until = async (holds: () => unknown) => {
    while (!holds() && !isOver) await sleep(1);
  };
  const ended = (subject: string, attempts: number) =>
    until(
      () =>
        operationOf(subject)?.attempts === attempts &&
        operationOf(subject)?.phase !== Phase.RUNNING,
    );
  const write = (row: string) => {
    for (const name of ["data", "wal"])
      fs.writeFileSync(world.path("w1/volumes", name, "_data/rows"), row);
  };
  const backUp = (service = "db") =>
    world.ask({ kind: "backUpService", backUpService: { service, force: false } });
  const restore = (which: Fields<RestoreOperation> = {}, more = {}) => {
    const restoreService = make("RestoreServiceWork", {
      service: "db",
      which: make("RestoreOperation", which),
    });
    return world.ask({ kind: "restoreService", restoreService }, more);
  };

  function schedule(name: string, rule: Fields<VolumeBackup>): Promise<void> {
    const volumeBackup = make("VolumeBackup", { cron: "0 3 * * *", ...rule });
    return world.store.update((tx) => {
      const service = tx.view.service.resolve(name);
      tx.update("service", {
        ...service,
        spec: make("ServiceSpec", { ...service.spec, volumeBackup }),
        backupScheduleSetAtMs: service.backupScheduleSetAtMs || world.clock.now(),
      });
    });
  }

  /** Sets the clock to the next three o'clock, and lets the schedules notice. */
  async function night(): Promise<void> {
    const dayMs = 86_400_000;
    world.clock.set(dayMs - ((world.clock.now() - 3 * 3_600_000) % dayMs));
    await world.clock.advance(10_000);
  }

  beforeEach(async () => {
    world = new BackupWorld();
    log = [];
    isOver = false;
    await world.addNodes("m1", "w1");
    for (const [service, volumes] of Object.entries({ db: ["data", "wal"], wiki: ["pages"] })) {
      await world.addService(service, volumes, ["node.id==w1"]);
      for (const name of volumes) await world.fill("w1", name, "row 1", service);
    }
    await world.lead(true);
    await until(
      () =>
        world.store.view.task.by("running", "db").size +
          world.store.view.task.by("running", "wiki").size ===
        2,
    );
    let isRunning = true;
    world.store.onCommit(() => {
      const runs = world.store.view.task.by("running", "db").size > 0;
      if (runs !== isRunning) log.push(runs ? "start" : "stop");
      isRunning = runs;
    });
    world.exec = (command) => {
      log.push(command);
      return Promise.resolve(0);
    };
  });
  afterEach(() => {
    isOver = true;
    return world.close();
  });

  it("save all volumes of a replica with one command and one stop", async () => {
    await schedule("db", { command: "dump", stop: true });
    world.beforeWork = (_, work) =>
      work.kind === "volume" && work.volume.requireUnmounted && log.push(work.volume.volume!.name);
    await night();
    await ended("db", 1);
    assert.deepEqual(log, ["dump", "stop", "data", "wal", "start"]);
    assert.equal(new Set(world.backupsOn("m1").map((file) => file.split("/").at(-1))).size, 1);
    assert.equal(statusOf("db")?.error, "");
  });

  it("save a stopped service without its command, and keep the sets from before the stop beyond its start", async () => {
    const rows = () =>
      world
        .backupsOn("m1")
        .filter((file) => file.includes("/data/"))
        .map((file) => /row \d/.exec(fs.readFileSync(file, "latin1"))?.[0]);
    const setStopped = (stopped: boolean) =>
      world.store.update((tx) => {
        const db = tx.view.service.resolve("db");
        tx.update("service", withStopNoted({ ...db, spec: { ...db.spec!, stopped } }, db, 0));
      });
    const saveAtNight = async (row: string) => {
      write(row);
      const before = statusOf("db")?.madeAtMs;
      await night();
      await until(() => statusOf("db")?.madeAtMs !== before);
      await ended("db", 1);
    };
    await schedule("db", { command: "dump", keep: 2 });
    await saveAtNight("row 1");
    await world.clock.advance(10_000);
    await setStopped(true);
    await until(() => log.includes("stop"));
    for (const row of ["row 2", "row 3", "row 4"]) await saveAtNight(row);
    assert.deepEqual(log, ["dump", "stop"]);
    assert.deepEqual(rows(), ["row 1", "row 3", "row 4"]);
    await setStopped(false);
    await until(() => tasksOf("db").some(({ status }) => status?.state === TaskState.RUNNING));
    await saveAtNight("row 5");
    assert.deepEqual(rows(), ["row 1", "row 4", "row 5"]);
    await saveAtNight("row 6");
    assert.deepEqual(rows(), ["row 5", "row 6"]);
  });

  it("count requested sets apart from scheduled ones, and bound them too", async () => {
    await schedule("db", { keep: 1 });
    await night();
    await ended("db", 1);
    const scheduled = world.backupsOn("m1");
    for (let run = 0; run < 2; run++) {
      await world.clock.advance(10_000);
      await backUp();
    }
    const files = world.backupsOn("m1");
    assert.deepEqual([files.length, files[0], files[2]], [4, ...scheduled]);
  });

  it("warn when a set is restored that has failed its drill", async () => {
    const warnings = () => world.told.filter(({ step }) => step === "warning");
    await schedule("db", {});
    await backUp();
    await restore();
    assert.deepEqual(warnings(), []);
    const set = world.told
      .find(({ step }) => step === "recovered")!
      .backup!.replace(/(?:data|wal)\/(.*)\.tar/, "$1");
    await world.store.update((tx) => {
      const drillStatus = make("DrillStatus", { failedSets: [set] });
      tx.update("service", { ...tx.view.service.resolve("db"), drillStatus });
    });
    await restore();
    assert.deepEqual(
      warnings().map(({ message }) => message),
      [`${set} has failed its drill. For other sets: swarm backup ls`],
    );
  });

  it("do not wait for another service's command, name its step, and end it at its limit", async () => {
    await schedule("db", { command: "hang", timeoutNs: 60e9 });
    await schedule("wiki", {});
    world.exec = (_, signal) => abortable(new Promise(() => {}), signal);
    await night();
    await ended("wiki", 1);
    await until(() => operationOf("db")?.step === "command");
    assert.deepEqual(
      [operationOf("wiki")?.phase, operationOf("db")?.stepSubject],
      [Phase.SUCCEEDED, "db.1"],
    );
    await world.clock.advance(60_000);
    await ended("db", 1);
    assert.match(statusOf("db")?.error ?? "", /command in db\.1 has not ended within 1m/);
  });

  it("are tried again after a failure, with a growing delay", async () => {
    await schedule("db", { command: "dump" });
    let failures = 2;
    world.exec = () => Promise.resolve(Math.max(0, failures--));
    await night();
    for (const [attempts, delayMs] of [
      [1, 30_000],
      [2, 60_000],
    ] as const) {
      await ended("db", attempts);
      assert.equal(operationOf("db")!.untilMs - world.clock.now(), delayMs);
      await world.clock.advance(delayMs);
    }
    await ended("db", 3);
    assert.deepEqual([operationOf("db")?.phase, statusOf("db")?.error], [Phase.SUCCEEDED, ""]);
  });

  it("keep the further attempts of a schedule until a user's backup has succeeded", async () => {
    await schedule("db", { command: "dump" });
    world.exec = () => Promise.resolve(1);
    await night();
    await ended("db", 1);
    const { id } = operationOf("db")!;
    const scheduled = () => world.store.view.dataOperation.resolve(id);
    await assert.rejects(backUp());
    assert.equal(scheduled().phase, Phase.WAITING);
    world.exec = () => Promise.resolve(0);
    await world.clock.advance(1_000);
    await backUp();
    await world.clock.advance(30_000);
    await until(() => scheduled().phase === Phase.SUCCEEDED);
    assert.equal(world.backupsOn("m1").length, 2);
  });

  it("do not stop a replica that is still starting", async () => {
    await schedule("db", { stop: true });
    const setState = (state: TaskState) =>
      world.store.update((tx) => {
        const task = tasksOf("db")[0]!;
        tx.update("task", { ...task, status: make("TaskStatus", { state }) });
      });
    world.fate = { stuckAt: TaskState.STARTING };
    await setState(TaskState.STARTING);
    const { id } = tasksOf("db")[0]!;
    await night();
    await until(() => operationOf("db")?.error.includes("db.1 is still starting"));
    assert.deepEqual([tasksOf("db")[0]?.id, statusOf("db")], [id, null]);
    world.fate = {};
    await setState(TaskState.RUNNING);
    await world.clock.advance(5_000);
    await until(() => operationOf("db")?.phase === Phase.SUCCEEDED);
  });

  it("do not repeat a set because its replica is slow to start again", async () => {
    await schedule("db", { stop: true });
    world.fate = { prepareMs: 3_600_000 };
    await night();
    await until(() => operationOf("db")?.step === "start");
    await world.clock.advance(300_000);
    await ended("db", 1);
    assert.match(statusOf("db")?.error ?? "", /does not run yet/);
    await world.clock.advance(30_000);
    await ended("db", 2);
    assertMentions(statusOf("db")?.warning ?? "", "db.1", "damaged data");
    assert.deepEqual(
      [operationOf("db")?.phase, world.backupsOn("m1").length],
      [Phase.SUCCEEDED, 2],
    );
  });

  it("delete no set while its replica fails, nor the last that has passed a drill", async () => {
    await schedule("db", { keep: 1, check: "check" });
    const sets = async () => {
      world.clock.set(60_000);
      await backUp();
      return [...new Set(world.backupsOn("m1").map((file) => path.basename(file, ".tar")))];
    };
    const [first] = await sets();
    await world.store.update((tx) => {
      const drillStatus = make("DrillStatus", { passedSets: [`db.1/${first}`] });
      tx.update("service", { ...tx.view.service.resolve("db"), drillStatus });
    });
    await sets();
    assert.deepEqual([(await sets()).length, (await sets())[0]], [2, first]);
    await world.store.update((tx) => {
      const status = make("TaskStatus", {
        state: TaskState.FAILED,
        timestampMs: world.clock.now(),
      });
      tx.update("task", { ...tasksOf("db")[0]!, status });
    });
    assert.equal((await sets()).length, 3);
    await world.clock.advance(900_000);
    assert.equal((await sets()).length, 2);
  });

  it("keep the sets from before a crash loop, and no more of the later ones than usual", async () => {
    await schedule("db", { keep: 2 });
    const sets = async () => {
      world.clock.set(60_000);
      await backUp();
      return [...new Set(world.backupsOn("m1").map((file) => path.basename(file, ".tar")))];
    };
    await sets();
    const sound = await sets();
    await world.store.update((tx) => {
      const timestampMs = world.clock.now();
      const status = make("TaskStatus", { state: TaskState.FAILED, timestampMs });
      tx.update("task", { ...tasksOf("db")[0]!, status });
    });
    for (let run = 0; run < 4; run++) await sets();
    const kept = await sets();
    assert.deepEqual([kept.slice(0, 2), kept.length], [sound, 5]);
    await world.clock.advance(900_000);
    assert.equal((await sets()).length, 2);
    assert.deepEqual(world.store.view.service.resolve("db").backupStatus?.failingSinceMs, {});
  });

  it("neither repeat a backup nor expire one while the leader cannot record it", async () => {
    await schedule("db", { keep: 1 });
    await backUp();
    const before = world.backupsOn("m1");
    world.beforeWork = (_, work) => void (world.raft.isFull ||= work.kind === "volume");
    await night();
    await until(() => world.backupsOn("m1").length === 4 && world.openSessions === 0);
    for (let round = 0; round < 12; round++) await world.clock.advance(10_000);
    assert.deepEqual(
      world.backupsOn("m1").filter((file) => before.includes(file)),
      before,
    );
    assert.equal(world.backupsOn("m1").length, 4);
  });

  it("are continued by a new leader, which starts a replica that was stopped for a backup", async () => {
    await schedule("db", { stop: true });
    world.beforeWork = (_, work) => {
      if (
        work.kind !== "volume" ||
        !work.volume.requireUnmounted ||
        work.volume.volume?.name !== "wal"
      )
        return;
      world.beforeWork = () => {};
      void world.lead(true);
    };
    await night();
    await until(() => operationOf("db")?.attempts === 2);
    // The second attempt may find the replica still starting.
    for (;;) {
      await until(() => operationOf("db")?.phase !== Phase.RUNNING);
      if (operationOf("db")?.phase !== Phase.WAITING) break;
      await world.clock.advance(30_000);
    }
    assert.deepEqual([log.at(-1), statusOf("db")?.error], ["start", ""]);
  });

  it("give up a recovery soon after it has lost its user", async () => {
    const operations = await world.lead(true);
    const recovery = make("RecoveryOperation", { nodeId: "w1" });
    await operations.begin({ kind: "recovery", subject: "w1", recovery }, world.client().signal);
    // Each attempt fails, because the node is back.
    for (const attempts of [1, 2]) {
      await ended("w1", attempts);
      assert.equal(operationOf("w1")?.phase, Phase.WAITING);
      await world.clock.advance(attempts * 30_000);
    }
    await ended("w1", 3);
    assert.equal(operationOf("w1")?.phase, Phase.FAILED);
  });

  for (const minutes of [14, 16])
    it(`${minutes < 15 ? "continue" : "give up"} a recovery that a leader finds after ${minutes} minutes`, async () => {
      await world.addService("app", ["files"]);
      await world.addNodes("w2");
      await world.lead();
      await world.fill("w2", "files", "row 1", "app");
      await world.backUp("app", "w2", "files");
      await world.lose("w2");
      const left = make("DataOperation", {
        id: "left",
        kind: "recovery",
        subject: "w2",
        recovery: make("RecoveryOperation", { nodeId: "w2", to: "m1" }),
        phase: Phase.RUNNING,
        attempts: 1,
        error: "the disk is full",
        dueAtMs: world.clock.now() - minutes * 60_000,
      });
      await world.store.update((tx) => tx.create("dataOperation", left));
      await until(
        () =>
          operationOf("w2")?.phase === Phase.FAILED ||
          world.copy("w2", "files").claims[0]?.hasLeft !== false,
      );
      if (minutes < 15) return assert.deepEqual(world.rowsOn("m1"), { files: "row 1" });
      assert.match(operationOf("w2")?.error ?? "", /more than 15 minutes.*: the disk is full$/);
      assert.equal(fs.existsSync(world.path("m1/volumes/files")), false);
    });

  it("count an attempt at a recovery whose volumes another operation is using", async () => {
    await world.backUp("wiki", "w1", "pages");
    await world.store.update((tx) => {
      const wiki = tx.view.service.resolve("wiki");
      const task = make("TaskSpec", { ...wiki.spec?.task, placement: null });
      tx.update("service", { ...wiki, spec: make("ServiceSpec", { ...wiki.spec, task }) });
    });
    const operations = await world.lead();
    await world.lose("w1");
    using _ = world.modules.leases.take(world.copy("w1", "pages").id, "it");
    const recovery = make("RecoveryOperation", { nodeId: "w1" });
    await operations.begin({ kind: "recovery", subject: "w1", recovery }, world.client().signal);
    await until(() => operationOf("w1")?.error);
    assert.match(operationOf("w1")?.error ?? "", /pages: another command is moving/);
    assert.equal(operationOf("w1")?.attempts, 1);
  });

  for (const loss of ["down", "removed"])
    it(`recover a replica that is pinned to a ${loss} node, by the advice that users get`, async () => {
      const change = (replicas: number, constraints: readonly string[]) =>
        world.store.update((tx) => {
          const wiki = tx.view.service.resolve("wiki");
          const task = make("TaskSpec", {
            ...wiki.spec?.task,
            placement: make("Placement", { constraints }),
          });
          const spec = make("ServiceSpec", {
            ...wiki.spec,
            task,
            mode: "replicated",
            replicated: { replicas },
          });
          tx.update("service", { ...wiki, spec });
        });
      const advice = async () => {
        const { signal } = world.client();
        const modules = world.modules as unknown as Parameters<typeof explainCalls.explainTask>[0];
        const call = { signal } as Parameters<typeof explainCalls.explainTask>[2];
        const request = { ref: tasksOf("wiki")[0]!.id, node: "" };
        return (await explainCalls.explainTask(modules, request, call)).smallestChange;
      };
      await world.store.update((tx) => tx.remove("service", tx.view.service.resolve("db")));
      await world.backUp("wiki", "w1", "pages");
      await world.store.update((tx) => {
        const backupStatus = make("BackupStatus", { madeAtMs: world.clock.now() });
        tx.update("service", { ...tx.view.service.resolve("wiki"), backupStatus });
      });
      assert.equal(await advice(), "");
      await world.lose("w1");
      const steps =
        "swarm service update -d --replicas 0 --constraint-rm node.id==w1 wiki && swarm backup recover w1";
      const recovery = `restore wiki from its backup: ${steps}. When its volumes are recovered, even if others are not: swarm service scale wiki=1`;
      const ifDown = `start node w1. If it is lost, ${recovery}`;
      const whole = loss === "removed" ? recovery : ifDown;
      assert.equal(await advice(), ifDown);
      await world.clock.advance(15 * 60_000);
      if (loss === "removed") {
        await world.store.update((tx) => {
          for (const task of world.store.view.task.by("node", "w1")) tx.remove("task", task);
        });
        await world.store.update((tx) => tx.remove("node", tx.view.node.resolve("w1")));
      }
      assert.deepEqual([tasksOf("wiki")[0]?.nodeId, await advice()], ["", whole]);
      await assert.rejects(
        world.recover(),
        errorWith({ code: "failed-precondition", mentions: ["constraint", "swarm task why"] }),
      );

      await change(0, []);
      // Longer than the deadline of an update.
      await world.clock.advance(15 * 60_000);
      await world.recover();
      assert.deepEqual([tasksOf("wiki"), world.rowsOn("m1")], [[], { pages: "row 1" }]);
      await world.addNodes("a1");
      await change(1, []);
      await until(() => tasksOf("wiki")[0]?.status?.state === TaskState.RUNNING);
      assert.deepEqual(
        [tasksOf("wiki")[0]?.volumeNodeId, tasksOf("wiki")[0]?.nodeId],
        ["m1", "m1"],
      );
    });

  describe("restore a set", () => {
    let firstAtMs: number;
    beforeEach(async () => {
      await schedule("db", {});
      await backUp();
      firstAtMs = world.clock.now();
      world.clock.set(60_000);
      write("row 2");
      await backUp();
      write("row 3");
    });
    const rows = () => [world.rowsOn("w1")["data"], world.rowsOn("w1")["wal"]];

    it("takes an older off-site set for a damaged one, unless the user has named a time", async () => {
      await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1" })));
      await setOffsite(
        { repository: "/r", password: "p", env: {} },
        world.modules,
        "m1",
        world.client(),
      );
      await (await world.lead(true)).perform(OFFSITE_RUN, world.client());
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      const files = world.repository.snapshots
        .map(({ file }) => file)
        .filter((one) => one.includes("_wal_"));
      world.repository.damage(({ file }) => file === files.toSorted().at(-1));
      await assert.rejects(restore({ latestMs: world.clock.now() }), /no backup that is sound/);
      await restore({});
      assert.deepEqual(rows(), ["row 1", "row 1"]);
    });

    const db = () => world.store.view.service.resolve("db");
    const scale = (replicas: number) =>
      world.store.update((tx) => {
        const spec = make("ServiceSpec", {
          ...db().spec,
          mode: "replicated",
          replicated: { replicas },
        });
        tx.update("service", { ...db(), spec });
      });

    async function restoreHalf(): Promise<void> {
      world.beforeWork = (_, work) => {
        if (work.kind !== "volume" || work.volume.step !== Step.COMMIT) return;
        if (work.volume.volume?.name === "wal") throw new SwarmError("unavailable", "no answer");
      };
      await assert.rejects(restore(), /no answer/);
      assert.deepEqual(rows(), ["row 2", "row 3"]);
      world.beforeWork = () => {};
    }

    it("the latest, or that of a time, and keep what they replace", async () => {
      await restore();
      assert.deepEqual(
        [rows(), world.rowsOn("w1")["wal.skep-replaced"]],
        [["row 2", "row 2"], "row 3"],
      );
      world.clock.set(1_000);
      await restore({ latestMs: firstAtMs });
      assert.deepEqual(
        [rows(), log],
        [
          ["row 1", "row 1"],
          ["stop", "start", "stop", "start"],
        ],
      );
      await assert.rejects(
        restore({ latestMs: firstAtMs - 1_000 }),
        errorWith({ reason: "no-backup", name: "data", mentions: ["db.1"] }),
      );
    });

    it("or nothing, if one of its files is damaged", async () => {
      const file = world.backupsOn("m1").at(-1)!;
      fs.writeFileSync(file, fs.readFileSync(file, "latin1").replace("row ", "rot "), "latin1");
      await assert.rejects(restore(), errorWith({ reason: "no-sound-backup", name: "wal" }));
      assert.deepEqual([rows(), log], [["row 3", "row 3"], []]);
    });

    it("without starting the replica on a part of it, if the leader is lost between two volumes", async () => {
      world.beforeWork = (_, work) => {
        if (
          work.kind !== "volume" ||
          work.volume.step !== Step.COMMIT ||
          work.volume.volume?.name !== "wal"
        )
          return;
        world.beforeWork = () => {};
        world.clock.set(1_000);
        void world.lead(true);
      };
      world.store.onCommit(() => {
        if (tasksOf("db").length > 0 && log.length > 0) log.push(rows().join());
      });
      await assert.rejects(restore());
      await ended("db", 2);
      assert.equal(operationOf("db")?.phase, Phase.SUCCEEDED);
      assert.deepEqual([...new Set(log)].toSorted(), ["row 2,row 2", "start", "stop"]);
    });

    it("that no backup replaces, or mixes with other data, until the restore has ended", async () => {
      await schedule("db", { keep: 1 });
      const files = world.backupsOn("m1");
      await restoreHalf();
      world.clock.set(1_000);
      await assert.rejects(backUp(), errorWith({ reason: "half-restored", name: "db.1" }));
      assert.deepEqual(world.backupsOn("m1"), files);
    });

    it("of a stopped replica, which stays stopped", async () => {
      await scale(0);
      await until(() => tasksOf("db").length === 0 && log.length > 0);
      await restore();
      assert.deepEqual([rows(), db().holds, tasksOf("db")], [["row 2", "row 2"], [], []]);
    });

    it("or nothing, while another command holds its replica", async () => {
      using _ = world.modules.leases.take(slotLease(db().id, 1), "db.1");
      await world.store.update((tx) =>
        putHolds(tx, [{ serviceId: db().id, slot: 1, nodeId: "w1" }], "held"),
      );
      await until(() => tasksOf("db").length === 0 && log.length > 0);
      await assert.rejects(restore(), errorWith({ reason: "busy", name: "db.1" }));
      assert.deepEqual(rows(), ["row 3", "row 3"]);
    });

    it("or stop nothing, while another command has an idle replica that shares a volume", async () => {
      await world.addService("report", ["data"], ["node.id==nowhere"]);
      await world.claim("w1", "data", ["db", "report"], false);
      using _ = world.modules.leases.take(slotLease("report", 1), "report.1");
      await assert.rejects(restore(), errorWith({ reason: "busy", name: "report.1" }));
      assert.deepEqual([rows(), log], [["row 3", "row 3"], []]);
    });

    it("into volumes that were deleted, and start the replica that waits for them", async () => {
      const spec = make("ClusterSpec", { volumePolicy: VolumePolicy.WAIT });
      await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1", spec })));
      await scale(0);
      await until(() => tasksOf("db").length === 0 && log.length > 0);
      for (const name of ["data", "wal"])
        fs.rmSync(world.path("w1/volumes", name), { recursive: true });
      await world.modules.records.refresh("w1", world.client().signal);
      await scale(1);
      await until(() => tasksOf("db")[0]?.volumeWait);
      await restore();
      assert.deepEqual(
        [rows(), log],
        [
          ["row 2", "row 2"],
          ["stop", "start"],
        ],
      );
    });

    it("of a stopped replica, which cannot be started on a part of it", async () => {
      await scale(0);
      await until(() => tasksOf("db").length === 0 && log.length > 0);
      await restoreHalf();
      await scale(1);
      world.store.onCommit(() => {
        if (tasksOf("db").length > 0) log.push(rows().join());
      });
      await world.clock.advance(30_000);
      await until(() => log.includes("start"));
      assert.deepEqual([...new Set(log)].toSorted(), ["row 2,row 2", "start", "stop"]);
    });

    it("or leave it to a recovery, if the node is lost between two volumes", async () => {
      await world.addNodes("w2");
      await restoreHalf();
      await world.store.update((tx) => {
        const placement = make("Placement", { constraints: ["node.id!=m1"] });
        const task = make("TaskSpec", { ...db().spec?.task, placement });
        tx.update("service", { ...db(), spec: make("ServiceSpec", { ...db().spec, task }) });
      });
      await world.lose("w1");
      await assert.rejects(world.recover(), /volume pages has no backup/);
      assert.deepEqual([tasksOf("db")[0]?.nodeId, world.rowsOn("w2")["wal"]], ["w2", "row 2"]);
    });

    it("but not later, if the user was told that it has failed", async () => {
      world.beforeWork = (_, work) => void (world.raft.isFull ||= work.kind === "volume");
      await assert.rejects(restore());
      world.beforeWork = () => {};
      world.raft.isFull = false;
      fs.mkdirSync(world.path("w1/volumes/data.skep-incoming/_data"), { recursive: true });
      await world.lead(true);
      await until(() => operationOf("db")?.phase === Phase.FAILED);
      assert.equal(fs.existsSync(world.path("w1/volumes/data.skep-incoming")), false);
      assertMentions(operationOf("db")?.error ?? "", "interrupted", "no replica");
      assert.deepEqual(rows(), ["row 3", "row 3"]);
    });

    it("that does not expire while the restore waits for another attempt", async () => {
      await schedule("db", { keep: 1 });
      const files = world.backupsOn("m1");
      const waiting = make("DataOperation", {
        id: "waiting",
        kind: "restore",
        subject: "db",
        serviceId: "db",
        phase: Phase.WAITING,
        untilMs: world.clock.now() + 30_000,
        restore: make("RestoreOperation", { latestMs: world.clock.now() }),
      });
      await world.store.update((tx) => tx.create("dataOperation", waiting));
      world.clock.set(1_000);
      await backUp();
      assert.equal(world.backupsOn("m1").length, files.length + 2);
    });

    it("for a team only if the service is its own", async () => {
      const team = make("Team", {
        id: "red",
        spec: make("TeamSpec", { annotations: make("Annotations", { name: "red" }) }),
      });
      await assert.rejects(restore({}, { team }), { code: "denied" });
      assert.deepEqual(rows(), ["row 3", "row 3"]);
    });
  });
});
