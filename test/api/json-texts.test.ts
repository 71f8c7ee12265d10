import assert from "node:assert/strict";
import { JsonTexts } from "../../api/json-texts.ts";
import { SimClock } from "../fakes/sim-clock.ts";

describe("the kept JSON of an object", () => {
  const object = {};
  let clock: SimClock;
  let texts: JsonTexts;
  let made = 0;
  const read = (of: object = object, variant = ""): string =>
    texts.of(of, variant, () => ++made).text;

  beforeEach(() => {
    clock = new SimClock();
    texts = new JsonTexts(clock);
    made = 0;
  });

  it("is made again only for another object or variant", () => {
    assert.deepEqual([read(), read(), read({}), read(object, "other")], ["1", "1", "2", "3"]);
  });

  it("is dropped after half a minute", async () => {
    read();
    await clock.advance(30_000);
    assert.equal(read(), "2");
  });

  it("is dropped when the texts have become too long", () => {
    read();
    assert.ok(texts.of({}, "", () => "x".repeat(16 << 20)).text);
    assert.deepEqual([read({}), read()], ["2", "3"]);
  });
});
