import assert from "node:assert/strict";
import fs from "node:fs";
import { Backup, backUpVolume } from "../../../../manager/node-storage/backups/back-up.ts";
import { existingCopy } from "../../../../manager/node-storage/backups/find-copy.ts";
import { NodeCalls } from "../../../../manager/node-work/node-calls.ts";
import { make, type Fields } from "../../../../proto/codec.ts";
import {
  VolumeWorkStep as Step,
  type AccessOutput,
  type FreezeWork,
  type VolumeBackup,
} from "../../../../proto/generated.ts";
import { BackupWorld } from "./backup-world.ts";

describe("the consistency of a set", () => {
  let world: BackupWorld;
  const backUp = (rule: Fields<VolumeBackup> = {}) =>
    world.backUp("db", "w1", ["data", "wal"], rule);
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

  it("has a warning if a file changes after it was read, and none otherwise", async () => {
    await backUp();
    assert.deepEqual(warnings(), []);
    writeBetweenVolumes();
    await backUp();
    assert.match(warnings().join("\n"), /^volume data: files have changed .* may not start.*$/);
  });

  it("has a warning if a download does not stop a service that asks for a stop", async () => {
    const request = make("UserVolumeWork", { volume: { runtime: "", name: "data" }, node: "w1" });
    await backUpVolume(request, world.modules, world.client());
    assert.deepEqual(warnings(), []);
    await world.store.update((tx) => {
      const db = tx.view.service.resolve("db");
      const volumeBackup = make("VolumeBackup", { cron: "0 3 1 1 *", stop: true });
      tx.update("service", { ...db, spec: make("ServiceSpec", { ...db.spec, volumeBackup }) });
    });
    await backUpVolume(request, world.modules, world.client());
    assert.match(warnings().join("\n"), /^db\.1 keeps running, .* Use --stop$/);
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
    await new Backup([found], options, world.modules, client).make(async () => append("data"));
    assert.deepEqual(warnings(), []);
  });

  it("cannot come from a pause of processes", async () => {
    await assert.rejects(backUp({ pause: true }), /only containers can be paused/);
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

  it("has a warning if another service uses a volume during the pause", async () => {
    scriptFreezes("pause");
    await world.addService("pay", ["wal"]);
    await world.start("pay", "w1");
    await backUp({ pause: true });
    assert.deepEqual(warnings(), [
      "volume wal: it was in use by pay.1: a schedule pauses only its own service",
    ]);
  });
});
