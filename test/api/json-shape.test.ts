import assert from "node:assert/strict";
import * as fc from "fast-check";
import { checkShape } from "../../api/json-shape.ts";

const check = (text: string): void => checkShape(Buffer.from(text));

describe("the shape of a request's JSON", () => {
  it("is rejected when it is nested too deeply or has too many values", () => {
    check(`${"[".repeat(100)}${"]".repeat(100)}`);
    assert.throws(() => check("[".repeat(1_900_000)), /more than 100 levels deep/);
    assert.throws(() => check(`[${"[],".repeat(1_000_000)}[]]`), /more than 85000 values/);
    check(JSON.stringify({ Data: "[{,".repeat(1_000_000) }));
  });

  it("allows a large service, and weights variables and labels by their cost", () => {
    const list = <T>(length: number, item: (index: number) => T): T[] =>
      Array.from({ length }, (_, index) => item(index));
    const env = (count: number): string => JSON.stringify({ Env: list(count, () => "A=b") });
    const labels = (count: number): string =>
      JSON.stringify(Object.fromEntries(list(count, (index) => [index, "v"])));
    const port = { Protocol: "udp", TargetPort: 1, PublishedPort: 1, PublishMode: "host" };
    const ports = (count: number): string => JSON.stringify({ Ports: list(count, () => port) });
    for (const text of [env(28_000), labels(10_000), ports(16_385)]) check(text);
    for (const text of [env(29_000), labels(11_000), ports(17_000)])
      assert.throws(() => check(text), /more than 85000 values/);
  });

  it("ignores the contents of strings", async () => {
    await fc.assert(
      fc.property(fc.array(fc.string({ unit: fc.constantFrom("[", '"', "\\", "x") })), (texts) => {
        check(JSON.stringify([texts, "[".repeat(101)]));
      }),
    );
  });
});
