import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import * as fc from "fast-check";
import { verified, verifyArchive, withManifest } from "../../contract/volume-archive/archive.ts";
import { commentMember } from "../../contract/volume-archive/tar-blocks.ts";
import { pack } from "../../worker/data/tar.ts";
import { inPieces, tarOf } from "../fakes/tar.ts";

const ORIGIN = { volume: "data", dataId: "lineage" };
const GOLDEN = new URL("../golden/volume-backup-0.3.0/volume.tar.gz", import.meta.url);

describe("the archive of a volume", () => {
  const tar = tarOf({ a: "row", b: Buffer.alloc(3_000, "b"), c: "row" });
  const old = gunzipSync(fs.readFileSync(GOLDEN));
  const backUp = (bytes: Buffer): Promise<Buffer> => buffer(withManifest(inPieces(bytes), ORIGIN));
  const open = (bytes: Buffer): Promise<Buffer> => buffer(verified(inPieces(bytes)));
  const gnuTar = (input: Buffer, ...args: string[]): string =>
    execFileSync("tar", [...args, "-f", "-"], { input, encoding: "latin1" });
  let backup: Buffer;

  before(async () => (backup = await backUp(tar)));

  it("gives tar the user's files and no others", () => {
    assert.equal(gnuTar(backup, "-t"), "./\n./a\n./b\n./c\n");
  });

  it("has a manifest with the checksum of all that precedes it", async () => {
    const bytes = 1024 + tar.length;
    const sha256 = createHash("sha256").update(backup.subarray(0, bytes)).digest("hex");
    assert.deepEqual(await verifyArchive(inPieces(backup)), {
      ...ORIGIN,
      entries: 4,
      bytes,
      sha256,
    });
  });

  it("is restored without its manifest, with any chunk sizes", async () =>
    await fc.assert(
      fc.property(fc.integer({ min: 100, max: 20_000 }), async (size) => {
        assert.deepEqual(await buffer(verified(inPieces(backup, size))), tar);
      }),
      { numRuns: 20 },
    ));

  it("is refused if any byte has changed", async () =>
    await fc.assert(
      fc.property(fc.nat(backup.length - 1), fc.integer({ min: 1, max: 255 }), (at, bits) => {
        const changed = Buffer.from(backup);
        changed.writeUInt8(changed.readUInt8(at) ^ bits, at);
        return assert.rejects(open(changed), /archive/);
      }),
      { numRuns: 300 },
    ));

  it("is rejected if it is truncated, or zeroed from any block on", async () => {
    for (let at = 0; at < backup.length; at += 512)
      await assert.rejects(open(backup.subarray(0, at)), { code: "invalid" });
    for (let at = 0; at <= backup.findLastIndex((byte) => byte !== 0); at += 512)
      await assert.rejects(open(Buffer.from(backup).fill(0, at)), { code: "invalid" });
  });

  it("is not mistaken for the old format when its first header is missing", () =>
    assert.rejects(open(backup.subarray(1024)), /data after its end/));

  it("is neither created nor restored with a block of zeros between two files", async () => {
    const stray = Buffer.concat([tar.subarray(0, 1536), Buffer.alloc(512), tar.subarray(1536)]);
    await assert.rejects(backUp(stray), /zeros between two files/);
    await assert.rejects(open(stray), /zeros between two files/);
  });

  it("is not created from the empty output of another tar", () =>
    assert.rejects(backUp(Buffer.alloc(0)), /incomplete/));

  it("is rejected as newer if it has a newer format", () =>
    assert.rejects(open(Buffer.concat([commentMember("skep volume backup 2"), tar])), /format 2/));

  it("is restored if written by Skep 0.3.0", async () => {
    const plain = await open(old);
    assert.equal(await verifyArchive(inPieces(old)), undefined);
    assert.equal(gnuTar(plain, "-tv"), gnuTar(old, "-tv"));
    assert.equal(gnuTar(plain, "-xO", "./rows"), "row\n");
    assert.equal(gnuTar(plain, "-t").trim().split("\n").length, 7);
  });

  it("has ids in its ACLs where tar has written names", async () => {
    assert.match(old.toString("latin1"), /user:www-data:r--/);
    for (const archive of [await open(old), await backUp(old)])
      assert.match(gnuTar(archive, "--acls", "-tvv"), /user::rw-,user:33:r--,group::r--,mask::r--/);
  });

  it("is the same each time for unchanged sparse files, and restores them", async () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), "archive-"));
    try {
      const names = ["short", "x".repeat(150), `${"d".repeat(120)}/GNUSparseFile.12`];
      fs.mkdirSync(path.join(dir, "d".repeat(120)));
      for (const name of names) {
        fs.writeFileSync(path.join(dir, name), "data");
        fs.truncateSync(path.join(dir, name), 1 << 16);
      }
      const made = () => buffer(pack(dir, assert.fail, new AbortController().signal));
      const [first, second] = [await made(), await made()];
      assert.ok(first.includes("GNU.sparse.name") && !first.equals(second));
      assert.ok((await backUp(first)).equals(await backUp(second)));
      const restored = await open(await backUp(first));
      for (const args of ["-tv", "-xO"]) assert.equal(gnuTar(restored, args), gnuTar(first, args));
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });

  it("is restored if written by another program, with long names and sparse files", async () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), "archive-"));
    try {
      const file = fs.openSync(path.join(dir, "x".repeat(150)), "w");
      for (let part = 0; part < 30; part++) fs.writeSync(file, "data", part << 16);
      fs.closeSync(file);
      for (const format of ["gnu", "oldgnu", "posix"]) {
        const foreign = execFileSync("tar", ["-cS", "-H", format, "-f", "-", "-C", dir, "."]);
        assert.equal(gnuTar(await open(foreign), "-tv"), gnuTar(foreign, "-tv"));
      }
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });
});
