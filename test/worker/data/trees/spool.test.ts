import assert from "node:assert/strict";
import fs from "node:fs/promises";
import { mock } from "node:test";
import { zstdDecompressSync } from "node:zlib";
import * as fc from "fast-check";
import { KeyTable } from "../../../../worker/data/trees/key-table.ts";
import { Cursor, sortByPath } from "../../../../worker/data/trees/path-order.ts";
import { Spool } from "../../../../worker/data/trees/spool.ts";
import { eventually } from "../../../fakes/eventually.ts";

const { signal } = new AbortController();
const TINY = { blockChars: 20, pageBytes: 60, runChars: 50, memoryBytes: 100 };
const numbers = Array.from({ length: 200 }, (_, at) => `${(at * 37) % 200}`);

async function fileHandles(): Promise<fs.FileHandle> {
  await using file = await fs.open(import.meta.filename);
  return Object.getPrototypeOf(file) as fs.FileHandle;
}

describe("a spool", () => {
  afterEach(() => mock.restoreAll());

  it("gives back any list, as it was or sorted, any number of times", () =>
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.string({ unit: "binary", maxLength: 6 }), { maxLength: 60, size: "max" }),
        fc.boolean(),
        async (any, isInOrder) => {
          const values = isInOrder ? any.toSorted() : any;
          await using spool = new Spool(signal, TINY);
          const kept = await spool.keep(values);
          const sorted = await spool.sort(kept, String);
          assert.deepEqual(await Array.fromAsync(sorted), values.toSorted());
          assert.deepEqual(await Array.fromAsync(kept), values);
          const copy = await spool.keepTexts(sorted.texts);
          assert.equal(copy.length, values.length);
          assert.deepEqual(
            await Array.fromAsync(copy.atRanks((rank) => rank % 3 === 1)),
            values.toSorted().filter((_, rank) => rank % 3 === 1),
          );
          assert.deepEqual([kept.length, sorted.length], [values.length, values.length]);
        },
      ),
    ));

  it("works on a full disk", async () => {
    const write = mock.method(await fileHandles(), "writev", () =>
      Promise.reject(new Error("full")),
    );
    await using spool = new Spool(signal, TINY);
    assert.deepEqual(await Array.fromAsync(await spool.sort(numbers, String)), numbers.toSorted());
    assert.ok(write.mock.callCount() > 0);
  });

  it("leaves the last free space of the disk to others", async () => {
    const write = mock.method(await fileHandles(), "writev");
    mock.method(fs, "statfs", async () => ({ bsize: 4_096, blocks: 1_000_000, bavail: 1_000 }));
    await using spool = new Spool(signal, TINY);
    assert.deepEqual(await Array.fromAsync(await spool.keep(numbers)), numbers);
    assert.equal(write.mock.callCount(), 0);
  });

  it("writes nothing to a file that keeps its name", async () => {
    const write = mock.method(await fileHandles(), "writev");
    const unlink = mock.method(fs, "unlink", () => Promise.reject(new Error("refused")));
    await using spool = new Spool(signal, TINY);
    assert.deepEqual(await Array.fromAsync(await spool.keep(numbers)), numbers);
    await fs.rm(unlink.mock.calls[0]?.arguments[0] ?? assert.fail("there was no file"));
    assert.equal(write.mock.callCount(), 0);
  });

  it("writes nothing that can be read without its keys", async () => {
    const write = mock.method(await fileHandles(), "writev");
    await using spool = new Spool(signal, TINY);
    assert.deepEqual(await Array.fromAsync(await spool.keep(numbers)), numbers);
    const blocks = write.mock.calls.flatMap((call) => call.arguments[0] as readonly Buffer[]);
    assert.notEqual(blocks.length, 0);
    for (const block of blocks) assert.throws(() => zstdDecompressSync(block));
  });

  it("closes its file when its signal aborts, even if it is never disposed", async () => {
    const write = mock.method(await fileHandles(), "writev");
    const work = new AbortController();
    const list = await new Spool(work.signal, TINY).keep(numbers);
    const file = write.mock.calls[0]?.this as fs.FileHandle;
    work.abort(new Error("cancelled"));
    await eventually("the file is closed", () => file.fd === -1);
    await assert.rejects(Array.fromAsync(list), /cancelled/);
  });

  it("fails rather than give a part of a list, if its file is damaged or closed", async () => {
    const spool = new Spool(signal, TINY);
    const list = await spool.keep(numbers);
    mock.method(await fileHandles(), "readv", async (buffers: readonly Buffer[]) => ({
      bytesRead: Buffer.concat(buffers).length,
    }));
    await assert.rejects(Array.fromAsync(list), { code: "unavailable" });
    mock.restoreAll();
    await spool[Symbol.asyncDispose]();
    await assert.rejects(Array.fromAsync(list), { code: "unavailable" });
  });

  it("lets other work run while a list is read, and ends with its signal", async () => {
    const work = new AbortController();
    await using spool = new Spool(work.signal, { ...TINY, memoryBytes: Infinity });
    const list = await spool.keep(numbers);
    setImmediate(() => work.abort(new Error("cancelled")));
    await assert.rejects(Array.fromAsync(list), /cancelled/);
  });
});

describe("a list that is sorted by path", () => {
  it("has the files of a directory before its neighbours, and is searched only forwards", async () => {
    await using spool = new Spool(signal);
    const paths = ["", "a", "a/z", "a\n", "a.b", "b", "\xff"];
    const list = await sortByPath(
      paths.toReversed().map((path) => ({ path })),
      spool,
    );
    assert.deepEqual(await Array.fromAsync(list, ({ path }) => path), paths);
    const cursor = new Cursor(list);
    assert.deepEqual(
      [await cursor.find("a/y"), await cursor.find("a.b")],
      [undefined, { path: "a.b" }],
    );
    await assert.rejects(cursor.find("a/z"), { code: "internal" });
  });
});

describe("a key table", () => {
  it("answers like a map while it grows", () => {
    const [table, map] = [new KeyTable(), new Map<string, number>()];
    for (let at = 0; at < 10_000; at++) {
      const key = `${(at * at) % 7_001}`;
      assert.equal(table.get(key), map.get(key));
      assert.equal(table.set(key, at), !map.has(key));
      map.set(key, at);
    }
    for (const [key, value] of map) assert.equal(table.get(key), value);
  });
});
