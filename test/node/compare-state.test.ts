import assert from "node:assert/strict";
import pino from "pino";
import type { ManagerAnswer } from "../../api/swarm-node.ts";
import { SeededRandom } from "../../lib/random.ts";
import { ManagerReport } from "../../manager/manager-report.ts";
import type { Manager } from "../../manager/manager.ts";
import { Store } from "../../manager/store/store.ts";
import { compareState } from "../../node/compare-state.ts";
import { make } from "../../proto/codec.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aConfig } from "../fakes/objects.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const MINUTE_MS = 60_000;

/** Managers with one config each. The first leads, and compares its state with that of all. */
async function comparing(configs: readonly string[], signal: AbortSignal) {
  const clock = new SimClock();
  const counts = { asked: 0, handOvers: 0 };
  const peers = configs.map((nodeId, id) => {
    const store = new Store({ clock, random: new SeededRandom(id) });
    const raft = new LocalRaft(store);
    store.attach(raft);
    const at = { addr: "", controlAddr: "", learner: false, reachable: true };
    return { store, raft, config: nodeId, member: { ...at, id, nodeId: `m${id}` } };
  });
  for (const { store, raft, config } of peers) {
    await store.update((tx) => tx.create("config", aConfig(config)));
    raft.members = peers.map(({ member }) => member);
  }
  const { store, raft } = peers[0]!;
  const transferLeadership = async (): Promise<void> => {
    counts.handOvers++;
    raft.leading = false;
  };
  const manager = {
    store,
    raft: Object.assign(raft, { transferLeadership }),
    agreement: "unknown",
    get isOutvoted() {
      return this.agreement === "outvoted";
    },
  };
  const answerOf = async (peer: (typeof peers)[number]): Promise<ManagerAnswer> => {
    const { nodeId } = peer.member;
    const own = { version: "", disk: async () => make("DiskReport"), beginAnew: assert.fail };
    const report = await new ManagerReport(nodeId, {
      ...own,
      clock,
      store: peer.store,
      raft: { status: () => peer.raft.status(), logEnd: () => assert.fail() },
      isOutvoted: () => false,
      streams: { checkReachability: () => assert.fail(), missing: () => assert.fail() },
    }).report({ onlyState: true, absentNodeIds: [] }, { signal });
    const at = { addr: "", raftAddr: "", isRaftOpen: true, isLearner: false, failure: "" };
    return { ...at, nodeId, told: { report, clockAheadMs: 0, clockErrorMs: 0 } };
  };
  const ask = (): Promise<readonly ManagerAnswer[]> => {
    counts.asked++;
    return Promise.all(peers.map(answerOf));
  };
  const modules = { clock, log: pino({ level: "silent" }), nodeId: () => "m0", ask };
  compareState({ ...modules, manager: () => manager as unknown as Manager }, signal).catch(
    () => {},
  );
  return { clock, counts, manager, commits: () => peers.map((peer) => peer.raft.status().commit) };
}

describe("a manager that compares its state with that of the others", () => {
  let life: AbortController;
  beforeEach(() => {
    life = new AbortController();
  });
  afterEach(() => life.abort());

  it("does so every minute, and nobody writes to Raft for it", async () => {
    const { clock, counts, manager, commits } = await comparing(["a", "a", "a"], life.signal);
    await clock.advance(1_000);
    assert.equal(manager.agreement, "same");
    await clock.advance(9 * MINUTE_MS);
    assert.deepEqual(counts, { asked: 10, handOvers: 0 });
    assert.equal(manager.agreement, "same");
    assert.deepEqual(commits(), [1, 1, 1]);
  });

  it("hands over when it is outvoted, and again whenever it is elected", async () => {
    const { clock, counts, manager } = await comparing(["odd", "a", "a"], life.signal);
    await clock.advance(MINUTE_MS);
    assert.deepEqual(counts, { asked: 1, handOvers: 1 });
    manager.raft.leading = true;
    await clock.advance(1_000);
    assert.equal(counts.handOvers, 2);
  });

  it("keeps the lead if no majority is against it", async () => {
    const { clock, counts, manager } = await comparing(["odd", "a"], life.signal);
    await clock.advance(MINUTE_MS);
    assert.deepEqual([manager.agreement, counts.handOvers], ["differs", 0]);
  });
});
