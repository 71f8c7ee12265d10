import assert from "node:assert/strict";
import { decided, offence, type RegisterCall } from "./history.ts";

const read = (called: number, output: string): RegisterCall => ({
  kind: "get",
  asked: "m1",
  value: "",
  expected: "",
  called,
  returned: called + 1,
  output,
});

const change = (
  called: number,
  expected: string,
  value: string,
  output: string | null,
): RegisterCall => ({
  kind: "cas",
  asked: "m2",
  value,
  expected,
  called,
  returned: output === null ? Infinity : called + 1,
  output,
});

describe("the histories of a chaos run", () => {
  it("resolve a write of unknown outcome: applied before its first read returned, or never", () => {
    const made = change(0, "", "a", null);
    const history = [made, change(1, "", "b", null), read(5, "a"), read(8, "a")];
    assert.deepEqual(decided(history), [
      { ...made, output: "true", returned: 6 },
      ...history.slice(2),
    ]);
  });

  it("report nothing if they are linearizable", async () => {
    const history = [
      change(0, "", "a", "true"),
      change(0, "", "b", "false"),
      change(2, "a", "c", null),
      read(4, "a"),
      read(6, "c"),
    ];
    assert.equal(await offence(history), undefined);
  });

  it("reduce a lost acknowledged write to the relevant operations", async () => {
    const reads = Array.from({ length: 50 }, (_, i) => read(2 + i, "a"));
    const lost = [
      change(0, "", "a", "true"),
      ...reads,
      change(60, "a", "b", "true"),
      read(62, "a"),
    ];
    assert.equal(
      await offence(lost),
      [
        '0.0–1.0 ms, m2: "" → "a": true',
        '60.0–61.0 ms, m2: "a" → "b": true',
        '62.0–63.0 ms, m1: read "a"',
      ].join("\n"),
    );
  });

  it("reveal a write that was refused but applied", async () => {
    const history = [change(0, "", "a", "false"), read(2, "a")];
    assert.match((await offence(history)) ?? "", /"" → "a": false/);
  });

  it("reduce two conflicting writes of one value to the relevant operations", async () => {
    const history = [
      change(0, "", "a", "true"),
      change(2, "a", "b", "true"),
      change(4, "b", "c", "true"),
      change(6, "a", "d", "true"),
    ];
    assert.equal(
      await offence(history),
      [
        '0.0–1.0 ms, m2: "" → "a": true',
        '2.0–3.0 ms, m2: "a" → "b": true',
        '6.0–7.0 ms, m2: "a" → "d": true',
      ].join("\n"),
    );
  });
});
