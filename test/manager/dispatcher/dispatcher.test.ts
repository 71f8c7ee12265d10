import assert from "node:assert/strict";
import { ownCapabilities } from "../../../model/capability.ts";
import { setImmediate } from "node:timers/promises";
import { rootCaOf } from "../../../ca/bootstrap.ts";
import { createRoot } from "../../../ca/root.ts";
import { beginRotation } from "../../../ca/rotation.ts";
import { isUnsupportedStatus } from "../../../contract/baseline.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { CLONE_MEMORY_MS } from "../../../manager/dispatcher/clones.ts";
import { Dispatcher } from "../../../manager/dispatcher/dispatcher.ts";
import { DISPATCHER_TIMES, type DispatcherTimes } from "../../../manager/dispatcher/options.ts";
import { Store } from "../../../manager/store/store.ts";
import type { StoreView } from "../../../manager/store/tables.ts";
import { cloneRefusalOf } from "../../../model/clones.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import {
  Departure,
  NodeState,
  TaskState,
  UpdateStatusState,
  type SessionMessage,
} from "../../../proto/generated.ts";
import type { RaftStatus } from "../../../raft/index.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const UNKNOWN = make("NodeStatus", { state: NodeState.UNKNOWN });
const description = make("NodeDescription", { hostname: "one", ...ownCapabilities() });
const assigned = make("TaskStatus", { state: TaskState.ASSIGNED });

async function open(times: Partial<DispatcherTimes> = {}, clock: Clock = systemClock) {
  const store = new Store({ clock, random: new SeededRandom("store") });
  const raft = new LocalRaft(store);
  store.attach(raft);
  await store.update((tx) => {
    tx.create("node", aNode("n1", { status: UNKNOWN, description: null }));
    tx.create("node", aNode("n2", { status: UNKNOWN }));
    tx.create("service", aService("web"));
    tx.create("task", aTask("t1", aService("web"), { nodeId: "n1", status: assigned }));
    tx.create("task", aTask("t2", aService("web"), { nodeId: "n2", status: assigned }));
  });
  const dispatcher = new Dispatcher(
    { nodeId: "m1", times: { ...DISPATCHER_TIMES, ...times } },
    { store, raft, clock, random: new SeededRandom("d"), log: silentLog },
  );
  const abort = new AbortController();
  const running = dispatcher.run(abort.signal);
  const stop = async (): Promise<void> => {
    abort.abort();
    await running;
  };
  return { store, raft, dispatcher, stop };
}

function callFrom(nodeId: string, signal = new AbortController().signal): Call {
  return { signal, caller: { nodeId, role: "worker", clusterId: "c", addr: "10.0.0.7" } };
}

function until(store: Store, holds: (view: StoreView) => boolean): Promise<void> {
  return new Promise((resolve) => {
    const check = (): void => {
      if (!holds(store.view)) return;
      stop();
      resolve();
    };
    const stop = store.onCommit(check);
    check();
  });
}

async function connect(dispatcher: Dispatcher, nodeId: string, call = callFrom(nodeId)) {
  const stream = dispatcher.session(make("SessionRequest", { description }), call);
  const iterator = stream[Symbol.asyncIterator]();
  const first = (await iterator.next()).value as SessionMessage;
  return { iterator, sessionId: first.sessionId, first };
}

const report = (sessionId: string, taskId: string, state: TaskState, err = "") =>
  make("UpdateTaskStatusRequest", {
    sessionId,
    updates: [{ taskId, status: make("TaskStatus", { state, err }) }],
  });

describe("a leader that commits slowly", () => {
  it("expects no heartbeat from a node before it has told it of its session", async () => {
    const clock = new SimClock();
    const { store, raft, dispatcher, stop } = await open({}, clock);
    raft.hold();
    const connecting = connect(dispatcher, "n1");
    await clock.advance(50_000);
    raft.release();
    await connecting;
    await clock.advance(14_000);
    assert.equal(store.view.node.get("n1")?.status?.state, NodeState.READY);
    await clock.advance(2_000);
    assert.equal(store.view.node.get("n1")?.status?.message, "heartbeat failure");
    await stop();
  });
});

describe("a node from before the baseline", () => {
  const older = make("NodeDescription", { hostname: "db1", features: ["data", "sites"] });
  let clock: SimClock;
  let swarm: Awaited<ReturnType<typeof open>>;
  const status = () => swarm.store.view.node.get("n2")!.status!;

  async function register(sent = older): Promise<unknown> {
    const stream = swarm.dispatcher.session(
      make("SessionRequest", { description: sent }),
      callFrom("n2"),
    );
    const outcome = stream[Symbol.asyncIterator]()
      .next()
      .then(
        () => "registered",
        (error: unknown) => isSwarmError(error) && error.details.reason,
      );
    await clock.advance(2_000);
    return outcome;
  }
  beforeEach(async () => {
    clock = new SimClock();
    swarm = await open({}, clock);
  });
  afterEach(() => swarm.stop());

  it("is refused, says why, and is not given up while it keeps trying", async () => {
    assert.equal(await register(), "unsupported-release");
    const { version } = swarm.store.view.node.get("n2")!.meta!;
    for (let attempt = 0; attempt < 300; attempt++) await register();
    assert.equal(status().state, NodeState.DISCONNECTED);
    assert.ok(isUnsupportedStatus(status().message) && status().message.includes("db1"));
    assert.deepEqual(swarm.store.view.node.get("n2")!.meta!.version, version);
    // A node of 0.6.0 sends the names without the number.
    assert.equal(await register({ ...description, capabilityVersion: 0 }), "registered");
    assert.equal(status().state, NodeState.READY);
  });

  it("is down some time after its last attempt", async () => {
    await register();
    await clock.advance(DEFAULTS.restartGraceMs);
    assert.equal(status().state, NodeState.DISCONNECTED);
    await clock.advance(30_000);
    assert.equal(status().state, NodeState.DOWN);
  });

  it("stays evicted", async () => {
    await register();
    await swarm.dispatcher.evict(["n2"], callFrom("m1"));
    await register();
    assert.deepEqual([status().state, status().absence], [NodeState.DOWN, null]);
  });

  it("does not affect the connected node whose identity it has", async () => {
    await register(description);
    assert.equal(await register(), "unsupported-release");
    assert.equal(status().state, NodeState.READY);
  });
});

describe("dispatcher", () => {
  it("keeps its sessions, and takes new ones, after a write was refused", async () => {
    const clock = new SimClock();
    const times = { orphanAfterMs: 1_000, missedHeartbeatsMax: 1_000 };
    const { store, raft, dispatcher, stop } = await open(times, clock);
    const register = async (nodeId: string): Promise<string> => {
      const stream = dispatcher.session(make("SessionRequest", { description }), callFrom(nodeId));
      return (await stream[Symbol.asyncIterator]().next()).value.sessionId;
    };
    const sessionId = await register("n1");
    const { newLeaderGraceMs, unknownGraceMs } = DISPATCHER_TIMES;
    await clock.advance(newLeaderGraceMs + unknownGraceMs + 2_500);
    assert.equal(store.view.node.get("n2")?.status?.state, NodeState.DOWN);
    raft.isFull = true;
    await clock.advance(5_000);
    assert.equal(store.view.task.get("t2")?.status?.state, TaskState.ASSIGNED);
    raft.isFull = false;
    await clock.advance(30_000);
    assert.equal(store.view.task.get("t2")?.status?.state, TaskState.ORPHANED);
    await dispatcher.heartbeat(make("HeartbeatRequest", { sessionId }), callFrom("n1"));
    await register("n2");
    for (const { status } of store.view.node.all()) assert.equal(status?.state, NodeState.READY);
    await stop();
  });

  it("delays assignments after a burst, except those of a rolling update", async () => {
    const clock = new SimClock();
    const { store, dispatcher, stop } = await open({}, clock);
    const connecting = connect(dispatcher, "n1");
    await clock.advance(1);
    const { sessionId } = await connecting;
    const stream = dispatcher
      .assignments({ resumeDigest: "", sessionId }, callFrom("n1"))
      [Symbol.asyncIterator]();
    await stream.next();
    /** Whether the node gets a new task without any time passing. */
    const arrivesAtOnce = async (
      id: string,
      service = aService("web"),
      desiredState: TaskState = TaskState.RUNNING,
    ): Promise<boolean> => {
      let hasArrived = false;
      void stream.next().then(
        () => (hasArrived = true),
        () => {},
      );
      await store.update((tx) =>
        tx.create("task", aTask(id, service, { nodeId: "n1", status: assigned, desiredState })),
      );
      await setImmediate();
      return hasArrived;
    };
    const updateStatus = make("UpdateStatus", { state: UpdateStatusState.UPDATING });
    const updated = { ...aService("updated"), updateStatus };
    await store.update((tx) => tx.create("service", updated));
    for (let n = 0; n < 250; n++) assert.ok(await arrivesAtOnce(`burst${n}`));
    assert.equal(await arrivesAtOnce("step", updated), true);
    assert.equal(await arrivesAtOnce("successor", updated, TaskState.READY), true);
    assert.equal(await arrivesAtOnce("other"), false);
    await clock.advance(100);
    await stop();
  });

  it("keeps the latest registration, although an earlier one is still being written", async () => {
    const { store, raft, dispatcher, stop } = await open();
    await connect(dispatcher, "n1");
    raft.hold();
    const leaving = { ...description, departure: Departure.SHUTDOWN };
    const request = make("SessionRequest", { description: leaving });
    const earlier = dispatcher.session(request, callFrom("n1"))[Symbol.asyncIterator]().next();
    while (raft.waiting === 0) await systemClock.turn();
    const later = connect(dispatcher, "n1");
    for (let turn = 0; turn < 3; turn++) await systemClock.turn();
    raft.release();
    await Promise.allSettled([earlier]);
    await later;
    assert.equal(store.view.node.get("n1")?.status?.state, NodeState.READY);
    await stop();
  });

  it("registers a node with its description and address before the session begins", async () => {
    const { store, dispatcher, stop } = await open();
    const { first } = await connect(dispatcher, "n1");
    const node = store.view.node.get("n1")!;
    assert.equal(node.status?.state, NodeState.READY);
    assert.equal(node.status?.addr, "10.0.0.7");
    assert.equal(node.description?.hostname, "one");
    assert.equal(first.node?.id, "n1");
    await stop();
  });

  it("lists all voting managers, including unreachable ones", async () => {
    const { raft, dispatcher, stop } = await open();
    const manager = (id: number, fields: Partial<RaftStatus["members"][number]>) => {
      const addrs = { addr: `m${id}:2378`, controlAddr: `m${id}:2377` };
      return { id, nodeId: `m${id}`, ...addrs, learner: false, reachable: true, ...fields };
    };
    raft.members = [
      manager(1, {}),
      manager(2, { reachable: false }),
      manager(3, { learner: true }),
    ];
    const { first } = await connect(dispatcher, "n1");
    const addrs = first.managers.map(({ addr }) => addr);
    assert.deepEqual(addrs, ["m1:2377", "m2:2377"]);
    await stop();
  });

  it("sends both root certificates during a CA rotation", async () => {
    const { store, dispatcher, stop } = await open();
    const modules = { clock: systemClock, random: new SeededRandom("ca") };
    const [root, next] = [await createRoot(modules), await createRoot(modules)];
    const rootCa = rootCaOf(root, modules);
    await store.update((tx) => tx.create("cluster", make("Cluster", { id: "c", rootCa })));
    const { iterator, first } = await connect(dispatcher, "n1");
    assert.equal(first.rootCa, root.certificate);
    const rotating = await beginRotation(rootCa, next, modules);
    await store.update((tx) => {
      for (const cluster of tx.view.cluster.all())
        tx.update("cluster", { ...cluster, rootCa: rotating });
    });
    const { rootCa: told } = (await iterator.next()).value as SessionMessage;
    assert.equal(told, root.certificate + next.certificate);
    await stop();
  });

  it("rejects unknown nodes and invalid session ids", async () => {
    const { dispatcher, stop } = await open();
    await assert.rejects(connect(dispatcher, "stranger"), (e) => isSwarmError(e, "not-found"));
    await connect(dispatcher, "n1");
    assert.throws(
      () => dispatcher.heartbeat(make("HeartbeatRequest", { sessionId: "other" }), callFrom("n1")),
      (e) => isSwarmError(e, "invalid") && e.message === "session invalid",
    );
    assert.throws(
      () => dispatcher.heartbeat(make("HeartbeatRequest", { sessionId: "other" }), callFrom("n2")),
      (e) => isSwarmError(e, "not-found") && e.message === "node not registered",
    );
    await stop();
  });

  it("stores reported task states, and never reverts to an earlier one", async () => {
    const { store, dispatcher, stop } = await open();
    const { sessionId } = await connect(dispatcher, "n1");
    const call = callFrom("n1");
    await dispatcher.updateTaskStatus(report(sessionId, "t1", TaskState.RUNNING), call);
    await dispatcher.updateTaskStatus(report(sessionId, "t1", TaskState.STARTING), call);
    const { status } = store.view.task.get("t1")!;
    assert.equal(status?.state, TaskState.RUNNING);
    assert.equal(status?.appliedBy, "m1");
    await dispatcher.updateTaskStatus(report(sessionId, "gone", TaskState.RUNNING), call);
    await stop();
  });

  for (const [what, tasks, err, sizes] of [
    ["a backlog of reports in large transactions", 2_500, "", [1_000, 1_000, 500]],
    [
      "reports with long errors in transactions that fit",
      60,
      "e".repeat(100_000),
      Array(12).fill(5),
    ],
  ] as const)
    it(`writes ${what}`, async () => {
      const { store, dispatcher, stop } = await open();
      const { sessionId } = await connect(dispatcher, "n1");
      const ids = Array.from({ length: tasks }, (_, i) => `many${i}`);
      await store.update((tx) => {
        for (const id of ids)
          tx.create("task", aTask(id, aService("web"), { nodeId: "n1", status: assigned }));
      });
      const written: number[] = [];
      store.onCommit(({ events }) => {
        if (events[0]?.kind === "task") written.push(events.length);
      });
      const updates = ids.flatMap((id) => report(sessionId, id, TaskState.FAILED, err).updates);
      const request = make("UpdateTaskStatusRequest", { sessionId, updates });
      await dispatcher.updateTaskStatus(request, callFrom("n1"));
      assert.deepEqual(written, sizes);
      await stop();
    });

  it("ignores reports about another node's task", async () => {
    const { store, dispatcher, stop } = await open();
    const { sessionId } = await connect(dispatcher, "n1");
    await dispatcher.updateTaskStatus(report(sessionId, "t2", TaskState.FAILED), callFrom("n1"));
    assert.equal(store.view.task.get("t2")?.status?.state, TaskState.ASSIGNED);
    await stop();
  });

  it("streams new assignments as they are made", async () => {
    const { store, dispatcher, stop } = await open();
    const { sessionId } = await connect(dispatcher, "n1");
    const stream = dispatcher
      .assignments({ resumeDigest: "", sessionId }, callFrom("n1"))
      [Symbol.asyncIterator]();
    assert.equal((await stream.next()).value?.changes.length, 1);
    const next = stream.next();
    await store.update((tx) =>
      tx.create("task", aTask("t3", aService("web"), { nodeId: "n1", status: assigned })),
    );
    const { assignment } = (await next).value!.changes[0]!;
    assert.equal(assignment?.item === "task" && assignment.task.id, "t3");
    await stop();
  });

  it("counts a node as down when its broken connection does not come back", async () => {
    const { store, dispatcher, stop } = await open({ brokenStreamGraceMs: 30 });
    const abort = new AbortController();
    const { iterator } = await connect(dispatcher, "n1", callFrom("n1", abort.signal));
    const end = iterator.next();
    abort.abort();
    assert.equal((await end).done, true);
    await until(store, (view) => view.node.get("n1")?.status?.state === NodeState.DOWN);
    assert.equal(store.view.node.get("n1")?.status?.message, "connection lost");
    await stop();
  });

  it("keeps a node ready that comes back within the grace period", async () => {
    const { store, dispatcher, stop } = await open({
      brokenStreamGraceMs: 60,
      newLeaderGraceMs: 60,
      unknownGraceMs: 60,
    });
    const abort = new AbortController();
    const { iterator } = await connect(dispatcher, "n1", callFrom("n1", abort.signal));
    const end = iterator.next();
    abort.abort();
    await end;
    await connect(dispatcher, "n1");
    // The other node never registers. When it is DOWN, the first node's grace period is over too.
    await until(store, (view) => view.node.get("n2")?.status?.state === NodeState.DOWN);
    assert.equal(store.view.node.get("n1")?.status?.state, NodeState.READY);
    await stop();
  });

  it("refuses to evict a connected node", async () => {
    const { store, dispatcher, stop } = await open({}, new SimClock());
    await connect(dispatcher, "n1");
    await assert.rejects(dispatcher.evict(["n1"], callFrom("m1")), { code: "failed-precondition" });
    assert.equal(store.view.node.get("n1")?.status?.state, NodeState.READY);
    await stop();
  });

  it("admits registrations in order, before a planning loop that yields later", async () => {
    const { store, dispatcher, stop } = await open();
    const ready = () =>
      ["n1", "n2"].filter((id) => store.view.node.get(id)?.status?.state === NodeState.READY);
    const first = connect(dispatcher, "n1");
    await Promise.resolve();
    const planning = systemClock.turn().then(ready);
    await Promise.all([first, connect(dispatcher, "n2")]);
    assert.deepEqual(await planning, ["n1"]);
    await stop();
  });

  it("keeps no session whose registration could not be written", async () => {
    const clock = new SimClock();
    const { store, raft, dispatcher, stop } = await open({ newLeaderGraceMs: 600_000 }, clock);
    raft.isFull = true;
    await assert.rejects(connect(dispatcher, "n1"));
    raft.isFull = false;
    await clock.advance(DISPATCHER_TIMES.brokenStreamGraceMs + 500);
    assert.equal(store.view.node.get("n1")?.status?.message, "connection lost");
    await stop();
  });

  it("counts a silent node as down after three heartbeats", async () => {
    const { store, dispatcher, stop } = await open();
    await store.update((tx) => {
      const spec = make("ClusterSpec", { dispatcher: { heartbeatPeriodNs: 10e6 } });
      tx.create("cluster", make("Cluster", { id: "c", spec }));
    });
    const { iterator } = await connect(dispatcher, "n1");
    await assert.rejects(
      async () => {
        while (!(await iterator.next()).done);
      },
      (e) => isSwarmError(e, "aborted") && e.message === "heartbeat failure",
    );
    await until(store, (view) => view.node.get("n1")?.status?.message === "heartbeat failure");
    await stop();
  });

  it("orphans the tasks of a node that has been down for long", async () => {
    const { store, stop } = await open({
      brokenStreamGraceMs: 2,
      newLeaderGraceMs: 5,
      unknownGraceMs: 5,
      orphanAfterMs: 20,
    });
    await until(store, (view) => view.task.get("t2")?.status?.state === TaskState.ORPHANED);
    await stop();
    assert.equal(store.view.node.get("n2")?.status?.state, NodeState.DOWN);
  });

  it("ends every session when leadership ends", async () => {
    const { dispatcher, stop } = await open();
    const { iterator } = await connect(dispatcher, "n1");
    const end = assert.rejects(
      async () => {
        while (!(await iterator.next()).done);
      },
      (e) => isSwarmError(e, "not-leader"),
    );
    await stop();
    await end;
  });
});

describe("a second registration of a node", () => {
  let clock: SimClock;
  let leader: Awaited<ReturnType<typeof open>>;
  let sessionId: string;
  /** What has become of the latest registration. */
  let outcome: string;

  async function register(claim: { lastSessionId?: string; isClone?: boolean }): Promise<void> {
    const request = make("SessionRequest", { description, claim: make("SessionClaim", claim) });
    const { signal, caller } = callFrom("n1");
    const call = { signal, caller: { ...caller, addr: "10.0.0.8" } };
    outcome = "waits";
    void leader.dispatcher
      .session(request, call)
      [Symbol.asyncIterator]()
      .next()
      .then(
        () => (outcome = "admitted"),
        (error: unknown) => (outcome = `refused for ${cloneRefusalOf(error)?.holderAddr}`),
      );
    await clock.advance(1);
  }

  async function beat(): Promise<readonly string[]> {
    const request = make("HeartbeatRequest", { sessionId });
    const { cloneAddrs } = await leader.dispatcher.heartbeat(request, callFrom("n1"));
    await clock.advance(1);
    return cloneAddrs;
  }

  beforeEach(async () => {
    clock = new SimClock();
    leader = await open({}, clock);
    const connecting = connect(leader.dispatcher, "n1");
    await clock.advance(1);
    ({ sessionId } = await connecting);
  });
  afterEach(() => leader.stop());

  it("replaces the agent's own session at once", async () => {
    await register({ lastSessionId: sessionId });
    assert.equal(outcome, "admitted");
  });

  it("succeeds after a reboot, even if a last heartbeat arrives late", async () => {
    await register({});
    await beat();
    assert.equal(outcome, "waits");
    await clock.until(() => outcome !== "waits", 16_000);
    await clock.advance(1_000);
    assert.equal(outcome, "admitted");
    const { state, addr } = leader.store.view.node.get("n1")?.status ?? {};
    assert.deepEqual([state, addr], [NodeState.READY, "10.0.0.8"]);
  });

  it("is refused while the first agent runs, and the clone is reported until it stops retrying", async () => {
    await register({});
    await beat();
    assert.deepEqual(await beat(), []);
    assert.equal(outcome, "refused for 10.0.0.7");
    await register({ isClone: true });
    assert.deepEqual(await beat(), ["10.0.0.8"]);
    await clock.advance(CLONE_MEMORY_MS);
    assert.deepEqual(await beat(), []);
  });

  it("is refused for a known clone even while the original is offline", async () => {
    await clock.advance(16_000);
    await assert.rejects(beat(), /not registered/);
    await register({ isClone: true });
    assert.equal(outcome, "refused for 10.0.0.7");
  });
});
