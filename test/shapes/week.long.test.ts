/** A week of ordinary work and planted faults, with the real leader, agents, checks and notifier in virtual time. */
import assert from "node:assert/strict";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { send } from "../../client/api.ts";
import { SEED } from "../seed.ts";
import * as faults from "./week/faults.ts";
import { HOUR, Week } from "./week/week.ts";
import * as work from "./week/work.ts";

const WEEKS = Number(process.env["SKEP_WEEKS"] ?? 1);

const DAYS: readonly (readonly work.Step[])[] = [
  [work.scaling, faults.crashingRelease, work.serviceRollback],
  [work.reboots, faults.unplaceable, faults.powerCut],
  [work.rollback, faults.lateCrash, work.drain, faults.failingBackup],
  [work.retirement, faults.fullDisk, faults.missingImage],
  [faults.lostWorker, work.databaseUpgrade],
  [faults.lostManager, work.retirement],
  [work.restore, faults.lostDatabase, work.reboots],
];

/** Only ends a hang. */
const SIMULATED_US_MAX = 12 * HOUR * 1_000;

async function live(week: Week): Promise<void> {
  await work.begin(week);
  for (const steps of DAYS) {
    await week.idleUntil(9);
    const morningMs = week.nowMs;
    for (const step of [work.release, ...steps]) await step(week);
    await week.idleUntil(8);
    const { BackupStatus } = await send(week.cluster.client().api, "GET /services/:id", {
      id: work.DB,
    });
    assert.ok(
      Date.parse(BackupStatus?.LastSuccessAt ?? "") > morningMs + 12 * HOUR,
      "no nightly backup",
    );
  }
}

describe("a week of ordinary work", function () {
  this.timeout(900_000);

  for (let seed = SEED; seed < SEED + WEEKS; seed++)
    it(`raises an alarm for each planted fault, and no other, with SKEP_SEED=${seed}`, async () => {
      await using directory = await mkdtempDisposable(join(tmpdir(), "skep-week-"));
      const week = new Week(seed, directory.path);
      try {
        await week.cluster.drive(() => live(week), SIMULATED_US_MAX);
        assert.deepEqual([...week.complaints], []);
      } catch (error) {
        console.error(week.journal.join("\n"));
        throw error;
      }
    });
});
