import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { Readable } from "node:stream";
import { TEAM_LABEL } from "../../../contract/api/labels.ts";
import { verifyArchive } from "../../../contract/volume-archive/archive.ts";
import { unavailable } from "../../../lib/errors.ts";
import { withLabel } from "../../../model/owner.ts";
import { errorWith } from "../../assert-error.ts";
import { Backup, backUpVolume } from "../../../manager/backups/back-up.ts";
import { readCatalog } from "../../../manager/backups/catalog.ts";
import { existingCopy } from "../../../manager/backups/find-copy.ts";
import { NodeCalls } from "../../../manager/node-work/node-calls.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep as FileStep,
  VolumeWorkStep as Step,
  type AccessOutput,
  type FreezeWork,
  type VolumeBackup,
  type WorkProgress,
} from "../../../proto/generated.ts";
import { BackupWorld } from "./backup-world.ts";

describe("the consistency of a set", () => {
  let world: BackupWorld;
  const backUp = (rule: Fields<VolumeBackup> = {}) =>
    world.backUp("db", "w1", ["data", "wal"], rule);
  const download = make("UserVolumeWork", { volume: { runtime: "", name: "data" }, node: "w1" });
  const warnings = () =>
    world.told.filter(({ step }) => step === "warning").map(({ message }) => message);
  const append = (volume: string) =>
    fs.appendFileSync(world.path("w1/volumes", volume, "_data/rows"), "more");
  const writeBetweenVolumes = () =>
    (world.beforeWork = (_, work) =>
      work.kind === "volume" &&
      work.volume.step === Step.EXPORT &&
      work.volume.volume?.name === "wal" &&
      append("data"));

  /** Lets the node answer freezes with `step`. Returns what it is asked, in order. */
  function scriptFreezes(step: "pause" | "resume") {
    const seen = { log: [] as string[], freezes: [] as FreezeWork[] };
    const real = world.modules.nodes;
    const nodes = new NodeCalls(world.store, async function* (nodeId, ask, inputs, signal) {
      if (ask.kind === "direct") return yield { kind: "notConnected", notConnected: "no network" };
      assert.ok(ask.kind === "nodeWork");
      const work = ask.nodeWork;
      if (work.kind === "freeze") {
        seen.freezes.push(work.freeze);
        yield { kind: "progress", progress: make("WorkProgress", { step }) };
        for await (const { kind = "" } of inputs) seen.log.push(kind);
      } else if (work.kind === "volume" && work.volume.freezeId) {
        assert.equal(work.volume.freezeId, seen.freezes.at(-1)?.id);
        const last = world.told.findLast((one) => one.step === "pause" || one.step === "resume");
        seen.log.push(`${work.volume.volume?.name} after ${last?.step}`);
        const volume = { ...work.volume, freezeId: "" };
        yield* real.outputs({ nodeId, work: { kind: "volume", volume } }, signal);
      } else yield* real.ask(nodeId, ask, signal, inputs);
    });
    world.modules = { ...world.modules, nodes };
    return seen;
  }

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "w1");
    await world.addService("db", ["data", "wal"]);
    for (const name of ["data", "wal"]) await world.fill("w1", name, "row 1", "db");
    await world.start("db", "w1");
  });
  afterEach(() => world.close());

  it("comes from a pause without any label, and so does a download", async () => {
    await backUp();
    await backUpVolume(download, world.modules, world.client());
    assert.deepEqual(
      world.pauses.map(({ work, signal }) => [work.volumes, signal.aborted]),
      [
        [["data", "wal"], true],
        [["data"], true],
      ],
    );
    assert.deepEqual(warnings(), []);
  });

  it("fails the backup if a program that is no task changes a file after it was read", async () => {
    await world.store.update((tx) => tx.remove("task", tx.view.task.resolve("db-1")));
    writeBetweenVolumes();
    await assert.rejects(backUp(), errorWith({ reason: "changed-meanwhile", name: "data" }));
    assert.deepEqual(world.backupsOn("m1"), []);
  });

  describe("as archives", () => {
    const drafts = () => fs.globSync(world.path("m1/backups/volumes/.unfinished/*/*"));
    /** Calls `interrupt` when both volumes are on the backup node, and are to be verified. */
    async function beforeVerifying(interrupt: () => void) {
      await world.store.update((tx) => tx.remove("task", tx.view.task.resolve("db-1")));
      let fingerprints = 0;
      world.beforeWork = (_, work) =>
        work.kind === "volume" &&
        work.volume.step === Step.FINGERPRINT &&
        ++fingerprints === 3 &&
        interrupt();
    }

    it("shows nothing of a set whose leader is lost before it is verified, and the next backup removes it", async () => {
      const cutOff = (): never => {
        throw unavailable("the leader is gone");
      };
      await beforeVerifying(() => ((world.beforeWork = cutOff), cutOff()));
      await assert.rejects(backUp(), /the leader is gone/);
      world.beforeWork = () => {};
      const { backups } = await readCatalog(world.modules, "db", world.client().signal);
      assert.deepEqual([backups, drafts().length], [[], 2]);
      await backUp();
      assert.deepEqual([world.backupsOn("m1").length, drafts()], [2, []]);
    });

    it("leaves nothing of a set that is cancelled before it is verified", async () => {
      const request = new AbortController();
      const client = { ...world.client(), signal: request.signal };
      world.client = () => client;
      await beforeVerifying(() => request.abort(new Error(`cancelled with ${drafts().length}`)));
      await assert.rejects(backUp(), /cancelled with 2/);
      assert.deepEqual([world.backupsOn("m1"), drafts()], [[], []]);
    });

    it("asks a backup node of 0.6.0 for no drafts, and deletes a set there that has changed", async () => {
      await world.downgrade("m1");
      await beforeVerifying(() => append("data"));
      await assert.rejects(backUp(), errorWith({ reason: "changed-meanwhile" }));
      assert.deepEqual(world.backupsOn("m1"), []);
      const steps = new Set<FileStep>();
      world.beforeWork = (nodeId, work) =>
        nodeId === "m1" && work.kind === "backupFile" && steps.add(work.backupFile.step);
      await backUp();
      assert.deepEqual(steps, new Set([FileStep.LIST, FileStep.CHECK_ROOM, FileStep.WRITE]));
      assert.equal(world.backupsOn("m1").length, 2);
    });
  });

  it("withholds the end of a download during which another writer has started", async () => {
    await world.addService("pay", ["data"]);
    scriptFreezes("pause");
    world.beforeWork = (_, work) =>
      work.kind === "volume" &&
      world.told.some(({ step }) => step === "pause") &&
      world.start("pay", "w1");
    const sent: Uint8Array[] = [];
    const send = async (one: AccessOutput) => {
      if (one.kind === "stdout") sent.push(one.stdout);
    };
    await assert.rejects(
      backUpVolume(download, world.modules, { ...world.client(), send }),
      errorWith({ reason: "changed-meanwhile" }),
    );
    await assert.rejects(verifyArchive(Readable.from(sent)), errorWith({ code: "invalid" }));
  });

  it("lets the tasks run while a client reads, and gives up on a client that hangs", async () => {
    fs.writeFileSync(world.path("w1/volumes/data/_data/big"), Buffer.alloc(1 << 20, 1));
    const { promise: isSending, resolve } = Promise.withResolvers<void>();
    const send = () => (resolve(), new Promise<void>(() => {}));
    const saving = backUpVolume(download, world.modules, { ...world.client(), send });
    await isSending;
    assert.deepEqual(
      world.pauses.map(({ signal }) => signal.aborted),
      [true],
    );
    const failed = assert.rejects(saving, errorWith({ code: "deadline" }));
    await world.clock.advance(60_000);
    await failed;
  });

  it("has in a download what was written until the pause, even with the same size and time", async () => {
    const file = world.path("w1/volumes/data/_data/rows");
    fs.utimesSync(file, 1_000, 1_000);
    const sent: Uint8Array[] = [];
    const send = async (one: AccessOutput) => {
      if (one.kind === "stdout") sent.push(one.stdout);
    };
    const report = ({ step }: Fields<WorkProgress>): void => {
      if (step === "pause" || step === "resume") fs.writeFileSync(file, step.slice(0, 5));
      fs.utimesSync(file, 1_000, 1_000);
    };
    await backUpVolume(download, world.modules, { ...world.client(), send, report });
    assert.equal(String(execFileSync("tar", ["-xO"], { input: Buffer.concat(sent) })), "pause");
    assert.deepEqual(
      fs.readdirSync(world.path("w1/volumes/data")).filter((one) => one.includes("clone")),
      [],
    );
  });

  it("gives a backup that nobody has asked for one short pause, and never a stop", async () => {
    const found = await existingCopy(download, world.modules, world.client().signal);
    const replica = { serviceId: "db", slot: 1 };
    const scheduled = { replica, exec: () => assert.fail(), isOfSwarm: true, isUnasked: true };
    const options = { command: "", stop: false, scheduled };
    const run = async () => {
      using backup = new Backup([found], options, world.modules, world.client());
      await backup.begin();
      await backup.quiesce({ isArchive: false });
      await backup.end();
    };
    await run();
    assert.deepEqual(
      world.pauses.map(({ work }) => work.limitNs),
      [9.5e9],
    );
    await world.downgrade("w1");
    await assert.rejects(
      run(),
      errorWith({
        reason: "not-supported",
        mentions: ["skep.backup.schedule", "skep.backup.stop=true"],
      }),
    );
  });

  it("is left to the command, if one has run", async () => {
    async function* exec(): AsyncIterable<AccessOutput> {
      yield { kind: "exit", exit: 0 };
    }
    const scheduled = { replica: { serviceId: "db", slot: 1 }, exec };
    const client = world.client();
    const request = { volume: { runtime: "", name: "data" }, node: "w1" };
    const found = await existingCopy(request, world.modules, client.signal);
    const options = { command: "dump", stop: false, scheduled };
    using backup = new Backup([found], options, world.modules, client);
    await backup.begin();
    await backup.quiesce({ isArchive: false });
    append("data");
    await backup.verify();
    await backup.end();
    assert.deepEqual([warnings(), world.pauses], [[], []]);
  });

  it("fails the backup if a node of 0.6.0 would have to pause a process", async () => {
    await world.downgrade("w1");
    await assert.rejects(backUp(), errorWith({ reason: "not-supported", name: "w1" }));
    assert.deepEqual(world.backupsOn("m1"), []);
  });

  for (const step of ["pause", "resume"] as const)
    it(`comes from one freeze for all volumes, if the node answers ${step}`, async () => {
      const { log, freezes } = scriptFreezes(step);
      await backUp({ pause: true });
      assert.deepEqual(log, [`data after ${step}`, `wal after ${step}`, "end"]);
      assert.deepEqual(
        freezes.map(({ volumes, limitNs, keepsTraffic }) => [volumes, limitNs, keepsTraffic]),
        [[["data", "wal"], 60e9, true]],
      );
      assert.deepEqual(warnings(), []);
    });

  it("pauses the other writers too, unless a team would interrupt a foreign service", async () => {
    await world.addService("pay", ["wal"]);
    await world.start("pay", "w1");
    await backUp();
    await world.store.update((tx) => {
      const db = tx.view.service.resolve("db");
      tx.create(
        "team",
        make("Team", {
          id: "red",
          spec: make("TeamSpec", { annotations: { name: "red", labels: {} } }),
        }),
      );
      tx.update("service", { ...db, spec: withLabel(db.spec!, TEAM_LABEL, "red") });
    });
    await assert.rejects(backUp(), errorWith({ code: "denied" }));
    assert.deepEqual(
      world.pauses.map(({ work }) => [work.serviceId, ...work.otherServiceIds]),
      [["db", "pay"]],
    );
  });
});
