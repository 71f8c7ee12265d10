import assert from "node:assert/strict";
import { isSameData } from "../../lib/same-data.ts";

describe("isSameData", () => {
  it("ignores the order of keys, undefined fields and the class of bytes", () => {
    const a = { ports: [{ port: 80, addresses: ["::1"] }], data: Buffer.of(1), none: undefined };
    const b = { data: Uint8Array.of(1), ports: [{ addresses: ["::1"], port: 80 }] };
    assert.ok(isSameData(a, b));
    assert.ok(isSameData(b, a));
  });

  it("tells all other values apart, also inside lists and objects", () => {
    const plain = [undefined, null, 0, "", "0", false];
    const lists = [[], [0], [0, 1], [1, 0], Uint8Array.of(), Uint8Array.of(0), Uint8Array.of(1)];
    const objects = [{}, { 0: 0 }, { a: null }, { a: 0 }, { a: 0, b: 0 }];
    const values: readonly unknown[] = [...plain, ...lists, ...objects, { constructor: "" }];
    for (const a of values)
      for (const b of values)
        assert.equal(isSameData([{ value: a }], [{ value: structuredClone(b) }]), a === b);
  });
});
