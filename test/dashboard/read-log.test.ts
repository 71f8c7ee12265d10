import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type { Call } from "../../client/api.ts";
import { readKeptLog } from "../../dashboard/read-log.ts";
import { encodeFrame, LOG_FRAMES } from "../../lib/frames.ts";

const SERVICE = { kind: "service", id: "web" } as const;

function frame(task: string, second: number, text: string): Buffer {
  const time = new Date(second * 1_000).toISOString();
  const details = ["node", "service", "task"].map((key) => `com.docker.swarm.${key}.id=${task}`);
  return encodeFrame(LOG_FRAMES.stdout, Buffer.from(`${time} ${details.join()} ${text}\n`));
}

/** Sends the lines of one task after those of the other, as two nodes may. */
function nodesWith(texts: readonly string[], ...more: readonly Buffer[]) {
  return {
    stream({ query }: Call): Promise<Readable> {
      const framesOf = (task: string): Buffer[] =>
        texts.map((text, at) => frame(task, at, text)).slice(-Number(query?.["tail"] ?? Infinity));
      return Promise.resolve(Readable.from([...framesOf("a"), ...framesOf("b"), ...more]));
    },
  };
}

describe("the log that the dashboard searches", () => {
  const numbers = Array.from({ length: 50 }, (_, at) => String(at + 10));
  const bytesOf = (lines: number): number => lines * frame("a", 0, "10").length;

  it("is whole and in the order of time if it fits", async () => {
    const { lines, scope } = await readKeptLog(nodesWith(["one", "two"]), SERVICE, 2);
    assert.equal(lines.map(({ text }) => text).join(), "one,one,two,two");
    assert.equal(scope, "all that the nodes keep (4 lines)");
  });

  it("is the end of each replica if it is too large, and says so", async () => {
    const { lines, scope } = await readKeptLog(nodesWith(numbers), SERVICE, 2, bytesOf(7));
    assert.equal(lines.map(({ text }) => text).join(), "58,58,59,59");
    assert.match(scope, /^only the last 2 lines of each replica/);
  });

  it("says that it lacks the newest lines if the end is too large as well", async () => {
    const nodes = nodesWith([...numbers, "x".repeat(bytesOf(7))]);
    assert.match((await readKeptLog(nodes, SERVICE, 2, bytesOf(7))).scope, /not the newest/);
  });

  it("keeps the warning about a node that did not answer apart from the lines", async () => {
    const warning = encodeFrame(LOG_FRAMES.error, Buffer.from("node c is not available\n"));
    const { warnings, scope } = await readKeptLog(nodesWith(["one"], warning), SERVICE, 3);
    assert.deepEqual(warnings, ["node c is not available"]);
    assert.equal(scope, "only a part of the log (2 lines)");
  });

  it("is an error, and not an empty log, if no node has answered", async () => {
    const warning = encodeFrame(LOG_FRAMES.error, Buffer.from("no leader\n"));
    await assert.rejects(readKeptLog(nodesWith([], warning), SERVICE, 1), /be read: no leader/);
  });
});
