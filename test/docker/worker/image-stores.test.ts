import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { withoutLayers } from "../../../contract/api/image-archive.ts";
import { wholeImage } from "../../../contract/api/partial-archive.ts";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { Restic } from "../../../programs/restic.ts";
import { make } from "../../../proto/codec.ts";
import type { NodeImage } from "../../../proto/generated.ts";
import { EngineImages } from "../../../worker/runtime/docker/images/engine-images.ts";
import { collectImages } from "../../../worker/runtime/docker/images/image-collector.ts";
import { ImageRecords } from "../../../worker/runtime/docker/images/image-records.ts";
import { EngineImageStore } from "../../../worker/runtime/docker/images/image-store.ts";
import { Images } from "../../../worker/runtime/docker/images/images.ts";
import { archiveOf, imageFiles, layerWith } from "../../fakes/image-files.ts";
import { eventually } from "../../fakes/eventually.ts";
import { ENGINE } from "../../lab/image.ts";
import { useEngine, type TestEngine } from "../engine.ts";
import { TestRegistry } from "../registry.ts";
import type { TarEntry } from "../../../contract/volume-archive/tar-entries.ts";
import { fileEntry, streamOf } from "../../fakes/tar-entries.ts";

const { signal } = new AbortController();
const OCI = "application/vnd.oci.image";
/** Docker Engine reads such layers since 23.0. */
const READS_ZSTD = ENGINE !== "20.10";
const sha = (data: Uint8Array) => `sha256:${createHash("sha256").update(data).digest("hex")}`;

/** A node's view of an engine, as after a start of swarmd. */
function nodeOn({ docker, dir }: TestEngine, more = {}) {
  const records = new ImageRecords(join(dir, "images.json"), silentLog);
  const engine = new EngineImages({ docker, records, ...more });
  const modules = { docker, records, engine, clock: systemClock, log: silentLog };
  const images = new Images({ preferLocal: true }, modules);
  const store = new EngineImageStore(images, modules, "");
  const find = async (reference: string) => (await store.list(reference, signal))[0];
  return { ...modules, images, store, find };
}

type Node = ReturnType<typeof nodeOn>;

/** An archive as BuildKit makes it: an index with the image and an attestation, which differs with `run`. */
function build(layer: Buffer, release: string, run = 1, diffId = sha(layer)) {
  const entries: TarEntry[] = [];
  const blob = (mediaType: string, content: object) => {
    const data = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    entries.push(fileEntry(`blobs/${sha(data).replace(":", "/")}`, data));
    return { mediaType, digest: sha(data), size: data.length };
  };
  const image = (platform: object, id: string, layers: object[]) => {
    const rootfs = { type: "layers", diff_ids: [id] };
    const config = blob(`${OCI}.config.v1+json`, {
      ...platform,
      config: { User: release },
      rootfs,
    });
    const mediaType = `${OCI}.manifest.v1+json`;
    const manifest = blob(mediaType, { schemaVersion: 2, mediaType, config, layers });
    return { config, manifest: { ...manifest, platform } };
  };
  const zipped = blob(`${OCI}.layer.v1.tar+gzip`, gzipSync(layer, { level: 1 }));
  const own = image({ os: "linux", architecture: "amd64" }, diffId, [zipped]);
  const statement = blob("application/vnd.in-toto+json", { release, run });
  const attestation = image({ os: "unknown", architecture: "unknown" }, statement.digest, [
    statement,
  ]);
  const annotations = {
    "vnd.docker.reference.type": "attestation-manifest",
    "vnd.docker.reference.digest": own.manifest.digest,
  };
  const mediaType = `${OCI}.index.v1+json`;
  const manifests = [own.manifest, { ...attestation.manifest, annotations }];
  const index = blob(mediaType, { schemaVersion: 2, mediaType, manifests });
  const [Config, ...Layers] = [own.config, zipped].map(
    (one) => `blobs/${one.digest.replace(":", "/")}`,
  );
  entries.push(fileEntry("manifest.json", JSON.stringify([{ Config, Layers }])));
  entries.push(fileEntry("index.json", JSON.stringify({ schemaVersion: 2, manifests: [index] })));
  entries.push(fileEntry("oci-layout", '{"imageLayoutVersion":"1.0.0"}'));
  return { archive: streamOf(entries), indexId: index.digest, configId: own.config.digest };
}

describe("images on both stores of Docker Engine", function () {
  this.timeout(60_000);
  const classic = useEngine({ onHostNetwork: true });
  const containerd = useEngine({
    version: "28",
    onHostNetwork: true,
    flags: ["--feature=containerd-snapshotter"],
  });
  const layer = () => readFileSync(classic().imageTar);

  /** Leaves the image `shop:1` in containerd's store, as a build does. */
  async function built(release: string, run = 1) {
    const { docker } = containerd();
    const made = build(layer(), release, run);
    await text(await docker.loadImage(made.archive));
    await docker.getImage(made.indexId).tag({ repo: "shop", tag: "1" });
    return made;
  }

  const receive = (to: Node, id: string, archive: Readable): Promise<NodeImage> => {
    const image = make("NodeImage", { id, nodeId: "sender" });
    return to.store.load(make("LoadImageWork", { image, name: "shop:1" }), archive, signal);
  };
  const send = async (from: Node, to: Node, id: string) =>
    receive(to, id, await from.store.save(id, signal));

  it("uses the configuration digest as the id on both stores, in both directions", async () => {
    const { indexId, configId } = await built("one");
    const [a, b] = [nodeOn(containerd()), nodeOn(classic())];
    const own = await a.find("shop:1");
    assert.deepEqual([own?.id, own?.configId, own?.digests], [indexId, configId, []]);
    assert.equal((await send(a, b, configId)).id, configId);
    await a.docker.getImage("shop:1").remove();
    assert.equal(await a.find(`shop:1@${configId}`), undefined);
    const back = await send(b, a, configId);
    assert.equal(back.configId, configId);
    assert.equal(
      await nodeOn(containerd()).images.ensure(`shop:1@${configId}`, "", signal),
      back.id,
    );
  });

  it("keeps the id after an unchanged rebuild, and is found by id without a name", async () => {
    const [first, second] = [await built("two", 1), await built("two", 2)];
    assert.notEqual(first.indexId, second.indexId);
    assert.equal((await nodeOn(containerd()).find("shop:1"))?.configId, first.configId);
    await built("three");
    const unnamed = await nodeOn(containerd()).find(`shop:1@${first.configId}`);
    assert.deepEqual([unnamed?.configId, unnamed?.tags], [first.configId, []]);
  });

  it("is identified by its archive when containerd's files are unreadable", async () => {
    const { configId, indexId } = await built("four");
    const node = nodeOn(containerd(), { contentDirs: () => [] });
    assert.equal((await node.find(`shop:1@${configId}`))?.id, indexId);
  });

  it("is transferred and found by its index digest, which 0.3.0 pinned", async () => {
    const { configId, indexId } = await built("five");
    await send(nodeOn(containerd()), nodeOn(classic()), indexId);
    for (const [engine, id] of [
      [classic, configId],
      [containerd, indexId],
    ] as const)
      assert.equal((await nodeOn(engine()).find(`shop:1@${indexId}`))?.id, id);
    assert.equal(await nodeOn(classic()).images.ensure(`shop:1@${indexId}`, "", signal), configId);
  });

  for (const [name, from, to] of [
    ["classic", classic, containerd],
    ["containerd", containerd, classic],
  ] as const)
    it(`goes from the ${name} store through restic to the other, and an unchanged layer is stored once`, async function () {
      this.timeout(240_000);
      const repository = join(from().dir, "repository");
      const env = { RESTIC_CACHE_DIR: join(from().dir, "cache") };
      const restic = new Restic({ repository, password: "sesame", env });
      const storedBytes = () =>
        readdirSync(repository, { recursive: true, encoding: "utf8" })
          .map((file) => statSync(join(repository, file)).size)
          .reduce((sum, size) => sum + size);
      // Much larger than restic's largest chunk, of which each end of the layer may cost one.
      const base = layerWith("base", randomBytes(48 << 20).toString("base64"));
      const zipped = gzipSync(base, { level: 1 });
      const node = nodeOn(from());
      const copy = async (release: string) => {
        const { id, files } = imageFiles([base, layerWith("release", release)], [zipped]);
        await receive(node, id, archiveOf(files));
        const label = { host: "swarm", file: `${release}.tar`, tags: [] };
        const saved = await restic.save(
          label,
          wholeImage(await node.store.save(id, signal), id),
          signal,
        );
        return { id, saved, bytes: storedBytes() };
      };
      await restic.create(signal);
      const [first, second] = [await copy("first"), await copy("second")];
      assert.ok(second.bytes < 1.5 * first.bytes, `${first.bytes}, then ${second.bytes}`);
      const archive = Readable.from(restic.read(second.saved, signal), { objectMode: false });
      const back = await receive(nodeOn(to()), second.id, archive);
      assert.equal(back.configId || back.id, second.id);
    });

  describe("known layers in containerd's store", () => {
    const fileOf = (blob: Buffer) =>
      join(
        containerd().dir,
        "data/containerd/daemon/io.containerd.content.v1.content/blobs",
        ...sha(blob).split(":"),
      );

    /** An older image in containerd's store, and the layers of a newer one. `name` makes their lowest layer unique. */
    async function older(name: string) {
      const lowest = [layerWith("base", name), layer()];
      const blobs = lowest.map((one) => gzipSync(one, { level: 1 }));
      const node = nodeOn(containerd());
      const top = layerWith("release", `before ${name}`);
      const old = imageFiles([...lowest, top], blobs);
      const { id } = await receive(node, old.id, archiveOf(old.files));
      const layers = [...lowest, layerWith("release", name)];
      const remove = async () => {
        await node.docker.getImage(id).remove({ force: true });
        await eventually("the older image's blobs are collected", () => {
          return !existsSync(fileOf(top));
        });
      };
      return { node, blobs, layers, digests: layers.map(sha), oldId: id, remove };
    }

    function load(to: Node, id: string, layers: string[], archive: Readable, known: number) {
      const image = make("NodeImage", { id, layers, nodeId: "sender" });
      return to.store.load(
        make("LoadImageWork", { image, name: "shop:1" }),
        archive,
        signal,
        known,
      );
    }

    async function releaseIn({ docker }: Node, id: string): Promise<string> {
      const container = await docker.createContainer({
        Image: id,
        Cmd: ["/bin/cat", "/release"],
        Tty: true,
        HostConfig: { NetworkMode: "none" },
      });
      await container.start();
      await container.wait();
      const output = await container.logs({ stdout: true });
      await container.remove();
      return String(output);
    }

    for (const [name, compress] of Object.entries({
      plain: (data: Buffer) => data,
      gzip: (data: Buffer) => gzipSync(data),
      ...(READS_ZSTD && { zstd: (data: Buffer) => zstdCompressSync(data) }),
    }))
      it(`are not sent with a ${name} layer, and the image runs and travels on without the older one`, async () => {
        const { node, layers, digests, remove } = await older(name);
        assert.equal(await node.store.countKnown(digests, signal), 2);
        const { id, files } = imageFiles(layers, [null, null, compress(layers[2]!)]);
        const loaded = await load(node, id, digests, archiveOf(files), 2);
        const { configId, tags } = (await node.find(loaded.id))!;
        assert.deepEqual([configId, tags], [id, [`shop:skep-${id.slice(7, 19)}`]]);
        await remove();
        assert.equal(await releaseIn(node, loaded.id), name);
        assert.equal(await nodeOn(containerd()).store.countKnown(digests, signal), 3);
        const further = nodeOn(classic());
        assert.equal((await send(node, further, id)).id, id);
        assert.equal(await releaseIn(further, id), name);
      });

    if (!READS_ZSTD)
      it("are refused with a zstd layer by an engine that cannot read it", async () => {
        const { layers } = await older("zstd");
        const { id, files } = imageFiles(layers, [
          layers[0]!,
          layers[1]!,
          zstdCompressSync(layers[2]!),
        ]);
        const node = nodeOn(classic());
        await assert.rejects(receive(node, id, archiveOf(files)), /the engine refused the image/);
        assert.equal(await node.find(id), undefined);
      });

    for (const omitted of [2, 0])
      it(`are used when a classic store omits ${omitted} of them`, async () => {
        const { node, layers, digests, remove } = await older(`omits ${omitted}`);
        const sender = nodeOn(classic());
        const { id, files } = imageFiles(layers);
        await receive(sender, id, archiveOf(files));
        const parts = withoutLayers(() => sender.store.save(id, signal), digests, omitted);
        const loaded = await load(node, id, digests, Readable.from(parts), 2);
        await remove();
        assert.equal(await releaseIn(node, loaded.id), `omits ${omitted}`);
      });

    it("count only up to the first whose file cannot be read", async () => {
      const { node, blobs, digests, remove } = await older("unreadable");
      const blind = nodeOn(containerd(), { contentDirs: () => [] });
      assert.equal(await blind.store.countKnown(digests, signal), 0);
      rmSync(fileOf(blobs[0]!));
      assert.equal(await node.store.countKnown(digests, signal), 0);
      await remove();
    });

    for (const moment of ["before", "during", "at the end of"])
      it(`leave no image if the older one is removed ${moment} the transfer`, async () => {
        const { node, layers, digests, blobs, oldId, remove } = await older(moment);
        const { id, files } = imageFiles(layers, [null, null]);
        // A container keeps the layers unpacked, so the engine does not miss their blobs.
        await node.docker.createContainer({ Image: oldId, Cmd: ["/bin/true"] });
        const loadImage = async (body: Readable, options: object) => {
          if (moment === "during") await remove();
          const whole = await buffer(body);
          if (moment === "at the end of") await remove();
          return node.docker.loadImage(Readable.from([whole]), options);
        };
        const docker = Object.assign(Object.create(node.docker), { loadImage });
        if (moment === "before") await remove();
        await assert.rejects(
          load(nodeOn({ ...containerd(), docker }), id, digests, archiveOf(files), 2),
          /an older image .* was removed/,
        );
        assert.equal(await node.find(`shop:1@${id}`), undefined);
        assert.equal(await node.store.countKnown(digests, signal), 0);
        await load(node, id, digests, archiveOf(imageFiles(layers, blobs).files), 0);
        assert.equal((await send(node, nodeOn(classic()), id)).id, id);
      });

    it("do not excuse a new layer that differs from the configuration", async () => {
      const { node, layers, digests, remove } = await older("wrong");
      const { id, files } = imageFiles(layers, [null, null, layerWith("release", "other")]);
      await assert.rejects(load(node, id, digests, archiveOf(files), 2), /the engine refused/);
      assert.equal(await node.find(`shop:1@${id}`), undefined);
      await remove();
    });
  });

  for (const [name, engine] of Object.entries({ classic, containerd }))
    describe(`the ${name} store`, () => {
      it("rejects an image other than the expected one", async () => {
        const node = nodeOn(engine());
        const { configId, indexId } = build(layer(), "expected");
        for (const id of [configId, indexId]) {
          await assert.rejects(receive(node, id, build(layer(), "other").archive), /damaged/);
          assert.equal(await node.find(`shop:1@${id}`), undefined);
        }
      });

      it("rejects an image whose layer does not match its configuration", async () => {
        const node = nodeOn(engine());
        const { archive, configId } = build(layer(), "broken", 1, sha(Buffer.from("other")));
        await assert.rejects(receive(node, configId, archive), /the engine refused the image/);
        assert.equal(await node.find(configId), undefined);
      });

      it("changes the tag time for a user's tag or push, but never for a copy tag", async () => {
        const { docker } = engine();
        const { archive, configId } = build(layer(), "tagged");
        await text(await docker.loadImage(archive));
        const image = (await nodeOn(engine()).find(configId))!;
        const tagByHand = (tag = "1") => docker.getImage(image.id).tag({ repo: "old", tag });
        // Reads the records from disk, as after a crash.
        const time = async () => (await nodeOn(engine()).find("old:1"))!.taggedAtMs;
        /** `meanwhile` runs when the engine has added a tag and the node still waits for the response. */
        function tagByNode(name: string, meanwhile: () => Promise<unknown>, isPushed = false) {
          const getImage = (id: string) =>
            Object.assign(docker.getImage(id), {
              tag: (to: { repo: string }) => docker.getImage(id).tag(to).then(meanwhile),
            });
          const slow = Object.assign(Object.create(docker), { getImage });
          const work = make("LoadImageWork", { image, name, isBuilt: true, isPushed });
          return nodeOn({ ...engine(), docker: slow }).store.load(work, null, signal);
        }

        await tagByHand();
        const times = [await time()];
        for (const name of ["old:1", "other:1"]) {
          await tagByNode(name, async () => times.push(await time()));
          times.push(await time());
        }
        assert.deepEqual(times, Array(5).fill(times[0]));

        for (const tagByUser of [
          // containerd ignores a tag that the image already has.
          () =>
            docker
              .getImage("old:1")
              .remove()
              .then(() => tagByHand()),
          () => tagByNode("old:3", time, true),
          () => tagByNode("old:1", () => tagByHand("2")),
        ]) {
          const before = await time();
          await tagByUser();
          assert.ok((await time()) > before);
        }
      });

      it("knows that a pulled image is from a registry, and collects it", async () => {
        const registry = await TestRegistry.open(engine().imageTar, null);
        const node = nodeOn(engine());
        const repository = `${registry.host}/app`;
        const { digest } = registry.push("app", "1", "one");
        registry.push("app", "2", "two");
        const references = [`${repository}:1@${digest}`, `${repository}:2`];
        try {
          for (const one of references) await node.images.ensure(one, "", signal);
        } finally {
          registry.close();
        }
        for (const one of references) assert.equal((await node.find(one))?.digests.length, 1, one);
        const clock = { ...systemClock, now: () => systemClock.now() + 86_400_000 };
        const modules = { ...node, clock, unneeded: async () => [], diskUse: async () => 0 };
        await collectImages({ unusedMs: 3_600_000, diskPercent: 90 }, modules, signal);
        for (const one of references) assert.equal(await node.find(one), undefined, one);
      });
    });
});
