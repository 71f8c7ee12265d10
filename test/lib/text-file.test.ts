import assert from "node:assert/strict";
import { linesOf, textOf } from "../../lib/text-file.ts";

describe("the text of a user's file", () => {
  const read = (...parts: readonly (string | readonly number[])[]): string =>
    textOf(Buffer.concat(parts.map((part) => Buffer.from(part as string))), "a.env");

  it("is UTF-8, with or without a byte-order mark", () => {
    assert.equal(read("PASS=grün\r\n"), "PASS=grün\r\n");
    assert.equal(read([0xef, 0xbb, 0xbf], "PASS=grün"), "PASS=grün");
    assert.equal(read("a real \uFFFD is one"), "a real \uFFFD is one");
    assert.equal(read(""), "");
  });

  it("is UTF-16 after a byte-order mark of either order, as Windows saves it", () => {
    const text = Buffer.from("\uFEFFPASS=grün", "utf16le");
    assert.equal(textOf(text, "a.env"), "PASS=grün");
    assert.equal(textOf(Buffer.from(text).swap16(), "a.env"), "PASS=grün");
  });

  it("is refused in any other encoding, and no byte is replaced", () => {
    const refusal = { code: "invalid", details: { reason: "not-text", path: "a.env" } };
    assert.throws(() => read("A=1\nPASS=gr", [0xfc], "n\n"), refusal);
    assert.throws(() => read("cut in a character: ", [0xc3]), refusal);
    assert.throws(() => read([0xff, 0xfe], "A\0="), refusal);
    assert.throws(() => read([0xff, 0xfe, 0x00, 0xd8], "A\0"), refusal);
    assert.throws(() => read("A\0=\0"), refusal);
    assert.throws(() => read([0xff, 0xfe, 0, 0], "A\0\0\0"), refusal);
    assert.throws(() => read([0xfc]), /a\.env contains bytes that are not valid UTF-8/);
  });

  it("is split into lines with any line ending", () => {
    for (const text of ["A=1\n\nB=2\n", "A=1\r\n\r\nB=2\r\n", "A=1\r\rB=2\r"])
      assert.deepEqual(linesOf(text), ["A=1", "", "B=2", ""]);
    assert.deepEqual(linesOf("A=with\ra return\nB=2"), ["A=with\ra return", "B=2"]);
    assert.deepEqual(linesOf(""), [""]);
  });
});
