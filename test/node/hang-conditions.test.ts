import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { recentHangs } from "../../node/hang-conditions.ts";

const HOUR_MS = 3_600_000;

describe("a restart by the watchdog", () => {
  let dir: string;
  beforeEach(() => void (dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-hangs-"))));
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  it("is a condition for a day, also if the clock is set back", async () => {
    const notes = { swarmd: path.join(dir, "none"), "skep-fabric": path.join(dir, "note") };
    fs.writeFileSync(notes["skep-fabric"], "");
    const { mtimeMs } = fs.statSync(notes["skep-fabric"]);
    const after = async (hours: number): Promise<string> =>
      (await recentHangs(notes, mtimeMs + hours * HOUR_MS))
        .map(({ reason, subject }) => `${reason} ${subject}`)
        .join();
    const shown = "process-hung skep-fabric";
    assert.deepEqual(await Promise.all([-25, 0, 23, 25].map(after)), ["", shown, shown, ""]);
  });
});
