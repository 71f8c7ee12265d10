import assert from "node:assert/strict";
import { foldConsequences } from "../../../manager/health/consequences.ts";
import { copyFindings } from "../../../manager/health/copy-findings.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { dataAt, replicasOn } from "../../../manager/control/replica-data.ts";
import { dataRulesOf } from "../../../manager/control/volume-forecast.ts";
import { replicaWaitsOf } from "../../../manager/control/replica-waits.ts";
import { mustNotHaveRejoined } from "../../../manager/backups/recover-plan.ts";
import { handOver } from "../../../manager/volumes/records/operation-records.ts";
import { withVolumesOf } from "../../../manager/one-off/run-volumes.ts";
import { leftDirectoriesOf, leftVolumesOf } from "../../../model/data/task-notes.ts";
import { awaitsComparison } from "../../../model/data/copy-state.ts";
import { expectedGenerations } from "../../../model/data/volume-generations.ts";
import { replicaOf } from "../../../model/data/volume-mounts.ts";
import { volumeLookupOf } from "../../../manager/store/volume-lookup.ts";
import { workloadOf } from "../../../model/workload.ts";
import { hasEnded, isWanted } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import {
  BindSourceState,
  Departure,
  MountType,
  VolumeWait,
  NodeAvailability,
  NodeState,
  TaskState,
  VolumePolicy,
  type Task,
  type TaskStatus,
} from "../../../proto/generated.ts";
import { RecordCluster, type Wanted } from "./record-cluster.ts";
import { allowEmptyStarts, setVolumePolicy } from "../../fakes/volume-policy.ts";
import { assertMentions, errorWith } from "../../assert-error.ts";

describe("the records of local volumes", () => {
  let cluster: RecordCluster;
  // Most of what the records track comes from starts without the data. `waitPolicy` returns to the default.
  beforeEach(async () => {
    cluster = await RecordCluster.open();
    await allowEmptyStarts(cluster.harness.store);
  });
  afterEach(() => cluster.harness.stop());

  const NODES = ["node1", "node2", "node3"];
  const only = async (...open: string[]) => {
    for (const id of NODES)
      await cluster.harness.setAvailability(
        id,
        open.includes(id) ? NodeAvailability.ACTIVE : NodeAvailability.PAUSE,
      );
  };
  /** Creates the service while only that node takes tasks. */
  const createOn = async (node: string, name: string, wanted?: Wanted) => {
    await only(node);
    await cluster.create(name, wanted);
    await only(...NODES);
  };
  const set = async (node: string, state: NodeState) => {
    await cluster.harness.setNodeState(node, state);
    await cluster.settle();
  };
  const removeNode = async (id: string) => {
    await set(id, NodeState.DOWN);
    await cluster.harness.store.update((tx) => {
      for (const task of tx.view.task.by("node", id))
        tx.update("task", { ...task, status: make("TaskStatus", { state: TaskState.ORPHANED }) });
      tx.remove("node", tx.view.node.resolve(id));
    });
    await cluster.settle();
  };
  const waitPolicy = () => setVolumePolicy(cluster.harness.store, VolumePolicy.UNSET);
  /** db has run on node3, which was away for a while, and has started empty on node2. */
  const failOver = async (wanted?: Wanted) => {
    await createOn("node3", "db", wanted);
    await only("node2", "node3");
    await set("node3", NodeState.DOWN);
    await set("node3", NodeState.READY);
    await only(...NODES);
  };
  const findings = (down?: string) => {
    const nodes = NODES.map((ID) => ({ ID, Status: { State: ID === down ? "down" : "ready" } }));
    return copyFindings(cluster.listed(true), {
      nowMs: cluster.harness.clock.now(),
      nodes,
    } as unknown as Facts);
  };

  describe("under the default policy", () => {
    beforeEach(waitPolicy);
    const drain = async (node: string) => {
      await cluster.harness.setAvailability(node, NodeAvailability.DRAIN);
      await cluster.settle();
    };

    it("keep a replica from starting on another node", async () => {
      await createOn("node3", "db");
      await drain("node3");
      assert.deepEqual(cluster.harness.running(cluster.service("db").id), []);
      await only(...NODES);
      await cluster.settle();
      assert.deepEqual(cluster.places("db"), ["node3"]);
    });

    for (const name of ["scratch-{{.Task.ID}}", "scratch-{{.Task.Name}}"])
      it(`let a replica leave its node if each task gets a new volume: ${name}`, async () => {
        await createOn("node3", "web", { volumes: [name] });
        await only("node2");
        await drain("node3");
        assert.deepEqual(cluster.places("web"), ["node2"]);
      });

    it("let a global service be updated after one of its nodes was removed", async () => {
      await cluster.create("agent", { mode: "global" });
      await removeNode("node3");
      const { id } = cluster.service("agent");
      const before = cluster.harness.running(id).map((task) => task.id);
      await cluster.harness.newImage(id, "next");
      for (let round = 0; round < 3; round++) await cluster.settle();
      const now = cluster.harness.running(id).filter((task) => !before.includes(task.id));
      assert.deepEqual(now.map(({ nodeId }) => nodeId).toSorted(), ["node1", "node2"]);
    });
  });

  describe("place a task on the current copy", () => {
    it("after its service was scaled to 0, without keeping a task", async () => {
      await createOn("node3", "db");
      await cluster.scale("db", 0);
      assert.deepEqual(cluster.harness.tasks(cluster.service("db").id), []);
      assert.deepEqual(cluster.copies(), ["data node3 current db.1"]);
      assert.equal(cluster.listed()[0]?.IsProtected, true);
      await cluster.scale("db", 1);
      assert.deepEqual(cluster.places("db"), ["node3"]);
    });

    it("after its service was removed and recreated, not on the copy left behind", async () => {
      await failOver();
      await cluster.remove("db");
      await cluster.create("db");
      assert.deepEqual(cluster.places("db"), ["node2"]);
    });

    for (const mode of [undefined, "job"] as const)
      it(`in a new ${mode ?? "service"}, if one node has the volume`, async () => {
        cluster.disk("node3").add("data");
        await cluster.settle();
        await cluster.create("other", mode && { mode });
        assert.deepEqual(cluster.places("other"), ["node3"]);
        assert.deepEqual(cluster.copies(), ["data node3 current other.1"]);
      });

    it("of each slot, if the volume's name includes the slot", async () => {
      cluster.disk("node3").add("db-1").add("db-2");
      await cluster.settle();
      await cluster.create("db", { volumes: ["db-{{.Task.Slot}}"], replicas: 3 });
      assert.deepEqual(cluster.places("db").slice(0, 2), ["node3", "node3"]);
      assert.notEqual(cluster.places("db")[2], "node3");
    });

    it("with another service that is created at the same time", async () => {
      await Promise.all([cluster.add("app"), cluster.add("proxy")]);
      await cluster.settle();
      assert.deepEqual(cluster.places("proxy"), cluster.places("app"));
      assert.equal(cluster.copies().length, 1);
    });

    it("for `swarm run`, under the name that the replica uses", async () => {
      await createOn("node3", "db", { volumes: ["{{.Service.Name}}-{{.Task.Slot}}"] });
      const db = cluster.service("db");
      const spec = withVolumesOf(db.spec!.task!, db, 1, cluster.harness.store.view);
      assert.deepEqual(spec.placement?.constraints, ["node.id==node3"]);
      assert.equal(workloadOf(spec)?.mounts[0]?.source, "db-1");
      assert.throws(
        () => withVolumesOf(spec, db, 2, cluster.harness.store.view),
        errorWith({ reason: "no-such-copy", name: "db.2" }),
      );
    });

    it("in forecasts too", async () => {
      await createOn("node3", "db");
      await cluster.scale("db", 0);
      const { view } = cluster.harness.store;
      assert.equal(
        dataRulesOf(cluster.service("db"), { view }).bindingOf(1)?.volumeNodeId,
        "node3",
      );
      assert.deepEqual(
        replicasOn(view, "node3").map((one) => [
          one.service.id,
          dataAt(view, one, "node3").volumes,
        ]),
        [[cluster.service("db").id, ["data"]]],
      );
    });
  });

  it("lead a new service to its only volume, even if that is empty", async () => {
    cluster.disk("node3").add("data");
    cluster.details.set("node3/data", { instanceId: "new", isEmpty: true });
    await cluster.settle();
    await cluster.create("db");
    assert.deepEqual(cluster.places("db"), ["node3"]);
  });

  it("let a forecast put an imported replica on its node, although another has a stale copy", async () => {
    for (const node of ["node1", "node2"]) cluster.disk(node).add("data");
    await cluster.settle();
    await cluster.create("db", { replicas: 0 });
    const planned = { ...cluster.service("db"), meta: null };
    const imported = make("Imported", { slotNodes: ["node2"] });
    const bound = [planned, { ...planned, imported }].map(
      (service) => dataRulesOf(service, cluster.harness.store).bindingOf(1)?.volumeNodeId,
    );
    assert.deepEqual(bound, ["", "node2"]);
  });

  describe("track independent data with the same name", () => {
    it("of a global service, without binding other services", async () => {
      await cluster.create("agent", { mode: "global" });
      await createOn("node2", "reader");
      assert.deepEqual(cluster.copies(), [
        "data node1 current agent.0",
        "data node2 current agent.0 reader.1",
        "data node3 current agent.0",
      ]);
    });

    it("of replicas, which each return to their own copy or take a free one", async () => {
      for (const node of ["node2", "node3"]) cluster.disk(node).add("data");
      await cluster.settle();
      await cluster.create("web", { replicas: 2 });
      assert.deepEqual(cluster.places("web"), ["node2", "node3"]);
      await cluster.remove("web");
      await cluster.create("web", { replicas: 2 });
      assert.deepEqual(cluster.copies(), ["data node2 current web.1", "data node3 current web.2"]);
    });

    it("of services that constraints keep apart", async () => {
      await cluster.create("a", { constraints: ["node.id==node1"] });
      await cluster.create("b", { constraints: ["node.id==node2"] });
      assert.deepEqual(cluster.copies(), ["data node1 current a.1", "data node2 current b.1"]);
    });
  });

  describe("report that the current copy is unknown", () => {
    it("and let a new service wait until one is chosen", async () => {
      for (const node of ["node1", "node3"]) cluster.disk(node).add("data");
      await cluster.settle();
      await cluster.create("db");
      assert.deepEqual(cluster.waits("db"), [VolumeWait.UNCLEAR]);
      assert.deepEqual(
        findings().map(({ Code }) => Code),
        ["volume-copies-unclear"],
      );
      await cluster.choose("node3");
      assert.deepEqual(cluster.places("db"), ["node3"]);
      assert.deepEqual(cluster.copies(), ["data node1 superseded", "data node3 current db.1"]);
    });

    it("when another copy appears beside the one in use", async () => {
      await createOn("node1", "db");
      cluster.disk("node2").add("data");
      await cluster.settle();
      assert.deepEqual(cluster.copies(), [
        "data node1 current db.1 !unclear",
        "data node2 current !unclear",
      ]);
      await cluster.choose("node2");
      assert.deepEqual(cluster.places("db"), ["node2"]);
      assert.deepEqual(findings(), []);
    });
  });

  describe("keep a replica with its data while the engine there hangs", () => {
    const hang = (isHung: boolean) =>
      cluster.harness.changeNode("node3", (node) => {
        const hung = make("NodeCondition", { type: "Runtime", reason: "engine-hung" });
        return { ...node, description: { ...node.description!, conditions: isHung ? [hung] : [] } };
      });

    it("if a drain is undone before the successor has started", async () => {
      await cluster.harness.stop();
      cluster = await RecordCluster.open({ fate: () => ({ stopMs: 100_000 }) });
      await allowEmptyStarts(cluster.harness.store);
      await createOn("node3", "db");
      await hang(true);
      await cluster.harness.newImage(cluster.service("db").id, "other");
      await cluster.settle();
      await cluster.harness.setAvailability("node3", NodeAvailability.DRAIN);
      await cluster.settle(35_000);
      const waiting = [...cluster.harness.store.view.task.all()].filter(isWanted);
      assert.deepEqual(
        waiting.map(({ origin }) => origin?.leftVolumes?.nodeId),
        ["node3"],
      );
      await only(...NODES);
      await hang(false);
      await cluster.settle(120_000);
      assert.deepEqual(
        [cluster.places("db"), cluster.copies()],
        [["node3"], ["data node3 current db.1"]],
      );
    });

    it("if its service is removed and created again", async () => {
      await createOn("node3", "db");
      await hang(true);
      await cluster.remove("db");
      await cluster.create("db");
      await cluster.settle(600_000);
      assert.deepEqual(cluster.copies(), ["data node3 current db.1"]);
      await hang(false);
      await cluster.settle();
      assert.deepEqual(cluster.places("db"), ["node3"]);
    });
  });

  describe("undo a start that the runtime has refused", () => {
    /** Reports a state of the task of db that has not ended. */
    const report = async (fields: Partial<TaskStatus>) => {
      await cluster.harness.store.update((tx) => {
        const task = [...tx.view.task.by("node", "node2")].find((one) => !hasEnded(one))!;
        tx.update("task", { ...task, status: make("TaskStatus", fields) });
      });
      await cluster.settle(1_000);
    };
    const REFUSED = { state: TaskState.FAILED, neverRan: true };

    beforeEach(async () => {
      await cluster.harness.stop();
      const fate = ({ nodeId, status }: Task) =>
        nodeId === "node2"
          ? { stuckAt: Math.max(status!.state, TaskState.READY) as TaskState }
          : {};
      cluster = await RecordCluster.open({ fate });
      await allowEmptyStarts(cluster.harness.store);
      await failOver();
      cluster.disk("node2").add("data");
      cluster.details.set("node2/data", { instanceId: "new", isEmpty: true });
      await report({ state: TaskState.STARTING });
      assert.deepEqual(cluster.copies(), LEFT);
    });
    const LEFT = ["data node2 current db.1", "data node3 left-behind -db.1 !left"];

    it("so that the replica returns to its data, and nothing points to the empty volume", async () => {
      await report(REFUSED);
      await cluster.settle();
      assert.deepEqual(
        [cluster.copies(), cluster.places("db"), findings()],
        [["data node2 current", "data node3 current db.1"], ["node3"], []],
      );
    });

    it("but not if an earlier task may have written there", async () => {
      await report({ state: TaskState.FAILED });
      await cluster.settle();
      await report({ state: TaskState.STARTING });
      await report(REFUSED);
      assert.deepEqual(cluster.copies(), LEFT);
    });
  });

  describe("keep reporting a start without data", () => {
    it("through updates, scaling and a new leader", async () => {
      await failOver();
      await cluster.harness.newImage(cluster.service("db").id, "other");
      await cluster.scale("db", 0);
      await cluster.harness.stop();
      cluster.harness.start();
      await cluster.scale("db", 1);
      assert.deepEqual(cluster.copies(), [
        "data node2 current db.1",
        "data node3 left-behind -db.1 !left",
      ]);
      const [finding] = findings();
      assert.equal(finding?.Next, "swarm volume ls -o wide");
      assertMentions(finding.Evidence, "since: swarm volume choose data --node node3");
      assertMentions(finding.Evidence, "swarm volume choose data --node node2");
    });

    it("also if constraints keep a new service from the only copy", async () => {
      cluster.disk("node3").add("data");
      await cluster.settle();
      await cluster.create("db", { constraints: ["node.id==node1"] });
      assert.deepEqual(cluster.copies(), [
        "data node1 current db.1",
        "data node3 left-behind -db.1 !left",
      ]);
    });

    it("until the replica returns to its old data, with all its volumes", async () => {
      await failOver({ volumes: ["conf", "data"] });
      const steps = await cluster.choose("node3");
      assert.deepEqual(cluster.places("db"), ["node3"]);
      assert.deepEqual(cluster.copies(), [
        "conf node2 superseded",
        "conf node3 current db.1",
        "data node2 superseded",
        "data node3 current db.1",
      ]);
      assert.equal(steps.at(-1), "moved db.1 node3");
    });

    it("until the new data is accepted, which restarts nothing", async () => {
      await failOver();
      const running = () => cluster.harness.running(cluster.service("db").id);
      const [before] = running();
      await cluster.choose("node2");
      assert.deepEqual(
        running().map(({ id, origin }) => [id, origin?.leftVolumes]),
        [[before?.id, null]],
      );
      assert.deepEqual(cluster.copies(), ["data node2 current db.1", "data node3 superseded"]);
    });

    it("and reject a copy on a node where the replica cannot run, before stopping it", async () => {
      await failOver();
      await only("node2");
      await assert.rejects(cluster.choose("node3"), /db.1 cannot run on node node3/);
      await assert.rejects(
        cluster.choose("node1"),
        errorWith({ reason: "no-such-copy", name: "data", mentions: ["node1"] }),
      );
      assert.deepEqual(cluster.places("db"), ["node2"]);
    });
  });

  it("start no task on a superseded copy, unless it is chosen", async () => {
    await failOver();
    await cluster.choose("node2");
    await only("node2", "node3");
    await set("node2", NodeState.DOWN);
    assertMentions(cluster.places("db")[0]!, "outdated copy", "1 node");
    await cluster.choose("node3");
    assert.deepEqual(cluster.places("db"), ["node3"]);
  });

  describe("with the wait policy", () => {
    beforeEach(waitPolicy);

    it("keep a replica from starting while its node is down or drained", async () => {
      await createOn("node3", "db");
      await set("node3", NodeState.DOWN);
      await cluster.harness.setAvailability("node3", NodeAvailability.DRAIN);
      await cluster.settle(120_000);
      assert.deepEqual(cluster.copies(), ["data node3 current db.1"]);
      await only(...NODES);
      await set("node3", NodeState.READY);
      assert.deepEqual(cluster.places("db"), ["node3"]);
    });

    it("keep a replica from starting after its node was removed, until a user chooses to start empty", async () => {
      await createOn("node3", "db");
      await removeNode("node3");
      assert.deepEqual(cluster.waits("db"), [VolumeWait.LOST]);
      assert.equal(findings()[0]?.Next, "swarm backup recover node3");
      await cluster.choose("node2", { empty: true });
      assert.deepEqual(cluster.places("db"), ["node2"]);
      assert.deepEqual(findings(), []);
    });

    it("apply the choice for a renamed service to the stopped ones that share its volume", async () => {
      await createOn("node3", "web");
      await cluster.create("worker");
      await cluster.scale("worker", 0);
      await removeNode("node3");
      await cluster.remove("web");
      await cluster.create("front");
      await cluster.choose("node2", { empty: true });
      await cluster.scale("worker", 1);
      assert.deepEqual(
        ["front", "worker"].flatMap((name) => cluster.places(name)),
        ["node2", "node2"],
      );
      assert.deepEqual(findings(), []);
    });

    it("do not let a choice give a new service another of its volumes empty", async () => {
      cluster.disk("node1").add("data");
      cluster.disk("node2").add("wal");
      await cluster.settle();
      await cluster.create("db", { volumes: ["data", "wal"] });
      assert.deepEqual(cluster.waits("db"), [VolumeWait.SPLIT]);
      await assert.rejects(
        cluster.choose("node1"),
        errorWith({ reason: "no-such-copy", name: "wal", mentions: ["node1", "--empty"] }),
      );
    });

    it("do not let the choice of a current copy take another volume back to old data", async () => {
      await createOn("node3", "db", { volumes: ["data", "wal"] });
      await cluster.scale("db", 0);
      cluster.disk("node2").add("wal");
      const at = (nodeId: string) => ({ nodeId, volume: { runtime: "docker", name: "wal" } });
      await cluster.harness.store.update((tx) => handOver(tx, at("node3"), at("node2"), 1));
      await cluster.scale("db", 1);
      await assert.rejects(
        cluster.choose("node3"),
        errorWith({ reason: "outdated-copy", name: "wal", mentions: ["node3"] }),
      );
      await cluster.choose("node3", { volume: { runtime: "", name: "wal" } });
      assert.deepEqual(cluster.places("db"), ["node3"]);
    });
  });

  it("take a replica to where it has moved since a restored backup, and do not advise going back", async () => {
    await createOn("node3", "db");
    const { store } = cluster.harness;
    const { version } = store;
    await cluster.scale("db", 0);
    await store.update((tx) => {
      for (const copy of tx.view.volumeCopy.all())
        tx.update("volumeCopy", { ...copy, restoredVersion: version });
    });
    cluster.disk("node2").add("data");
    cluster.details.set("node2/data", { instanceId: "", generations: { "db.1": version + 1 } });
    await cluster.harness.stop();
    cluster.harness.start();
    await cluster.scale("db", 1);
    for (let round = 0; round < 3; round++) await cluster.settle();
    assert.deepEqual(
      cluster.places("db").map((place) => place.split(" ")[0]),
      ["node2"],
    );
    assert.deepEqual(
      findings().map(({ Next }) => Next),
      ["swarm volume ls -o wide"],
    );
  });

  it("report that a replica runs on a backup, until a user accepts it", async () => {
    await createOn("node3", "db", { sticky: true });
    await set("node3", NodeState.DOWN);
    cluster.disk("node2").add("data");
    const on = (nodeId: string) => ({ nodeId, volume: { runtime: "docker", name: "data" } });
    await cluster.harness.store.update((tx) =>
      handOver(tx, on("node3"), on("node2"), 1, { isLeftBehind: true }),
    );
    await cluster.settle();
    assert.deepEqual(cluster.places("db"), ["node2"]);
    assert.deepEqual(
      findings("node3").map(({ Cause, Next }) => [Cause, Next]),
      [["db.1 goes on from a backup of local volume data", "swarm volume ls -o wide"]],
    );
    // Either choice gives rows up, so neither is advised, also with the node back.
    assert.deepEqual(
      findings().map(({ Next }) => Next),
      ["swarm volume ls -o wide"],
    );
    await cluster.choose("node2");
    assert.deepEqual(findings(), []);
  });

  it("report a shared volume that runs on a backup once, and one choice settles it", async () => {
    await createOn("node3", "web", { sticky: true, replicas: 2 });
    await createOn("node3", "worker", { sticky: true });
    await set("node3", NodeState.DOWN);
    cluster.disk("node2").add("data");
    const on = (nodeId: string) => ({ nodeId, volume: { runtime: "docker", name: "data" } });
    await cluster.harness.store.update((tx) =>
      handOver(tx, on("node3"), on("node2"), 1, { isLeftBehind: true }),
    );
    await cluster.settle();
    assert.deepEqual(
      foldConsequences(findings(), {} as Facts).map((one) =>
        [one, ...(one.Effects ?? [])].map(({ Cause }) => Cause.split(" ")[0]),
      ),
      [["web.1", "web.2", "worker.1"]],
    );
    await cluster.choose("node2");
    assert.deepEqual(findings(), []);
  });

  it("release a sticky replica whose node is removed, and report the volumes left behind", async () => {
    await createOn("node3", "db", { sticky: true });
    await only("node1", "node3");
    await removeNode("node3");
    assert.deepEqual(cluster.copies(), [
      "data node1 current db.1",
      "data node3 left-behind -db.1 !left",
    ]);
  });

  it("notice a volume that was deleted on its node, also after it is created again", async () => {
    await createOn("node3", "db");
    await cluster.scale("db", 0);
    cluster.disk("node3").clear();
    await cluster.settle();
    await cluster.scale("db", 1);
    assert.deepEqual(
      findings().map(({ Code }) => Code),
      ["volume-deleted"],
    );
    await cluster.choose("node3");
    assert.deepEqual(cluster.copies(), ["data node3 current db.1"]);
  });

  for (const isEmpty of [true, false])
    it(`notice a volume that was replaced by ${isEmpty ? "an empty" : "another"} one between two reports`, async () => {
      await waitPolicy();
      cluster.details.set("node3/data", { instanceId: "first" });
      await createOn("node3", "db");
      await cluster.scale("db", 0);
      const [before] = cluster.listed();
      cluster.details.set("node3/data", { instanceId: "second", isEmpty });
      await cluster.settle();
      await cluster.scale("db", 1);
      assert.deepEqual(
        findings().map(({ Code }) => Code),
        ["volume-deleted"],
      );
      assert.match(cluster.places("db").join(), isEmpty ? /its volume was deleted/ : /^node3$/);
      // Independent data has separate backups.
      assert.equal(cluster.listed()[0]?.DataID === before?.DataID, isEmpty);
      await cluster.choose("node3");
      assert.deepEqual(
        [cluster.copies(), cluster.places("db")],
        [["data node3 current db.1"], ["node3"]],
      );
    });

  for (const isSame of [true, false])
    it(`${isSame ? "follow" : "are not taken over by another"} disk ${isSame ? "that joins again" : "with that name"} after its node was removed`, async () => {
      await waitPolicy();
      cluster.details.set("node3/data", { instanceId: "first" });
      await createOn("node3", "db");
      const node = cluster.harness.store.view.node.resolve("node3");
      await removeNode("node3");
      cluster.disk("node4").add("data");
      cluster.details.set("node4/data", {
        instanceId: isSame ? "first" : "other",
        isEmpty: !isSame,
      });
      await cluster.harness.store.update((tx) =>
        tx.create("node", { ...node, id: "node4", meta: null }),
      );
      await cluster.settle();
      await cluster.settle();
      assert.deepEqual(
        cluster.copies(),
        isSame
          ? ["data node4 current db.1"]
          : ["data node3 current db.1 !node-removed", "data node4 current"],
      );
    });

  it("follow a disk that joins again before its old entry is removed", async () => {
    await waitPolicy();
    cluster.details.set("node3/data", { instanceId: "first" });
    await createOn("node3", "db");
    const { store } = cluster.harness;
    const node = store.view.node.resolve("node3");
    const status = make("NodeStatus", { state: NodeState.DOWN });
    await cluster.harness.changeNode("node3", (old) => ({ ...old, status }));
    cluster.disk("node4").add("data");
    cluster.details.set("node4/data", { instanceId: "first" });
    await store.update((tx) => tx.create("node", { ...node, id: "node4", meta: null }));
    await cluster.settle();
    assert.deepEqual(findings(), []);
    assert.deepEqual(
      cluster.listed(true).map(({ RejoinedAs }) => RejoinedAs),
      ["node4", undefined],
    );
    const [wait] = replicaWaitsOf(store.view, cluster.service("db"), []);
    assertMentions(wait?.next, "swarm node rm --force node3");
    assert.deepEqual(
      wait?.alternatives.filter((text) => text.includes("--empty")),
      [],
    );
    assert.throws(() => mustNotHaveRejoined(store.view, "node3"), /node rm --force node3/);
    const { dataId } = store.view.volumeCopy.resolve("node3/docker/data");
    await removeNode("node3");
    await cluster.settle();
    assert.deepEqual(cluster.copies(), ["data node4 current db.1"]);
    assert.equal(store.view.volumeCopy.resolve("node4/docker/data").dataId, dataId);
    assert.deepEqual(cluster.harness.running(cluster.service("db").id).map(leftVolumesOf), [null]);
  });

  describe("of a machine that has left the swarm", () => {
    const leave = async (departure: Departure = Departure.LEAVE) => {
      const status = make("NodeStatus", {
        state: NodeState.DOWN,
        sinceMs: cluster.harness.clock.now(),
      });
      await cluster.harness.changeNode("node3", (node) => ({
        ...node,
        status,
        description: node.description && { ...node.description, departure },
      }));
      await cluster.settle();
    };
    /** Returns a function that lets the machine of node3 join as node4. */
    const machine = () => {
      const { store } = cluster.harness;
      const node = store.view.node.resolve("node3");
      cluster.details.set("node3/data", { instanceId: "first", generations: { "db.1": 5 } });
      return async (state: BindSourceState = BindSourceState.FILLED) => {
        cluster.disk("node4").add("data");
        cluster.details.set("node4/data", cluster.details.get("node3/data")!);
        const binds = { sources: [{ path: "/srv/files", state, isNetwork: false }] };
        const description = node.description && { ...node.description, binds };
        await store.update((tx) =>
          tx.create("node", { ...node, description, id: "node4", meta: null }),
        );
        await cluster.settle();
        await cluster.settle();
      };
    };
    beforeEach(waitPolicy);

    it("send its replica back to it as soon as it joins again", async () => {
      const join = machine();
      await createOn("node3", "db");
      await leave();
      await join();
      assert.deepEqual(
        [cluster.places("db"), cluster.copies()],
        [["node4"], ["data node4 current db.1"]],
      );
      await removeNode("node3");
      const tasks = cluster.harness.running(cluster.service("db").id);
      assert.deepEqual([tasks.map(leftVolumesOf), findings()], [[null], []]);
    });

    it("raise no alarm if it joins again before its old node counts as down", async () => {
      const join = machine();
      await createOn("node3", "db");
      await join();
      await leave(Departure.NONE);
      assert.deepEqual(findings(), []);
      await removeNode("node3");
      assert.deepEqual(
        [cluster.places("db"), cluster.copies()],
        [["node4"], ["data node4 current db.1"]],
      );
    });

    it("do not follow a clone that was there before", async () => {
      const join = machine();
      await createOn("node3", "db");
      await join();
      await leave();
      // The removal of any service makes the leader look at all records again.
      await cluster.create("other", { volumes: [] });
      await cluster.remove("other");
      assert.deepEqual(cluster.harness.running(cluster.service("db").id), []);
    });

    for (const state of [BindSourceState.FILLED, BindSourceState.EMPTY])
      it(`${state === BindSourceState.FILLED ? "send a replica back to its directory there" : "keep a replica off its directory if that is empty now"}`, async () => {
        const join = machine();
        await createOn("node3", "db");
        const mounts = [
          make("Mount", { type: MountType.BIND, source: "/srv/files", target: "/files" }),
        ];
        await createOn("node3", "files", { mounts });
        await leave();
        await join(state);
        const tasks = cluster.harness.running(cluster.service("files").id);
        assert.deepEqual(
          tasks.map((task) => [task.nodeId, leftDirectoriesOf(task)]),
          state === BindSourceState.FILLED ? [["node4", []]] : [],
        );
      });

    it("know that its data was moved away before it was retired", async () => {
      const join = machine();
      await createOn("node3", "db");
      await cluster.scale("db", 0);
      cluster.disk("node2").add("data");
      const at = (nodeId: string) => ({ nodeId, volume: { runtime: "docker", name: "data" } });
      await cluster.harness.store.update((tx) => handOver(tx, at("node3"), at("node2"), 1));
      await cluster.scale("db", 1);
      await removeNode("node3");
      assert.deepEqual(cluster.copies(), ["data node2 current db.1"]);
      await join();
      assert.deepEqual(cluster.copies(), ["data node2 current db.1", "data node4 superseded"]);
      assert.deepEqual([cluster.places("db"), findings()], [["node2"], []]);
    });
  });

  it("keep a replica off an earlier copy that joins again while its own node is removed", async () => {
    await waitPolicy();
    await createOn("node3", "db");
    const node = cluster.harness.store.view.node.resolve("node3");
    await removeNode("node3");
    cluster.disk("node4").add("data");
    cluster.details.set("node4/data", { instanceId: "old", generations: { "db.1": 5 } });
    await cluster.harness.store.update((tx) =>
      tx.create("node", { ...node, id: "node4", meta: null }),
    );
    await cluster.settle();
    await cluster.settle();
    assert.deepEqual(cluster.waits("db"), [VolumeWait.LOST]);
    assert.equal(cluster.copies()[1], "data node4 left-behind -db.1 !left");
  });

  it("settle all volumes of a replica with one choice", async () => {
    await createOn("node3", "db", { volumes: ["data", "wal"] });
    cluster.disk("node2").add("data").add("wal");
    await cluster.settle();
    assert.equal(findings().length, 2);
    await cluster.choose("node3");
    assert.deepEqual(findings(), []);
  });

  it("do not make a replica look empty on a recovered copy", async () => {
    await createOn("node3", "db");
    await cluster.scale("db", 0);
    cluster.disk("node2").add("data");
    const at = (nodeId: string) => ({ nodeId, volume: { runtime: "docker", name: "data" } });
    await cluster.harness.store.update((tx) =>
      handOver(tx, at("node3"), at("node2"), 1, { isLeftBehind: true }),
    );
    await cluster.scale("db", 1);
    const tasks = cluster.harness.tasks(cluster.service("db").id).filter(isWanted);
    assert.deepEqual(tasks.map(leftVolumesOf), [null]);
  });

  describe("of a machine that is put back to a snapshot", () => {
    const report = async (nodeId: string, generation: number) => {
      cluster.disk(nodeId).add("data");
      const generations = { "db.1": generation };
      cluster.details.set(`${nodeId}/data`, { instanceId: nodeId, generations });
      await cluster.settle();
    };

    /** The replica has come from node2, where it had started at generation 20. */
    beforeEach(async () => {
      await createOn("node2", "db");
      await report("node2", 20);
      await cluster.scale("db", 0);
      const at = (nodeId: string) => ({ nodeId, volume: { runtime: "docker", name: "data" } });
      await cluster.harness.store.update((tx) => handOver(tx, at("node2"), at("node3"), 1));
      await report("node3", 30);
      await only(...NODES);
    });

    it("send the replica to a copy that it has used since", async () => {
      await report("node3", 10);
      await cluster.scale("db", 1);
      assert.deepEqual(cluster.places("db"), ["node2"]);
      const tasks = cluster.harness.tasks(cluster.service("db").id);
      assert.deepEqual(tasks.filter(isWanted).map(leftVolumesOf), [null]);
      assert.deepEqual(cluster.copies(), [
        "data node2 current db.1",
        "data node3 left-behind -db.1 !left",
      ]);
    });

    it("stay as they are after a doubt without cause, and cause no further lists", async () => {
      const before = cluster.copies();
      await cluster.modules.records.doubt(new AbortController().signal);
      const isOpen = () => [...cluster.harness.store.view.volumeCopy.all()].some(awaitsComparison);
      assert.ok(isOpen());
      for (let round = 0; round < 3; round++) await cluster.settle();
      const { lists } = cluster;
      await cluster.settle();
      assert.deepEqual([isOpen(), cluster.copies(), cluster.lists], [false, before, lists]);
    });

    it("are not doubted on a manager that has never registered, since it cannot confirm them", async () => {
      const { store } = cluster.harness;
      const description = make("NodeDescription", { storable: "Task.22" });
      await store.update((tx) =>
        tx.update("node", { ...tx.view.node.resolve("node3"), description }),
      );
      await cluster.modules.records.doubt(new AbortController().signal);
      const doubted = [...store.view.volumeCopy.all()].filter(awaitsComparison);
      assert.deepEqual(
        doubted.map(({ nodeId }) => nodeId),
        ["node2"],
      );
    });

    it("take an empty volume along, because it belongs with the replica's others", async () => {
      const generations = { "db.1": 20 };
      cluster.details.set("node2/data", { instanceId: "node2", generations, isEmpty: true });
      await cluster.settle();
      await report("node3", 10);
      assert.equal(cluster.copies()[0], "data node2 current db.1");
    });

    it("make the node check the generation, also of a copy without a recorded start", async () => {
      const { store } = cluster.harness;
      await store.update((tx) => {
        const copy = tx.view.volumeCopy.resolve("node3/docker/data");
        tx.update("volumeCopy", { ...copy, lastUsedAtMs: 0 });
      });
      const task = { ...replicaOf(cluster.service("db"), 1), nodeId: "node3" };
      assert.deepEqual(expectedGenerations(task, volumeLookupOf(store.view), undefined), {
        data: 30,
      });
    });

    it("report the loss if the snapshot is the latest copy", async () => {
      await report("node3", 25);
      await cluster.scale("db", 1);
      assert.deepEqual(cluster.places("db"), ["node3"]);
      assert.match(findings()[0]?.Evidence ?? "", /put back to a snapshot/);
    });

    it("keep the replica from starting empty if the snapshot lacks the volume", async () => {
      cluster.disk("node3").clear();
      await cluster.settle();
      await cluster.scale("db", 1);
      assert.match(cluster.places("db").join(), /its volume was deleted/);
    });
  });

  it("name the older copy when the node with the current one is removed", async () => {
    await failOver();
    await cluster.choose("node2");
    await waitPolicy();
    await removeNode("node2");
    assertMentions(findings()[0]?.Evidence ?? "", "swarm volume choose data --node node3.");
  });

  it("keep a new service waiting for another's data on a removed node, under the wait policy", async () => {
    await waitPolicy();
    await createOn("node3", "db");
    await removeNode("node3");
    await cluster.create("report", { mode: "job" });
    assert.deepEqual(cluster.waits("report"), [VolumeWait.LOST]);
  });

  it("report a copy that a removed service has left behind, while another one mounts the volume", async () => {
    await failOver();
    await cluster.remove("db");
    assert.deepEqual(findings(), []);
    await cluster.create("other");
    assert.deepEqual(
      [cluster.places("other"), findings().map(({ Code }) => Code)],
      [["node2"], ["volume-copies-unclear"]],
    );
  });

  it("forget a copy that no service needs, and a rejected task", async () => {
    await cluster.harness.stop();
    cluster = await RecordCluster.open({
      fate: () => ({ ends: { state: TaskState.REJECTED, afterMs: 0 } }),
    });
    cluster.disk("node1").add("old");
    await cluster.create("db");
    await cluster.scale("db", 0);
    assert.deepEqual(cluster.copies(), ["old node1 current"]);
    cluster.disk("node1").clear();
    await cluster.settle();
    assert.deepEqual(cluster.copies(), []);
  });

  it("are made from the tasks of an older cluster, none of which restarts", async () => {
    await cluster.harness.stop();
    let hasRecords = false;
    cluster = await RecordCluster.open({ hasRecords: () => hasRecords });
    await allowEmptyStarts(cluster.harness.store);
    cluster.modules.records.onHeartbeat = () => {};
    await failOver();
    await createOn("node1", "archive", { volumes: ["old"] });
    await cluster.scale("archive", 0);
    assert.deepEqual(cluster.copies(), []);
    const running = () => cluster.harness.running(cluster.service("db").id).map(({ id }) => id);
    const before = running();
    await cluster.harness.stop();
    hasRecords = true;
    cluster.harness.start();
    await cluster.settle();
    assert.deepEqual(cluster.copies(), [
      "data node2 current db.1",
      "data node3 left-behind -db.1 !left",
      "old node1 current archive.1",
    ]);
    assert.deepEqual(running(), before);
  });

  it("cause no write and no list for 10,000 volumes while nothing changes, also under a new leader", async () => {
    for (let at = 0; at < 10_000; at++) cluster.disk(NODES[at % 3]!).add(`volume-${at}`);
    await cluster.create("db");
    await cluster.settle();
    const { store } = cluster.harness;
    assert.equal(store.view.volumeCopy.size, 10_001);
    const before = [store.version, cluster.lists];
    await cluster.settle();
    await cluster.harness.stop();
    cluster.harness.start();
    await cluster.settle();
    assert.deepEqual([store.version, cluster.lists], before);
    await cluster.modules.records.refresh("node1", new AbortController().signal);
    assert.equal(store.version, before[0]);
  });
});
