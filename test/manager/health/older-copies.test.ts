import assert from "node:assert/strict";
import { copyFindings } from "../../../manager/health/copy-findings.ts";

describe("the advice for a volume on a removed node", () => {
  it("names the newest of the older copies, also beside copies without a recorded use", () => {
    const copy = (NodeID: string, more: object) => ({
      NodeID,
      Name: "db",
      Size: 1,
      State: "superseded",
      Users: [],
      ...more,
    });
    const older = [
      copy("m1", {}),
      copy("m2", { ChangedAt: "2026-01-01T00:00:00Z" }),
      copy("m3", { LastUsedAt: "2026-01-02T00:00:00Z" }),
    ];
    const lost = copy("m4", {
      State: "current",
      Trouble: "node-removed",
      Users: [{ Service: "db", Slot: 1 }],
    });
    const facts = {
      nowMs: Date.parse("2026-01-03"),
      nodes: older.map(({ NodeID }) => ({ ID: NodeID })),
    };
    const [finding] = copyFindings([...older, lost] as never, facts as never);
    assert.match(finding!.Evidence, /m3 .*m2 .*m1 .*choose db --node m3/);
  });
});

describe("the finding about a global service's volume on a removed node", () => {
  it("is a note that says how to place the data, and how to give it up", () => {
    const copy = { Name: "logs", Node: "w1", NodeID: "id1", Trouble: "node-removed" };
    const volumes = [{ ...copy, Users: [{ Service: "agent", Slot: 0 }] }];
    const [finding] = copyFindings(volumes as never, {} as never);
    assert.deepEqual([finding!.Code, finding!.Level], ["volume-not-placed", "note"]);
    assert.match(finding!.Evidence, /recover w1 --to NODE.*volume rm --force --node id1 logs$/);
  });
});
