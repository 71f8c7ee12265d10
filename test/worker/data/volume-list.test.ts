import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { systemRandom } from "../../../lib/random.ts";
import { listVolumes } from "../../../worker/data/volume-list.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";

describe("the id of a listed volume", () => {
  const { signal } = new AbortController();
  let root = "";
  const open = (dir = "disk") => new Volumes(path.join(root, dir));
  const idOn = async (dir?: string) =>
    (await listVolumes({ name: "", withSizes: false }, [open(dir)], systemRandom, signal))[0]
      ?.instanceId;

  beforeEach(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "volume-list-"));
    await open().create("data", {});
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it("is the same in concurrent listings, and on a copy of the disk", async () => {
    const ids = await Promise.all([idOn(), idOn()]);
    fs.cpSync(path.join(root, "disk"), path.join(root, "copy"), {
      recursive: true,
      verbatimSymlinks: true,
    });
    assert.match(ids[0] ?? "", /^[0-9a-z]{25}$/);
    assert.deepEqual([ids[1], await idOn("copy")], [ids[0], ids[0]]);
    assert.deepEqual(fs.readdirSync(path.join(root, "disk/data/_data")), []);
  });

  it("changes when the volume is deleted and created again", async () => {
    const before = await idOn();
    await open().remove("data");
    await open().create("data", {});
    assert.notEqual(await idOn(), before);
  });
});

describe("a volume whose record 0.5.0 wrote without labels", () => {
  it("is listed with none", async () => {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), "volume-list-"));
    using _ = { [Symbol.dispose]: () => fs.rmSync(root, { recursive: true }) };
    fs.mkdirSync(path.join(root, "data/_data"), { recursive: true });
    fs.writeFileSync(path.join(root, "data/volume.json"), '{"options":{}}');
    const { signal } = new AbortController();
    const request = { name: "", withSizes: false };
    const listed = await listVolumes(request, [new Volumes(root)], systemRandom, signal);
    assert.deepEqual(
      listed.map(({ volume, labels }) => [volume?.name, labels]),
      [["data", {}]],
    );
  });
});

describe("the sizes of listed volumes", () => {
  it("are each volume's own, also for a file that two have, and for odd paths", async () => {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), "volume list\n1\t2\t$x-"));
    using _ = { [Symbol.dispose]: () => fs.rmSync(root, { recursive: true }) };
    const volumes = new Volumes(root);
    for (let n = 10; n < 70; n++) {
      fs.mkdirSync(path.join(root, `v${n}/_data`), { recursive: true });
      fs.writeFileSync(path.join(root, `v${n}/volume.json`), '{"options":{}}');
    }
    const fileIn = (name: string): string => path.join(root, name, "_data/file");
    fs.writeFileSync(fileIn("v11"), randomBytes(1 << 20), { flush: true });
    for (const name of ["v12", "v65"]) fs.linkSync(fileIn("v11"), fileIn(name));
    const { signal } = new AbortController();
    const listed = await listVolumes(
      { name: "", withSizes: true },
      [volumes],
      systemRandom,
      signal,
    );
    assert.equal(listed.filter(({ changedAtMs }) => changedAtMs > 1e12).length, 60);
    assert.deepEqual(
      listed.filter(({ sizeBytes }) => sizeBytes >= 1 << 20).map(({ volume }) => volume?.name),
      ["v11", "v12", "v65"],
    );
  });
});
