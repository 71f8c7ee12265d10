import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { reconnectSpreadMs } from "../../manager/dispatcher/admission.ts";
import { DISPATCHER_TIMES } from "../../manager/dispatcher/options.ts";
import { agentPingTimes, managerPingTimes, Pings } from "../../proto/pings.ts";
import { SimClock } from "../fakes/sim-clock.ts";

class Peer extends EventEmitter {
  destroyed = false;
  answers = true;
  pings = 0;

  ping(answered: (error: Error | null) => void): boolean {
    this.pings++;
    if (this.answers) queueMicrotask(() => answered(null));
    return true;
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

describe("pings of a manager", () => {
  let clock: SimClock;
  let pings: Pings;
  beforeEach(() => {
    clock = new SimClock();
    pings = new Pings((count) => managerPingTimes(count, 1), clock);
  });

  it("close the connection of a peer that has been silent for four seconds, and no other", async () => {
    const [gone, there] = [new Peer(), new Peer()];
    gone.answers = false;
    pings.heard(gone);
    pings.heard(there);
    await clock.advance(3_900);
    assert.equal(gone.destroyed, false);
    await clock.advance(100);
    assert.equal(gone.destroyed, true);
    await clock.advance(60_000);
    assert.deepEqual([gone.pings, there.destroyed], [1, false]);
  });

  it("are not sent to a peer that makes calls", async () => {
    const peer = new Peer();
    for (let second = 0; second < 10; second++) {
      pings.heard(peer);
      await clock.advance(1_000);
    }
    assert.equal(peer.pings, 0);
  });

  it("are not sent to a peer while it sends its own pings", async () => {
    const peer = new Peer();
    peer.answers = false;
    pings.heard(peer);
    for (let second = 0; second < 10; second++) {
      await clock.advance(1_000);
      peer.emit("ping");
    }
    assert.equal(peer.pings, 0);
    await clock.advance(4_000);
    assert.equal(peer.destroyed, true);
  });

  it("keep the connection of a peer that makes calls while its reply is pending", async () => {
    const peer = new Peer();
    peer.answers = false;
    pings.heard(peer);
    await clock.advance(3_900);
    pings.heard(peer);
    await clock.advance(3_900);
    assert.deepEqual([peer.pings, peer.destroyed], [2, false]);
    await clock.advance(100);
    assert.equal(peer.destroyed, true);
  });

  it("are spread over ten seconds with a thousand connections", async () => {
    const peers = Array.from({ length: 1_000 }, () => new Peer());
    for (const peer of peers) pings.heard(peer);
    await clock.advance(25_000);
    assert.deepEqual(new Set(peers.map((peer) => peer.pings)), new Set([2]));
    const gone = new Peer();
    gone.answers = false;
    pings.heard(gone);
    await clock.advance(19_900);
    assert.equal(gone.destroyed, false);
    await clock.advance(100);
    assert.equal(gone.destroyed, true);
  });
});

describe("pings of an agent", () => {
  for (const [spreadMs, noticedMs] of [
    [0, 6_000],
    [20_000, 25_000],
    [100_000, 35_000],
  ] as const)
    it(`give up on a silent leader after ${noticedMs} ms if reconnections take ${spreadMs} ms`, async () => {
      const clock = new SimClock();
      const leader = new Peer();
      leader.answers = false;
      new Pings(() => agentPingTimes(spreadMs), clock).heard(leader);
      await clock.advance(noticedMs - 100);
      assert.equal(leader.destroyed, false);
      await clock.advance(100);
      assert.equal(leader.destroyed, true);
    });

  it("wait longer than the leader's at every cluster size, so that only one side pings", () => {
    for (let nodes = 1; nodes <= 10_000; nodes++) {
      const { silenceMs } = agentPingTimes(reconnectSpreadMs(nodes));
      assert.ok(silenceMs >= 1.5 * managerPingTimes(nodes, 1).silenceMs, `${nodes} nodes`);
    }
  });

  it("notice a vanished leader before the next one declares the node down", () => {
    const { newLeaderGraceMs, unknownGraceMs } = DISPATCHER_TIMES;
    for (let nodes = 1; nodes <= 10_000; nodes++) {
      const spreadMs = reconnectSpreadMs(nodes);
      const { silenceMs, answerMs } = agentPingTimes(spreadMs);
      const allowedMs = spreadMs + newLeaderGraceMs + unknownGraceMs;
      assert.ok(silenceMs + answerMs < allowedMs, `${nodes} nodes`);
    }
  });
});
