import assert from "node:assert/strict";
import { dueAt, isDue, type Timetable } from "../../lib/schedule.ts";

const HOURLY = { everyMs: 3_600_000 };
const cron = (text: string, timeZone = ""): Timetable["rule"] => ({ cron: text, timeZone });
const NIGHTLY = cron("0 3 * * *");
const BERLIN = cron("30 2 * * *", "Europe/Berlin");

/** Times are `MM-DD hh:mm` of 2026, in UTC. */
interface Case {
  readonly rule: Timetable["rule"];
  readonly last?: string;
  readonly set?: string;
  readonly events?: readonly string[];
  readonly now: string;
  readonly due: string;
}

const ms = (time: string): number =>
  time === "never" ? Infinity : Date.parse(`2026-${time.replace(" ", "T")}Z`);

const CASES: Readonly<Record<string, Case>> = {
  "is due at its time": {
    rule: NIGHTLY,
    last: "05-01 03:00",
    now: "05-02 03:00",
    due: "05-02 03:00",
  },
  "is due at once if there is nothing to count from": {
    rule: HOURLY,
    now: "05-01 12:00",
    due: "05-01 12:00",
  },
  "does not give up after thousands of missed runs": {
    rule: cron("* * * * *"),
    last: "01-01 00:00",
    now: "05-01 12:00",
    due: "01-01 00:01",
  },
  "makes up for missed runs only once": {
    rule: NIGHTLY,
    last: "05-09 12:00",
    now: "05-09 12:01",
    due: "05-10 03:00",
  },
  "is not delayed by a run whose clock was ahead": {
    rule: NIGHTLY,
    last: "12-01 03:00",
    now: "05-01 12:00",
    due: "05-01 12:00",
  },
  "is not repeated by a leader whose clock is a little behind": {
    rule: NIGHTLY,
    last: "05-01 03:00",
    now: "05-01 02:59",
    due: "05-02 03:00",
  },
  "runs on the day on which summer time skips its hour": {
    rule: BERLIN,
    last: "03-28 01:30",
    now: "03-29 00:00",
    due: "03-29 01:00",
  },
  "runs once on the day on which its hour is repeated": {
    rule: BERLIN,
    last: "10-25 00:30",
    now: "10-25 01:30",
    due: "10-26 01:30",
  },
  "is not due again after a late run in the repeated hour": {
    rule: BERLIN,
    last: "10-25 01:10",
    now: "10-25 01:11",
    due: "10-26 01:30",
  },
  "is never due on a day that does not exist": {
    rule: cron("0 0 30 2 *"),
    last: "01-01 00:00",
    now: "05-01 12:00",
    due: "never",
  },
  "waits for its first time when it is new": {
    rule: NIGHTLY,
    set: "05-01 12:00",
    now: "05-01 12:00",
    due: "05-02 03:00",
  },
  "counts from a change": {
    rule: cron("0 4 * * *"),
    last: "05-01 03:00",
    set: "05-01 12:00",
    now: "05-01 12:01",
    due: "05-02 04:00",
  },
  "counts an interval from a change too": {
    rule: HOURLY,
    last: "05-01 03:00",
    set: "05-01 12:00",
    now: "05-01 12:01",
    due: "05-01 13:00",
  },
  "makes up for a time that was missed after the change": {
    rule: NIGHTLY,
    last: "04-01 03:00",
    set: "05-01 12:00",
    now: "05-09 12:00",
    due: "05-02 03:00",
  },
  "counts from a run after the change": {
    rule: NIGHTLY,
    last: "05-02 03:00",
    set: "05-01 12:00",
    now: "05-02 12:00",
    due: "05-03 03:00",
  },
  "is not delayed by a change whose clock was ahead": {
    rule: NIGHTLY,
    last: "05-01 03:00",
    set: "12-01 12:00",
    now: "05-01 12:00",
    due: "05-02 03:00",
  },
  "still owes what was called for before a change": {
    rule: NIGHTLY,
    last: "04-30 03:00",
    events: ["05-01 03:00"],
    set: "05-01 12:00",
    now: "05-01 12:01",
    due: "05-01 03:00",
  },
  "is due since the first event that no run has followed": {
    rule: HOURLY,
    last: "05-01 12:00",
    events: ["05-01 11:59", "05-01 12:20", "05-01 12:10"],
    now: "05-01 12:30",
    due: "05-01 12:10",
  },
  "ignores an event whose clock was ahead": {
    rule: HOURLY,
    last: "05-01 12:00",
    events: ["05-01 12:50"],
    now: "05-01 12:30",
    due: "05-01 13:00",
  },
};

describe("a schedule", () => {
  for (const [title, { rule, last, set, events, now, due }] of Object.entries(CASES))
    it(title, () => {
      const timetable = {
        rule,
        lastMs: last ? ms(last) : undefined,
        setAtMs: set ? ms(set) : undefined,
        eventsMs: events?.map(ms),
      };
      assert.equal(dueAt(timetable, ms(now)), ms(due));
      assert.equal(isDue(timetable, ms(now)), ms(due) <= ms(now));
    });
});
