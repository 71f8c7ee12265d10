import assert from "node:assert/strict";
import type { Facts } from "../../../manager/health/facts.ts";
import { stateBackups } from "../../../manager/health/state-backup-checks.ts";
import type { StateBackup } from "../../../contract/api/skep-types.ts";

const NOW = Date.parse("2026-12-24T12:00:00Z");
const inHours = (hours: number): string => new Date(NOW + hours * 3_600_000).toISOString();

describe("the check of the state's backups", () => {
  function codesOf(backup?: StateBackup): readonly string[] | undefined {
    const managers = [{ NodeID: "m1", Report: { StateBackup: backup } }];
    const facts = { nowMs: NOW, swarm: {}, managers } as unknown as Facts;
    return stateBackups(facts)?.findings.map(({ Code }) => Code);
  }

  it("finds nothing while they are switched off, wait for the night, or are being made", () => {
    for (const backup of [undefined, { DueAt: inHours(15) }, { DueAt: inHours(-0.5) }])
      assert.deepEqual(codesOf(backup), []);
  });

  it("finds one that has failed or hangs", () => {
    assert.deepEqual(codesOf({ DueAt: inHours(0), Error: "no space" }), ["state-backup-failed"]);
    assert.deepEqual(codesOf({ DueAt: inHours(-2) }), ["state-backup-overdue"]);
  });
});
