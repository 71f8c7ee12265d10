import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { pinnedId } from "../../../contract/api/image.ts";
import { imagesAmong } from "../../../contract/offsite/image-snapshots.ts";
import { statesAmong } from "../../../contract/offsite/snapshots.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { ImageCopies } from "../../../manager/images/images.ts";
import type { Operations } from "../../../manager/backups/operations.ts";
import { ImageRestorer } from "../../../manager/backups/offsite/restore-images.ts";
import { copyNow, dueCopies } from "../../../manager/backups/offsite/schedule.ts";
import { setOffsite } from "../../../manager/backups/offsite/settings.ts";
import { make } from "../../../proto/codec.ts";
import type { LoadImageWork } from "../../../proto/generated.ts";
import type { ImageStore } from "../../../worker/runtime/node-data.ts";
import { archiveOf, imageFiles, layerWith } from "../../fakes/image-files.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { BackupWorld } from "./backup-world.ts";

const SPEC = { repository: "/srv/repository", password: "sesame", env: {} };
const DAY_MS = 24 * 3_600_000;
const platform = { os: "linux", architecture: "amd64" };
const BASE = layerWith("base", "unchanged");

type Build = ReturnType<typeof imageFiles>;
const build = (code: string, blobs: readonly (Buffer | null)[] = []): Build =>
  imageFiles([BASE, layerWith("code", code)], blobs);
const [ONE, TWO] = [build("one"), build("two")];
const referenceTo = ({ id }: Build): string => `shop:1@${id}`;

/** Has the archive of each image, by its ID. */
class Engine {
  readonly archives = new Map<string, Buffer>();
  readonly loads: LoadImageWork[] = [];

  async list(reference: string) {
    const id = pinnedId(reference) ?? "";
    return this.archives.has(id) ? [make("NodeImage", { id, ...platform })] : [];
  }

  async save(id: string) {
    return Readable.from([this.archives.get(id)], { objectMode: false });
  }

  async countKnown() {
    return 0;
  }

  async load(work: LoadImageWork, archive: Readable | null) {
    const id = work.image?.id ?? "";
    if (archive) this.archives.set(id, await buffer(archive));
    this.loads.push(work);
    return make("NodeImage", { id, ...platform });
  }
}

describe("the off-site copies of images", () => {
  let world: BackupWorld;
  let operations: Operations;
  let engines: Record<"m1" | "w1", Engine>;
  let images: ImageCopies;
  let restorer: ImageRestorer;

  const offsite = () => [...world.store.view.offsite.all()][0] ?? assert.fail("it is not set");
  const copy = () => copyNow(operations, world.modules, world.client());
  const entries = () => world.repository.entries;
  const copied = () => imagesAmong(entries()).map(({ image }) => image.id);
  const restore = () => restorer.restoreAll(world.client());
  const wipe = () => Object.values(engines).forEach(({ archives }) => archives.clear());
  const give = async (nodeId: "m1" | "w1", { id, files }: Build) =>
    void engines[nodeId].archives.set(id, await buffer(archiveOf(files)));

  /** Leaves the records as the image replicator does. */
  async function release(
    now: Build,
    before?: Build,
    nodeIds: readonly ("m1" | "w1")[] = ["m1", "w1"],
  ) {
    for (const nodeId of nodeIds) await give(nodeId, now);
    const container = make("ContainerSpec", { image: referenceTo(now) });
    const service = aService("shop", {
      spec: { task: make("TaskSpec", { runtime: "container", container }) },
    });
    await world.store.update((tx) => {
      const old = tx.view.service.get("shop");
      if (old) tx.update("service", { ...old, spec: service.spec });
      else tx.create("service", service);
      for (const kept of tx.view.keptImage.all())
        if (kept.imageId !== before?.id) tx.remove("keptImage", kept);
      tx.create("keptImage", make("KeptImage", { id: referenceTo(now), imageId: now.id, nodeIds }));
    });
  }

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "w1");
    engines = { m1: new Engine(), w1: new Engine() };
    await world.store.update((tx) => {
      tx.create("cluster", make("Cluster", { id: "c1" }));
      for (const [id, engine] of Object.entries(engines)) {
        const node = tx.view.node.resolve(id);
        const description = make("NodeDescription", {
          ...node.description,
          runtimes: ["docker"],
          platform,
        });
        tx.update("node", { ...node, description });
        world.engines.set(id, engine as unknown as ImageStore);
      }
    });
    operations = await world.lead();
    await setOffsite(SPEC, world.modules, "m1", world.client());
    images = new ImageCopies(world.modules, world.client().signal, (...args) =>
      restorer.forTask(...args),
    );
    restorer = new ImageRestorer(world.modules, images);
  });
  afterEach(() => world.close());

  it("are made once each, with the layers' bytes as either store has them", async () => {
    const zipped = gzipSync(BASE);
    await release(ONE);
    await copy();
    await release(build("two", [zipped]), ONE);
    await copy();
    await copy();
    assert.deepEqual(copied(), [ONE.id, TWO.id]);
    const [first, second] = world.repository.snapshots.filter(({ file }) =>
      file.startsWith("image-"),
    );
    assert.ok(first?.content.includes(BASE) && second?.content.includes(zipped));
    assert.deepEqual(offsite().status?.imageIds, [ONE.id, TWO.id]);
  });

  it("are due a minute after a release, and not again", async () => {
    const isDue = () => [...dueCopies(operations.table.all(), world.modules)].length > 0;
    await world.clock.advance(1_000);
    await copy();
    await release(ONE);
    assert.ok(!isDue());
    await world.clock.advance(61_000);
    assert.ok(isDue());
    await copy();
    await world.clock.advance(61_000);
    assert.ok(!isDue());
  });

  it("come from the second node if the first exports a part, or another image", async () => {
    for (const [image, wrong] of [
      [ONE, build("one", [null])],
      [TWO, ONE],
    ] as const) {
      await release(image);
      await give("m1", { ...wrong, id: image.id });
      await copy();
      wipe();
      await restore();
      const archive = engines.m1.archives.get(image.id);
      assert.ok(
        Object.entries(image.files).every(
          ([name, content]) => name === "manifest.json" || archive?.includes(content),
        ),
      );
    }
    assert.deepEqual(copied(), [ONE.id, TWO.id]);
  });

  it("keep a run from counting while one is missing, but not the state from being copied", async () => {
    await release(ONE, undefined, ["w1"]);
    await world.lose("w1");
    await assert.rejects(copy(), /image shop:1 is not off-site: node w1 is not ready/);
    assert.deepEqual([offsite().status?.copiedAtMs, offsite().status?.imageIds], [0, []]);
    assert.equal(statesAmong(entries()).length, 1);
  });

  it("do not include an image that was lost, which fails a run only while a service has it", async () => {
    await release(ONE, undefined, []);
    await assert.rejects(copy(), /no node has it/);
    await release(TWO, ONE);
    await copy();
    wipe();
    await restore();
    assert.match(world.told.map(({ message }) => message).join(), /A rollback lacks its build/);
  });

  it("are made again if they are damaged, and kept if no node has them", async () => {
    const damage = () => {
      world.repository.damage(({ file }) => file.startsWith("image-"));
      world.clock.set(DAY_MS);
    };
    await release(ONE);
    await copy();
    damage();
    await copy();
    assert.equal(offsite().status?.damage, null);
    assert.equal(await world.repository.check({ number: 1, count: 1 }), undefined);
    assert.ok(copied().includes(ONE.id));
    wipe();
    damage();
    for (const _ of [1, 2]) await assert.rejects(copy(), /still damaged/);
    assert.ok(copied().includes(ONE.id));
  });

  it("expire with the last state that needs them", async () => {
    await release(ONE);
    await copy();
    await release(TWO);
    for (let day = 1; day <= 30; day++) {
      assert.ok(copied().includes(ONE.id), `day ${day}`);
      world.clock.set(DAY_MS);
      await copy();
    }
    assert.deepEqual(copied(), [TWO.id]);
  });

  it("are renewed monthly in an append-only repository, which is thinned out by age", async () => {
    world.repository.isAppendOnly = true;
    await release(ONE);
    const counts: number[] = [];
    for (const days of [0, 29, 2, 1]) {
      world.clock.set(days * DAY_MS);
      world.repository.timeMs = world.clock.now();
      await copy();
      counts.push(copied().length);
    }
    assert.deepEqual(counts, [1, 1, 2, 2]);
  });

  it("stay without their marker while they are needed, and no node has them", async () => {
    await release(ONE);
    await copy();
    const [image, , ...rest] = world.repository.snapshots;
    world.repository.snapshots = [image ?? assert.fail(), ...rest];
    wipe();
    await release(TWO, ONE);
    await assert.rejects(copy(), /is not off-site/);
    assert.equal(entries().find(({ id }) => id === image?.id)?.kind, "incomplete");
  });

  it("come back with their IDs, move no name, and are loaded once if that is repeated", async () => {
    await release(ONE);
    await copy();
    wipe();
    await restore();
    await restore();
    const loads = [...engines.m1.loads, ...engines.w1.loads];
    assert.deepEqual(
      loads.map(({ image, name, isPushed }) => [image?.id, name, isPushed]),
      [[ONE.id, "shop:1", false]],
    );
  });

  it("count as off-site as soon as a lost swarm is back", async () => {
    await release(ONE);
    await copy();
    const restored = { restoredAtMs: [world.clock.now()], isRestoring: true, status: null };
    await world.store.update((tx) => tx.update("offsite", { ...offsite(), ...restored }));
    await setOffsite(SPEC, world.modules, "m1", world.client());
    assert.deepEqual(offsite().status?.imageIds, [ONE.id]);
  });

  it("are named if they do not come back, which holds up no other", async () => {
    await release(ONE);
    await copy();
    await release(TWO, ONE);
    wipe();
    await assert.rejects(restore(), /not all images are back:\n {2}shop:1: .* has no copy of it$/);
    assert.deepEqual([...engines.m1.archives.keys()], [ONE.id]);
  });

  it("reach a task whose image no node has, also after the repository was down", async () => {
    await world.connect("m1", "w1");
    await release(ONE);
    await copy();
    wipe();
    await world.store.update((tx) =>
      tx.create("task", aTask("t", tx.view.service.resolve("shop"), { nodeId: "w1" })),
    );
    const obtain = () =>
      images.obtain({ taskId: "t", search: true, image: "" }, "w1", world.client().signal);
    world.repository.before = () => Promise.reject(new SwarmError("deadline", "no answer"));
    // Restic's words may name the repository.
    const hidden = /^(?!.*no answer).*has the image shop:1.*could not be loaded/;
    await assert.rejects(obtain(), hidden);
    world.repository.before = (call) =>
      call === "read" && Promise.reject(new SwarmError("deadline", "no answer"));
    await world.clock.advance(60_000);
    await assert.rejects(obtain(), hidden);
    world.repository.before = () => {};
    await world.clock.advance(60_000);
    assert.equal(await obtain(), ONE.id);
    assert.ok(engines.w1.archives.has(ONE.id));
  });
});
