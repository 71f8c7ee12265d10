import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { digestOf } from "../../contract/api/image-config.ts";
import { provenArchive } from "../../contract/api/proven-archive.ts";
import { archiveOf, blobName, imageFiles, layerWith } from "../fakes/image-files.ts";
import { fileEntry, filesIn, streamOf } from "../fakes/tar-entries.ts";

const base = layerWith("base", "1");
const top = layerWith("top", "2");
const LAYERS = [base, top].map(digestOf);
const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

async function mustBeRefused(archive: Readable, why: RegExp, layers = LAYERS): Promise<void> {
  const passed: Uint8Array[] = [];
  await assert.rejects(async () => {
    for await (const chunk of provenArchive(archive, layers, 1)) passed.push(chunk);
  }, why);
  assert.doesNotMatch(Buffer.concat(passed).toString(), /manifest\.json/);
}

describe("an archive whose sender has to prove its layers", () => {
  for (const [name, compress] of Object.entries({
    plain: (data: Buffer) => data,
    gzip: (data: Buffer) => gzipSync(data),
    zstd: (data: Buffer) => zstdCompressSync(data),
  }))
    it(`passes with a ${name} layer and without the known one, in chunks of any size`, async () => {
      const large = layerWith("top", randomBytes(3 << 20).toString("hex"));
      for (const [layer, step] of [
        [top, 3],
        [large, 1 << 16],
      ] as const) {
        const sent = compress(layer);
        const { files } = imageFiles([base, layer], [null, sent]);
        const whole = await buffer(archiveOf(files));
        const chunks = Array.from({ length: Math.ceil(whole.length / step) }, (_, at) =>
          whole.subarray(at * step, (at + 1) * step),
        );
        const passed = await buffer(
          provenArchive(Readable.from(chunks), [base, layer].map(digestOf), 1),
        );
        assert.deepEqual(Object.keys(await filesIn(passed)), Object.keys(files));
        assert.ok(passed.includes(sent));
      }
    });

  it("is refused if a layer is left out, or its file has another content", async () => {
    const { files } = imageFiles([base, top], [null, null]);
    await mustBeRefused(archiveOf(files), /lacks the layer/);
    const zipped = gzipSync(top);
    const broken = Buffer.concat([zipped.subarray(0, 10), Buffer.alloc(1 << 20, 0xff)]);
    for (const content of [Buffer.alloc(0), base, zipped.subarray(0, -9), broken])
      await mustBeRefused(archiveOf({ ...files, [blobName(top)]: content }), /lacks the layer/);
  });

  it("is refused if the engine would read other layers than the announced ones", async () => {
    const other = [digestOf(base), digestOf(layerWith("secret", "3"))];
    const { files } = imageFiles([base, top], [null]);
    for (const config of [
      { rootfs: { diff_ids: other } },
      { rootfs: { diff_ids: LAYERS }, RootFS: { diff_ids: other } },
      { rootfs: { diff_ids: LAYERS, diff_idſ: other } },
    ].map(json)) {
      const list = json([{ Config: blobName(config), Layers: [] }]);
      const archive = archiveOf({ ...files, [blobName(config)]: config, "manifest.json": list });
      await mustBeRefused(archive, /other layers than announced/);
    }
  });

  it("is refused with a second image, or a configuration that may be a link", async () => {
    const { id, files } = imageFiles([base, top], [null]);
    const [image] = JSON.parse(files["manifest.json"]!.toString());
    await mustBeRefused(
      archiveOf({ ...files, "manifest.json": json([image, image]) }),
      /exactly one image/,
    );
    const Config = `${"a".repeat(64)}/layer.tar`;
    const archive = streamOf([
      fileEntry(blobName(top), top),
      fileEntry(Config, files[`blobs/${id.replace(":", "/")}`]!),
      { header: { name: Config, type: "symlink", linkname: "../other" } },
      fileEntry("manifest.json", json([{ ...image, Config }])),
    ]);
    await mustBeRefused(archive, /exactly one image/);
  });
});
