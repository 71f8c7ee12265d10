import assert from "node:assert/strict";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { digestOf, DOCUMENT_BYTES_MAX, Documents } from "../../contract/api/image-config.ts";
import { layoutOf } from "../../contract/api/image-layout.ts";
import { withLayout } from "../../contract/api/partial-archive.ts";
import { archiveOf, blobName, imageFiles, layerWith } from "../fakes/image-files.ts";
import { fileEntry, filesIn, streamOf } from "../fakes/tar-entries.ts";

const base = layerWith("base", "1");
const top = layerWith("top", "2");
const own = gzipSync(base, { level: 1 });
const blob = { digest: digestOf(own), size: own.length, head: own.subarray(0, 4) };
const known = [{ layer: digestOf(base), blob }];

const described = (content: Buffer, compression = "") => ({
  mediaType: `application/vnd.oci.image.layer.v1.tar${compression}`,
  digest: digestOf(content),
  size: content.length,
});

/** What an engine reads from the completed archive. */
async function completed(archive: Readable) {
  const parts = withLayout(archive, new Documents(), async (image) => layoutOf(image, known));
  const whole = await buffer(parts);
  const files = await filesIn(whole);
  const [{ digest }] = JSON.parse(files["index.json"]!).manifests;
  return { whole, ...JSON.parse(files[`blobs/${digest.replace(":", "/")}`]!) };
}

describe("an image's archive without its known layers", () => {
  for (const [name, sent, compression] of [
    ["plain", top, ""],
    ["large", Buffer.alloc(DOCUMENT_BYTES_MAX + 1), ""],
    ["gzip", gzipSync(top), "+gzip"],
    ["zstd", Buffer.from("28b52ffd00", "hex"), "+zstd"],
    ["chunked zstd", Buffer.from("502a4d1800", "hex"), "+zstd"],
  ] as const)
    it(`gets a manifest with the receiver's blob and a ${name} layer`, async () => {
      const { id, files } = imageFiles([base, top], [null, sent]);
      const { config, layers } = await completed(archiveOf(files));
      assert.equal(config.digest, id);
      assert.deepEqual(layers, [described(own, "+gzip"), described(sent, compression)]);
    });

  it("uses the receiver's blob for a known layer that is sent anyway, or recurs", async () => {
    for (const sent of [top, null]) {
      const { files } = imageFiles([base, base], [sent, null]);
      const { layers } = await completed(archiveOf(files));
      assert.deepEqual(layers, Array(2).fill(described(own, "+gzip")));
    }
  });

  it("describes a file by its content, and follows the links of engines before 25", async () => {
    const { id, files } = imageFiles([base, top, top]);
    const Config = `blobs/${id.replace(":", "/")}`;
    const Layers = ["a", "b", "c"].map((digit) => `${digit.repeat(64)}/layer.tar`);
    const archive = streamOf([
      fileEntry("manifest.json", JSON.stringify([{ Config, Layers }])),
      fileEntry(Config, files[Config]!),
      fileEntry(Layers[1]!, top),
      { header: { name: Layers[2]!, type: "symlink", linkname: `../${Layers[1]}` } },
    ]);
    const { layers } = await completed(archive);
    assert.deepEqual(layers.slice(1), [described(top), described(top)]);
  });

  it("passes on none of the sender's names", async () => {
    const index = Buffer.from('{"manifests":[{"annotations":{"name":"sender:2"}}]}');
    const { files } = imageFiles([base, top], [null]);
    const { whole } = await completed(archiveOf({ ...files, "index.json": index }));
    assert.doesNotMatch(whole.toString(), /sender/);
  });

  it("is refused if it lacks a part, or has other lowest layers", async () => {
    const { files } = imageFiles([base, top], [null]);
    for (const [given, why] of [
      [imageFiles([base, top], [null, null]).files, /lacks the layer/],
      [imageFiles([top, base]).files, /other layers than announced/],
      [{ "manifest.json": files["manifest.json"]! }, /no configuration/],
      [{ [blobName(top)]: top }, /no configuration/],
      [{ ...files, "manifest.json": Buffer.from("[null]") }, /no configuration/],
    ] as const)
      await assert.rejects(completed(archiveOf(given)), why);
  });
});
