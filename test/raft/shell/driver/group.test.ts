import assert from "node:assert/strict";
import type { Clock } from "../../../../lib/clock.ts";
import { StallMeter } from "../../../../lib/stalls.ts";
import { Group, type GroupModules } from "../../../../raft/shell/driver/group.ts";
import type { MemberRecord, Membership } from "../../../../raft/shell/membership.ts";

describe("the members of a Raft group", () => {
  it("count as alive only by a recent message, also after a stall of this node", () => {
    let nowMs = 0;
    const meter = new StallMeter(nowMs);
    const clock: Pick<Clock, "monotonic" | "stalls"> = {
      monotonic: () => nowMs,
      stalls: () => meter.read(nowMs),
    };
    const transport = { isReachable: () => true };
    const modules = { clock, transport, awayMs: 2_000 } as unknown as GroupModules;
    const group = new Group({ id: 1 } as MemberRecord, [], {} as Membership, modules);
    group.contacted(2);
    assert.equal(group.isAlive(2), true);
    nowMs += 60_000;
    assert.equal(group.isAlive(2), false);
    group.contacted(2);
    assert.equal(group.isAlive(2), true);
  });
});
