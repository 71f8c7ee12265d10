import assert from "node:assert/strict";
import { pauses } from "../../../manager/health/pause-checks.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { swarm, task } from "../../fakes/lists.ts";

describe("the finding about a paused task", () => {
  it("is absent only while a backup has paused that replica", () => {
    const tasks = [task("running", 0, { Paused: true })];
    const countWith = (Phase: string, replica: string) => {
      const facts = { ...swarm({ tasks }), swarm: {}, operations: [{ Phase, Stopped: [replica] }] };
      return pauses(facts as unknown as Facts)?.findings.length;
    };
    assert.deepEqual(
      [countWith("running", "web.1"), countWith("running", "web.2"), countWith("failed", "web.1")],
      [0, 1, 1],
    );
  });
});
