import assert from "node:assert/strict";
import { NODE_STATES } from "../../../api/translate/node.ts";
import type { Clock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { connectAllMs } from "../../../manager/dispatcher/admission.ts";
import { EVICTION_DELAY_MS, EVICTION_INTERVAL_MS } from "../../../contract/eviction-rate-limit.ts";
import { RATE_LIMIT_LINGER_MS } from "../../../manager/dispatcher/eviction-rate-limit.ts";
import { NodeHealth } from "../../../manager/dispatcher/node-health.ts";
import {
  CHANGES_PER_TRANSACTION_MAX,
  DISPATCHER_TIMES,
  widenedTimes,
  type DispatcherTimes,
} from "../../../manager/dispatcher/options.ts";
import { Orphans } from "../../../manager/dispatcher/orphans.ts";
import { runController } from "../../../manager/store/controller.ts";
import { Store } from "../../../manager/store/store.ts";
import { gracesOf, isGivenUp } from "../../../model/graces.ts";
import { make } from "../../../proto/codec.ts";
import {
  Departure,
  MountType,
  NodeRole,
  NodeState,
  TaskState,
  type NodeStatus,
} from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { NFS, taskWith } from "../stop-rule/cluster.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { StallingClock } from "../../fakes/stalling-clock.ts";

const HOUR_MS = 3_600_000;
const NODES = 500;
const ADDR = "10.0.0.7";
const description = make("NodeDescription", { hostname: "host" });
const READY = make("NodeStatus", { state: NodeState.READY, addr: ADDR });

/** A store that survives its leaders, in virtual time. */
class Cluster {
  readonly clock = new SimClock();
  /** The leader's view of the clock. */
  readonly thread = new StallingClock(this.clock);
  readonly random = new SeededRandom("health");
  readonly store = new Store({ clock: this.clock, random: this.random });
  readonly raft = new LocalRaft(this.store);
  /** Number of transactions since the last check. */
  commits = 0;
  /** Whether registrations wait. */
  isQueued = false;
  /** How much later than asked for the leader's timers fire. */
  lagMs = 0;
  #abort = new AbortController();
  #health: NodeHealth | undefined;
  #running: Promise<unknown> = Promise.resolve();

  constructor() {
    this.store.attach(this.raft);
    this.store.onCommit(() => this.commits++);
  }

  /** A new leader takes over. */
  async nextLeader(times: Partial<DispatcherTimes> = {}, isColdStart = false): Promise<NodeHealth> {
    await this.end();
    const { random, store, raft } = this;
    const clock: Clock = {
      now: () => this.clock.now(),
      monotonic: () => this.clock.monotonic(),
      stalls: () => this.thread.stalls(),
      turn: () => this.clock.turn(),
      after: (ms, fire) => this.thread.after(ms + this.lagMs, fire),
    };
    const modules = { clock, random, store, raft, log: silentLog };
    const all = { ...DISPATCHER_TIMES, ...times };
    const presence = { isConnected: () => false, isQueued: () => this.isQueued, isColdStart };
    this.#abort = new AbortController();
    this.#health = new NodeHealth(all, presence, modules);
    this.#running = Promise.all(
      [this.#health, new Orphans(all, modules)].map((one) =>
        runController(one, modules, this.#abort.signal),
      ),
    );
    this.commits = 0;
    return this.#health;
  }

  async end(): Promise<void> {
    this.#health?.stop();
    this.#abort.abort();
    await this.#running;
  }

  status(nodeId: string): NodeStatus | undefined {
    return this.store.view.node.get(nodeId)?.status ?? undefined;
  }

  states(): Readonly<Record<string, number>> {
    const counts: Record<string, number> = {};
    for (const { status } of this.store.view.node.all()) {
      const name = NODE_STATES.word(status?.state ?? NodeState.UNKNOWN).toUpperCase();
      counts[name] = (counts[name] ?? 0) + 1;
    }
    return counts;
  }
}

describe("node health across leaders", () => {
  let cluster: Cluster;
  beforeEach(() => {
    cluster = new Cluster();
  });
  afterEach(() => cluster.end());

  const ids = Array.from({ length: NODES }, (_, at) => `n${at}`);
  const { newLeaderGraceMs } = DISPATCHER_TIMES;

  async function addNodes(): Promise<void> {
    for (let from = 0; from < NODES; from += 100)
      await cluster.store.update((tx) => {
        for (const id of ids.slice(from, from + 100))
          tx.create("node", aNode(id, { status: READY, description }));
      });
  }

  it("writes nothing when unchanged nodes register with a new leader", async () => {
    await addNodes();
    const health = await cluster.nextLeader();
    for (const id of ids) await health.ready(id, description, ADDR);
    await cluster.clock.advance(3 * newLeaderGraceMs);
    assert.deepEqual(cluster.states(), { READY: NODES });
    assert.equal(cluster.store.view.node.get("n7")?.status, READY);
  });

  it("writes nothing for a description that it has decoded from the log as a follower", async () => {
    const withKey = (certIssuerPublicKey: Uint8Array) => ({
      ...description,
      tlsInfo: make("NodeTlsInfo", { certIssuerPublicKey }),
    });
    const node = aNode("n0", { status: READY, description: withKey(Uint8Array.of(1)) });
    await cluster.store.update((tx) => tx.create("node", node));
    const health = await cluster.nextLeader();
    await health.ready("n0", withKey(Buffer.of(1)), ADDR);
    assert.equal(cluster.commits, 0);
    await health.ready("n0", withKey(Buffer.of(2)), ADDR);
    assert.equal(cluster.commits, 1);
  });

  it("scales its timeouts by the configured factor", async () => {
    assert.deepEqual(widenedTimes(1), DISPATCHER_TIMES);
    await addNodes();
    const health = await cluster.nextLeader(widenedTimes(4));
    for (const id of ids) await health.ready(id, description, ADDR);
    health.disconnected("n0");
    await cluster.clock.advance(4 * DISPATCHER_TIMES.brokenStreamGraceMs - 1);
    assert.deepEqual(cluster.states(), { READY: NODES - 1, DISCONNECTED: 1 });
    await cluster.clock.advance(1_000);
    assert.deepEqual(cluster.states(), { READY: NODES - 1, DOWN: 1 });
  });

  it("counts a broken connection in a large swarm as in a small one", async () => {
    await addNodes();
    const health = await cluster.nextLeader();
    for (const id of ids) await health.ready(id, description, ADDR);
    await cluster.clock.advance(5_000);
    health.disconnected("n0");
    const countedMs = () => cluster.status("n0")?.absence?.countedMs ?? 0;
    await cluster.clock.advance(3_200);
    assert.equal(countedMs(), 3_000);
    await cluster.clock.advance(16_000);
    assert.equal(countedMs(), 3_000);
    await cluster.clock.advance(1_000);
    assert.equal(countedMs(), 20_000);
  });

  it("adds time to connect for a node that disconnects while a crowd reconnects", async () => {
    await addNodes();
    const health = await cluster.nextLeader();
    for (const id of ids.slice(0, 100)) await health.ready(id, description, ADDR);
    health.disconnected("n0");
    for (const id of ids.slice(100)) await health.ready(id, description, ADDR);
    await cluster.clock.advance(connectAllMs(NODES) + 2_900);
    assert.equal(cluster.status("n0")?.state, NodeState.DISCONNECTED);
    await cluster.clock.advance(300);
    assert.equal(cluster.status("n0")?.state, NodeState.DOWN);
  });

  it("waits for the nodes that gave up on a stalled leader, and finds a dead one", async () => {
    const many = Array.from({ length: 5_000 }, (_, at) => `many${at}`);
    for (let from = 0; from < many.length; from += 1_000)
      await cluster.store.update((tx) => {
        for (const id of many.slice(from, from + 1_000))
          tx.create("node", aNode(id, { status: READY, description }));
      });
    const health = await cluster.nextLeader();
    for (const id of many) await health.ready(id, description, ADDR);
    await cluster.clock.advance(5_000);
    cluster.thread.stall(40_000);
    await cluster.clock.advance(40_000);
    // Too few for the eviction rate limit, and they return too slowly to count as a crowd.
    const gone = many.slice(0, 1_000);
    for (const id of gone) health.disconnected(id);
    cluster.commits = 0;
    for (let from = 1; from < gone.length; from += 100) {
      await cluster.clock.advance(8_000);
      for (const id of gone.slice(from, from + 100)) await health.ready(id, description, ADDR);
    }
    assert.deepEqual([cluster.states(), cluster.commits], [{ READY: many.length }, 0]);
    await cluster.clock.advance(60_000);
    assert.deepEqual(cluster.states(), { READY: many.length - 1, DOWN: 1 });

    health.disconnected("many1");
    await cluster.clock.advance(3_200);
    assert.equal(cluster.status("many1")?.state, NodeState.DOWN, "the leader is idle again");
  });

  it("evaluates thousands of absent nodes at a longer interval", async () => {
    const many = Array.from({ length: 2_000 }, (_, at) => `many${at}`);
    await cluster.store.update((tx) => {
      for (const id of many) tx.create("node", aNode(id, { status: READY, description }));
    });
    await cluster.nextLeader();
    // Each evaluation reads Raft's status once.
    const status = cluster.raft.status();
    let evaluations = 0;
    cluster.raft.status = () => {
      evaluations++;
      return status;
    };
    await cluster.clock.advance(4_000);
    assert.equal(evaluations, 10);
    await cluster.clock.advance(connectAllMs(many.length) + newLeaderGraceMs - 4_100);
    assert.deepEqual(cluster.states(), { READY: many.length });
    await cluster.clock.advance(600);
    assert.deepEqual(cluster.states(), { UNKNOWN: many.length });
  });

  it("marks no node down until a crowd has stopped reconnecting", async () => {
    await addNodes();
    const health = await cluster.nextLeader();
    for (const id of ids) await health.ready(id, description, ADDR);
    await cluster.clock.advance(5_000);
    for (const id of ids.slice(0, 100)) health.disconnected(id);
    for (const id of ids.slice(0, 60)) {
      await cluster.clock.advance(500);
      await health.ready(id, description, ADDR);
    }
    assert.deepEqual(cluster.states(), { READY: NODES - 40, DISCONNECTED: 40 });
    for (let round = 0; round < 12; round++) {
      health.disconnected("n0");
      await cluster.clock.advance(500);
      await health.ready("n0", description, ADDR);
    }
    assert.deepEqual(cluster.states(), { READY: NODES - 40, DOWN: 40 }, "one node holds nobody");
  });

  it("pauses again when the same nodes reconnect in a later crowd", async () => {
    await addNodes();
    const health = await cluster.nextLeader();
    for (let crowd = 0; crowd < 2; crowd++) {
      for (const id of ids) await health.ready(id, description, ADDR);
      await cluster.clock.advance(5_000);
      for (const id of ids.slice(0, 50)) health.disconnected(id);
      for (const id of ids.slice(0, 10)) {
        await cluster.clock.advance(500);
        await health.ready(id, description, ADDR);
      }
      assert.deepEqual(cluster.states(), { READY: NODES - 40, DISCONNECTED: 40 });
    }
  });

  it("does not pause for a single reconnection, however many nodes are down", async () => {
    await addNodes();
    const health = await cluster.nextLeader();
    for (const id of ids) await health.ready(id, description, ADDR);
    for (const id of ids.slice(2, 50)) health.disconnected(id);
    await cluster.clock.advance(6_000);
    for (const id of ["n0", "n1"]) health.disconnected(id);
    await health.ready("n1", description, ADDR);
    await cluster.clock.advance(3_200);
    assert.equal(cluster.status("n0")?.state, NodeState.DOWN);
  });

  it("marks missing nodes unknown and then down, in batched writes", async () => {
    const missing = 150;
    await addNodes();
    const health = await cluster.nextLeader();
    for (const id of ids.slice(missing)) await health.ready(id, description, ADDR);
    await health.ready("n499", make("NodeDescription", { hostname: "renamed" }), ADDR);
    assert.equal(cluster.store.view.node.get("n499")?.description?.hostname, "renamed");
    cluster.commits = 0;
    // The time runs from when no more nodes arrive, and all had time to connect.
    await cluster.clock.advance(connectAllMs(NODES) + newLeaderGraceMs + 1_900);
    assert.equal(cluster.commits, 0, "nobody is written off before the time is over");
    await cluster.clock.advance(1_000);
    assert.deepEqual(cluster.states(), { READY: NODES - missing, UNKNOWN: missing });
    await cluster.clock.advance(newLeaderGraceMs);
    assert.deepEqual(cluster.states(), { READY: NODES - missing, DOWN: missing });
    assert.equal(cluster.commits, 2 * Math.ceil(missing / CHANGES_PER_TRANSACTION_MAX));
  });

  it("keeps nodes ready for as long as others are still arriving", async () => {
    await addNodes();
    const health = await cluster.nextLeader();
    for (const id of ids) {
      await cluster.clock.advance(200);
      await health.ready(id, description, ADDR);
      assert.deepEqual(cluster.status("n499"), READY);
    }
  });

  it("keeps nodes unknown for the longer grace period of a restored cluster", async () => {
    await cluster.store.update((tx) => tx.create("node", aNode("n1", { status: READY })));
    await cluster.nextLeader({ unknownGraceMs: 300_000 });
    await cluster.clock.advance(300_000);
    assert.deepEqual(cluster.states(), { UNKNOWN: 1 });
    await cluster.clock.advance(newLeaderGraceMs + 1_000);
    assert.deepEqual(cluster.states(), { DOWN: 1 });
  });

  it("overwrites a status write that is in flight when the node registers", async () => {
    const node = aNode("n1", { status: READY, description });
    await cluster.store.update((tx) => tx.create("node", node));
    const health = await cluster.nextLeader();
    cluster.raft.hold();
    await cluster.clock.advance(newLeaderGraceMs + 1_000);
    assert.equal(cluster.raft.waiting, 1, "the verdict is proposed");
    const registered = health.ready("n1", description, ADDR);
    await cluster.clock.advance(1);
    cluster.raft.release();
    await registered;
    assert.deepEqual(cluster.states(), { READY: 1 });
  });

  it("orphans tasks a day after their node was lost, however often the leader changes", async () => {
    const service = aService("web");
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    const down = { state: NodeState.DOWN, sinceMs: cluster.clock.now() };
    await cluster.store.update((tx) => {
      tx.create("node", aNode("n1", { status: make("NodeStatus", down) }));
      tx.create("service", service);
      tx.create("task", aTask("t1", service, { nodeId: "n1", status }));
    });
    const state = () => cluster.store.view.task.get("t1")?.status?.state;
    for (let leader = 0; leader < 3; leader++) {
      await cluster.nextLeader();
      await cluster.clock.advance(7.9 * HOUR_MS);
      assert.equal(state(), TaskState.RUNNING);
    }
    await cluster.nextLeader();
    await cluster.clock.advance(0.4 * HOUR_MS);
    assert.equal(state(), TaskState.ORPHANED);
  });

  it("does not orphan a task whose successor waits for an eviction", async () => {
    const replaceAfter = { durationNs: 0, forever: true };
    const service = aService("db", { spec: { task: taskWith([NFS]), replaceAfter } });
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    await cluster.store.update((tx) => {
      tx.create("node", aNode("n1", { status: READY, description }));
      tx.create("service", service);
      tx.create("task", aTask("t1", service, { nodeId: "n1", status }));
    });
    await cluster.nextLeader();
    await cluster.clock.until(() => cluster.status("n1")?.state === NodeState.DOWN, 60_000);
    await cluster.clock.advance(25 * HOUR_MS);
    assert.equal(cluster.store.view.task.get("t1")?.status?.state, TaskState.RUNNING);
  });

  for (const [leader, aheadHours, watchMs] of [
    ["the leader that saw its node go down", 48, 24 * HOUR_MS],
    ["the leader that saw its node go down", -9_000, 24 * HOUR_MS],
    ["the next leader", 48, HOUR_MS / 4],
    ["the next leader", -9_000, 24 * HOUR_MS],
  ] as const)
    it(`orphans a task in time although the clock of ${leader} is off by ${aheadHours} hours`, async () => {
      const service = aService("web");
      const status = make("TaskStatus", { state: TaskState.RUNNING });
      await cluster.store.update((tx) => {
        tx.create("node", aNode("n1", { status: READY, description }));
        tx.create("service", service);
        tx.create("task", aTask("t1", service, { nodeId: "n1", status }));
      });
      const state = () => cluster.store.view.task.get("t1")?.status?.state;
      await cluster.nextLeader();
      await cluster.clock.until(() => cluster.status("n1")?.state === NodeState.DOWN, 60_000);
      cluster.clock.set(aheadHours * HOUR_MS);
      if (leader === "the next leader") await cluster.nextLeader();
      await cluster.clock.advance(watchMs - 60_000);
      assert.equal(state(), TaskState.RUNNING);
      await cluster.clock.advance(120_000);
      assert.equal(state(), TaskState.ORPHANED);
    });

  it("removes a manager minutes after a failed join, unless it is a Raft member", async () => {
    await cluster.nextLeader();
    cluster.raft.members = [
      { id: 2, nodeId: "member", addr: "", controlAddr: "", reachable: false, learner: false },
    ];
    await cluster.store.update((tx) => {
      for (const id of ["never", "member"])
        tx.create("node", aNode(id, { role: NodeRole.MANAGER, description: null, status: null }));
    });
    await cluster.clock.advance(5 * 60_000);
    assert.deepEqual(cluster.states(), { DOWN: 2 });
    await cluster.clock.advance(2 * 60_000);
    assert.deepEqual(
      [...cluster.store.view.node.all()].map(({ id }) => id),
      ["member"],
    );
  });

  it("removes a node a day after an interrupted join, unless it is a Raft member", async () => {
    await cluster.nextLeader();
    cluster.raft.members = [
      { id: 2, nodeId: "member", addr: "", controlAddr: "", reachable: false, learner: false },
    ];
    await cluster.store.update((tx) => {
      for (const id of ["never", "member"])
        tx.create("node", aNode(id, { description: null, status: null }));
      tx.create("node", aNode("lost", { status: null }));
    });
    const left = () => [...cluster.store.view.node.all()].map(({ id }) => id).toSorted();
    await cluster.clock.advance(HOUR_MS);
    assert.deepEqual(cluster.states(), { DOWN: 3 });
    await cluster.clock.advance(22 * HOUR_MS);
    assert.deepEqual(left(), ["lost", "member", "never"]);
    await cluster.clock.advance(2 * HOUR_MS);
    assert.deepEqual(left(), ["lost", "member"]);
  });
});

describe("node health under one leader", () => {
  const ids = Array.from({ length: 12 }, (_, at) => `n${at}`);
  const call = {
    signal: new AbortController().signal,
    caller: { nodeId: "m", role: "manager", clusterId: "c", addr: "" },
  } as const;
  let cluster: Cluster;
  let health: NodeHealth;
  const pass = (ms: number) => cluster.clock.advance(ms);
  const counted = (id: string) => cluster.status(id)?.absence?.countedMs;
  const state = (id: string) => cluster.status(id)?.state;
  const held = () => ids.filter((id) => cluster.status(id)?.absence?.held).length;
  const lead = async (away: readonly string[] = []): Promise<void> => {
    health = await cluster.nextLeader();
    for (const id of ids) if (!away.includes(id)) await health.ready(id, description, ADDR);
  };
  const depart = async (id: string, departure: Departure): Promise<void> => {
    await health.ready(id, { ...description, departure }, ADDR);
    health.disconnected(id);
  };

  beforeEach(async () => {
    cluster = new Cluster();
    await cluster.store.update((tx) => {
      for (const id of ids) tx.create("node", aNode(id, { status: READY, description }));
    });
    await lead();
    await pass(5_000);
  });
  afterEach(() => cluster.end());

  it("marks a silent node disconnected after 1 s and down after 3 s, and stores its absence at 20 s", async () => {
    health.disconnected("n0");
    await pass(950);
    assert.equal(cluster.status("n0")?.state, NodeState.READY);
    await pass(100);
    assert.equal(cluster.status("n0")?.state, NodeState.DISCONNECTED);
    await pass(2_000);
    assert.deepEqual([cluster.status("n0")?.state, counted("n0")], [NodeState.DOWN, 3_000]);
    await pass(16_900);
    assert.equal(counted("n0"), 3_000);
    await pass(100);
    assert.equal(counted("n0"), 20_000);
    await pass(1_000);
    assert.equal(cluster.clock.pending, 1, "only the timer for orphans is left");
  });

  it("resumes counting when a service sets a longer grace period", async () => {
    health.disconnected("n0");
    await pass(30_000);
    const replaceAfter = make("Grace", { durationNs: 90e9 });
    await cluster.store.update((tx) =>
      tx.create("service", aService("db", { spec: { replaceAfter } })),
    );
    await pass(75_000);
    assert.equal(counted("n0"), 90_000);
  });

  it("counts neither a stall of the leader nor time in which registrations wait", async () => {
    health.disconnected("n0");
    cluster.thread.stall(60_000);
    await pass(60_000);
    assert.equal(cluster.status("n0")?.state, NodeState.READY);
    cluster.isQueued = true;
    await pass(60_000);
    assert.equal(cluster.status("n0")?.state, NodeState.DISCONNECTED);
    cluster.isQueued = false;
    await pass(3_000);
    assert.equal(cluster.status("n0")?.state, NodeState.DOWN);
  });

  it("gives a node that is down three more heartbeats to find a new leader", async () => {
    health.disconnected("n0");
    await pass(10_000);
    await cluster.end();
    await pass(HOUR_MS);
    await lead(["n0"]);
    await pass(33_000);
    assert.equal(counted("n0"), 3_000);
    await pass(2_000);
    assert.equal(counted("n0"), 20_000);
  });

  it("waits two minutes for an announced restart, also under the next leader", async () => {
    await depart("n0", Departure.RESTART);
    assert.equal(cluster.status("n0")?.message, "swarmd is restarting");
    await pass(100_000);
    await lead(["n0"]);
    await pass(119_000);
    assert.equal(cluster.status("n0")?.state, NodeState.DISCONNECTED);
    await pass(2_000);
    assert.equal(cluster.status("n0")?.message, "swarmd was stopped and has not come back");
  });

  describe("when the containers of a stopped swarmd have ended", () => {
    const report = (containerIds: string[], addr = ADDR): Promise<void> => {
      const caller = { nodeId: "n0", role: "worker", clusterId: "c", addr } as const;
      return health.engineStopped(containerIds, { caller, signal: new AbortController().signal });
    };

    beforeEach(async () => {
      const web = aService("web");
      await cluster.store.update((tx) => {
        tx.create("service", web);
        for (const [at, containerId] of ["a", "b"].entries()) {
          const container = make("ContainerStatus", { containerId });
          const status = make("TaskStatus", { state: TaskState.RUNNING, container });
          tx.create("task", aTask(containerId, web, { slot: at + 1, nodeId: "n0", status }));
        }
      });
    });

    it("gives its tasks up at once, but waits for its data as in a reboot", async () => {
      await depart("n0", Departure.RESTART);
      await report(["a", "b", "other"]);
      const givenUp = (): readonly boolean[] =>
        [null, make("TaskSpec", { runtime: "container", container: withVolume })].map((spec) =>
          isGivenUp(
            cluster.store.view.node.get("n0"),
            { service: aService("web"), spec },
            gracesOf(undefined),
          ),
        );
      const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
      const withVolume = make("ContainerSpec", { mounts });
      assert.deepEqual(givenUp(), [true, false]);
      await pass(290_000);
      assert.deepEqual(givenUp(), [true, false]);
      await pass(11_000);
      assert.deepEqual(givenUp(), [true, true]);
      assert.match(cluster.status("n0")?.message ?? "", /its containers have ended/);
    });

    it("believes no report that omits a task, comes from a clone, or follows no announcement", async () => {
      await report(["a", "b"]);
      assert.equal(state("n0"), NodeState.READY);
      await depart("n0", Departure.RESTART);
      await report(["a"]);
      await report(["a", "b"], "10.0.0.8");
      assert.equal(cluster.status("n0")?.message, "swarmd is restarting");
    });
  });

  it("counts the five minutes of a reboot, and none for a node that has left", async () => {
    await depart("n0", Departure.SHUTDOWN);
    await depart("n1", Departure.LEAVE);
    assert.deepEqual(
      [cluster.status("n1")?.state, cluster.status("n1")?.absence],
      [NodeState.DOWN, null],
    );
    await pass(301_000);
    assert.equal(counted("n0"), 300_000);
  });

  it("does not limit evictions for a third of the nodes, or for announced departures", async () => {
    for (const id of ids.slice(0, 4)) health.disconnected(id);
    for (const id of ids.slice(4, 8)) await depart(id, Departure.SHUTDOWN);
    await pass(3_200);
    assert.deepEqual(cluster.states(), { DOWN: 8, READY: 4 });
  });

  it("marks a node down as soon as its session expires", async () => {
    health.expired("n0");
    await pass(100);
    assert.equal(state("n0"), NodeState.DOWN);
  });

  it("marks a manager down 3 s after a failover if Raft cannot reach it", async () => {
    cluster.raft.members = [
      { id: 2, nodeId: "n0", addr: "", controlAddr: "", reachable: false, learner: false },
    ];
    await lead(["n0", "n1"]);
    await pass(2_900);
    assert.equal(state("n0"), NodeState.READY);
    await pass(200);
    assert.deepEqual([state("n0"), state("n1")], [NodeState.DOWN, NodeState.READY]);
  });

  it("gives joining nodes a minute to connect, and does not limit evictions for them", async () => {
    await cluster.store.update((tx) => {
      for (const id of ids)
        tx.create("node", aNode(`new-${id}`, { description: null, status: null }));
    });
    await pass(59_000);
    assert.deepEqual(cluster.states(), { READY: 12, UNKNOWN: 12 });
    await pass(1_200);
    assert.deepEqual(cluster.states(), { READY: 12, DOWN: 12 });
  });

  it("marks a node down 3 s after an announced shutdown, also under a new leader", async () => {
    await depart("n0", Departure.SHUTDOWN);
    await lead(["n0"]);
    await pass(3_200);
    assert.equal(cluster.status("n0")?.message, "the machine was shut down");
  });

  it("gives a node whose restart is overdue time to find a new leader", async () => {
    await depart("n0", Departure.RESTART);
    await pass(121_000);
    await lead(["n0"]);
    await pass(33_000);
    assert.equal(counted("n0"), 3_000);
  });

  it("keeps a disconnected node disconnected under a new leader", async () => {
    health.disconnected("n0");
    await pass(1_500);
    await lead(["n0"]);
    await pass(9_000);
    assert.equal(state("n0"), NodeState.DISCONNECTED);
  });

  it("counts slightly late timers in full", async () => {
    cluster.lagMs = 40;
    health.disconnected("n0");
    await pass(3_300);
    assert.equal(state("n0"), NodeState.DOWN);
  });

  it("keeps nodes ready while registrations queue at a new leader", async () => {
    await lead(["n0"]);
    cluster.isQueued = true;
    await pass(15_000);
    assert.equal(state("n0"), NodeState.READY);
  });

  it("stores a long absence every minute", async () => {
    await depart("n0", Departure.SHUTDOWN);
    await pass(81_000);
    assert.equal(counted("n0"), 80_000);
  });

  it("resumes counting when the cluster's grace period is raised", async () => {
    health.disconnected("n0");
    await pass(21_000);
    const graces = make("NodeGraces", { stateful: make("Grace", { durationNs: 25e9 }) });
    const spec = make("ClusterSpec", { graces });
    await cluster.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c", spec })));
    await pass(6_000);
    assert.equal(counted("n0"), 25_000);
  });

  it("retries a failed status write", async () => {
    cluster.raft.isFull = true;
    health.expired("n0");
    await pass(1_000);
    assert.equal(state("n0"), NodeState.READY);
    cluster.raft.isFull = false;
    await pass(600);
    assert.equal(state("n0"), NodeState.DOWN);
  });

  it("does not overwrite an eviction with a concurrent status write", async () => {
    health.disconnected("n0");
    cluster.raft.hold();
    const evicted = health.evict("n0", call);
    await pass(1_200);
    cluster.raft.release();
    await evicted;
    await pass(1_000);
    assert.equal(cluster.status("n0")?.message, "evicted by a user");
  });

  for (const downMs of [1_000, 21_000])
    it(`marks a node down again if its session expires during registration, after ${downMs} ms down`, async () => {
      health.expired("n0");
      await pass(downMs);
      cluster.raft.hold();
      const registered = health.ready("n0", description, ADDR);
      health.expired("n0");
      await pass(1_000);
      cluster.raft.release();
      await registered;
      await pass(downMs);
      assert.equal(state("n0"), NodeState.DOWN);
    });

  describe("with half of the nodes silent", () => {
    beforeEach(async () => {
      for (const id of ids.slice(0, 6)) health.disconnected(id);
      await pass(5_000);
    });

    it("marks no node down while they reconnect one by one", async () => {
      assert.equal(held(), 6);
      for (const id of ids.slice(0, 6)) {
        await health.ready(id, description, ADDR);
        await pass(2_000);
        assert.equal(cluster.states()["DOWN"], undefined);
      }
      health.disconnected("n0");
      await pass(3_200);
      assert.equal(
        cluster.status("n0")?.state,
        NodeState.DOWN,
        "the eviction rate limit is lifted",
      );
    });

    it("marks one node down every 10 s after a minute", async () => {
      await pass(EVICTION_DELAY_MS - 2_500);
      assert.equal(held(), 6);
      await pass(1_000);
      assert.equal(held(), 5);
      await pass(EVICTION_INTERVAL_MS);
      assert.equal(held(), 4);
      await pass(EVICTION_INTERVAL_MS + RATE_LIMIT_LINGER_MS);
      assert.deepEqual(cluster.states(), { DOWN: 6, READY: 6 });
    });

    it("marks all held nodes down when an operator lifts the eviction rate limit", async () => {
      assert.deepEqual(health.liftRateLimit(), ids.slice(0, 6));
      await pass(200);
      assert.deepEqual(cluster.states(), { DOWN: 6, READY: 6 });
      assert.deepEqual(health.liftRateLimit(), []);
    });

    it("ends all grace periods of an evicted node", async () => {
      await health.evict("n0", call);
      await pass(30_000);
      assert.deepEqual(
        [cluster.status("n0")?.state, cluster.status("n0")?.absence],
        [NodeState.DOWN, null],
      );
    });
  });
});

describe("a node that is late after the whole swarm was off", () => {
  const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
  const container = make("ContainerSpec", { mounts });
  const withData = make("TaskSpec", { runtime: "container", container });
  const service = aService("db");
  let cluster: Cluster;
  const givenUp = (spec = withData): boolean =>
    isGivenUp(cluster.store.view.node.get("late"), { service, spec }, gracesOf(undefined));

  beforeEach(async () => {
    cluster = new Cluster();
    await cluster.store.update((tx) => {
      tx.create("service", service);
      for (const id of ["late", "plain"])
        tx.create("node", aNode(id, { status: READY, description }));
      tx.create("task", aTask("t", service, { nodeId: "late", spec: withData }));
    });
  });
  afterEach(() => cluster.end());

  for (const changeAtMs of [500, 30_000])
    it(`keeps its tasks with data for the reboot grace period, if the leader changes after ${changeAtMs} ms too`, async () => {
      await cluster.nextLeader({}, true);
      await cluster.clock.advance(changeAtMs);
      await cluster.nextLeader();
      await cluster.clock.advance(60_000);
      assert.deepEqual([givenUp(), givenUp(make("TaskSpec"))], [false, true]);
      assert.equal(cluster.status("plain")?.absence?.mayBeBooting, false);
      await cluster.clock.advance(230_000 - changeAtMs);
      assert.equal(givenUp(), false);
      await cluster.clock.advance(70_000);
      assert.equal(givenUp(), true);
    });

  it("is awaited if it has a claimed volume but no task", async () => {
    const copy = make("VolumeCopy", {
      id: "plain/docker/data",
      nodeId: "plain",
      name: "data",
      claims: [make("VolumeClaim")],
    });
    await cluster.store.update((tx) => tx.create("volumeCopy", copy));
    await cluster.nextLeader({}, true);
    await cluster.clock.advance(500);
    assert.equal(cluster.status("plain")?.absence?.mayBeBooting, true);
  });

  it("has the usual grace period once it has been seen", async () => {
    const health = await cluster.nextLeader({}, true);
    await cluster.clock.advance(60_000);
    await health.ready("late", description, ADDR);
    health.disconnected("late");
    await cluster.clock.advance(25_000);
    assert.equal(givenUp(), true);
  });

  it("has the usual grace period after an ordinary failover, and is not waited for again", async () => {
    await cluster.nextLeader();
    await cluster.clock.advance(40_000);
    assert.equal(givenUp(), true);
    await cluster.nextLeader({}, true);
    await cluster.clock.advance(1_000);
    assert.equal(givenUp(), true);
  });
});
