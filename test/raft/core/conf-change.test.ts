import assert from "node:assert/strict";
import * as fc from "fast-check";
import { InvariantError } from "../../../lib/assert.ts";
import { decodeConfChange, encodeConfChange } from "../../../raft/core/conf-change-codec.ts";
import {
  changeConf,
  ConfChangeError,
  enterJoint,
  leaveJoint,
  simpleChange,
} from "../../../raft/core/conf-change.ts";
import { Tracker } from "../../../raft/core/tracker.ts";
import type { ConfChange, ConfChangeStep, ConfState } from "../../../raft/core/types.ts";
import { conf } from "./member.ts";

const limits = { maxInflightMessages: 10, maxInflightBytes: 1000 };
const step: fc.Arbitrary<ConfChangeStep> = fc.record({
  type: fc.constantFrom("add-voter", "add-learner", "remove", "update"),
  id: fc.integer({ min: 0, max: 7 }),
});
const steps = fc.array(step, { maxLength: 8 });

/** The result of `change`; undefined if it would remove the last voter, which is the only refusal allowed here. */
function unlessLastVoter<T>(change: () => T): T | undefined {
  try {
    return change();
  } catch (error) {
    if (error instanceof ConfChangeError && /removed all voters/.test(error.message))
      return undefined;
    throw error;
  }
}

/** A configuration reached by changes from a single voter, together with its tracker. */
const reachable = fc.array(steps, { maxLength: 4 }).map((rounds) => {
  const tracker = new Tracker(limits);
  tracker.adopt(conf([1]), 1);
  for (const [i, round] of rounds.entries()) {
    const joint = unlessLastVoter(() => enterJoint(tracker.config, false, round));
    if (!joint) continue;
    tracker.adopt(joint.config, i + 2, joint.restarted);
    const left = leaveJoint(tracker.config);
    tracker.adopt(left.config, i + 2, left.restarted);
  }
  return tracker;
});

function assertSound(config: ConfState): void {
  const { voters, votersOutgoing, learners, learnersNext } = config;
  assert.ok(voters.length > 0, "somebody votes");
  for (const list of [voters, votersOutgoing, learners, learnersNext]) {
    assert.deepEqual(
      list,
      [...new Set(list)].toSorted((a, b) => a - b),
    );
  }
  for (const id of learners) {
    assert.ok(!voters.includes(id) && !votersOutgoing.includes(id), "no learner votes");
  }
  for (const id of learnersNext) {
    assert.ok(votersOutgoing.includes(id) && !voters.includes(id), "they wait in the old half");
  }
}

describe("configuration changes", () => {
  it("give the same result as one joint change or as a series of simple changes", async () => {
    await fc.assert(
      fc.property(reachable, steps, (tracker, list) => {
        const simple = unlessLastVoter(() =>
          list.reduce((config, one) => simpleChange(config, [one]).config, tracker.config),
        );
        fc.pre(simple !== undefined);
        const joint = enterJoint(tracker.config, true, list).config;
        assert.deepEqual(leaveJoint(joint).config, simple);
      }),
    );
  });

  it("keep voters and learners apart, in and out of joint configurations", async () => {
    await fc.assert(
      fc.property(reachable, steps, fc.boolean(), (tracker, list, autoLeave) => {
        assertSound(tracker.config);
        const config = unlessLastVoter(() => enterJoint(tracker.config, autoLeave, list))?.config;
        fc.pre(config !== undefined);
        assertSound(config);
        assert.deepEqual(config.votersOutgoing, tracker.config.voters);
        assert.equal(config.autoLeave, autoLeave);
        assertSound(leaveJoint(config).config);
      }),
    );
  });

  it("track exactly the members, in ascending order, with their roles", async () => {
    await fc.assert(
      fc.property(reachable, steps, (tracker, list) => {
        const joint = unlessLastVoter(() => enterJoint(tracker.config, true, list));
        fc.pre(joint !== undefined);
        tracker.adopt(joint.config, 9, joint.restarted);
        const { voters, votersOutgoing, learners } = tracker.config;
        const members = new Set([...voters, ...votersOutgoing, ...learners]);
        const tracked = tracker.peers.map((peer) => peer.id);
        assert.deepEqual(
          tracked,
          [...members].toSorted((a, b) => a - b),
        );
        for (const peer of tracker.peers) {
          assert.equal(peer.isLearner, learners.includes(peer.id));
          assert.equal(tracker.progress(peer.id), peer);
        }
      }),
    );
  });

  it("change one voter at a time by the simple path, and any number of learners", () => {
    const config = conf([1, 2, 3]);
    const add = (...list: number[]) => list.map((id) => ({ type: "add-voter", id }) as const);
    assert.deepEqual(simpleChange(config, add(4)).config.voters, [1, 2, 3, 4]);
    assert.throws(() => simpleChange(config, add(4, 5)), ConfChangeError);
    const learners = [4, 5].map((id) => ({ type: "add-learner", id }) as const);
    assert.deepEqual(simpleChange(config, learners).config.learners, [4, 5]);
    const swap = [...add(4), { type: "remove", id: 1 } as const];
    assert.throws(() => simpleChange(config, swap), ConfChangeError);
    assert.throws(() => simpleChange(conf([1]), [{ type: "remove", id: 1 }]), ConfChangeError);
  });

  it("keep a demoted voter's vote until the joint configuration is left", () => {
    const joint = enterJoint(conf([1, 2]), true, [{ type: "add-learner", id: 2 }]).config;
    assert.deepEqual([joint.voters, joint.votersOutgoing], [[1], [1, 2]]);
    assert.deepEqual([joint.learners, joint.learnersNext], [[], [2]]);
    const left = leaveJoint(joint).config;
    assert.deepEqual([left.voters, left.learners, left.learnersNext], [[1], [2], []]);
  });

  it("reset the progress of a member that is removed and added again in one change", () => {
    const tracker = new Tracker(limits);
    tracker.adopt(conf([1], { learners: [2] }), 5);
    tracker.progress(2)!.acknowledged(5);
    const back: ConfChangeStep[] = [
      { type: "remove", id: 2 },
      { type: "add-learner", id: 2 },
    ];
    const { config, restarted } = simpleChange(tracker.config, back);
    tracker.adopt(config, 9, restarted);
    assert.deepEqual([tracker.progress(2)!.match, tracker.progress(2)!.next], [0, 9]);
  });

  it("are simple or joint according to their transition and size", () => {
    const config = conf([1]);
    const change = (transition: ConfChange["transition"], ...list: number[]) =>
      changeConf(config, {
        transition,
        steps: list.map((id) => ({ type: "add-voter", id })),
        context: new Uint8Array(0),
      }).config;
    assert.deepEqual(change("auto", 2).votersOutgoing, []);
    assert.deepEqual(change("auto", 2, 3).votersOutgoing, [1]);
    assert.equal(change("auto", 2, 3).autoLeave, true);
    assert.equal(change("implicit", 2).autoLeave, true);
    assert.deepEqual(change("explicit", 2).votersOutgoing, [1]);
    assert.equal(change("explicit", 2).autoLeave, false);
    assert.throws(() => change("auto"), ConfChangeError);
  });

  it("survive encoding", async () => {
    const change = fc.record(
      {
        transition: fc.constantFrom("auto", "implicit", "explicit"),
        steps: fc.array(
          fc.record(
            {
              type: fc.constantFrom("add-voter", "add-learner", "remove", "update"),
              id: fc.maxSafeNat(),
            },
            { noNullPrototype: true },
          ),
          { maxLength: 20 },
        ),
        context: fc.uint8Array({ maxLength: 50 }),
      },
      { noNullPrototype: true },
    ) as fc.Arbitrary<ConfChange>;
    await fc.assert(
      fc.property(change, (original) => {
        assert.deepEqual(decodeConfChange(encodeConfChange(original)), original);
      }),
    );
    assert.equal(
      encodeConfChange({ transition: "auto", steps: [], context: new Uint8Array(0) }).length,
      0,
    );
    assert.throws(() => decodeConfChange(Uint8Array.of(9, 0, 0)), InvariantError);
    assert.throws(() => decodeConfChange(Uint8Array.of(0, 0, 5)), InvariantError);
  });
});
