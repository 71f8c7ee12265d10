import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { keptByCounts } from "../../lib/keep-by-age.ts";

const ZONE = "Europe/Rome";
/** Local times around midnights, the ends of weeks, months and a year, and the change to summer time. The newest is first. */
const TIMES =
  `2026-03-30 00:30, 2026-03-29 23:30, 2026-03-29 00:30, 2026-03-01 00:30, 2026-02-28 23:30, 2026-01-04 12:00,
  2026-01-01 00:30, 2025-12-31 23:30, 2025-12-28 12:00, 2025-12-28 11:00`.split(/,\s+/);

describe("keeping by age", () => {
  it("keeps what restic forget keeps", function () {
    this.timeout(240_000);
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), "keep-by-age-"));
    const repository = { RESTIC_REPOSITORY: dir, RESTIC_PASSWORD: "sesame" };
    const env = { PATH: process.env["PATH"], TZ: ZONE, ...repository };
    const restic = (...args: string[]): string =>
      execFileSync("restic", ["--no-cache", ...args], { env, input: "row", encoding: "utf8" });
    type Group = Readonly<Record<"keep" | "remove", readonly { readonly time: string }[] | null>>;
    try {
      restic("init");
      for (const time of TIMES) restic("backup", "--stdin", "--time", `${time}:00`);
      const keepsOldest = !/^restic 0\.1[45]\./.test(restic("version"));
      for (const counts of [
        { last: 1, daily: 5, weekly: 0, monthly: 0 },
        { last: 0, daily: 0, weekly: 5, monthly: 0 },
        { last: 2, daily: 0, weekly: 0, monthly: 4 },
        { last: 1, daily: 2, weekly: 3, monthly: 9 },
      ]) {
        const flags = Object.entries(counts).map(([name, count]) => `--keep-${name}=${count}`);
        const [group] = JSON.parse(restic("forget", "--dry-run", "--json", ...flags)) as [Group];
        const timesOf = (all: Group["keep"]) => (all ?? []).map(({ time }) => Date.parse(time));
        const all = [...timesOf(group.keep), ...timesOf(group.remove)].sort((a, b) => b - a);
        const compared = (some: Iterable<number>): Set<number> =>
          new Set([...some].filter((ms) => keepsOldest || ms !== all.at(-1)));
        assert.equal(all.length, TIMES.length);
        assert.deepEqual(
          compared(keptByCounts(all, Number, counts, ZONE).keys()),
          compared(timesOf(group.keep)),
        );
      }
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });
});
