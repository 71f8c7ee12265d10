import assert from "node:assert/strict";
import type { Service } from "../../../lib/docker-api/service-types.ts";
import { at, findingsIn, MINUTE, service, swarm } from "../../fakes/lists.ts";

const HOUR = 60 * MINUTE;

function codesOf(more: Partial<Service>): readonly string[] {
  const db = service("db", more);
  const Spec = { ...db.Spec, Labels: { "skep.backup.schedule": "0 * * * *" } };
  return findingsIn(swarm({ services: [{ ...db, Spec }] })).map(({ Code }) => Code);
}

function madeAgo(ms: number, more: Partial<Service["BackupStatus"]> = {}): readonly string[] {
  return codesOf({ BackupStatus: { TriedAt: at(ms), LastSuccessAt: at(ms), ...more } });
}

describe("the findings about scheduled backups", () => {
  it("are absent while the next backup may still be running", () => {
    assert.deepEqual([madeAgo(0), madeAgo(2 * HOUR), codesOf({})], [[], [], []]);
  });

  it("report an overdue backup, even if none was ever tried or the clock was ahead", () => {
    for (const codes of [madeAgo(3 * HOUR), madeAgo(-HOUR), codesOf({ UpdatedAt: at(3 * HOUR) })])
      assert.deepEqual(codes, ["volume-backup-overdue"]);
  });

  it("report failures, warnings, and backups that exist on only one machine", () => {
    assert.deepEqual(madeAgo(0, { Error: "full", Warning: "changed", NotCopied: "alone" }), [
      "volume-backup-failed",
      "volume-backup-not-copied",
      "volume-backup-warning",
    ]);
  });
});
