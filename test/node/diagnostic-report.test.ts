import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { systemClock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import { REPORTS_KEPT, writeDiagnosticReport } from "../../node/diagnostic-report.ts";

describe("the diagnostic report", () => {
  let directory: string;
  let logged: Record<string, unknown>[];

  beforeEach(() => {
    directory = fs.mkdtempSync(path.join(os.tmpdir(), "skep-report-"));
    logged = [];
  });
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  async function write(stateDir: string, nowMs: number): Promise<string> {
    const record = (fields: Record<string, unknown>): number => logged.push(fields);
    const log = { info: record, warn: record } as unknown as Logger;
    const clock = { ...systemClock, now: () => nowMs };
    await writeDiagnosticReport(stateDir, { clock, log, version: "1.2.3" });
    return path.basename(String(logged.at(-1)?.["file"]));
  }

  it("keeps the newest reports, the last one also if the clock was set back, and other files", async () => {
    fs.writeFileSync(path.join(directory, "diagnostics-mine.json"), "");
    const names: string[] = [];
    for (const second of [1, 2, 3, 4, 5, 6, 7, 0])
      names.push(await write(directory, second * 1000));
    assert.deepEqual(
      fs.readdirSync(directory).toSorted(),
      [...names.slice(-REPORTS_KEPT), "diagnostics-mine.json"].toSorted(),
    );
  });

  it("goes to the log if it cannot be stored", async () => {
    await write(path.join(directory, "missing"), 0);
    assert.equal(logged.length, 1);
    assert.equal((logged[0]!["report"] as { version: string }).version, "1.2.3");
  });
});
