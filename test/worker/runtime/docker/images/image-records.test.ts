import assert from "node:assert/strict";
import { mkdtempSync, rmSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../../../../lib/log.ts";
import { ImageRecords } from "../../../../../worker/runtime/docker/images/image-records.ts";

describe("the list of pulled images", () => {
  let dir: string;
  const open = (): ImageRecords => new ImageRecords(join(dir, "images.json"), silentLog);

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "skep-images-"));
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  it("is on disk as soon as an image was pulled", () => {
    open().pulled("a", "app:1", 7);
    assert.deepEqual(open().all(), [{ id: "a", references: ["app:1"], usedAtMs: 7 }]);
  });

  it("maps a tag only to the most recently pulled image", () => {
    const records = open();
    records.pulled("a", "app:1", 1);
    records.pulled("a", "app:2", 2);
    records.pulled("b", "app:1", 3);
    assert.deepEqual(records.all(), [
      { id: "a", references: ["app:2"], usedAtMs: 2 },
      { id: "b", references: ["app:1"], usedAtMs: 3 },
    ]);
  });

  it("records use only for listed images", () => {
    const records = open();
    records.pulled("a", "app:1", 1);
    for (const id of ["a", "b"]) records.used(id, 9);
    records.save();
    assert.deepEqual(open().all(), [{ id: "a", references: ["app:1"], usedAtMs: 9 }]);
  });

  it("stores built images in a list of their own", () => {
    open().built("a", "app:skep-0123456789ab", 1);
    open().pulled("a", "app:1", 2);
    assert.equal(open().get("a")?.isBuilt, true);
    assert.deepEqual(JSON.parse(readFileSync(join(dir, "images.json"), "utf8")).images, []);
  });

  it("starts empty if its file is damaged or missing, so no image is mistaken for Skep's", () => {
    open().pulled("a", "app:1", 1);
    writeFileSync(join(dir, "images.json"), '{"images": [{"id"');
    assert.deepEqual(open().all(), []);
  });

  it("is bounded, and evicts the least recently used entry", () => {
    const records = open();
    for (let i = 0; i < 1_005; i++) records.pulled(`i${i}`, `app:${i}`, i);
    assert.equal(records.all().length, 1_000);
    assert.equal(records.has("i4"), false);
    assert.equal(records.has("i5"), true);
  });
});
