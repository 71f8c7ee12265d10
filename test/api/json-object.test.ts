import assert from "node:assert/strict";
import * as fc from "fast-check";
import { JsonObject } from "../../api/json-object.ts";
import { errorWith } from "../assert-error.ts";

const of = (value: object): JsonObject => JsonObject.parse(JSON.stringify(value));

describe("request JSON", () => {
  it("matches keys case-insensitively, and treats null as absent", () => {
    const json = of({ listenADDR: "x", Flag: null, nested: { DEEP: 1 } });
    assert.equal(json.text("ListenAddr"), "x");
    assert.equal(json.flag("flag"), undefined);
    assert.equal(json.has("Flag"), false);
    assert.equal(json.object("Nested")?.integer("deep"), 1);
    assert.deepEqual(json.texts("None"), []);
    assert.deepEqual(json.list("None"), []);
    assert.deepEqual(json.map("None"), {});
    assert.equal(json.object("None"), undefined);
  });

  it("takes the last spelling of a key that is not null, and no inherited key", () => {
    const json = of({ User: "first", user: "second", USER: null, Init: true, init: false });
    assert.equal(json.text("User"), "second");
    assert.equal(json.flag("Init"), false);
    assert.equal(json.has("constructor"), false);
  });

  it("treats an empty body, or null, as an empty object", () => {
    for (const text of ["", "  \n", "null", "{}"])
      assert.equal(JsonObject.parse(text).has("a"), false);
    for (const text of ["[]", "7", '"x"', "{"])
      assert.throws(() => JsonObject.parse(text), { status: 400 });
  });

  it("names the field that has the wrong type", () => {
    const json = of({ a: { b: [{ c: 1 }, { c: "x" }] } });
    const [, second] = json.object("a")?.list("b") ?? [];
    assert.throws(() => second?.integer("C"), {
      message: "invalid JSON: a.b[1].C must be a 64-bit integer",
    });
    assert.throws(() => of({ n: 1.5 }).integer("n"), { status: 400 });
    assert.throws(() => of({ n: -1 }).unsigned("n"), /must be an unsigned 64-bit integer/);
    assert.throws(() => of({ n: 2 ** 64 }).integer("n"), { status: 400 });
    assert.throws(() => of({ l: [1] }).texts("l"), errorWith({ reason: "wrong-type", field: "l" }));
    assert.throws(
      () => of({ m: { a: 1 } }).map("m"),
      errorWith({ reason: "wrong-type", field: "m" }),
    );
    assert.throws(() => of({ o: [] }).object("o"), /must be an object/);
  });

  it("accepts every 64-bit integer, and returns values that Go can parse", () => {
    const year = 365 * 24 * 3600e9;
    assert.equal(JsonObject.parse(`{"n":${year}}`).integer("n"), year);
    for (const [text, read] of [
      ["9223372036854775807", "integer"],
      ["-9223372036854775808", "integer"],
      ["18446744073709551615", "unsigned"],
    ] as const) {
      const back = BigInt(JSON.stringify(JsonObject.parse(`{"n":${text}}`)[read]("n")));
      assert.ok(back <= 2n ** 63n - 1n && back >= -(2n ** 63n), String(back));
    }
  });

  it("keeps labels with any name unchanged", () => {
    const labels = JSON.parse('{"__proto__":"p","Constructor":"c","A":"1","a":"2"}') as object;
    assert.deepEqual(JsonObject.parse(JSON.stringify({ labels })).map("Labels"), labels);
  });

  it("accepts exactly valid base64", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        const text = Buffer.from(bytes).toString("base64");
        assert.deepEqual(new Uint8Array(of({ data: text }).bytes("Data")), bytes);
      }),
    );
    const almost = fc.string({ unit: fc.constantFrom("A", "B", "z", "=", "\n"), maxLength: 8 });
    let accepted = 0;
    await fc.assert(
      fc.property(fc.oneof(fc.string({ maxLength: 12 }), almost), (text) => {
        const canonical = Buffer.from(text, "base64").toString("base64") === text;
        if (canonical) return;
        let read: Uint8Array | undefined;
        try {
          read = of({ data: text }).bytes("data");
        } catch (error) {
          assert.match(String(error), /illegal base64 data/);
          return;
        }
        // Only line breaks and unused bits of the last digit may differ from the canonical form.
        const again = Buffer.from(read).toString("base64");
        assert.equal(again.length, text.replace(/[\r\n]/g, "").length);
        accepted++;
      }),
      { numRuns: 1_000 },
    );
    assert.ok(accepted > 0, "some texts are read though they are not canonical");
  });
});
