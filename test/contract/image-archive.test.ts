import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import tar from "tar-stream";
import { nameless, withoutLayers } from "../../contract/api/image-archive.ts";

const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;
const blob = (digit: string): string => `blobs/sha256/${digit.repeat(64)}`;

function archiveOf(files: Record<string, string>): Readable {
  const pack = tar.pack();
  for (const [name, content] of Object.entries(files)) pack.entry({ name }, content);
  pack.finalize();
  return new Readable().wrap(pack);
}

async function filesOf(archive: Readable): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  const extract = archive.pipe(tar.extract());
  extract.on("entry", (header, body, next) => {
    void text(body).then((content) => next(void (files[header.name] = content)));
  });
  await new Promise((resolve, reject) => {
    extract.on("finish", resolve);
    archive.on("error", reject);
  });
  return files;
}

describe("the archive of an image", () => {
  it("omits the layers that the receiver has, unless they recur in a higher layer", async () => {
    const archive = archiveOf({ [blob("a")]: "a", [blob("b")]: "b", [blob("c")]: "c" });
    const files = await filesOf(withoutLayers(archive, ["a", "b", "c", "a"].map(digest), 2));
    assert.deepEqual(Object.values(files), ["a", "c"]);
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
    assert.deepEqual(await filesOf(nameless(archive)), {
      "manifest.json": '[{"Config":"c","Layers":["l"]}]',
      [blob("a")]: "a",
    });
    await assert.rejects(filesOf(nameless(archiveOf({ "manifest.json": "{" }))), /damaged/);
  });
});
