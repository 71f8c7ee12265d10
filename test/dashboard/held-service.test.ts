import assert from "node:assert/strict";
import { serviceRows } from "../../dashboard/core/service-rows.ts";
import { service, swarm } from "../fakes/lists.ts";

describe("a service whose replica is stopped for a backup", () => {
  it("says so in its row", () => {
    const [row] = serviceRows(swarm({ services: [service("db", { HeldSlots: [1] })] }), []);
    assert.deepEqual(row?.state, { tone: "busy", text: "stopped to copy data" });
  });
});
