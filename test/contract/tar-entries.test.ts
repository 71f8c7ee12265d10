import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { repack } from "../../contract/volume-archive/repack.ts";
import { damaged, END, paxMember, tarMember } from "../../contract/volume-archive/tar-blocks.ts";
import { entriesOf, packed } from "../../contract/volume-archive/tar-entries.ts";
import { messageOf } from "../../lib/errors.ts";
import { fileEntry, filesIn, streamOf } from "../fakes/tar-entries.ts";

const CHUNK = Buffer.alloc(1 << 16, "x");
const explain = (cause: unknown) => damaged(messageOf(cause));
const copied = (archive: Readable) =>
  repack(archive, { headerOf: (header) => header, fateOf: () => "keep", damaged: explain });
const member = (name: string, content = "") => tarMember(name, "0", Buffer.from(content));

async function settled(count: () => number): Promise<number> {
  for (let before = -1; before !== count();) {
    before = count();
    for (let turn = 0; turn < 20; turn++) await setImmediate();
  }
  return count();
}

describe("the entries of a tar archive", () => {
  it("fail if the archive is cut off anywhere, whether or not their content is read", async () => {
    const long = "ä".repeat(100);
    const whole = await buffer(streamOf([fileEntry("a", ""), fileEntry(long, "x".repeat(600))]));
    assert.deepEqual(Object.keys(await filesIn(whole)), ["a", long]);
    const refusal = { code: "invalid", message: /incomplete/ };
    for (let bytes = 0; bytes < whole.length; bytes += 128) {
      const cut = () => Readable.from([whole.subarray(0, bytes)]);
      await assert.rejects(filesIn(cut()), refusal);
      await assert.rejects(Array.fromAsync(entriesOf(cut(), explain)), refusal);
      await assert.rejects(buffer(copied(cut())), refusal);
    }
  });

  it("fail with the error of their source, also for a reader that comes late", async () => {
    const whole = await buffer(streamOf([fileEntry("a", CHUNK)]));
    const error = new Error("the connection is lost");
    async function* lost() {
      yield whole.subarray(0, 600);
      await setImmediate();
      throw error;
    }
    const copy = copied(Readable.from(lost()));
    await assert.rejects(async () => {
      for await (const { content } of entriesOf(lost(), explain)) {
        await settled(() => 0);
        await assert.rejects(buffer(content), error);
      }
    }, error);
    await assert.rejects(buffer(copy), error);
  });

  it("fail for a header that tar-stream refuses", async () => {
    const name = paxMember(new Map([["path", Buffer.from("a\0b")]]));
    const archive = Readable.from([name, member("a"), END]);
    await assert.rejects(buffer(copied(archive)), { code: "invalid", message: /damaged/ });
  });

  it("are all there after an empty extended header, and a directory with a size", async () => {
    const directory = tarMember("d", "5", Buffer.from("x")).subarray(0, 512);
    for (const type of "xgLK") {
      const empty = tarMember("empty", type, Buffer.alloc(0));
      const parts = [empty, member("a", "1"), member("b"), directory, member("c", "3"), END];
      const files = await filesIn(copied(Readable.from(parts)));
      assert.deepEqual(files, { a: "1", b: "", d: "", c: "3" });
    }
  });

  it("are skipped if nobody reads them, however large", async () => {
    const large = Buffer.concat([CHUNK, CHUNK, Buffer.from("x")]);
    const archive = streamOf([fileEntry("a", large), fileEntry("b", "1"), fileEntry("c", large)]);
    const entries = await Array.fromAsync(entriesOf(archive, explain), ({ header }) => header.name);
    assert.deepEqual(entries, ["a", "b", "c"]);
  });

  it("give an archive without an end if a content has another size than its header says", async () => {
    for (const size of [2, 4]) {
      const parts: Buffer[] = [];
      const entry = { header: { name: "a", size }, content: [Buffer.from("abc")] };
      await assert.rejects(async () => {
        for await (const part of packed([entry])) parts.push(part);
      });
      assert.ok(!Buffer.concat(parts).includes(END));
    }
  });

  it("keep a size of 8 GiB and more, and are read no further than the reader has come", async () => {
    const size = 2 ** 33 + CHUNK.length;
    let taken = 0;
    let isClosed = false;
    async function* content() {
      try {
        for (; taken < size; taken += CHUNK.length) yield CHUNK;
      } finally {
        isClosed = true;
      }
    }
    const copy = copied(streamOf([{ header: { name: "large", size }, content: content() }]));
    assert.ok((await settled(() => taken)) < 4 << 20, `${taken}`);
    const { stdout } = spawnSync("tar", ["-tv"], { input: copy.read() as Buffer });
    assert.match(String(stdout), new RegExp(` ${size} .* large`));
    copy.destroy();
    await settled(() => taken);
    assert.ok(isClosed);
  });
});
