import assert from "node:assert/strict";
import { ListRoom } from "../../../../worker/data/trees/list-room.ts";
import { mustBeTree, mustFit, type Entry } from "../../../../worker/data/trees/listing.ts";
import { heldAfter, planPass, type Held } from "../../../../worker/data/trees/plan.ts";
import { settledBeforeMs } from "../../../../worker/data/trees/scan.ts";
import { shareOf } from "../../../../worker/data/trees/stored-tree.ts";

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
const fetched = (all: readonly Entry[]) => byPath(all.map((one): Held => ({ ...one, pass: 1 })));
const paths = (all: readonly Entry[]) => all.map(({ path }) => path);

describe("the lists of an incremental set", () => {
  const tree = [directory(""), directory("d"), entry("d/f"), entry("link", { type: "l" })];

  it("have a bound on the bytes of their paths", () => {
    mustFit(1, "f", 200_000_000);
    assert.throws(() => mustFit(1, "f", 200_000_001), { code: "unimplemented" });
  });

  it("are refused if they are large, can wait, and do not fit beside others", () => {
    const room = new ListRoom(100_000);
    const take = (count: number, mayRefuse = true) => {
      const share = room.share(mayRefuse);
      for (let at = 0; at < count; at++) share.add({ path: "" });
      return share;
    };
    const shares = [take(150), take(5), take(50, false)];
    assert.throws(() => take(50), { code: "unavailable" });
    for (const share of shares) share[Symbol.dispose]();
    take(50);
    take(50);
    assert.throws(() => take(10), { code: "unavailable" });
  });

  it("use a held file for only one renamed file, and fetch its equals", () => {
    const stored = (path: string): Entry => entry(path, { sum: "equal" });
    const listing = [{ ...directory(""), sum: "root" }, ...["a", "b", "c"].map(stored)];
    assert.deepEqual(paths(planPass(listing, fetched([stored("a")]), true).wanted), ["", "c"]);
  });

  it("are refused if a path leads out, or through a link", () => {
    mustBeTree(tree);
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
      assert.throws(() => mustBeTree([...tree, entry(path)]), { code: "invalid" }, path);
  });

  it("want a file without a stamp again, with its directories", () => {
    const listing = tree.with(2, entry("d/f", { stamp: "" }));
    assert.deepEqual(planPass(tree, fetched(tree), false).wanted, []);
    assert.deepEqual(paths(planPass(listing, fetched(listing), false).wanted), ["", "d", "d/f"]);
  });

  it("do not trust a fetched file under another path, since it may have been another file", () => {
    const listing = tree.with(2, entry("d/g", { stamp: "of d/f" }));
    assert.ok(paths(planPass(listing, fetched(tree), false).wanted).includes("d/g"));
  });

  it("drop the stamp of a file that has changed on its way, and count what has vanished", () => {
    const arrived = byPath(tree.slice(0, 3).with(2, entry("d/f", { mtime: "2.5" })));
    const pass = { arrived, held: new Map(), pass: 1, keepsStamps: true };
    const { held, changed, vanished } = heldAfter(tree, { kept: [], wanted: tree }, pass);
    assert.deepEqual(
      [held.map(({ stamp }) => stamp), changed, vanished],
      [["of ", "of d", ""], 1, 1],
    );
  });

  it("have no stamps for files near the mark, which follows a clock that was set back", () => {
    assert.equal(settledBeforeMs("100000 0", 160_000, 60_000), 95_000);
    assert.equal(settledBeforeMs("100000 0", 130_000, 60_000), 65_000);
    assert.ok(!(0 < settledBeforeMs("", 160_000, 60_000)));
  });

  it("are read again whole within thirty backups", () => {
    const index = Array.from({ length: 100 }, (_, at) => entry(`${at}`, { size: 2 ** 30 }));
    const read = new Set<Entry>();
    for (let count = 0, from = 97; count < 30; count++) {
      const share = shareOf(index, from);
      assert.equal(share.length, 4);
      for (const one of share) read.add(one);
      from += share.length;
    }
    assert.equal(read.size, index.length);
  });
});
