import assert from "node:assert/strict";
import { logError, logLines } from "../../api/translate/log-lines.ts";
import { LINES_MAX, LogReader, merge, type Line } from "../../client/logs/log-lines.ts";
import { encodeFrame, LOG_FRAMES } from "../../lib/frames.ts";
import { make } from "../../proto/codec.ts";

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

  it("are parsed without frames, as the server sends them for tasks with a terminal", () => {
    const format = { timestamps: true, details: true, raw: true };
    const time = "2026-01-01T00:00:00.000000000Z";
    const context = make("LogContext", { taskId: "task1" });
    const messages = ["ü ready", ""].map((text) =>
      make("LogMessage", { context, timestamp: time, data: Buffer.from(text) }),
    );
    const sent = Buffer.concat([logLines(messages, format), logError("node w1 is down", format)]);
    const expected = [
      { key: 0, time, taskId: "task1", text: "ü ready" },
      { key: 1, time, taskId: "task1", text: "" },
      { key: 2, time: "", taskId: "", text: "node w1 is down" },
    ];
    assert.deepEqual(new LogReader().push(sent), expected);
    const reader = new LogReader();
    const byteByByte = Array.from(sent).flatMap((byte) => reader.push(Uint8Array.of(byte)));
    assert.deepEqual(byteByByte, expected);
    assert.throws(() => reader.push(Buffer.alloc(5 << 20, "x")), /corrupt/);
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
