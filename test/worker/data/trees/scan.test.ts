import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../../lib/clock.ts";
import { scanVolume } from "../../../../worker/data/trees/scan.ts";
import { Spool } from "../../../../worker/data/trees/spool.ts";
import { skipWhere } from "../../../skip-where.ts";

describe("the scan of a volume", () => {
  it("gives no stamps if the clock is set back while it runs", async function () {
    using dir = fs.mkdtempDisposableSync(join(tmpdir(), "skep-scan-"));
    fs.writeFileSync(join(dir.path, "file"), "");
    await using spool = new Spool(new AbortController().signal);
    // By this mark and a monotonic time of 0, the files are at rest.
    const mark = `${systemClock.now() + 60_000} 60000`;
    const stamped = async (...monotonicMs: number[]): Promise<boolean[]> => {
      const clock = { ...systemClock, monotonic: () => monotonicMs.shift() ?? Number.NaN };
      const { files } = await scanVolume(dir.path, mark, clock, spool);
      return await Array.fromAsync(files, ({ stamp }) => stamp !== "");
    };
    const usual = await stamped(0, 0);
    skipWhere(
      this,
      usual.includes(true) ? "" : "the temporary directory's file system has no stamps",
    );
    assert.deepEqual(usual, [true, true]);
    assert.deepEqual(await stamped(0, 120_000), [false, false]);
  });
});
