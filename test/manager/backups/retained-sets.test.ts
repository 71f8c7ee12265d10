import assert from "node:assert/strict";
import * as fc from "fast-check";
import { retentionWarnings } from "../../../api/routes/service-data.ts";
import { DAY_MS, HOUR_MS } from "../../../lib/keep-by-age.ts";
import { retainedSets, type Dated } from "../../../manager/backups/retained-sets.ts";
import { CHANGE_GRACE_MS } from "../../../contract/kept-backups.ts";
import { countsOf, ruleChangedAtMs } from "../../../model/backup-retention.ts";
import { withScheduleNoted } from "../../../model/backup-schedule.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { ServiceSpec, VolumeBackup } from "../../../proto/generated.ts";

const NIGHTLY = { cron: "0 3 * * *", keep: 3, keepWeekly: 4 };

const specOf = (rule: Fields<VolumeBackup> | null) =>
  make("ServiceSpec", {
    annotations: make("Annotations", { name: "db" }),
    volumeBackup: rule && make("VolumeBackup", rule),
  });

/** The sets of one volume in one place, after a month of nightly backups. */
class Sets {
  all: readonly Dated[] = [];
  nowMs = Date.parse("2026-03-01T03:00Z");
  service = make("Service", { spec: specOf(NIGHTLY) });
  readonly #minAgeMs: number;

  constructor({ minAgeMs = 0, nights = 30 } = {}) {
    this.#minAgeMs = minAgeMs;
    for (let night = 0; night < nights; night++) this.backUp(DAY_MS);
  }

  backUp(afterMs: number, requestedBy = ""): void {
    const nowMs = (this.nowMs += afterMs);
    const all = [{ id: String(nowMs), atMs: nowMs, requestedBy, wasStopped: false }, ...this.all];
    const kept = retainedSets(all, {
      counts: countsOf(this.service.spec!.volumeBackup!),
      timeZone: "",
      changedAtMs: ruleChangedAtMs(this.service, undefined, nowMs),
      minAgeMs: this.#minAgeMs,
      nowMs,
    });
    this.all = all.filter(({ id }) => kept.has(id));
  }

  update(rule: Fields<VolumeBackup> | null): void {
    this.nowMs += 1_000;
    const next = { ...this.service, spec: specOf(rule) };
    this.service = withScheduleNoted(next, this.service, this.nowMs);
  }

  recreate(rule: Fields<VolumeBackup>): void {
    const meta = make("Meta", { createdAtMs: (this.nowMs += 1_000) });
    this.service = make("Service", { meta, spec: specOf(rule) });
  }

  lostOf(earlier: readonly Dated[]): readonly Dated[] {
    return earlier.filter((one) => !this.all.includes(one));
  }
}

describe("the sets that are kept", () => {
  const EVERY_MINUTE = { cron: "* * * * *", keep: 1 };
  const STEPS: Readonly<Record<string, (sets: Sets) => void>> = {
    lower: (sets) => sets.update({ ...NIGHTLY, keep: 1, keepWeekly: 0 }),
    hasten: (sets) => sets.update({ ...NIGHTLY, cron: EVERY_MINUTE.cron }),
    rollBack: (sets) => sets.update(NIGHTLY),
    setAnew: (sets) => [null, EVERY_MINUTE].forEach((rule) => sets.update(rule)),
    recreate: (sets) => sets.recreate(EVERY_MINUTE),
    request: (sets) => sets.backUp(1_000, "team"),
    wait: (sets) => {
      const isDue = sets.service.spec?.volumeBackup?.cron === EVERY_MINUTE.cron;
      for (let run = 0; isDue && run < 4; run++) sets.backUp(60_000);
    },
  };

  it("include all earlier ones, whatever an operator does", async () => {
    const steps = fc.array(fc.constantFrom(...Object.keys(STEPS)), { maxLength: 30 });
    await fc.assert(
      fc.property(steps, (names) => {
        const sets = new Sets({ nights: 12 });
        sets.backUp(1_000, "user");
        const earlier = sets.all;
        for (const name of names) STEPS[name]!(sets);
        assert.deepEqual(sets.lostOf(earlier), []);
      }),
      { numRuns: 40 },
    );
  });

  it("follow a lower number after the grace", () => {
    const sets = new Sets();
    const earlier = sets.all;
    sets.update({ cron: NIGHTLY.cron, keep: 1 });
    sets.backUp(CHANGE_GRACE_MS - 1_000);
    assert.deepEqual(sets.lostOf(earlier), []);
    sets.backUp(1_000);
    assert.equal(sets.all.length, 1);
  });

  it("have as many requested ones as skep.backup.keep allows", () => {
    const sets = new Sets();
    const { length } = sets.all;
    for (let run = 0; run < 10; run++) sets.backUp(HOUR_MS, "user");
    assert.equal(sets.all.length, length + NIGHTLY.keep);
  });

  it("have one from before a burst of requests for a day, if no others are old", () => {
    const sets = new Sets({ nights: 0 });
    sets.backUp(0, "team");
    const earlier = sets.all;
    sets.nowMs += 2 * HOUR_MS;
    for (let run = 0; run < 120; run++) sets.backUp(600_000, "team");
    assert.deepEqual([sets.lostOf(earlier), sets.all.length], [[], NIGHTLY.keep + 1]);
  });

  it("stay few under a flood of changes and backups", () => {
    const sets = new Sets({ minAgeMs: 7 * DAY_MS, nights: 0 });
    for (let run = 0; run < 600; run++) {
      sets.recreate(EVERY_MINUTE);
      sets.backUp(10_000);
    }
    assert.ok(sets.all.length <= 13, `${sets.all.length} sets`);
  });

  it("are named when an update keeps fewer", () => {
    const [before, after] = [specOf(NIGHTLY), specOf({ ...NIGHTLY, keepWeekly: 0 })];
    assert.match(
      retentionWarnings(after, make("Service", { spec: before })).join(),
      /^service db: .* all but the last 3 will be deleted \(it kept the last 3, 4 weekly\)/,
    );
    assert.deepEqual(retentionWarnings(before, make("Service", { spec: after })), []);
  });

  it("are named when a service comes under the swarm's rule, or leaves it", () => {
    const volumeBackup = make("VolumeBackup", { ...NIGHTLY, keep: 7 });
    const cluster = make("Cluster", { spec: make("ClusterSpec", { volumeBackup }) });
    const backupStatus = make("BackupStatus", { madeAtMs: 1 });
    const said = (from: ServiceSpec, to: ServiceSpec) =>
      retentionWarnings(to, make("Service", { spec: from, backupStatus }), cluster).join();
    const unset = specOf(null);
    assert.match(said(unset, specOf(NIGHTLY)), /it kept the last 7, 4 weekly/);
    assert.match(said(specOf({ ...NIGHTLY, keep: 90 }), unset), /it kept the last 90/);
    assert.match(said({ ...unset, needsNoBackup: true }, unset), /it kept all/);
    assert.equal(said(specOf(NIGHTLY), unset), "");
  });

  it("have their grace although the service was created by a clock that was ahead", () => {
    const sets = new Sets();
    const earlier = sets.all;
    const meta = make("Meta", { createdAtMs: sets.nowMs + 365 * DAY_MS });
    sets.service = { ...sets.service, meta };
    sets.update(EVERY_MINUTE);
    sets.backUp(60_000);
    assert.deepEqual(sets.lostOf(earlier), []);
  });
});
