import assert from "node:assert/strict";
import type { Facts } from "../../../manager/health/facts.ts";
import { offsiteCopies } from "../../../manager/health/offsite-checks.ts";
import type { Offsite } from "../../../contract/api/offsite-types.ts";
import { assertMentions } from "../../assert-error.ts";

const AT = "2027-01-01T00:00:00Z";

function findings(fields: Offsite, days = 0): readonly string[] {
  const nowMs = Date.parse(AT) + days * 24 * 3_600_000;
  const offsite = { Repository: "/r", CopiedAt: new Date(nowMs).toISOString(), ...fields };
  return offsiteCopies({ offsite, nowMs } as Facts)!.findings.map(
    ({ Level, Code, Evidence }) => `${Level} ${Code}: ${Evidence}`,
  );
}

describe("the doctor and an off-site repository", () => {
  const Damage = { FoundAt: AT, Cause: "a pack is wrong", Unreadable: ["db.1/data/T.tar"] };

  it("calls damage broken, names the backups, and says who can repair it", () => {
    assertMentions(
      findings({ Damage }).join(),
      "broken offsite-damaged: ",
      "a pack is wrong",
      "db.1/data/T.tar",
      "swarm backup rm",
    );
    assertMentions(
      findings({ Damage, IsAppendOnly: true }).join(),
      "offsite-damaged: ",
      "restic check --read-data",
    );
  });

  it("warns long before a repository has too many snapshots to be listed", () => {
    assert.deepEqual(findings({ IsAppendOnly: true, SnapshotCount: 10_000 }), []);
    assert.match(
      findings({ IsAppendOnly: true, SnapshotCount: 10_001 }).join(),
      /^warning offsite-many-snapshots: .*10001/,
    );
    assert.match(findings({ SnapshotCount: 10_001 }).join(), /What failed copies have left/);
  });

  it("calls the lost swarm's copy overdue only when the restored one has had time for its own", () => {
    const restored = { CopiedAt: "2026-12-01T00:00:00Z", SetAt: AT, RestoredAt: AT };
    assert.match(
      findings({ ...restored, RestoredAt: undefined }).join(),
      /^warning offsite-copy-overdue: /,
    );
    assert.deepEqual(findings(restored, 0.2), []);
    assert.match(findings(restored, 0.3).join(), /^warning offsite-copy-overdue: /);
  });

  it("warns of a repair for three days, and never of being append-only", () => {
    const repaired = { RepairedAt: AT, IsAppendOnly: true };
    assert.match(findings(repaired, 2).join(), /^warning offsite-repaired: /);
    assert.deepEqual(findings(repaired, 4), []);
  });
});
