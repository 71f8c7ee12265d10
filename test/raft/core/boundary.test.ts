import assert from "node:assert/strict";
import * as fc from "fast-check";
import { InvariantError } from "../../../lib/assert.ts";
import { configOf } from "../../../raft/core/config.ts";
import { APPEND_THREAD } from "../../../raft/core/message.ts";
import type { Message, MessageType } from "../../../raft/core/message.ts";
import { PEER_MESSAGE_TYPES } from "../peer-message-types.ts";
import { bytes, conf, entry, Member, message } from "./member.ts";

describe("external input", () => {
  it("is rejected when addressed to another member or when its numbers are invalid", () => {
    const member = new Member(1, conf([1, 2]));
    const bad: Message[] = [
      message("MsgHeartbeat", 2, 3),
      message("MsgHeartbeat", 0, 1),
      message("MsgHeartbeat", 2, 1, { term: 2 ** 53 }),
      message("MsgHeartbeat", 2, 1, { term: 1.5 }),
      message("MsgHeartbeat", 2, 1, { commit: -1 }),
      message("MsgHeartbeat", 2, 1, { term: 0 }),
      message("MsgSnap", 2, 1),
      message("MsgProp", 2, 1, { term: 0 }),
      message("MsgApp", 2, 1, { entries: [entry(1, 2)] }),
      message("MsgApp", 2, 1, { entries: [entry(1, 1), entry(1, 3)] }),
      message("MsgApp", 2, 1, { entries: [entry(2, 1)] }),
    ];
    const before = member.status;
    for (const m of bad) assert.equal(member.step(m), "malformed");
    assert.deepEqual(member.status, before);
  });

  it("is rejected when it is a local-only message", () => {
    const member = new Member(1, conf([1, 2]));
    const types: MessageType[] = [
      "MsgStorageAppend",
      "MsgStorageApply",
      "MsgStorageAppendResp",
      "MsgStorageApplyResp",
    ];
    for (const type of types) assert.equal(member.step(message(type, 2, 1)), "local-message");
    const own = message("MsgStorageApplyResp", APPEND_THREAD, 1);
    assert.equal(member.step(own), "local-message");
  });

  it("gets the reason for a dropped proposal, and a leader hint", () => {
    const member = new Member(1, conf([1, 2, 3]), { forwardProposals: false });
    const refused = (reason: string, lead: number) => {
      assert.deepEqual(member.core.propose([bytes("x")]), { ok: false, reason, lead });
    };
    refused("no-leader", 0);
    member.follow(2, 1);
    refused("not-leader", 2);
    member.core.campaign();
    refused("no-leader", 0);
    assert.throws(() => member.core.propose([]), InvariantError);
  });

  it("is accepted as a whole batch of proposals, and the result names the last entry", () => {
    const member = new Member(1, conf([1]));
    member.becomeLeader();
    member.take();
    const result = member.core.propose(["a", "b", "c"].map(bytes));
    assert.deepEqual(result, { ok: true, term: 1, index: 4 });
    member.take();
    assert.deepEqual(member.appliedTexts, ["a", "b", "c"]);
  });

  it("is rejected when settings are contradictory", () => {
    const base = { id: 1, random: () => 0 };
    for (const wrong of [
      { id: 0 },
      { electionTicks: 1, heartbeatTicks: 1 },
      { heartbeatTicks: 0 },
      { maxInflightMessages: 0 },
      { maxInflightBytes: 10, maxBytesPerMessage: 20 },
      { maxUncommittedBytes: 0 },
      { readMode: "lease", checkQuorum: false },
      { tickMs: 0 },
    ] as const) {
      assert.throws(() => configOf({ ...base, ...wrong }), InvariantError);
    }
    assert.equal(Object.isFrozen(configOf(base)), true);
  });

  it("never crashes a member, except on a broken invariant", async () => {
    const types: readonly MessageType[] = [
      ...PEER_MESSAGE_TYPES,
      "MsgStorageAppendResp",
      "MsgStorageApplyResp",
    ];
    const any = fc.record({
      type: fc.constantFrom(...types),
      from: fc.integer({ min: -3, max: 4 }),
      to: fc.integer({ min: 0, max: 2 }),
      term: fc.nat(5),
      logTerm: fc.nat(5),
      index: fc.nat(6),
      commit: fc.nat(6),
      vote: fc.nat(3),
      reject: fc.boolean(),
      rejectHint: fc.nat(6),
      context: fc.nat(5),
      forced: fc.boolean(),
    });
    const roles = fc.constantFrom("follower", "candidate", "leader");
    await fc.assert(
      fc.property(roles, fc.array(any, { maxLength: 12 }), (role, list) => {
        const member = new Member(1, conf([1, 2, 3]), { preVote: true, checkQuorum: true });
        if (role === "candidate") member.core.campaign();
        else if (role === "leader") member.becomeLeader();
        try {
          for (const fields of list) {
            member.step({ ...message("MsgApp", 2, 1), ...fields });
            member.take();
          }
        } catch (error) {
          assert.ok(error instanceof InvariantError, String(error));
        }
      }),
      { numRuns: 500 },
    );
  });
});
