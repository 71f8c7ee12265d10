import assert from "node:assert/strict";
import { BoundedMap } from "../../lib/bounded-map.ts";

describe("BoundedMap", () => {
  it("keeps at most its limit of entries, and evicts the oldest first", () => {
    const map = new BoundedMap<string, number>(2);
    for (const [index, key] of ["a", "b", "a", "c"].entries()) map.set(key, index);
    assert.deepEqual(
      ["a", "b", "c"].map((key) => map.get(key)),
      [undefined, 1, 3],
    );
  });
});
