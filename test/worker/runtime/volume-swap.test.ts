import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { make, type Fields } from "../../../proto/codec.ts";
import { VolumeWorkStep as Step, type VolumeWork } from "../../../proto/generated.ts";
import { systemRandom } from "../../../lib/random.ts";
import { FILLED, generationsOf } from "../../../worker/data/generation.ts";
import { listVolumes } from "../../../worker/data/volume-list.ts";
import { VolumeStep } from "../../../worker/data/volume-work.ts";
import type { VolumeStore } from "../../../worker/runtime/node-data.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";
import {
  swapData,
  undoInterruptedSwap,
  type SwapModules,
} from "../../../worker/runtime/volume-swap.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { skipWhere } from "../../skip-where.ts";

const { signal } = new AbortController();
const [OLD, NEW] = ["old-1,old-2", "new-1,new-2"];

describe("the replacement of a volume's data", () => {
  let dir: string;
  let store: Volumes;
  const pathOf = (name: string): string => join(dir, name, "_data");
  const filesAt = (path: string): string => fs.readdirSync(path).toSorted().join();
  /** The files of all volumes, in the order of their names. */
  const contents = (): readonly string[] =>
    store
      .names()
      .toSorted()
      .map((name) => filesAt(pathOf(name)));

  async function fill(name: string, files: string): Promise<void> {
    await store.create(name, {});
    fs.mkdirSync(pathOf(name), { recursive: true });
    for (const file of files.split(",")) fs.writeFileSync(join(pathOf(name), file), "");
  }

  /** Returns the names of the volumes that the node lists in its answer. */
  async function step(fields: Fields<VolumeWork>): Promise<readonly string[]> {
    const work = make("VolumeWork", { volume: { runtime: "process", name: "db" }, ...fields });
    const names: string[] = [];
    const outputs = new VolumeStep(work, [store], new SimClock(), signal).run(Readable.from([]));
    for await (const output of outputs)
      if (output.kind === "inventory")
        names.push(...output.inventory.volumes.map(({ volume }) => volume?.name ?? ""));
    return names;
  }

  /** A swap whose change number `at` fails. After a kill, all later ones fail too. */
  function interrupted(at: number, isKill: boolean): Promise<string> {
    let count = 0;
    const guarded = <F extends (...args: never[]) => unknown>(change: F): F =>
      ((...args) => {
        if (++count === at || (isKill && count > at)) throw new Error("interrupted");
        return change(...args);
      }) as F;
    const failing: VolumeStore = {
      runtime: store.runtime,
      list: (name) => store.list(name),
      create: guarded(store.create.bind(store)),
      remove: guarded(store.remove.bind(store)),
    };
    const disk: SwapModules["disk"] = {
      mkdirSync: guarded(fs.mkdirSync),
      renameSync: guarded(fs.renameSync),
      rmdirSync: guarded(fs.rmdirSync),
    };
    const volume = { name: "db", path: pathOf("db") };
    return swapData(volume, pathOf("db.skep-incoming"), 0, { store: failing, signal, disk });
  }

  async function seenByTask(): Promise<string> {
    return filesAt((await store.ensure("db", { options: null, scope: {} as never }, null)).path);
  }

  beforeEach(async () => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-swap-"));
    store = new Volumes(dir);
    await fill("db", OLD);
    await fill("db.skep-incoming", NEW);
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  it("keeps the old data as a volume, under a new name each time", async () => {
    const [first = ""] = await step({ step: Step.COMMIT, overwrite: true });
    await fill("db.skep-incoming", "newest");
    const [second = ""] = await step({ step: Step.COMMIT, overwrite: true });
    await step({ step: Step.DISCARD });
    assert.match(first, /^db\.skep-replaced-\d{8}T\d{6}Z$/);
    assert.deepEqual(store.names().toSorted(), ["db", first, second]);
    assert.deepEqual(contents(), ["newest", OLD, NEW]);
  });

  it("keeps no copy of an empty volume, or of an earlier state of the same data", async () => {
    assert.deepEqual(await step({ step: Step.COMMIT, overwrite: true, dropReplaced: true }), []);
    for (const file of NEW.split(",")) fs.rmSync(join(pathOf("db"), file));
    await fill("db.skep-incoming", "newest");
    assert.deepEqual(await step({ step: Step.COMMIT }), []);
    await step({ step: Step.DISCARD });
    assert.deepEqual(contents(), ["newest"]);
  });

  it("can begin with a copy of the old data, which stays untouched", async function () {
    skipWhere(this, spawnSync("rsync", ["--version"]).error ? "rsync is not installed" : "");
    await step({ step: Step.PREPARE, overwrite: true, seed: true });
    fs.writeFileSync(join(pathOf("db.skep-incoming"), "old-1"), "changed");
    assert.deepEqual(contents(), [OLD, OLD]);
    assert.equal(fs.readFileSync(join(pathOf("db"), "old-1"), "utf8"), "");
  });

  it("is refused without `overwrite`, and not done twice", async () => {
    await assert.rejects(step({ step: Step.COMMIT }), { code: "exists" });
    await step({ step: Step.COMMIT, overwrite: true });
    await assert.rejects(step({ step: Step.COMMIT, overwrite: true }));
    assert.equal(await seenByTask(), NEW);
  });

  it("gives the new generation only to the new data", async () => {
    const commit = { step: Step.COMMIT, overwrite: true, generation: 7 };
    const create = store.create.bind(store);
    store.create = (name, labels) =>
      name === "db" ? create(name, labels) : Promise.reject(new Error("interrupted"));
    await assert.rejects(step(commit), /interrupted/);
    assert.equal(await seenByTask(), OLD);
    assert.deepEqual(await generationsOf(pathOf("db")), {});
    store.create = create;
    await step(commit);
    assert.equal(await seenByTask(), NEW);
    assert.deepEqual(await generationsOf(pathOf("db")), { [FILLED]: 7 });
  });

  it("keeps the old data if the disk refuses the note of the new generation", async () => {
    // A directory in the note's way stands in for a full disk.
    const obstacle = join(dir, "db", `skep-next.${FILLED}`);
    fs.mkdirSync(obstacle);
    const commit = { step: Step.COMMIT, overwrite: true, generation: 7 };
    await assert.rejects(step(commit), /skep-next/);
    assert.equal(await seenByTask(), OLD);
    fs.rmdirSync(obstacle);
    await step(commit);
    assert.equal(await seenByTask(), NEW);
    assert.deepEqual(await generationsOf(pathOf("db")), { [FILLED]: 7 });
  });

  /** What all volumes contain in the end, for each change that can fail. */
  const OUTCOMES = [[OLD], [OLD], [OLD], [OLD], [NEW, OLD], [NEW, OLD]];

  for (const [index, outcome] of OUTCOMES.entries())
    for (const isKill of [true, false]) {
      const event = `${isKill ? "a kill before" : "a failure of"} change ${index + 1}`;

      it(`gives a task complete data after ${event}`, async () => {
        await assert.rejects(interrupted(index + 1, isKill), /interrupted/);
        assert.equal(await seenByTask(), outcome[0]);
        await step({ step: Step.DISCARD });
        assert.deepEqual(contents(), outcome);
      });

      it(`loses nothing if the new data is discarded right after ${event}`, async () => {
        await assert.rejects(interrupted(index + 1, isKill), /interrupted/);
        await step({ step: Step.DISCARD });
        assert.deepEqual(contents(), outcome);
        assert.equal(filesAt(join(dir, "db")), "_data,volume.json");
      });
    }

  it("has no further changes", async () => {
    assert.match(await interrupted(OUTCOMES.length + 1, true), /^db\.skep-replaced-/);
  });

  it("is completed when the volumes are listed after a kill", async () => {
    await assert.rejects(interrupted(OUTCOMES.length, true), /interrupted/);
    const listed = await listVolumes({ name: "", withSizes: false }, [store], systemRandom, signal);
    const kept = listed.find(({ volume }) => volume?.name.includes("replaced"));
    assert.equal(kept?.isEmpty, false);
    assert.equal(filesAt(pathOf(kept.volume?.name ?? "")), OLD);
  });

  it("recovers the old data that a killed version 0.3.0 has left in the incoming volume", async () => {
    fs.renameSync(pathOf("db"), join(dir, "db.skep-incoming", "replaced"));
    await step({ step: Step.DISCARD });
    assert.deepEqual(contents(), [OLD]);
  });

  for (const isRenamed of [false, true])
    it(`recovers that data if the recovery is killed ${isRenamed ? "after" : "before"} its rename`, async () => {
      const path = pathOf("db");
      fs.renameSync(path, join(dir, "db.skep-incoming", "replaced"));
      const renameSync: typeof fs.renameSync = (from, to) => {
        if (isRenamed) fs.renameSync(from, to);
        throw new Error("killed");
      };
      assert.throws(() => undoInterruptedSwap(path, { ...fs, renameSync }), /killed/);
      await step({ step: Step.DISCARD });
      assert.deepEqual(contents(), [OLD]);
    });
});
