import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  DAY_MS,
  HOUR_MS,
  keptByCounts,
  protectedSince,
  type Counts,
} from "../../lib/keep-by-age.ts";

const NONE: Counts = { last: 0, daily: 0, weekly: 0, monthly: 0 };
const BEGIN_MS = Date.parse("2025-11-01");
const count = fc.nat(6);
const counts = fc.record({ last: count, daily: count, weekly: count, monthly: count });
const zone = fc.constantFrom("", "Europe/Rome", "Pacific/Kiritimati", "America/St_Johns");
const hours = fc.uniqueArray(fc.nat(24 * 200), { maxLength: 40 });
const times = hours.map((all) =>
  all.map((hour) => BEGIN_MS + hour * HOUR_MS).sort((a, b) => b - a),
);
const kept = (all: readonly number[], by: Counts, timeZone: string): number[] =>
  [...keptByCounts(all, Number, by, timeZone).keys()].sort((a, b) => b - a);

describe("keeping by age", () => {
  const reasons = (dates: readonly string[], by: Partial<Counts>, timeZone = "") =>
    Object.fromEntries(keptByCounts(dates, Date.parse, { ...NONE, ...by }, timeZone));

  it("keeps no more than the counts, loses nothing when repeated, and no less for higher counts", async () => {
    await fc.assert(
      fc.property(times, counts, zone, (all, by, timeZone) => {
        const left = kept(all, by, timeZone);
        assert.ok(left.length <= by.last + by.daily + by.weekly + by.monthly);
        assert.deepEqual(kept(left, by, timeZone), left);
        const more = kept(all, { ...by, daily: by.daily + 1, monthly: by.monthly + 1 }, timeZone);
        assert.ok(left.every((one) => more.includes(one)));
      }),
      { numRuns: 50 },
    );
  });

  it("counts days in the time zone", () => {
    const dates = ["2026-06-08T23:00Z", "2026-06-08T21:00Z", "2026-06-07T12:00Z"];
    assert.deepEqual(Object.keys(reasons(dates, { daily: 2 })), [dates[0], dates[2]]);
    assert.deepEqual(Object.keys(reasons(dates, { daily: 2 }, "Europe/Rome")), dates.slice(0, 2));
  });

  it("begins weeks on Monday, also around New Year", () => {
    const dates = ["2027-01-04", "2027-01-03", "2026-12-28", "2026-12-27", "2026-12-26"];
    assert.deepEqual(reasons(dates, { last: 1, weekly: 3 }), {
      "2027-01-04": "last",
      "2027-01-03": "weekly",
      "2026-12-27": "weekly",
    });
  });

  it("keeps the oldest while a count is not used up", () => {
    const dates = ["2026-03-20", "2026-03-10", "2026-03-01"];
    assert.deepEqual(Object.keys(reasons(dates, { monthly: 2 })), [dates[0], dates[2]]);
  });
});

describe("a minimum age", () => {
  it("protects a bounded number, which nothing later displaces", async () => {
    const minutes = fc.uniqueArray(fc.nat(24 * 60 - 1), { maxLength: 200, size: "max" });
    await fc.assert(
      fc.property(minutes, fc.nat(DAY_MS), (given, untilMs) => {
        const all = given.map((minute) => minute * 60_000);
        const later = protectedSince(all, Number, -1);
        const earlier = all.filter((ms) => ms < untilMs);
        assert.ok(later.length <= 33);
        assert.ok(protectedSince(earlier, Number, -1).every((ms) => later.includes(ms)));
      }),
    );
  });
});
