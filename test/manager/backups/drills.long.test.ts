import assert from "node:assert/strict";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { serviceJson } from "../../../api/translate/service.ts";
import { abortable } from "../../../lib/abort.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { runDrillSchedules } from "../../../manager/backups/drill-schedule.ts";
import { drillSpec } from "../../../manager/backups/drill-spec.ts";
import { hasEnded } from "../../../manager/backups/operation-table.ts";
import { OFFSITE_RUN } from "../../../manager/backups/offsite/schedule.ts";
import { setOffsite } from "../../../manager/backups/offsite/settings.ts";
import type { Operations } from "../../../manager/backups/operations.ts";
import { checkService } from "../../../manager/control/validate/service.ts";
import { NodeCalls } from "../../../manager/node-work/node-calls.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  DataOperationPhase as Phase,
  MountType,
  NodeRole,
  VolumeWorkStep as Step,
  type Mount,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { BackupWorld } from "./backup-world.ts";
import { errorWith } from "../../assert-error.ts";

const HOUR_MS = 3_600_000;

const volume = (source: string, more: Fields<Mount> = {}): Mount =>
  make("Mount", { type: MountType.VOLUME, source, target: `/${source}`, ...more });

/** The world keeps volumes as the process runtime does. This renames the runtime in a message. */
function withRuntime<T>(message: T, from: string, to: string): T {
  const text = JSON.stringify(message);
  return text.includes(`"${from}"`) ? JSON.parse(text.replaceAll(`"${from}"`, `"${to}"`)) : message;
}

describe("restore drills", () => {
  let world: BackupWorld;
  let life: AbortController;
  /** The node and the rows that each check has seen. */
  let seen: string[];
  let check: (signal: AbortSignal) => Promise<number>;
  let isOver: boolean;
  let operations: Operations;

  const db = () => world.store.view.service.resolve("db");
  const drills = () =>
    [...world.store.view.dataOperation.all()].filter(({ kind }) => kind === "drill");
  const drill = () => world.ask({ kind: "drillService", drillService: { service: "db" } });
  const scratch = () =>
    ["m1", "w1"]
      .flatMap((id) =>
        fs.existsSync(world.path(id, "volumes")) ? fs.readdirSync(world.path(id, "volumes")) : [],
      )
      .filter((name) => name.startsWith("skep-drill"));
  /** Waits for real disks and programs. Virtual time stands still. */
  const until = async (holds: () => unknown) => {
    while (!holds() && !isOver) await sleep(1);
  };

  async function lead(): Promise<void> {
    life.abort();
    life = new AbortController();
    operations = await world.lead(true);
    const { nodes } = world.modules;
    const ask = nodes.ask.bind(nodes);
    nodes.through = (wrap) =>
      new NodeCalls(
        world.store,
        wrap((id, fields, inputs, signal) => nodes.ask(id, fields, signal, inputs)),
      );
    nodes.ask = async function* (nodeId, fields, signal, inputs) {
      if (fields.kind !== "attach") {
        for await (const output of ask(
          nodeId,
          withRuntime(fields, "docker", "process"),
          signal,
          inputs,
        ))
          yield output.kind === "inventory" ? withRuntime(output, "process", "docker") : output;
        return;
      }
      const { spec } = world.store.view.task.resolve(fields.taskIds?.[0] ?? "");
      assert.ok(spec?.runtime === "container");
      const rows = spec.container.mounts.map(({ source }) =>
        fs.readFileSync(world.path(nodeId, "volumes", source, "_data/rows"), "utf8"),
      );
      seen.push(`${nodeId}: ${rows.join()}`);
      yield { kind: "stderr", stderr: Buffer.from("its words\n") };
      yield { kind: "exit", exit: await check(signal) };
    };
    runDrillSchedules(operations, world.modules, life.signal).catch(() => {});
  }

  function setRule(rule: Fields<VolumeBackup>): Promise<void> {
    const volumeBackup = make("VolumeBackup", { cron: "0 3 1 1 *", ...rule });
    return world.store.update((tx) =>
      tx.update("service", {
        ...db(),
        spec: make("ServiceSpec", { ...db().spec, volumeBackup }),
        backupScheduleSetAtMs: world.clock.now(),
      }),
    );
  }

  async function backUp(rows: string): Promise<void> {
    world.clock.set(1_000);
    for (const name of ["data", "wal"])
      fs.writeFileSync(world.path("w1/volumes", name, "_data/rows"), rows);
    await world.ask({ kind: "backUpService", backUpService: { service: "db", force: false } });
  }

  /** Lets the schedule look after `ms`, and waits for the attempt that it begins, if any. */
  async function look(ms = 0): Promise<void> {
    world.clock.set(ms);
    await world.clock.advance(10_000);
    await until(() =>
      drills().every(({ phase, attempts }) => phase !== Phase.RUNNING && attempts > 0),
    );
  }

  beforeEach(async () => {
    world = new BackupWorld();
    life = new AbortController();
    seen = [];
    check = () => Promise.resolve(0);
    isOver = false;
    await world.addNodes("m1", "w1");
    await lead();
    for (const name of ["data", "wal"]) await world.fill("w1", name, "old");
    const container = make("ContainerSpec", {
      image: "db",
      mounts: [volume("data"), volume("wal")],
    });
    const task = make("TaskSpec", { runtime: "container", container });
    const bridge = make("NetworkSpec", { annotations: { name: "bridge", labels: {} } });
    await world.store.update((tx) => {
      tx.create("network", make("Network", { id: "n1", spec: bridge }));
      tx.create("service", aService("db", { spec: { task } }));
    });
    await until(() => world.store.view.task.by("running", "db").size === 1);
    await setRule({ check: "check" });
  });

  afterEach(async () => {
    isOver = true;
    life.abort();
    await world.close();
  });

  it("follow the first set, a changed check, and a newer set once a day", async () => {
    await look();
    assert.deepEqual(drills(), []);
    await backUp("1");
    await look();
    await backUp("2");
    await look(23 * HOUR_MS);
    assert.deepEqual(seen, ["w1: 1,1"]);
    await look(HOUR_MS);
    await look(48 * HOUR_MS);
    assert.deepEqual(seen, ["w1: 1,1", "w1: 2,2"]);
    await setRule({ check: "another" });
    await look();
    assert.equal(seen.length, 3);
    assert.match(db().drillStatus?.passedSets.join() ?? "", /^db\.1\/\w+$/);
    assert.deepEqual([db().drillStatus?.dueSinceMs, scratch()], [0, []]);
  });

  it("read their set off-site once a week, when its copy is there, and say so", async () => {
    await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1" })));
    await setOffsite(
      { repository: "/r", password: "p", env: {} },
      world.modules,
      "m1",
      world.client(),
    );
    const sources: unknown[] = [];
    for (const [rows, days] of [
      ["1", 0],
      ["2", 1],
      ["3", 1],
      ["4", 7],
    ] as const) {
      world.clock.set(days * 24 * HOUR_MS);
      await backUp(rows);
      await look();
      await operations.perform(OFFSITE_RUN, world.client());
      if (rows === "4") world.repository.damage(({ file }) => file.startsWith("db"));
      await look();
      sources.push(serviceJson(db()).DrillStatus?.WasOffsite ?? false);
    }
    assert.ok([...world.store.view.offsite.all()][0]?.status?.damage);
    assert.deepEqual(sources, [false, true, false, false]);
    assert.deepEqual(
      [seen, db().drillStatus?.failure, scratch()],
      [["w1: 1,1", "w1: 2,2", "w1: 3,3", "w1: 4,4"], null, []],
    );
  });

  it("blame the off-site copy only if the nodes' files pass, until a drill from there does", async () => {
    await world.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1" })));
    const spec = { repository: "/r", password: "p", env: {} };
    await setOffsite(spec, world.modules, "m1", world.client());
    const status = () => serviceJson(db()).DrillStatus ?? assert.fail();
    async function nextDay(...exits: number[]): Promise<void> {
      check = async () => exits.shift() ?? 0;
      world.clock.set(24 * HOUR_MS);
      await backUp("rows");
      await operations.perform(OFFSITE_RUN, world.client());
      await look();
    }
    await nextDay();
    await nextDay(3, 3);
    assert.deepEqual([status().Failure?.ExitCode, status().OffsiteFailure], [3, undefined]);
    await nextDay();
    await nextDay(3, 0);
    assert.equal(status().Failure, undefined);
    assert.match(status().OffsiteFailure ?? "", /^the off-site copy of db\S+ has failed the check/);
    world.repository.before = (call) => {
      if (call === "read") throw new SwarmError("failed-precondition", "/r is forbidden");
    };
    await drill();
    assert.match(status().OffsiteFailure ?? "", /could not be restored$/);
    world.repository.before = () => {};
    await drill();
    assert.deepEqual([status().WasOffsite, status().OffsiteFailure], [true, undefined]);
  });

  it("do not repeat a check that has failed, until there is a newer set", async () => {
    check = () => Promise.resolve(3);
    await backUp("1");
    await look();
    await look(48 * HOUR_MS);
    const { failure, passedAtMs } = db().drillStatus ?? assert.fail();
    assert.deepEqual([failure?.exitCode, failure?.output, passedAtMs], [3, "its words", 0]);
    assert.deepEqual(
      [seen.length, drills().map(({ phase }) => phase), scratch()],
      [1, [Phase.FAILED], []],
    );
    await backUp("2");
    await look();
    check = () => Promise.resolve(0);
    await backUp("3");
    await look();
    assert.deepEqual([seen.length, db().drillStatus?.failure], [3, null]);
  });

  it("remember a failed set through later drills and another check, until it passes", async () => {
    const failedSets = () => serviceJson(db()).DrillStatus?.FailedSets;
    const fail = async (rows: string) => {
      await backUp(rows);
      await assert.rejects(drill(), /has failed its drill/);
      return db().drillStatus?.failure?.set;
    };
    check = () => Promise.resolve(3);
    const sets = [await fail("1"), await fail("2")];
    assert.deepEqual(failedSets(), sets);
    await setRule({ check: "another" });
    assert.deepEqual(failedSets(), sets);
    check = () => Promise.resolve(0);
    await drill();
    assert.deepEqual(failedSets(), sets.slice(0, 1));
  });

  it("have no result, and are tried again, if the check is killed", async () => {
    check = () => Promise.resolve(137);
    await backUp("1");
    await look();
    const { error, failure, passedAtMs, dueSinceMs } = db().drillStatus ?? assert.fail();
    assert.match(error, /was killed/);
    assert.deepEqual([failure, passedAtMs, dueSinceMs > 0], [null, 0, true]);
    check = () => Promise.resolve(0);
    await world.clock.advance(30_000);
    await until(() => drills().every(hasEnded));
    assert.deepEqual(
      drills().map(({ phase, attempts }) => [phase, attempts]),
      [[Phase.SUCCEEDED, 2]],
    );
    assert.equal(db().drillStatus?.error, "");
  });

  it("use the other copy of a damaged file, and fail rather than take an older set", async () => {
    await backUp("1");
    await backUp("2");
    const damage = (nodeId: string) => fs.truncateSync(world.backupsOn(nodeId).at(-1) ?? "", 1_024);
    await world.addNodes("m2");
    await backUp("3");
    damage("m1");
    await drill();
    assert.deepEqual(seen, ["w1: 3,3"]);
    damage("m2");
    await assert.rejects(
      drill(),
      errorWith({ reason: "drill-failed", mentions: ["db.1/wal/", "damaged"] }),
    );
    assert.deepEqual([seen.length, scratch()], [1, []]);
  });

  it("never get the backups of other data that had the same names", async () => {
    await backUp("rows of another team");
    await world.store.update((tx) => {
      for (const copy of tx.view.volumeCopy.all())
        tx.update("volumeCopy", { ...copy, dataId: `new ${copy.name}` });
    });
    await assert.rejects(drill(), /volume data has no backup/);
    assert.deepEqual(seen, []);
  });

  it("have no result while the node with the latest set is down", async () => {
    await backUp("1");
    await world.lose("m1");
    await assert.rejects(drill(), /node m1 is not ready/);
    assert.deepEqual([db().drillStatus?.passedAtMs, db().drillStatus?.failure], [0, null]);
  });

  it("go to a node that stores the set if the replica's lacks room for it and a reserve", async () => {
    await backUp("1");
    const full = new Set(["w1"]);
    world.beforeWork = (nodeId, work) => {
      const isLarge = work.kind === "volume" && work.volume.neededBytes > 256 * 2 ** 20;
      if (isLarge && work.volume.step === Step.PREPARE && full.has(nodeId))
        throw new SwarmError("exhausted", "it is full");
    };
    await drill();
    full.add("m1");
    await assert.rejects(drill(), /no node has room .* node w1: it is full; node m1: it is full/);
    assert.deepEqual([seen, scratch()], [["m1: 1,1"], []]);
  });

  it("go to no node that may not run another service of the volume", async () => {
    await world.store.update((tx) =>
      tx.update("node", { ...tx.view.node.resolve("m1"), role: NodeRole.WORKER }),
    );
    await backUp("1");
    await world.addService("vault", [], ["node.id==w1"]);
    await world.store.update((tx) => {
      const vault = tx.view.service.resolve("vault");
      const task = { ...db().spec!.task!, placement: vault.spec!.task!.placement };
      tx.update("service", { ...vault, spec: { ...vault.spec!, task } });
    });
    await until(() => world.store.view.task.by("running", "vault").size === 1);
    world.beforeWork = (nodeId, work) => {
      if (nodeId === "w1" && work.kind === "volume" && work.volume.step === Step.PREPARE)
        throw new SwarmError("exhausted", "it is full");
    };
    await assert.rejects(drill(), /node w1: it is full/);
    assert.deepEqual([seen, scratch()], [[], []]);
  });

  it("are made again by a new leader, which removes what the last one has left, and nothing else", async () => {
    check = (signal) => abortable(new Promise(() => {}), signal);
    await backUp("1");
    await world.fill("w1", "skep-drill-notes", "mine");
    await world.clock.advance(10_000);
    await until(() => seen.length === 1);
    await world.modules.records.refresh("w1", life.signal);
    await world.clock.advance(10_000);
    await backUp("2");
    const during = scratch();
    world.beforeWork = () => Promise.reject(new SwarmError("not-leader", "it has gone"));
    const leading = lead();
    check = () => Promise.resolve(0);
    await leading;
    world.beforeWork = () => {};
    assert.deepEqual(scratch(), during);
    await until(() => drills().every(hasEnded));
    await look();
    await until(() => scratch().length === 1);
    assert.deepEqual([seen, scratch()], [["w1: 1,1", "w1: 2,2"], ["skep-drill-notes"]]);
    assert.deepEqual([...world.store.view.service.all()], [db()]);
  });
});

describe("the task of a drill", () => {
  const bind = (source: string, readOnly = false) =>
    make("Mount", { type: MountType.BIND, source, target: source, readOnly });
  const driver = (options: Record<string, string>) => ({
    volume: make("MountVolumeOptions", { driver: { name: "local", options } }),
  });
  const volumeBackup = make("VolumeBackup", { cron: "0 3 * * *", check: "check" });

  it("has no way to live data, to a network or to the node", () => {
    const container = make("ContainerSpec", {
      privileged: true,
      devices: ["/dev/sda"],
      hostNamespaces: ["pid", "ipc"],
      preStop: [make("Hook", { command: ["tell"] })],
      mounts: [
        volume("data", driver({ type: "none", o: "bind", device: "/srv/data" })),
        volume("share", driver({ type: "nfs" })),
        volume("csi", { type: MountType.CLUSTER }),
        bind("/srv/wal"),
        bind("/var/run/docker.sock", true),
        bind("/srv/db.conf"),
        { ...bind("/srv/journal"), target: "/db/logs" },
        bind("/srv/words", true),
      ],
    });
    const task = make("TaskSpec", {
      runtime: "container",
      container,
      dataTargets: ["/db/logs"],
      sidecars: [make("ExtraContainer", { name: "proxy" })],
      networks: [make("NetworkAttachmentConfig", { target: "n2", nodeNetwork: "host" })],
    });
    const endpoint = make("EndpointSpec", { ports: [make("PortConfig", { targetPort: 80 })] });
    const volumes = new Map([["data", "scratch"]]);
    const site = { id: "d1", nodeId: "w1", slot: 1, home: undefined, volumes, bridgeId: "n1" };
    const spec = drillSpec(aService("db", { spec: { task, endpoint, volumeBackup } }), site);
    assert.ok(spec.task?.runtime === "container");
    const { mounts, command, privileged, devices, hostNamespaces, preStop } = spec.task.container;
    assert.deepEqual(
      mounts.map((one) => [one.source, one.readOnly, one.volume?.driver ?? null]),
      [
        ["scratch", false, null],
        ["/srv/words", true, null],
      ],
    );
    assert.deepEqual(command, ["sh", "-c", "check"]);
    assert.deepEqual(
      spec.task.networks.map(({ nodeNetwork }) => nodeNetwork),
      ["none"],
    );
    assert.deepEqual(
      [devices, hostNamespaces, preStop, spec.task.sidecars, spec.endpoint?.ports].flat(),
      [],
    );
    assert.deepEqual([privileged, spec.volumeBackup], [false, null]);
  });

  it("cannot be a process", () => {
    const process = make("ProcessSpec", { command: ["db"], mounts: [volume("data")] });
    const task = make("TaskSpec", { runtime: "process", process });
    const { spec } = aService("db", { spec: { task, volumeBackup } });
    assert.throws(() => checkService(spec), /skep.backup.check needs a container/);
  });
});
