import assert from "node:assert/strict";
import { openControl } from "../../../manager/control/control.ts";
import { rolledBackService } from "../../../manager/control/service-update.ts";
import { Leases } from "../../../manager/node-work/leases.ts";
import { recordedVolumes } from "../../../manager/volumes/inventory.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { recordsOn } from "../../../manager/volumes/records/removal.ts";
import { withRemovals } from "../../../manager/volumes/remove-volume.ts";
import { dataFingerprint } from "../../../model/fingerprint.ts";
import { superseded } from "../../../model/data/copy-state.ts";
import { leftVolumesOf } from "../../../model/data/task-notes.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { isWanted, stateOf } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import {
  Departure,
  MountType,
  NodeAvailability,
  NodeRole,
  NodeState,
  TaskState,
  UpdateConfigOrder,
  type Mount,
  type NodeStatus,
  type Task,
} from "../../../proto/generated.ts";
import { errorWith } from "../../assert-error.ts";
import { bind, NFS, volume } from "../stop-rule/cluster.ts";
import { RecordCluster, type Wanted } from "./record-cluster.ts";

const HOME = "node3";
const OTHERS = ["node1", "node2"];

describe("the rule for data, with default settings", () => {
  let cluster: RecordCluster;
  /** The tasks that have run, in that order. */
  let started: Task[];
  /** The most programs that ran at once. One on a node that was removed runs on, unless its machine is off. */
  let mostWriters: number;
  let off: Set<string>;

  beforeEach(async () => {
    cluster = await RecordCluster.open({ fate: () => ({ prepareMs: 500, stopMs: 2_000 }) });
    [started, mostWriters, off] = [[], 0, new Set()];
    const running = new Map<string, Task>();
    cluster.harness.store.onCommit(({ events }) => {
      for (const { kind, object } of events) {
        if (kind !== "task") continue;
        const state = stateOf(object);
        if (state === TaskState.RUNNING && !running.has(object.id)) started.push(object);
        if (state === TaskState.RUNNING) running.set(object.id, object);
        else if (state !== TaskState.ORPHANED) running.delete(object.id);
      }
      const writers = [...running.values()].filter(({ nodeId }) => !off.has(nodeId));
      mostWriters = Math.max(mostWriters, writers.length);
    });
  });
  afterEach(() => cluster.harness.stop());

  const pass = async () => {
    for (let round = 0; round < 4; round++) await cluster.settle(20_000);
  };
  const createAtHome = async (name: string, wanted: Wanted) => {
    for (const id of OTHERS) await cluster.harness.setAvailability(id, NodeAvailability.PAUSE);
    await cluster.create(name, wanted);
    for (const id of OTHERS) await cluster.harness.setAvailability(id, NodeAvailability.ACTIVE);
  };
  const setStatus = (status: Partial<NodeStatus>, departure: Departure = Departure.NONE) =>
    cluster.harness.changeNode(HOME, (node) => ({
      ...node,
      status: make("NodeStatus", status),
      description: node.description && { ...node.description, departure },
    }));
  const cut = () =>
    setStatus({ state: NodeState.DOWN, absence: make("Absence", { countedMs: 3_600_000 }) });
  const comeBack = () => setStatus({ state: NodeState.READY });
  const evict = () => {
    off.add(HOME);
    return setStatus({ state: NodeState.DOWN });
  };
  const removeNode = (force: boolean, seen: string = "") => {
    const { store, clock, random, raft: local } = cluster.harness;
    const raft = {
      status: () => ({ ...local.status(), members: [] }),
      readBarrier: () => Promise.resolve(0),
    };
    const caller = { nodeId: "node1", role: "manager", clusterId: "c1", addr: "" } as const;
    const call = { signal: new AbortController().signal, caller };
    const control = openControl({
      store,
      clock,
      random,
      raft,
      recordsOn: (id) => recordsOn(store.view, id),
    });
    return control.removeNode({ ref: HOME, force, seen }, call);
  };
  /** The fingerprint that a listing of the node's records has. */
  const fingerprint = () => {
    const { store } = cluster.harness;
    const modules = { store, leases: new Leases(store) } as DataModules;
    const volumes = recordedVolumes(modules, { name: "", node: HOME, troubled: false });
    return dataFingerprint(withRemovals(modules, make("Inventory", { volumes })).volumes);
  };
  const constrain = (constraints: readonly string[]) =>
    cluster.harness.respec(cluster.service("db").id, (spec) => ({
      ...spec,
      task: spec.task && { ...spec.task, placement: make("Placement", { constraints }) },
    }));
  const setRole = (role: NodeRole) =>
    cluster.harness.changeNode(HOME, (node) => ({ ...node, role }));
  const runningNodes = (name: string) =>
    cluster.harness
      .tasks(cluster.service(name).id)
      .filter((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING)
      .map(({ nodeId }) => nodeId);

  it("removes a node only with the data that the caller has seen, however its tasks have changed", async () => {
    const refusal = errorWith({ code: "failed-precondition", reason: "changed-meanwhile" });
    const empty = fingerprint();
    await createAtHome("db", { mounts: [volume("data")] });
    await assert.rejects(removeNode(true, empty), refusal);
    const needed = fingerprint();
    await cluster.harness.store.update((tx) => tx.remove("service", cluster.service("db")));
    await assert.rejects(removeNode(true, needed), refusal);
    await pass();
    await createAtHome("db", { mounts: [volume("data")] });
    const seen = fingerprint();
    await cut();
    await pass();
    await removeNode(false, seen);
    assert.equal(cluster.harness.store.view.node.get(HOME), undefined);
  });

  it("removes a node with an outdated copy that may be the last, if the caller has seen it as that", async () => {
    await createAtHome("db", { mounts: [volume("data")] });
    const name = "data.skep-replaced-20270101T000000Z";
    const id = copyId(HOME, { runtime: "docker", name });
    await cluster.harness.store.update((tx) => {
      const [copy] = tx.view.volumeCopy.by("node", HOME);
      const filled = { ...copy!, isPresent: true, isEmpty: false };
      tx.update("volumeCopy", filled);
      tx.create("volumeCopy", { ...superseded(filled), id, name, meta: null });
    });
    const before = fingerprint();
    await cut();
    await pass();
    await assert.rejects(removeNode(false, before), errorWith({ reason: "changed-meanwhile" }));
    await removeNode(false, fingerprint());
    assert.equal(cluster.harness.store.view.node.get(HOME), undefined);
  });

  /** What happens, and what ends it. */
  const EVENTS: Record<string, readonly (() => Promise<unknown>)[]> = {
    "a crash": [
      () =>
        cluster.harness.store.update((tx) => {
          const task = tx.view.task.resolve(started[0]!.id);
          const status = make("TaskStatus", { ...task.status, state: TaskState.FAILED });
          tx.update("task", { ...task, status });
        }),
    ],
    "an update and its rollback": [
      () => cluster.harness.newImage(cluster.service("db").id, "next"),
      () =>
        cluster.harness.change(cluster.service("db").id, (service) =>
          rolledBackService(service, cluster.harness.clock.now()),
        ),
    ],
    "a changed constraint": [() => constrain([`node.id!=${HOME}`]), () => constrain([])],
    "a promotion and a demotion": [
      () => constrain(["node.role==worker"]),
      () => setRole(NodeRole.MANAGER),
      () => setRole(NodeRole.WORKER),
    ],
    "a drain": [
      () => cluster.harness.setAvailability(HOME, NodeAvailability.DRAIN),
      () => cluster.harness.setAvailability(HOME, NodeAvailability.ACTIVE),
    ],
    "a reboot": [
      () => setStatus({ state: NodeState.DISCONNECTED }, Departure.SHUTDOWN),
      () => {
        const absence = make("Absence", { countedMs: 3_600_000 });
        return setStatus({ state: NodeState.DOWN, absence }, Departure.SHUTDOWN);
      },
      comeBack,
    ],
    "a cut": [cut, comeBack],
    "an update during a cut": [
      cut,
      () => cluster.harness.newImage(cluster.service("db").id, "next"),
      comeBack,
    ],
  };
  const LOCAL: Record<string, Mount> = {
    "a named volume": volume("data"),
    "a bind mount called logs": bind("/kafka/logs", { target: "/kafka/logs" }),
    "a bind mount of a .conf file": bind("/srv/redis.conf", { target: "/etc/redis.conf" }),
  };
  const step = make("ExtraContainer", { name: "migrate", container: make("ContainerSpec") });
  const startFirst = make("UpdateConfig", { order: UpdateConfigOrder.START_FIRST, parallelism: 1 });
  const compose = make("Annotations", { name: "db", labels: { "skep.compose": "true" } });
  const WORKLOADS: Record<string, Wanted> = {
    "a service": {},
    "a service in Compose mode": { spec: { annotations: compose } },
    "a service that says start-first": { spec: { update: startFirst, rollback: startFirst } },
    "a job": { mode: "job" },
  };

  for (const [workload, wanted] of Object.entries(WORKLOADS))
    describe(`for ${workload}`, () => {
      const mayOverlap = wanted.spec?.update !== undefined;

      for (const [storage, mount] of Object.entries({ ...LOCAL, "an NFS volume": NFS }))
        for (const [event, steps] of Object.entries(EVENTS))
          it(`holds for ${storage} through ${event}`, async () => {
            await createAtHome("db", { ...wanted, mounts: [mount] });
            for (const act of steps) {
              await act();
              await pass();
            }
            if (mount !== NFS)
              assert.deepEqual([...new Set(started.map((one) => one.nodeId))], [HOME]);
            if (!mayOverlap || event === "a cut") assert.equal(mostWriters, 1);
            assert.equal(runningNodes("db").length, 1);
          });

      for (const [storage, mount] of Object.entries(LOCAL))
        for (const isCut of [true, false])
          it(`holds for ${storage} after a node that is ${isCut ? "cut off" : "up"} was removed`, async () => {
            await createAtHome("db", { ...wanted, mounts: [mount] });
            if (isCut) await cut();
            await removeNode(!isCut);
            await pass();
            assert.equal(started.length, 1);
          });

      it("refuses to remove the node of the one writer of shared storage until it is known to be off", async () => {
        await createAtHome("db", { ...wanted, mounts: [NFS] });
        const refusal = errorWith({ code: "failed-precondition", reason: "node-may-write" });
        await assert.rejects(removeNode(true), refusal);
        await cut();
        await pass();
        for (const force of [false, true]) await assert.rejects(removeNode(force), refusal);
        await evict();
        await removeNode(false);
        await pass();
        assert.deepEqual([runningNodes("db").length, started.length, mostWriters], [1, 2, 1]);
      });
    });

  for (const [storage, mount] of Object.entries(LOCAL))
    it(`keeps an init step with ${storage} of its service`, async () => {
      await createAtHome("db", { mounts: [mount] });
      await cut();
      await cluster.harness.respec(cluster.service("db").id, (spec) => ({
        ...spec,
        task: spec.task && { ...spec.task, preStart: [step] },
      }));
      await pass();
      assert.equal(started.length, 1);
      await comeBack();
      await pass();
      const steps = started.filter(({ serviceId }) => serviceId !== cluster.service("db").id);
      assert.deepEqual(
        steps.map(({ nodeId }) => nodeId),
        [HOME],
      );
    });

  it("restarts nothing, and runs no init step again, when a service loses the label sticky", async () => {
    const placement = make("Placement", { stickyVolumes: true });
    await createAtHome("db", { mounts: [volume("data")], task: { placement, preStart: [step] } });
    await cluster.harness.store.update((tx) => {
      const task = tx.view.task.resolve(started[0]!.id);
      tx.update("task", {
        ...task,
        status: make("TaskStatus", { ...task.status, state: TaskState.COMPLETE }),
      });
    });
    await pass();
    assert.deepEqual([started.length, runningNodes("db")], [2, [HOME]]);
    await constrain([]);
    await pass();
    assert.deepEqual([started.length, runningNodes("db")], [2, [HOME]]);
  });

  it("refuses to remove the silent node of a writer whose service was created again", async () => {
    await createAtHome("db", { mounts: [NFS] });
    await cut();
    await cluster.remove("db");
    await cluster.create("db", { mounts: [NFS] });
    await assert.rejects(removeNode(true), errorWith({ reason: "node-may-write" }));
  });

  it("lets replicas that share storage on purpose heal, and their node be removed", async () => {
    await createAtHome("web", { mounts: [NFS], replicas: 2 });
    await cut();
    await cluster.settle();
    assert.equal(runningNodes("web").filter((id) => id !== HOME).length, 2);
    await removeNode(false);
  });

  it("does not hold a replica for the node's own /etc/localtime", async () => {
    await createAtHome("web", { mounts: [bind("/etc/localtime", { target: "/etc/localtime" })] });
    await cut();
    await cluster.settle();
    assert.equal(runningNodes("web").filter((id) => id !== HOME).length, 1);
  });

  describe("for a volume with temporary files or logs", () => {
    const at = (source: string, target: string) =>
      make("Mount", { type: MountType.VOLUME, source, target });
    const LOGS = at("logs", "/var/log/app");
    const SOCKET = at("socket", "/run/mysqld");

    it("prefers its node, leaves it when that is lost, and raises no alarm", async () => {
      await createAtHome("web", { mounts: [LOGS] });
      await cluster.harness.newImage(cluster.service("web").id, "next");
      await pass();
      assert.deepEqual(runningNodes("web"), [HOME]);
      await cut();
      await cluster.settle();
      assert.deepEqual([started.length, started.map(leftVolumesOf)], [3, [null, null, null]]);
      await comeBack();
      await pass();
      assert.deepEqual([cluster.copies().length, cluster.listed(true)], [2, []]);
    });

    it("heals in Compose mode, also on a node from which the volume was once moved", async () => {
      await createAtHome("db", { mounts: [LOGS], spec: { annotations: compose } });
      await cluster.harness.store.update((tx) => {
        const copy = superseded(tx.view.volumeCopy.resolve(`${HOME}/docker/logs`));
        for (const nodeId of OTHERS) {
          cluster.disk(nodeId).add("logs");
          tx.create("volumeCopy", { ...copy, id: copyId(nodeId, copy), nodeId, meta: null });
        }
      });
      await cut();
      await cluster.settle();
      assert.equal(runningNodes("db").filter((id) => id !== HOME).length, 1);
    });

    it("waits if skep.data lists its target", async () => {
      await createAtHome("web", { mounts: [LOGS], task: { dataTargets: [LOGS.target] } });
      await cut();
      await pass();
      assert.equal(started.length, 1);
    });

    it("does not keep a replica from its data when it was deleted", async () => {
      await createAtHome("db", { mounts: [volume("data"), LOGS] });
      await cluster.scale("db", 0);
      cluster.disk(HOME).delete("logs");
      await pass();
      await cluster.scale("db", 1);
      assert.deepEqual([runningNodes("db"), cluster.listed(true)], [[HOME], []]);
    });

    it("stays with a service that shares it and waits for its own data", async () => {
      await createAtHome("db", { mounts: [volume("data"), SOCKET] });
      await cluster.create("app", { mounts: [SOCKET] });
      await cut();
      await pass();
      await comeBack();
      await pass();
      assert.deepEqual([...new Set(started.map(({ nodeId }) => nodeId))], [HOME]);
      assert.deepEqual(runningNodes("app"), [HOME]);
    });

    it("moves services that share it to one node", async () => {
      await createAtHome("db", { mounts: [SOCKET] });
      await cluster.create("app", { mounts: [SOCKET] });
      await cut();
      await pass();
      assert.notDeepEqual(runningNodes("db"), [HOME]);
      assert.deepEqual(runningNodes("app"), runningNodes("db"));
    });
  });
});
