import assert from "node:assert/strict";
import { Readable } from "node:stream";
import * as fc from "fast-check";
import { mustFit, nameOf, offeredIn, type Entry } from "../../../../worker/data/trees/listing.ts";
import { parentOf, sortByPath } from "../../../../worker/data/trees/path-order.ts";
import { heldAfter, planPass, type Held, type Plan } from "../../../../worker/data/trees/plan.ts";
import { settledBeforeMs } from "../../../../worker/data/trees/scan.ts";
import { Spool } from "../../../../worker/data/trees/spool.ts";
import { shareOf } from "../../../../worker/data/trees/stored-tree.ts";
import * as model from "./plan-model.ts";

const entry = (path: string, more: Partial<Entry> = {}): Entry => ({
  path,
  type: "f",
  size: 1,
  usedBytes: 1,
  mtime: "1.5",
  group: "",
  stamp: `of ${path}`,
  ...more,
});
const directory = (path: string): Entry => entry(path, { type: "d" });
const byPath = <T extends Entry>(all: readonly T[]) => new Map(all.map((one) => [one.path, one]));
const fetched = (all: readonly Entry[]) => all.map((one): Held => ({ ...one, pass: 1 }));
const paths = (all: readonly Entry[]) => all.map(({ path }) => path);

const asStored = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** A tree over a few names, so that two of them have much in common. */
const trees = fc
  .array(
    fc.record({
      names: fc.array(fc.constantFrom("a", "a.b", "\xff"), { minLength: 1, maxLength: 3 }),
      inode: fc.nat(7),
      mtime: fc.constantFrom("1.5", "1.5", "2.5"),
      isStamped: fc.constantFrom(true, true, false),
    }),
    { maxLength: 12 },
  )
  .map((files) => {
    const all = byPath([directory("")]);
    for (const { names, inode, mtime, isStamped } of files) {
      const path = names.join("/");
      for (let depth = 1; depth < names.length; depth++) {
        const above = names.slice(0, depth).join("/");
        if (all.get(parentOf(above))?.type === "d") all.getOrInsert(above, directory(above));
      }
      const own = { mtime, stamp: isStamped ? `${inode}` : "", group: inode < 3 ? `${inode}` : "" };
      if (all.get(parentOf(path))?.type === "d") all.getOrInsert(path, entry(path, own));
    }
    return [...all.values()];
  });

describe("the lists of an incremental set", () => {
  const tree = [directory(""), directory("d"), entry("d/f"), entry("link", { type: "l" })];
  let spool: Spool;
  beforeEach(() => {
    spool = new Spool(new AbortController().signal, {
      blockChars: 400,
      pageBytes: 400,
      runChars: 600,
      memoryBytes: 1 << 20,
    });
  });
  afterEach(() => spool[Symbol.asyncDispose]());
  const offered = (all: readonly Entry[]) =>
    offeredIn(Readable.from(all.map((one) => [JSON.stringify(one)])), spool);
  const sorted = async <T extends Entry>(all: readonly T[]) =>
    Array.fromAsync(await sortByPath(all, spool));
  const planOf = async (
    listing: readonly Entry[],
    held: readonly Held[],
    followsRenames: boolean,
  ) => planPass(await offered(listing), await sortByPath(held, spool), followsRenames, spool);
  const wantedBy = ({ wanted }: Plan) => Array.fromAsync(wanted, (step) => step.entry.path);

  it("have a bound on the bytes of their paths", () => {
    mustFit(1, "f", 200_000_000);
    assert.throws(() => mustFit(1, "f", 200_000_001), { code: "unimplemented" });
  });

  it("give the results of the model, in whatever order they are sent", () =>
    fc.assert(
      fc.asyncProperty(
        fc.record({ listing: trees, before: trees, other: trees, lost: fc.nat(12) }),
        fc.record({
          isFirst: fc.boolean(),
          isSorted: fc.boolean(),
          keepsStamps: fc.boolean(),
          keepsOlder: fc.boolean(),
        }),
        async ({ listing: any, before, other, lost }, { isFirst, isSorted, ...how }) => {
          const listing = isSorted ? await sorted(any) : any;
          // Of several held files with one stamp, any may serve a renamed file.
          const isOnly = (one: Entry) => before.find(({ stamp }) => stamp === one.stamp) === one;
          const held = isFirst
            ? before
                .filter((one) => one.type !== "d" && isOnly(one))
                .map((one) => ({ ...one, pass: 0, sum: one.path }))
            : fetched(before);
          const inOrder = await sorted(listing);
          const expected = model.planPass(inOrder, byPath(held), isFirst);
          const plan = await planOf(listing, held, isFirst);
          const positions = await Array.fromAsync(plan.wanted, ({ position }) => position);
          assert.deepEqual(
            positions.map((at) => listing[at]?.path),
            paths(expected.wanted),
          );
          const arrived = expected.wanted
            .map((one, at) => (at % 3 === 2 ? (byPath(other).get(one.path) ?? one) : one))
            .toSpliced(lost, 1);
          const pass = { ...how, pass: isFirst ? 1 : 2 };
          const result = await heldAfter(
            plan,
            { ...pass, arrived: await spool.keep(arrived) },
            spool,
          );
          assert.deepEqual(
            { ...result, held: await Array.fromAsync(result.held) },
            asStored(
              model.heldAfter(inOrder, expected, {
                ...pass,
                arrived: byPath(arrived),
                held: byPath(held),
              }),
            ),
          );
        },
      ),
      { numRuns: 300 },
    ));

  it("do not let the sender say where the backup node has a file", async () => {
    const [, file] = await Array.fromAsync(
      await offered([directory(""), { ...entry("f"), at: "../x" } as Entry]),
    );
    assert.deepEqual(asStored(file?.entry), entry("f"));
  });

  it("use a held file for only one renamed file, and fetch its equals", async () => {
    const stored = (path: string): Entry => entry(path, { sum: "equal" });
    const listing = [{ ...directory(""), sum: "root" }, ...["a", "b", "c"].map(stored)];
    assert.deepEqual(await wantedBy(await planOf(listing, fetched([stored("a")]), true)), [
      "",
      "c",
    ]);
  });

  it("are refused if a path leads out, or through a link", async () => {
    await offered(tree);
    for (const path of [
      "..",
      "d/..",
      "/etc",
      "d//g",
      "link/passwd",
      "d",
      "",
      "no/f",
      "d\0",
      "\u012f",
    ])
      for (const list of [[...tree, entry(path)], await sorted([...tree, entry(path)])])
        await assert.rejects(offered(list), { code: "invalid" }, path);
    await assert.rejects(offered([]), { code: "invalid" });
  });

  it("want a file without a stamp again, with its directories", async () => {
    const listing = tree.with(2, entry("d/f", { stamp: "" }));
    assert.deepEqual(await wantedBy(await planOf(tree, fetched(tree), false)), []);
    assert.deepEqual(await wantedBy(await planOf(listing, fetched(listing), false)), [
      "",
      "d",
      "d/f",
    ]);
  });

  it("do not trust a fetched file under another path, since it may have been another file", async () => {
    const listing = tree.with(2, entry("d/g", { stamp: "of d/f" }));
    assert.ok((await wantedBy(await planOf(listing, fetched(tree), false))).includes("d/g"));
  });

  it("drop the stamp of a file that has changed on its way, and count what has vanished", async () => {
    const arrived = await spool.keep(tree.slice(0, 3).with(2, entry("d/f", { mtime: "2.5" })));
    const pass = { arrived, pass: 1, keepsStamps: true };
    const { held, changed, vanished } = await heldAfter(await planOf(tree, [], true), pass, spool);
    assert.deepEqual(
      [await Array.fromAsync(held, ({ stamp }) => stamp), changed, vanished],
      [["of ", "of d", ""], 1, 1],
    );
  });

  it("have no stamps for files near the mark, which follows a clock that was set back", () => {
    assert.equal(settledBeforeMs("100000 0", 160_000, 60_000), 95_000);
    assert.equal(settledBeforeMs("100000 0", 130_000, 60_000), 65_000);
    assert.ok(!(0 < settledBeforeMs("", 160_000, 60_000)));
  });

  it("are read again whole within thirty backups", async () => {
    const index = await spool.keep(
      Array.from({ length: 100 }, (_, at) => entry(`${at}`, { size: 2 ** 30 })),
    );
    const read = new Set<string>();
    for (let count = 0, from = 97; count < 30; count++) {
      const share = await shareOf(index, from, spool);
      assert.equal(share.length, 4);
      for await (const { path } of share) read.add(path);
      from += share.length;
    }
    assert.equal(read.size, index.length);
  });
});

describe("the name of a file in a message", () => {
  it("is quoted, and keeps the bytes that are not UTF-8", () => {
    assert.deepEqual(["", "men\xc3\xbc", "men\xfc"].map(nameOf), [
      '"."',
      '"menü"',
      String.raw`$'men\xfc'`,
    ]);
  });
});
