import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { nameless, withoutLayers } from "../../contract/api/image-archive.ts";
import { DOCUMENT_BYTES_MAX } from "../../contract/api/image-config.ts";
import { invalid } from "../../lib/errors.ts";
import { fileEntry, filesIn, streamOf } from "../fakes/tar-entries.ts";

const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;
const blob = (digit: string): string => `blobs/sha256/${digit.repeat(64)}`;

function archiveOf(files: Record<string, string>): Readable {
  return streamOf(Object.entries(files).map(([name, content]) => fileEntry(name, content)));
}

describe("the archive of an image", () => {
  it("omits the layers that the receiver has, unless they recur in a higher layer", async () => {
    const archive = archiveOf({ [blob("a")]: "a", [blob("b")]: "b", [blob("c")]: "c" });
    const parts = withoutLayers(async () => archive, ["a", "b", "c", "a"].map(digest), 2);
    assert.deepEqual(Object.values(await filesIn(Readable.from(parts))), ["a", "c"]);
  });

  describe("with compressed layers", () => {
    const large = "x".repeat(DOCUMENT_BYTES_MAX + 1);
    const files = {
      [blob("1")]: large,
      [blob("2")]: large,
      [blob("3")]: "small",
      "manifest.json": JSON.stringify([{ Layers: ["2", "1", "3"].map(blob) }]),
    };
    const layers = ["a", "b", "c"].map(digest);

    for (const [known, names, exports] of [
      [0, [blob("1"), blob("2"), blob("3"), "manifest.json"], 1],
      [1, [blob("3"), "manifest.json", blob("1")], 2],
      [2, [blob("3"), "manifest.json"], 1],
    ] as const)
      it(`has what a receiver with ${known} of them lacks, after ${exports} exports`, async () => {
        let count = 0;
        const save = async () => (count++, archiveOf(files));
        const sent = await filesIn(nameless(Readable.from(withoutLayers(save, layers, known))));
        assert.deepEqual([Object.keys(sent), count], [names, exports]);
        for (const name of names) assert.ok(sent[name] === files[name], name);
      });

    it("fails with the error of the second export", async () => {
      const broken: Readable = new Readable({
        read: () => broken.destroy(invalid("it was removed")),
      });
      const archives = [archiveOf(files), broken];
      const parts = withoutLayers(async () => archives.shift()!, layers, 1);
      await assert.rejects(filesIn(Readable.from(parts)), /it was removed/);
    });
  });

  it("cannot tag images on the receiver", async () => {
    const manifest = [{ Config: "c", Layers: ["l"], RepoTags: ["x:1"], repotags: ["y:1"] }];
    const index = { manifests: [{ digest: "d", annotations: { name: "z:1" } }] };
    const archive = archiveOf({
      "./manifest.json": JSON.stringify(manifest),
      "index.json": JSON.stringify(index),
      repositories: "{}",
      [blob("a")]: "a",
    });
    assert.deepEqual(await filesIn(nameless(archive)), {
      "manifest.json": '[{"Config":"c","Layers":["l"]}]',
      [blob("a")]: "a",
    });
    await assert.rejects(filesIn(nameless(archiveOf({ "manifest.json": "{" }))), /damaged/);
  });
});
