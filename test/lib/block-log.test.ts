import assert from "node:assert/strict";
import { mkdtempDisposable } from "node:fs/promises";
import os from "node:os";
import path from "node:path";
import { blocksIn } from "../blocks.ts";
import { run } from "../system/swarm-process.ts";

const PROGRAM = `
  import { logBlocks, threadCpuMs } from "${import.meta.resolve("../../lib/block-log.ts")}";
  import { setImmediate } from "node:timers/promises";
  const work = (ms) => { for (const endMs = threadCpuMs() + ms; threadCpuMs() < endMs; ); };
  logBlocks(process.argv[1]);
  for (const ms of [20, 20, 20, 20, 20, 20, 20, 20, 60, 0, 0]) await setImmediate(work(ms));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
  await setImmediate();`;

describe("the log of blocks", () => {
  it("has the CPU time of each round, and does not keep its process alive", async () => {
    await using dir = await mkdtempDisposable(path.join(os.tmpdir(), "skep-blocks-"));
    const file = path.join(dir.path, "blocks");
    const longest = blocksIn(file);
    const { code, err } = await run(process.execPath, ["--input-type=module", "-e", PROGRAM, file]);
    assert.equal(code, 0, err);
    const ms = longest() ?? 0;
    assert.ok(ms >= 60 && ms < 160, `${ms} ms`);
    assert.equal(longest(), undefined);
  });
});
