import assert from "node:assert/strict";
import fc from "fast-check";
import { checkShape } from "../../api/json-shape.ts";

const check = (text: string): void => checkShape(Buffer.from(text));

describe("the shape of a request's JSON", () => {
  it("is refused when it is deeper, or has more values, than any request needs", () => {
    check(`${"[".repeat(100)}${"]".repeat(100)}`);
    assert.throws(() => check("[".repeat(1_900_000)), /more than 100 levels deep/);
    assert.throws(() => check(`[${"[],".repeat(1_000_000)}[]]`), /more than 200000 values/);
    check(JSON.stringify({ Data: "[{,".repeat(1_000_000) }));
  });

  it("does not count what stands in strings", () => {
    fc.assert(
      fc.property(fc.array(fc.string({ unit: fc.constantFrom("[", '"', "\\", "x") })), (texts) => {
        check(JSON.stringify([texts, "[".repeat(101)]));
      }),
    );
  });
});
