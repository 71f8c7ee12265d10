import assert from "node:assert/strict";
import { LINES_MAX, LogReader, merge, type Line } from "../../client/logs/log-lines.ts";
import { encodeFrame, LOG_FRAMES } from "../../lib/frames.ts";

describe("the lines of a service's log", () => {
  const ids = ["node", "service", "task"].map((kind) => `com.docker.swarm.${kind}.id=${kind}1`);

  it("are parsed unchanged, regardless of chunk boundaries", () => {
    const text = `2026-01-01T00:00:00Z ${ids.join(",")} <b>ü</b> =\n`;
    const frames = [
      encodeFrame(LOG_FRAMES.stdout, Buffer.from(text)),
      encodeFrame(LOG_FRAMES.error, Buffer.from("node w1 is down")),
    ];
    const reader = new LogReader();
    const bytes = Array.from(Buffer.concat(frames));
    const lines = bytes.flatMap((byte) => reader.push(Uint8Array.of(byte)));
    assert.deepEqual(lines, [
      { key: 0, time: "2026-01-01T00:00:00Z", taskId: "task1", text: "<b>ü</b> =" },
      { key: 1, time: "", taskId: "", text: "node w1 is down" },
    ]);
    assert.throws(() => new LogReader().push(new Uint8Array(8).fill(255)), /corrupt/);
  });

  it("are merged by time, dropping the oldest above the limit", () => {
    const line = (key: number, time: string): Line => ({ key, time, taskId: "", text: "" });
    const merged = merge([line(0, "1"), line(1, "3")], [line(2, "2")]);
    assert.deepEqual(
      merged.map(({ time }) => time),
      ["1", "2", "3"],
    );
    const many = Array.from({ length: LINES_MAX + 1 }, (_, key) => line(key, "1"));
    assert.equal(merge([], many)[0]?.key, 1);
  });
});
