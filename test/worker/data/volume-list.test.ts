import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { systemRandom } from "../../../lib/random.ts";
import { listVolumes } from "../../../worker/data/volume-list.ts";
import { fingerprintOf, measure } from "../../../worker/data/volume-measures.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";
import { until } from "../../system/until.ts";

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

describe("the changes of a volume", () => {
  const { signal } = new AbortController();
  const { PATH } = process.env;
  let root = "";
  let data = "";
  let page = "";
  const measured = async () => {
    const [volume] = await new Volumes(root).list("data");
    assert.ok(volume);
    return measure(volume, signal);
  };

  beforeEach(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "volume-list-"));
    await new Volumes(root).create("data", {});
    data = path.join(root, "data/_data");
    page = path.join(data, "base/page");
    fs.mkdirSync(path.dirname(page));
    fs.writeFileSync(page, randomBytes(1 << 20), { flush: true });
  });
  afterEach(() => {
    process.env["PATH"] = PATH;
    fs.rmSync(root, { recursive: true });
  });

  /** Like BusyBox's. */
  function useFindWithoutPrintf(): void {
    const real = execFileSync("sh", ["-c", "command -v find"], { encoding: "utf8" }).trim();
    const script = `#!/bin/sh\ncase "$*" in *-printf*) exit 1 ;; esac\nexec ${real} "$@"`;
    fs.writeFileSync(path.join(root, "find"), script, { mode: 0o755 });
    process.env["PATH"] = `${root}:${PATH}`;
  }

  it("have the time of its newest file, which counts once under two names", async () => {
    fs.linkSync(page, `${page}2`);
    for (const dir of [data, path.dirname(page)]) fs.utimesSync(dir, 1e9, 1e9);
    fs.utimesSync(page, 0, 2_147_483_000.5);
    const { sizeBytes, changedAtMs } = await measured();
    assert.deepEqual([sizeBytes >> 20, changedAtMs], [1, 2_147_483_000_000]);
  });

  it("have no time if find cannot tell it", async () => {
    useFindWithoutPrintf();
    assert.deepEqual(await measured(), { sizeBytes: -1, changedAtMs: 0 });
  });

  for (const kind of ["GNU", "BusyBox"])
    it(`show in its fingerprint, although no size or mtime changes: ${kind}`, async () => {
      if (kind === "BusyBox") useFindWithoutPrintf();
      fs.utimesSync(page, 1e9, 1e9);
      const before = await fingerprintOf(data, signal);
      assert.equal(await fingerprintOf(data, signal), before);
      const { ctimeMs } = fs.statSync(page);
      await until("the file has another ctime", async () => {
        fs.writeFileSync(page, "row", { flag: "r+" });
        fs.utimesSync(page, 1e9, 1e9);
        return fs.statSync(page).ctimeMs !== ctimeMs;
      });
      assert.notEqual(await fingerprintOf(data, signal), before);
    });

  it("have no fingerprint if it cannot be read", async () => {
    await assert.rejects(fingerprintOf(path.join(root, "gone"), signal), /find failed: .*gone/);
  });
});
