import assert from "node:assert/strict";
import fs from "node:fs";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { parseBackupId } from "../../../contract/backup-id.ts";
import { chooseIntactState, markWhole, saveNote } from "../../../contract/offsite/entries.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { chooseState, statesAmong } from "../../../contract/offsite/snapshots.ts";
import {
  findBackups,
  listBackups,
  readCatalog,
  removeBackup,
} from "../../../manager/backups/catalog.ts";
import type { Operations } from "../../../manager/backups/operations.ts";
import type { Attempt } from "../../../manager/backups/attempt.ts";
import {
  backupLabel,
  backupsAmong,
  readCopy,
  requireSite,
} from "../../../manager/backups/offsite/copies.ts";
import { copyOffsite } from "../../../manager/backups/offsite/copy-run.ts";
import type { Transaction } from "../../../manager/store/transaction.ts";
import {
  copyNow,
  dueCopies,
  isRunDue,
  OFFSITE_RUN,
} from "../../../manager/backups/offsite/schedule.ts";
import { setOffsite } from "../../../manager/backups/offsite/settings.ts";
import type { Client } from "../../../manager/node-work/client.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  DataOperationPhase as Phase,
  type DataOperation,
  type Offsite,
} from "../../../proto/generated.ts";
import { unmarkedToKeep } from "../../../manager/backups/offsite/unmarked.ts";
import { setsToCopy } from "../../../manager/backups/offsite/plan.ts";
import { setOf } from "../../../model/backup-sets.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { MemoryRepository } from "../../fakes/repository.ts";
import { BackupWorld } from "./backup-world.ts";
import { assertMentions, errorWith } from "../../assert-error.ts";

const SPEC = { repository: "/srv/repository", password: "sesame", env: {} };
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

describe("off-site copies", () => {
  let world: BackupWorld;
  let operations: Operations;

  const offsite = () => [...world.store.view.offsite.all()][0] ?? assert.fail("it is not set");
  const change = (fields: Partial<Offsite>) =>
    world.store.update((tx) => tx.update("offsite", { ...offsite(), ...fields }));
  const copy = () => copyNow(operations, world.modules, world.client());
  const copies = () =>
    backupsAmong(world.repository.entries)
      .map(({ id }) => id)
      .sort();
  const onNodes = () => world.backupsOn("m1").map((file) => file.split("/volumes/").at(-1));
  /** The off-site copies that users are shown. */
  async function listed(): Promise<readonly string[]> {
    const ids: string[] = [];
    const send: Client["send"] = async (output) => {
      if (output.kind === "inventory")
        ids.push(
          ...output.inventory.backups.flatMap(({ id, nodeId }) =>
            nodeId === "off-site" ? id : [],
          ),
        );
    };
    await listBackups("", world.modules, { ...world.client(), send });
    return ids.sort();
  }
  /** Damages the copy of a backup, and lets the next check become due. */
  function damage(id = ""): void {
    world.repository.damage(({ file }) => file === id.replaceAll("/", "_"));
    world.clock.set(DAY_MS);
  }
  const unreadable = () => Object.values(offsite().status?.damage?.unreadable ?? {}).sort();
  const failAt = (call: string, nth = 1) => {
    let count = 0;
    world.repository.before = (one) => {
      if (one === call && ++count === nth)
        throw new SwarmError("failed-precondition", "the storage is down");
    };
  };
  async function backUp(rows: string): Promise<void> {
    for (const name of ["data", "wal"]) await world.fill("w1", name, rows, "db");
    await world.backUp("db", "w1", ["data", "wal"]);
  }

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "w1", "w2");
    await world.addService("db", ["data", "wal"]);
    await world.store.update((tx) => {
      const service = tx.view.service.resolve("db");
      const volumeBackup = make("VolumeBackup", { cron: "0 3 * * *", keep: 2 });
      tx.update("service", {
        ...service,
        spec: make("ServiceSpec", { ...service.spec, volumeBackup }),
      });
      const spec = make("ClusterSpec", { offsiteMinAgeNs: { value: 0 } });
      tx.create("cluster", make("Cluster", { id: "c1", spec }));
    });
    operations = await world.lead();
    await setOffsite(SPEC, world.modules, "m1", world.client());
    await backUp("first");
  });
  afterEach(() => world.close());

  it("have the state and the kept sets, each once", async () => {
    for (const rows of ["second", "third"]) {
      await copy();
      await backUp(rows);
    }
    await copy();
    assert.equal(copies().length, 4);
    assert.deepEqual(copies(), onNodes());
    const before = backupsAmong(world.repository.entries);
    await copy();
    assert.deepEqual(backupsAmong(world.repository.entries), before);
    // The latest three, and the last of the day before.
    assert.equal(statesAmong(world.repository.entries).length, 4);
    assert.equal(offsite().status?.copiedAtMs, world.clock.now());
  });

  describe("with the default minimum age", () => {
    beforeEach(() =>
      world.store.update((tx) =>
        tx.update("cluster", { ...tx.view.cluster.get("c1")!, spec: make("ClusterSpec") }),
      ),
    );

    it("outlast their sets on the nodes by a week, as do the states", async () => {
      for (const rows of ["second", "third", "fourth"]) {
        await copy();
        await backUp(rows);
      }
      await copy();
      await copy();
      assert.deepEqual([copies().length, onNodes().length], [8, 4]);
      assert.equal(statesAmong(world.repository.entries).length, 5);
      world.clock.set(7 * 24 * HOUR_MS);
      await copy();
      assert.deepEqual(copies(), onNodes());
    });

    it("are deleted only if they are named", async () => {
      await copy();
      const id = copies()[0]?.replace(/\/data|\.tar/g, "") ?? "";
      await removeBackup({ id, node: "" }, world.modules, world.client());
      assert.deepEqual([copies().length, onNodes()], [2, []]);
      await removeBackup({ id, node: "off-site" }, world.modules, world.client());
      assert.deepEqual(copies(), []);
    });
  });

  describe("with a wrong clock", () => {
    const states = () => statesAmong(world.repository.entries);
    const shiftClock = (byMs: number) => {
      const now = world.clock.now.bind(world.clock);
      world.clock.now = () => now() + byMs;
    };

    it("keep the states of earlier days while the leader is weeks behind", async () => {
      for (let day = 0; day < 5; day++) {
        shiftClock(24 * HOUR_MS);
        await copy();
      }
      const before = states();
      shiftClock(-21 * 24 * HOUR_MS);
      await copy();
      const [newest, ...older] = states();
      assert.deepEqual(older, before);
      assert.equal(newest?.takenAtMs, world.clock.now());
    });

    it("restore the state that was copied last, after the leader was years ahead", async () => {
      shiftClock(1_000 * 24 * HOUR_MS);
      await copy();
      shiftClock(-1_000 * 24 * HOUR_MS);
      await copy();
      assert.equal(chooseState(states(), "").takenAtMs, world.clock.now());
    });

    it("include the latest set, although it is dated in the leader's future", async () => {
      await backUp("second");
      await copy();
      await backUp("third");
      await world.store.update((tx) => {
        const backupStatus = make("BackupStatus", { madeAtMs: world.clock.now() });
        tx.update("service", { ...tx.view.service.resolve("db"), backupStatus });
      });
      const latestMs = parseBackupId(onNodes().at(-1) ?? "")?.madeAtMs ?? assert.fail();
      shiftClock(latestMs - 1 - world.clock.now());
      await copy();
      assert.deepEqual(copies(), onNodes());
    });
  });

  it("stay when the nodes lose their files, and recover an encrypted set without its passphrase", async () => {
    world.passphrase = "local";
    await backUp("second");
    await copy();
    world.passphrase = undefined;
    fs.rmSync(world.path("m1/backups"), { recursive: true });
    await world.lose("w1");
    await copy();
    assert.equal(copies().length, 4);
    await world.recover({ to: "w2" });
    assert.deepEqual(world.rowsOn("w2"), { data: "second", wal: "second" });
  });

  it("never count a part of a set, delete nothing for it, and clean it up", async () => {
    await backUp("second");
    await copy();
    const [before, { status }] = [copies(), offsite()];
    await backUp("third");
    // The state, its marker, the first volume, and then the second.
    failAt("save", 4);
    await assert.rejects(copy(), /node m1: the storage is down/);
    assert.deepEqual(copies(), before);
    assert.deepEqual(offsite().status, { ...status, error: "node m1: the storage is down" });
    await copy();
    assert.deepEqual(copies(), onNodes());
    assert.ok(world.repository.entries.every(({ kind }) => kind !== "incomplete"));
    assert.equal(offsite().status?.error, "");
  });

  it("leave out a set that is damaged on its nodes, once there is a later one", async () => {
    await backUp("second");
    const { backups } = await readCatalog(world.modules, "", world.client().signal);
    const [first, second] = new Set(backups.map(setOf).toSorted());
    const wantedWith = (damaged?: string) => {
      const files = backups.map((one) => ({ ...one, damage: setOf(one) === damaged ? "x" : "" }));
      const sets = setsToCopy(world.store.view, files, [], world.clock.now());
      return sets.map((set) => setOf(set[0]![0]!));
    };
    assert.deepEqual([wantedWith(first), wantedWith(second)], [[second], [second, first]]);
  });

  for (const replicas of [1, 2])
    it(`count as whole in a restored swarm only with the last set of each replica: 1 of ${replicas}`, async () => {
      await copy();
      await world.store.update((tx) => {
        const service = tx.view.service.resolve("db");
        const mode = { mode: "replicated", replicated: { replicas } } as const;
        const spec = make("ServiceSpec", { ...service.spec, ...mode });
        const backupStatus = make("BackupStatus", { madeAtMs: world.clock.now() });
        tx.update("service", { ...service, spec, backupStatus });
        const data = world.copy("w1", "data");
        const claims = data.claims.map((claim) => ({ ...claim, slot: 2 }));
        if (replicas === 2)
          tx.create("volumeCopy", { ...data, id: copyId("w2", data), nodeId: "w2", claims });
      });
      await change({ restoredAtMs: [world.clock.now()], isRestoring: true, status: null });
      await setOffsite(SPEC, world.modules, "m1", world.client());
      assert.equal(offsite().status?.copiedAtMs !== 0, replicas === 1);
    });

  describe("that have lost their marker", () => {
    const unmarked = () => world.repository.entries.filter(({ kind }) => kind === "incomplete");
    beforeEach(async () => {
      await copy();
      world.repository.snapshots.pop();
      assert.equal(unmarked().length, 2);
    });

    it("are replaced if a node has them", async () => {
      await copy();
      assert.deepEqual([unmarked(), copies()], [[], onNodes()]);
    });

    it("are named, and stay until they expire, if no node has them", async () => {
      const before = unmarked();
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      await backUp("second");
      await copy();
      assert.deepEqual(unmarked(), before);
      assert.ok(world.told.some(({ message }) => /has no marker/.test(message ?? "")));
      await backUp("third");
      await copy();
      assert.deepEqual(unmarked(), []);
    });

    for (const isDamaged of [true, false])
      it(`are not displaced by later ones that are ${isDamaged ? "damaged" : "unmarked too"}`, async () => {
        const older = unmarked();
        fs.rmSync(world.path("m1/backups"), { recursive: true });
        for (const rows of ["second", "third"]) await backUp(rows);
        await copy();
        const later = world.repository.entries.filter(({ file }) => file.startsWith("db"));
        const all = [
          ...older,
          ...later.map((one) => ({ ...one, kind: "incomplete" as const, about: {} })),
        ];
        const unreadable = new Set(isDamaged ? later.map(({ id }) => id) : []);
        const kept = unmarkedToKeep(world.store.view, all, unreadable, world.clock.now());
        assert.deepEqual(
          kept.map(({ id }) => id),
          all.map(({ id }) => id),
        );
      });

    it("all stay if they claim the same backup, since any one may be the whole one", () => {
      const all = ["a", "b", "c"].flatMap((attempt) =>
        unmarked().map((one) => ({ ...one, id: attempt + one.id })),
      );
      const kept = unmarkedToKeep(world.store.view, all, new Set(), world.clock.now());
      assert.deepEqual(new Set(kept.map(({ id }) => id)), new Set(all.map(({ id }) => id)));
    });

    it("outlast the repair of other damage", async () => {
      const before = unmarked();
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      damage("swarm.backup");
      await copy();
      assert.deepEqual(unmarked(), before);
    });

    for (const canSalvage of [true, false])
      it(`stay and are named if they are damaged too, with ${canSalvage ? "a new" : "an old"} restic`, async () => {
        world.repository.canSalvage = canSalvage;
        const before = unmarked();
        const [id] = onNodes();
        fs.rmSync(world.path("m1/backups"), { recursive: true });
        damage(id);
        for (const _ of [1, 2]) await assert.rejects(copy(), /still damaged/);
        assert.deepEqual(unmarked(), before);
        const bad = before.find(({ file }) => file === id?.replaceAll("/", "_")) ?? assert.fail();
        assert.deepEqual(unreadable(), [`${id} (snapshot ${bad.id})`]);
        await world.repository.forget([bad.id]);
        await copy();
        assert.equal(offsite().status?.damage, null);
      });

    it("are replaced if they are damaged too, and a node has them", async () => {
      damage(onNodes()[0]);
      await copy();
      assert.deepEqual([unmarked(), offsite().status?.damage], [[], null]);
      assert.deepEqual(new Set(await listed()), new Set(onNodes()));
    });
  });

  describe("of which restic cannot list all", () => {
    const warnings = () => world.told.map(({ message }) => message).join();
    beforeEach(async () => {
      await copy();
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      await world.lose("w1");
    });

    it("are recovered with a warning", async () => {
      world.repository.skipped = new SwarmError("invalid", "a file is damaged");
      await world.recover({ to: "w2" });
      assert.deepEqual(world.rowsOn("w2"), { data: "first", wal: "first" });
      assertMentions(warnings(), "newer backups", "a part", "off-site");
    });

    it("are not called missing", async () => {
      world.repository.before = () => Promise.reject(new SwarmError("deadline", "no answer"));
      await assert.rejects(
        world.recover({ to: "w2" }),
        errorWith({
          code: "failed-precondition",
          mentions: ["volume data", "off-site", "no answer"],
        }),
      );
    });

    it("give a state only with a warning, and after a passing failure only if it is named", async () => {
      const said: string[] = [];
      const choose = (id: string) =>
        chooseIntactState(world.repository, id, (one) => said.push(one), world.client().signal);
      world.repository.skipped = new SwarmError("invalid", "a file is damaged");
      const { id } = await choose("");
      world.repository.skipped = new SwarmError("failed-precondition", "timeout");
      await assert.rejects(
        choose(""),
        errorWith({ code: "failed-precondition", mentions: ["timeout", "--snapshot"] }),
      );
      await choose(id);
      assert.match(said.join(), /may be newer.*is damaged,There may be newer.*timeout/);
    });
  });

  it("leave out a damaged set, say so, and copy the others", async () => {
    await backUp("second");
    fs.appendFileSync(world.backupsOn("m1").at(-1) ?? "", "damage");
    await assert.rejects(copy(), /backup db\.1\/wal\/\w+\.tar cannot be read/);
    assert.deepEqual(copies(), [onNodes()[0], onNodes()[2]]);
    assert.equal(offsite().status?.copiedAtMs, 0);
  });

  it("name a service whose latest set is neither on a node nor off-site", async () => {
    const lackingWith = async (backupId = "") => {
      await world.store.update((tx) => {
        const backupStatus = make("BackupStatus", {
          keepers: { 1: { nodeIds: [], backupId } },
        });
        tx.update("service", { ...tx.view.service.resolve("db"), backupStatus });
      });
      await copy();
      return offsite().status?.lackingServiceIds;
    };
    const [id] = onNodes();
    assert.deepEqual(await lackingWith(id), []);
    await removeBackup({ id: id!, node: "off-site" }, world.modules, world.client());
    assert.deepEqual(offsite().status?.lackingServiceIds, ["db"]);
    assert.deepEqual(await lackingWith(id), []);
    for (const file of world.backupsOn("m1")) fs.rmSync(file);
    assert.deepEqual(await lackingWith(id), []);
    assert.deepEqual(await lackingWith("db.1/data/20990101T000000Z.tar"), ["db"]);
  });

  it("are not called whole while the latest backup is on a node that is down", async () => {
    await world.store.update((tx) => {
      const backupStatus = make("BackupStatus", { madeAtMs: world.clock.now() });
      tx.update("service", { ...tx.view.service.resolve("db"), backupStatus });
    });
    await world.lose("m1");
    await assert.rejects(
      copy(),
      errorWith({ code: "failed-precondition", mentions: ["service db", "m1 is not ready"] }),
    );
  });

  it("of the original swarm do not expire through a restored one, whose own the original never reads", async () => {
    await copy();
    const original = world.repository.snapshots.map(({ id }) => id);
    await change({ restoredAtMs: [world.clock.now()] });
    for (const rows of ["a", "b", "c", "d"]) {
      await backUp(rows);
      await copy();
    }
    assert.deepEqual(world.repository.snapshots.map(({ id }) => id).slice(0, 5), original);
    assert.equal(copies().length, 6);
    await change({ restoredAtMs: [], inherited: [] });
    const { backups } = await findBackups(world.modules, "db", world.client().signal);
    assert.equal(backups.filter(({ nodeId }) => nodeId === "off-site").length, 2);
  });

  it("that the original makes after a restore are neither read nor deleted by the restored swarm", async () => {
    await copy();
    const inherited = copies();
    await change({ restoredAtMs: [1] });
    assert.deepEqual(await listed(), inherited);
    const restored = offsite();
    await change({ restoredAtMs: [], inherited: [] });
    await backUp("later");
    await copy();
    await change({ restoredAtMs: [1], inherited: restored.inherited });
    assert.deepEqual(await listed(), inherited);
    const id = copies().find((one) => !inherited.includes(one)) ?? assert.fail();
    await assert.rejects(removeBackup({ id, node: "off-site" }, world.modules, world.client()), {
      code: "not-found",
    });
  });

  it("are read in 28 parts if they are large, and no part is left out after a failure", async () => {
    world.repository.packCount = 1_000;
    for (let day = 0; day < 30; day++) {
      if (day === 3) failAt("check");
      await (day === 3 ? assert.rejects(copy(), /storage is down/) : copy());
      world.clock.set(DAY_MS);
    }
    const expected = Array.from({ length: 29 }, (_, at) => ({ number: (at % 28) + 1, count: 28 }));
    assert.deepEqual(world.repository.parts, expected);
  });

  describe("in an append-only repository", () => {
    beforeEach(() => void (world.repository.isAppendOnly = true));

    it("succeed, and are made once, also after an admin has deleted the expired ones", async () => {
      await copy();
      assert.equal(offsite().status?.isAppendOnly, true);
      // The state and its marker were there when the sets were chosen.
      assert.equal(offsite().status?.snapshotCount, 2);
      const first = backupsAmong(world.repository.entries);
      for (const rows of ["second", "third", "fourth"]) {
        world.clock.set(30 * DAY_MS);
        await backUp(rows);
        await copy();
      }
      assert.deepEqual([copies().length, offsite().status?.error], [8, ""]);
      world.repository.snapshots = world.repository.snapshots.filter(
        ({ id }) => !first.some((one) => one.snapshotId === id),
      );
      await copy();
      assert.equal(copies().length, 6);
      world.repository.isAppendOnly = false;
      await copy();
      assert.deepEqual([copies(), offsite().status?.isAppendOnly], [onNodes(), false]);
    });

    it("are due only every four hours while nothing happens", async () => {
      const isDue = () => [...dueCopies(operations.table.all(), world.modules)].length > 0;
      await world.clock.advance(1_000);
      await copy();
      await world.clock.advance(3 * HOUR_MS);
      assert.ok(!isDue());
      await world.clock.advance(HOUR_MS);
      assert.ok(isDue());
    });

    it("are not reported as deleted", async () => {
      await copy();
      await assert.rejects(
        removeBackup({ id: copies()[0] ?? "", node: "off-site" }, world.modules, world.client()),
        errorWith({ reason: "append-only", mentions: [".tar stays"] }),
      );
    });

    it("stay marked as damaged until an admin has repaired it, and are then made again", async () => {
      await copy();
      damage(copies()[0]);
      for (const _ of [1, 2]) await assert.rejects(copy(), /still damaged/);
      assert.deepEqual(
        [copies().length, unreadable(), await listed()],
        [2, [copies()[0]], [copies()[1]]],
      );
      await adminRepairs();
      await copy();
      assert.deepEqual(
        [offsite().status?.damage, new Set(await listed())],
        [null, new Set(onNodes())],
      );
    });

    async function adminRepairs(): Promise<void> {
      world.repository.isAppendOnly = false;
      await world.repository.repair();
      world.repository.isAppendOnly = true;
    }
  });

  describe("that are damaged", () => {
    /** A scheduled run, without its retries. */
    function copyUnattended(): Promise<void> {
      const state = { backUp: async () => Readable.from([Buffer.from("state")]), prove: buffer };
      const taskAccess = { open: () => assert.fail() };
      const record = (also: (tx: Transaction) => void) => world.store.update(also);
      const attempt = { ...world.client(), hasClient: false, record } as unknown as Attempt;
      return copyOffsite({ ...world.modules, nodeId: "m1", state, taskAccess }, attempt);
    }

    it("are made again and proved", async () => {
      await copy();
      world.repository.damage(() => true);
      await copy();
      const { damage: left, repairedAtMs } = offsite().status ?? assert.fail();
      assert.deepEqual([left, repairedAtMs], [null, world.clock.now()]);
      assert.deepEqual(new Set(await listed()), new Set(onNodes()));
      assert.equal(await world.repository.check({ number: 1, count: 1 }), undefined);
    });

    it("are located over several runs, which read all data and each snapshot once", async () => {
      for (const _ of [1, 2, 3]) await copy();
      const { repository } = world;
      const isIntact = repository.isIntact.bind(repository);
      const [slow] = backupsAmong(repository.entries);
      let reads = 0;
      repository.isIntact = (saved) => {
        if (saved.id === slow?.snapshotId && ++reads === 1) world.clock.set(HOUR_MS);
        return isIntact(saved);
      };
      damage(copies().find((id) => id !== slow?.id));
      repository.parts.length = 0;
      await assert.rejects(copy(), /still damaged/);
      assert.equal(offsite().status?.damage?.isSurveyed, false);
      await copy();
      // The second check proves the repair.
      assert.deepEqual([offsite().status?.damage, reads, repository.parts.length], [null, 1, 2]);
    });

    it("are not read as stalled transfers after they were made again", async () => {
      await copy();
      damage(copies()[0]);
      const { repository } = world;
      const isIntact = repository.isIntact.bind(repository);
      const twinId = () => backupsAmong(repository.entries)[2]?.snapshotId;
      repository.isIntact = async (saved) => {
        if (saved.id === twinId()) await world.clock.advance(31 * 60_000);
        return isIntact(saved);
      };
      await copy();
      assert.equal(offsite().status?.damage, null);
    });

    it("do not have all data read again while nothing changes", async () => {
      world.repository.packCount = 1_000;
      await copy();
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      damage(copies()[0]);
      await assert.rejects(copy(), /still damaged/);
      world.repository.parts.length = 0;
      world.clock.set(DAY_MS);
      for (const _ of [1, 2]) await assert.rejects(copyUnattended(), /still damaged/);
      assert.deepEqual(world.repository.parts, [{ number: 1, count: 28 }]);
    });

    it("are looked for once a day if a copy keeps failing, but no check does", async () => {
      world.repository.before = (call) => {
        if (call === "read") throw new SwarmError("invalid", "the cache is wrong");
      };
      for (const _ of [1, 2, 3]) await assert.rejects(copyUnattended(), /cache is wrong/);
      assert.equal(world.repository.parts.length, 1);
    });

    it("include a tree that restic finds whole, but that cannot be restored", async () => {
      const { repository } = world;
      const { writer } = requireSite(world.modules);
      const { signal } = world.client();
      await copy();
      const [file = assert.fail()] = backupsAmong(repository.entries);
      const label = { ...backupLabel(writer, file, { tree: true }), file: "headers.gz" };
      await repository.forget([file.snapshotId]);
      const { id } = await saveNote(repository, label, "not a list", signal);
      await markWhole({ repository, writer }, [{ id }], signal);
      const tree = { ...file, snapshotId: id, isTreeCopy: true };
      await assert.rejects(buffer(readCopy(world.modules, tree, signal)), { code: "invalid" });
      assert.deepEqual(unreadable(), [file.id]);
      await copy();
      assert.ok(!repository.snapshots.some((one) => one.id === id));
      assert.deepEqual([offsite().status?.damage, await listed()], [null, onNodes()]);
    });

    it("are repaired at once if pruning meets the damage, and the check has not", async () => {
      await copy();
      world.clock.set(DAY_MS);
      world.repository.before = (call) => {
        if (call !== "prune") return;
        world.repository.before = () => {};
        world.repository.damage(({ file }) => file.startsWith("db."));
        throw new SwarmError("invalid", "the off-site repository is damaged");
      };
      await copy();
      const { damage: left, repairedAtMs } = offsite().status ?? assert.fail();
      assert.deepEqual([left, repairedAtMs], [null, world.clock.now()]);
    });

    it("are named and kept if no node has them, and replace no good one", async () => {
      await copy();
      const good = copies();
      await backUp("second");
      await copy();
      const bad = copies().filter((id) => !good.includes(id));
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      for (const id of bad) damage(id);
      await assert.rejects(copy(), /still damaged/);
      world.clock.set(30 * DAY_MS);
      await backUp("third");
      await assert.rejects(copy(), /still damaged/);
      assert.deepEqual(
        [unreadable(), await listed()],
        [bad, [...good, ...onNodes().map(String)].sort()],
      );
      for (const id of bad)
        await removeBackup({ id, node: "off-site" }, world.modules, world.client());
      await copy();
      assert.equal(offsite().status?.damage, null);
    });

    it("are never deleted for restic 0.14, and are repaired by a later one", async () => {
      world.repository.canSalvage = false;
      await copy();
      const first = backupsAmong(world.repository.entries);
      world.repository.damage(({ file }) => file.endsWith(".tar"));
      for (const rows of ["second", "third", "fourth"]) {
        world.clock.set(30 * DAY_MS);
        await assert.rejects(copy(), /still damaged/);
        await backUp(rows);
        world.repository.before = () =>
          world.repository.damage(({ file }) => file.endsWith(".tar"));
      }
      await assert.rejects(copy(), /still damaged/);
      assert.deepEqual(backupsAmong(world.repository.entries).slice(0, 2), first);
      assert.ok(world.told.some(({ message }) => /Install restic 0.17/.test(message ?? "")));
      world.repository.before = () => {};
      world.repository.canSalvage = true;
      await assert.rejects(copy(), /still damaged/); // no node has the first sets
      await copy();
      assert.equal(offsite().status?.damage, null);
      assert.deepEqual(new Set(await listed()), new Set(onNodes()));
    });

    for (const repository of ["/srv/other", SPEC.repository])
      it(`stay reported for restic 0.14 until a new repository is made at ${repository}`, async () => {
        Object.assign(world.repository, { canSalvage: false, packCount: 1_000 });
        await copy();
        damage(copies()[0]);
        await assert.rejects(copy(), /still damaged/);
        // The following days read other parts, which are sound.
        world.repository.check = async () => undefined;
        world.clock.set(DAY_MS);
        await assert.rejects(copyUnattended(), /still damaged/);
        Object.assign(world, { repository: new MemoryRepository() });
        world.repository.before = (call) => {
          if (call === "open") throw new SwarmError("not-found", "there is none");
          world.repository.before = () => {};
        };
        await setOffsite({ ...SPEC, repository }, world.modules, "m1", world.client());
        assert.deepEqual([offsite().status?.damage, offsite().status?.copiedAtMs], [null, 0]);
        await copy();
        assert.deepEqual(await listed(), onNodes());
      });

    it("give way to an older set in a recovery, which reports the damage", async () => {
      await backUp("second");
      await copy();
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      damage(copies().at(-1));
      await world.lose("w1");
      await world.recover({ to: "w2" });
      assert.deepEqual(world.rowsOn("w2"), { data: "first", wal: "first" });
      assert.ok(
        world.told.some(({ message }) => /on off-site cannot be used.*damaged/.test(message ?? "")),
      );
      assert.match(offsite().status?.damage?.cause ?? "", /cannot be read/);
    });

    it("stay reported when the restore of a swarm that has met them ends", async () => {
      await backUp("second");
      await copy();
      fs.rmSync(world.path("m1/backups"), { recursive: true });
      damage(copies().at(-1));
      await change({ restoredAtMs: [world.clock.now()], isRestoring: true, status: null });
      await world.lose("w1");
      await world.recover({ to: "w2" });
      await setOffsite(SPEC, world.modules, "m1", world.client());
      assert.match(offsite().status?.damage?.cause ?? "", /cannot be read/);
    });

    it("give way to an older state, unless the user has named one", async () => {
      for (const _ of [1, 2]) await copy();
      const [newest, older] = statesAmong(world.repository.entries);
      world.repository.isIntact = async ({ id }) => id !== newest?.id;
      const warnings: string[] = [];
      const choose = (id: string) =>
        chooseIntactState(world.repository, id, (one) => warnings.push(one), world.client().signal);
      assert.equal((await choose("")).id, older?.id);
      assert.match(warnings.join(), /is damaged/);
      await assert.rejects(choose(newest?.id ?? ""), /that state cannot be read/);
    });
  });

  it("from before a restore are deleted only if they are named", async () => {
    await copy();
    // The writer decides, although the restoring machine's clock is behind.
    await change({ restoredAtMs: [1] });
    const id = copies()[0]?.replace(/\/data|\.tar/g, "") ?? "";
    await removeBackup({ id, node: "" }, world.modules, world.client());
    assert.deepEqual([copies().length, onNodes()], [2, []]);
    await removeBackup({ id, node: "off-site" }, world.modules, world.client());
    assert.deepEqual(copies(), []);
  });

  it("are made on request after a scheduled run that is not yet stored as running", async () => {
    const { table } = operations;
    const store = table.change.bind(table);
    let outcome = "";
    table.change = async (...args) => {
      table.change = store;
      copy().then(
        () => (outcome = "made"),
        (error) => (outcome = error.message),
      );
      await world.clock.advance(0);
      return store(...args);
    };
    await operations.begin(OFFSITE_RUN, new AbortController().signal);
    while (outcome === "") await world.clock.advance(250);
    assert.equal(outcome, "made");
  });

  it("of the lost swarm count once it is back, and the remarks on its nodes end", async () => {
    await copy();
    const [state] = statesAmong(world.repository.entries);
    const triedAtMs = world.clock.now();
    const status = make("BackupStatus", { triedAtMs, madeAtMs: triedAtMs });
    const backupStatus = { ...status, warning: "check m1's disk", notCopied: "no other node" };
    await world.store.update((tx) =>
      tx.update("service", { ...tx.view.service.resolve("db"), backupStatus }),
    );
    world.clock.set(DAY_MS);
    await change({ restoredAtMs: [world.clock.now()], isRestoring: true, status: null });
    await setOffsite(SPEC, world.modules, "m1", world.client());
    assert.equal(offsite().status?.copiedAtMs, state!.takenAtMs);
    assert.deepEqual(world.store.view.service.resolve("db").backupStatus, status);
    assert.match(world.told.at(-1)?.message ?? "", /^In the lost swarm, .* db .* check m1's disk$/);
  });

  it("of the lost swarm do not count if its last run had not copied the last set", async () => {
    await copy();
    world.clock.set(DAY_MS);
    const backupStatus = make("BackupStatus", { madeAtMs: world.clock.now() });
    await world.store.update((tx) =>
      tx.update("service", { ...tx.view.service.resolve("db"), backupStatus }),
    );
    await change({ restoredAtMs: [world.clock.now()], isRestoring: true, status: null });
    await setOffsite(SPEC, world.modules, "m1", world.client());
    assert.equal(offsite().status?.copiedAtMs, 0);
  });

  it("of the lost swarm do not count for another repository", async () => {
    await copy();
    await change({ restoredAtMs: [world.clock.now()], isRestoring: true });
    await setOffsite({ ...SPEC, repository: "/srv/other" }, world.modules, "m1", world.client());
    assert.equal(offsite().status?.copiedAtMs, 0);
  });

  it("are not made while the swarm is being restored", async () => {
    await change({ isRestoring: true });
    await assert.rejects(copy(), /is being restored/);
    assert.deepEqual(world.repository.snapshots, []);
  });

  it("are deleted with their set, and hidden from another team", async () => {
    await copy();
    const team = make("Team", { id: "red" });
    assert.deepEqual(
      (await findBackups({ ...world.modules, team }, "", world.client().signal)).backups,
      [],
    );
    const id = copies()[0]?.replace(/\/data|\.tar/g, "") ?? "";
    await removeBackup({ id, node: "" }, world.modules, world.client());
    assert.deepEqual([copies(), onNodes()], [[], []]);
  });

  it("do not keep backups from being made or listed while the repository is down", async () => {
    world.repository.before = () => Promise.reject(new SwarmError("deadline", "no answer"));
    await backUp("second");
    const { backups, skippedNodes } = await findBackups(world.modules, "db", world.client().signal);
    assert.equal(backups.length, 4);
    assertMentions(skippedNodes[0]?.reason ?? "", "off-site", "no answer");
  });

  it("keep their repository if another one cannot be opened", async () => {
    failAt("open");
    const other = { ...SPEC, repository: "/srv/other" };
    await assert.rejects(setOffsite(other, world.modules, "m1", world.client()), /storage is down/);
    assert.deepEqual(offsite().spec, SPEC);
  });

  it("report a repository that fails its daily check", async () => {
    failAt("check");
    await assert.rejects(copy(), /storage is down/);
    assert.equal(offsite().status?.checkedAtMs, 0);
  });
});

describe("a run that copies backups off-site", () => {
  const operation = (kind: string, fields: Fields<DataOperation>) =>
    make("DataOperation", { kind, phase: Phase.SUCCEEDED, ...fields });
  const NOW_MS = 10 * HOUR_MS;
  const run = operation("offsite", { dueAtMs: NOW_MS - 1_000 });

  it("is due at first, after a backup, after a new setting, and every hour", () => {
    assert.ok(isRunDue([], 1, NOW_MS));
    assert.ok(isRunDue([run, operation("backup", { untilMs: NOW_MS })], 1, NOW_MS));
    assert.ok(isRunDue([run], NOW_MS, NOW_MS));
    assert.ok(isRunDue([run], 1, NOW_MS + HOUR_MS));
    assert.ok(!isRunDue([run, operation("backup", { untilMs: NOW_MS - 2_000 })], 1, NOW_MS));
  });

  it("is not delayed by a run from the future, and leaves a failed one to its retries", () => {
    assert.ok(isRunDue([{ ...run, dueAtMs: 2 * NOW_MS }], 1, NOW_MS));
    assert.ok(!isRunDue([{ ...run, phase: Phase.WAITING }], 1, 2 * NOW_MS));
  });
});
