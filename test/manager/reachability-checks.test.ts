/** The leader's verdicts, with a follower that watches streams to the nodes, in virtual time. */
import assert from "node:assert/strict";
import { abortable } from "../../lib/abort.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { NodeHealth } from "../../manager/dispatcher/node-health.ts";
import { DISPATCHER_TIMES } from "../../manager/dispatcher/options.ts";
import { NodeStreams } from "../../manager/node-streams.ts";
import { runReachabilityChecks } from "../../manager/reachability-checks.ts";
import { runController } from "../../manager/store/controller.ts";
import { Store } from "../../manager/store/store.ts";
import { CUT_OFF_MESSAGE } from "../../contract/node-conditions.ts";
import { make } from "../../proto/codec.ts";
import { NodeState } from "../../proto/generated.ts";
import type { ServedStream } from "../../proto/node-stream/server.ts";
import { Watchdog } from "../../proto/node-stream/watchdog.ts";
import { STORABLE } from "../../proto/storable.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode } from "../fakes/objects.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const NODES = ["m1", "m2", "m3", "w1", "w2"];
const OTHERS = NODES.slice(1);
const description = make("NodeDescription", {
  hostname: "host",
  storable: STORABLE,
});
const { READY, DISCONNECTED, DOWN } = NodeState;

/** The leader m1 and the follower m2. The port of m3 drops all packets. */
class Swarm {
  readonly clock = new SimClock();
  readonly #random = new SeededRandom("roll calls");
  readonly store = new Store({ clock: this.clock, random: this.#random });
  readonly #raft = new LocalRaft(this.store);
  readonly streams = new NodeStreams({ nodeId: "m2", timeoutFactor: 1 }, this.clock);
  /** Nodes whose streams to the follower stay open, but carry nothing. */
  readonly silent = new Set<string>();
  readonly links: { addr: string; isOpen: boolean }[] = [];
  readonly handovers: (number | undefined)[] = [];
  readonly #modules = { clock: this.clock, store: this.store, log: silentLog };
  readonly health = new NodeHealth(
    DISPATCHER_TIMES,
    { isConnected: () => false, isQueued: () => false },
    { ...this.#modules, random: this.#random, raft: this.#raft },
  );
  readonly #abort = new AbortController();
  #running: Promise<unknown> = Promise.resolve();
  commits = 0;

  async start(): Promise<void> {
    const { store, health } = this;
    const { signal } = this.#abort;
    store.attach(this.#raft);
    await store.update((tx) =>
      NODES.forEach((id) => tx.create("node", aNode(id, { description }))),
    );
    this.#raft.members = [1, 2, 3].map((id) => {
      const name = `m${id}`;
      return { id, nodeId: name, addr: name, controlAddr: name, learner: false, reachable: true };
    });
    const raft = {
      status: () => this.#raft.status(),
      transferLeadership: async (_: AbortSignal, to?: number) => void this.handovers.push(to),
    };
    const ask = async (addr: string, ids: readonly string[], inner: AbortSignal) => {
      if (addr === "m3") await abortable(new Promise(() => {}), inner);
      return make("ReportResponse", await this.streams.checkReachability(ids, inner));
    };
    const connect = (addr: string) => {
      const link = { addr, isOpen: true };
      this.links.push(link);
      return { ask: ask.bind(null, addr), close: () => void (link.isOpen = false) };
    };
    this.#running = Promise.all([
      runController(health, this.#modules, signal),
      runReachabilityChecks({ ...this.#modules, raft, connect, health: () => health }, signal),
    ]);
    for (const id of NODES) await health.ready(id, description, id);
    for (const id of NODES) if (id !== "m2") this.connect(id);
    store.onCommit(() => this.commits++);
  }

  connect(id: string): void {
    const watchdog: Watchdog = new Watchdog(
      {
        times: () => ({ silenceMs: 12_000, answerMs: 12_000 }),
        ask: () => void this.clock.after(10, () => this.silent.has(id) || watchdog.heard()),
        onSilent: () => this.close(id),
      },
      this.clock,
    );
    watchdog.restart();
    this.streams.open.set({ watchdog } as ServedStream, id);
  }

  close(id: string): void {
    for (const [stream, owner] of this.streams.open) {
      if (owner !== id) continue;
      stream.watchdog.stop();
      this.streams.remove(stream, id);
    }
  }

  status(id: string): readonly unknown[] {
    const { state, message } = this.store.view.node.get(id)!.status!;
    return [state, message];
  }

  async stop(): Promise<void> {
    this.health.stop();
    this.#abort.abort();
    await this.#running;
  }
}

describe("nodes that reach only some managers", () => {
  let swarm: Swarm;
  const pass = (ms: number) => swarm.clock.advance(ms);
  const missing = () => swarm.streams.missing(swarm.store.view);
  beforeEach(() => (swarm = new Swarm()).start());
  afterEach(() => swarm.stop());

  it("are asked about on one connection to each follower, which ends when they are back", async () => {
    swarm.health.disconnected("w1");
    await pass(20_000);
    const linksTo = (addr: string) =>
      swarm.links.filter((link) => link.addr === addr).map(({ isOpen }) => isOpen);
    assert.deepEqual(linksTo("m2"), [true]);
    assert.deepEqual(linksTo("m3"), [false, true], "one that does not answer is replaced");
    await swarm.health.ready("w1", description, "w1");
    await pass(12_000);
    assert.deepEqual([...linksTo("m2"), ...linksTo("m3")], [false, false, false]);
  });

  it("get the grace period of a restart if they answer a follower", async () => {
    swarm.health.disconnected("w1");
    await pass(DEFAULTS.restartGraceMs - 1_000);
    assert.deepEqual(swarm.status("w1"), [DISCONNECTED, CUT_OFF_MESSAGE]);
    assert.deepEqual([swarm.commits, swarm.handovers], [2, []]);
    await pass(1_500);
    assert.deepEqual(swarm.status("w1"), [DOWN, CUT_OFF_MESSAGE]);
    const { absence } = swarm.store.view.node.get("w1")!.status!;
    assert.equal(absence?.countedMs, DEFAULTS.statelessGraceMs);
  });

  it("are down after three seconds if only their stream to the follower is left", async () => {
    swarm.silent.add("w1");
    swarm.health.disconnected("w1");
    await pass(3_200);
    assert.deepEqual(swarm.status("w1"), [DOWN, "connection lost"]);
  });

  it("are down if their agent hangs, although their connections answer", async () => {
    swarm.health.expired("w1");
    await pass(35_000);
    assert.deepEqual(swarm.status("w1"), [DOWN, "heartbeat failure"]);
  });

  it("have a true message when they are switched off and on during the cut", async () => {
    swarm.health.disconnected("w1");
    await pass(5_000);
    swarm.silent.add("w1");
    await pass(40_000);
    assert.deepEqual(swarm.status("w1"), [DOWN, "connection lost"]);
    swarm.silent.clear();
    swarm.connect("w1");
    await pass(31_000);
    assert.deepEqual(swarm.status("w1"), [DOWN, CUT_OFF_MESSAGE]);
    swarm.close("w1");
    await pass(16_000);
    assert.deepEqual(swarm.status("w1"), [DOWN, "connection lost"]);
  });

  it("make the leader hand over once, before any is down, if they are many", async () => {
    for (const id of OTHERS) swarm.health.disconnected(id);
    await pass(5_000);
    assert.deepEqual(swarm.handovers, [2]);
    await pass(60_000);
    assert.deepEqual(swarm.handovers, [2]);
    for (const id of OTHERS) assert.deepEqual(swarm.status(id), [DISCONNECTED, CUT_OFF_MESSAGE]);
  });

  it("cause no handover to a follower that reaches no more nodes", async () => {
    for (const id of ["m1", "m3"]) swarm.close(id);
    for (const id of ["w1", "w2"]) swarm.health.disconnected(id);
    await pass(30_000);
    assert.deepEqual([swarm.status("w2"), swarm.handovers], [[DISCONNECTED, CUT_OFF_MESSAGE], []]);
  });

  it("are reported by the follower that they miss, once they have had time to connect, without a write", async () => {
    swarm.close("w1");
    await pass(32_000);
    assert.deepEqual(missing(), []);
    swarm.close("w2");
    await pass(2_000);
    assert.deepEqual(missing(), ["w1"]);
    swarm.connect("w1");
    swarm.silent.add("m3");
    await pass(24_000);
    assert.deepEqual(missing(), ["m3", "w2"]);
    assert.deepEqual([swarm.status("w2"), swarm.commits], [[READY, ""], 0]);
  });

  it("are not reported if they are not ready, or have just become so", async () => {
    await pass(40_000);
    for (const id of ["w1", "w2"]) swarm.close(id);
    for (const id of ["w1", "w2"]) swarm.health.disconnected(id);
    await pass(20_000);
    await swarm.health.ready("w2", description, "w2");
    assert.deepEqual(missing(), []);
    await pass(15_000);
    assert.deepEqual(missing(), ["w2"]);
  });
});
