import assert from "node:assert/strict";
import { fieldNumbers, make } from "../../proto/codec.ts";
import { compileDifference, compileWith } from "../../proto/compiled.ts";

describe("compiled functions", () => {
  const before = make("Task", { id: "t1", slot: 1, nodeId: "", serviceId: "web" });

  it("find a change of each field of a message with more than 32", () => {
    const before = make("Task");
    for (const [key, number] of fieldNumbers("Task").filter(
      ([one]) => !["id", "meta"].includes(one),
    ))
      assert.deepEqual(compileDifference("Task")({ ...before, [key]: {} }, before).fields, [
        1,
        number,
      ]);
  });

  it("find the differing fields, including the id and excluding meta", () => {
    const meta = make("Meta", { version: { index: 7 } });
    const after = { ...before, slot: 2, nodeId: "n1", meta };
    const { part, fields } = compileDifference("Task")(after, before);
    assert.deepEqual({ ...part }, { id: "t1", slot: 2, nodeId: "n1" });
    assert.deepEqual(fields, [1, 6, 7]);
  });

  it("replace a field's value in a copy", () => {
    const meta = make("Meta", { version: { index: 7 } });
    assert.deepEqual(compileWith("Task", "meta")(before, meta), { ...before, meta });
    assert.equal(before.meta, null);
  });

  it("copy every field, in the order of a decoded message", () => {
    const keys = Object.keys(before);
    assert.equal(keys.length, fieldNumbers("Task").length);
    const full = { ...before, ...Object.fromEntries(keys.map((key) => [key, key])) };
    const copy = compileWith("Task", "slot")(full, 2);
    assert.deepEqual(Object.entries(copy), Object.entries({ ...full, slot: 2 }));
  });
});
